package ingest

import (
	"time"

	"nova/internal/latency"
)

const (
	// gapPercent is the time between two small slots, in percent of a slot's latency. Above 50, a
	// client that waits for each answer is back in time for every second slot.
	gapPercent = 64
	// smallSlot divides BatchLimits.Slot: a slot with more than this part is worth its PUT.
	smallSlot = 2
	// savedFor is how long the slots that BatchLimits.PerSecond allows accumulate while they are unused.
	savedFor = 5 * time.Second
	// burstChunks is the most chunks in a slot of a burst. A slot with more belongs to a steady load, for
	// which the saved slots would only cost more PUTs.
	burstChunks = 8
)

// pace decides when a slot that is not full is sent.
type pace struct {
	latencies latency.Window // from the launch of a slot to its answer
	launched  time.Time      // the last slot
	allowed   time.Time      // when the bound on PUTs allows the next; in the past while slots are saved
	isTight   func() bool    // see Batcher.SlowDownWhile
	wasTight  bool           // at the last launch; asking takes a system call
}

// tightGap is the time between small slots on a disk that is short of room.
const tightGap = time.Second / 20

// SlowDownWhile spaces small slots out while a disk is short of room.
func (b *Batcher) SlowDownWhile(isTight func() bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pace.isTight = isTight
}

// launch notes that a slot is sent. A full one may be early, and leaves no debt.
func (p *pace) launch(l *BatchLimits, chunks int) {
	p.launched, p.wasTight = time.Now(), p.isTight != nil && p.isTight()
	if l.PerSecond > 0 {
		saved := min(max(p.launched.Sub(p.allowed), 0), savedFor)
		if chunks > burstChunks {
			saved = 0
		}
		p.allowed = p.launched.Add(time.Second/time.Duration(l.PerSecond) - saved)
	}
}

// due is when to send so many waiting bytes, of which the oldest came at a time. With no slot in
// flight, only the bound on PUTs delays them.
func (p *pace) due(l *BatchLimits, flying int, waiting int64, oldest time.Time) time.Time {
	gap := max(p.allowed.Sub(p.launched), 0)
	if p.wasTight {
		gap = max(gap, tightGap)
	}
	if flying == 0 {
		return p.launched.Add(gap)
	}
	if waiting < l.Slot/smallSlot {
		// A low percentile, so that a stall does not delay the slots after it.
		gap = max(gap, p.latencies.Percentile(25)*gapPercent/100)
	}
	return p.launched.Add(max(gap, oldest.Add(l.Linger).Sub(p.launched)))
}
