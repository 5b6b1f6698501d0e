package plan

import "nova/core"

// LargeChunk is the length from which a rewrite reads a chunk by its range, together with the chunks that
// touch it. For a shorter one it fetches the whole slot into the cache. The warm set, the host's reader and
// its cache all use this threshold: a chunk that one calls small and another large costs a fetch of its slot.
func LargeChunk(d *core.Dials) int64 { return max(SmallChunk(d), 1<<10) }
