package pebble

import "sync"

const tableSuffix, manifestPrefix = ".sst", "MANIFEST-"

// unlisted is the tables that were begun since the last write to a manifest, which therefore lists none of them.
// A process that ends removes them, so that a failed flush or compaction gives back the room that it has taken.
type unlisted struct {
	mu    sync.Mutex
	paths []string
	ended bool
}

// add comes before a table is created. It reports false if the process is ending.
func (u *unlisted) add(path string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.paths = append(u.paths, path)
	return !u.ended
}

// mayList comes before a write to a manifest. It reports false if the process is ending.
func (u *unlisted) mayList() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.ended {
		u.paths = nil
	}
	return !u.ended
}

// end returns the tables, which no manifest will ever list.
func (u *unlisted) end() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.ended = true
	return u.paths
}
