package plan

import (
	"cmp"
	"slices"

	"nova/core"
)

// This file has the thresholds that are no dials. Each has its own value in production, and shrinks
// with the dials of the simulator and of nova dev, so that their runs reach it.

const minute = core.Ms(60_000)

// scaled returns a time of production unchanged, unless the dials count in seconds where production's count
// in minutes. Then it shortens the time as much as Dials.GateRetry is shorter than five minutes.
func scaled(d *core.Dials, usual core.Ms) core.Ms {
	if d.GateRetry >= minute {
		return usual
	}
	return usual * d.GateRetry / (5 * minute)
}

// BetweenRounds is the longest that a teardown sleeps while it waits for a round of rewrites. It is no dial,
// because every auditor must know how far ahead another may date a marker.
func BetweenRounds(d *core.Dials) core.Ms { return scaled(d, 30*minute) }

// ErasureDelay is the least time between two rounds of rewrites that deletions cause on a busy chain. A round
// rewrites every stream of the chain. So by default a deletion causes none, and waits at most for the age cap.
func ErasureDelay(d *core.Dials) core.Ms { return cmp.Or(d.ErasureDelay, slices.Max(d.AgeCap[:])) }

// leastRoundAge is how old a chain's oldest batch must be for a round of rewrites, unless the room is full. A
// chain of few streams would otherwise have a round after every few slots.
func leastRoundAge(d *core.Dials) core.Ms { return scaled(d, 30*minute) }

// BetweenDamageChecks is how often an auditor checks every damaged object again. A check reads the
// object, and an operator who has put it back waits for the next one.
func BetweenDamageChecks(d *core.Dials) core.Ms { return scaled(d, 5*minute) }

// BetweenEmptyChecks is how soon the retention duty returns to an empty stream that it could not delete
// yet. The stream's star usually deletes it sooner.
func BetweenEmptyChecks(d *core.Dials) core.Ms { return scaled(d, 5*minute) }

// IdlePeriod is how long the retention marker of a stream without refs sleeps: six hours, unless the read
// grace is shorter than by default. Others must find the marker, so it rests on dials that all processes agree on.
func IdlePeriod(d *core.Dials) core.Ms { return d.RetentionWait(min(72*d.ReadGrace, 12*60*minute)) / 2 }

// SmallChunk is the length below which a chunk is not worth a request of its own: 256 KiB. A stream
// of such chunks would need more than 32 requests for an object of Dials.SizeTrigger.
func SmallChunk(d *core.Dials) int64 { return d.SizeTrigger / 32 }

// LeastOfBusy is how many bytes of small chunks a stream must get within a linger to be busy: 512 KiB. So much is worth
// an object.
func LeastOfBusy(d *core.Dials) int64 { return d.SizeTrigger / 16 }

// LargeChunk is the length from which a rewrite reads a chunk by its range, together with the chunks that
// touch it. Shorter ones share a fetch: see SmallRangeStart.
func LargeChunk(d *core.Dials) int64 { return max(SmallChunk(d), 1<<10) }
