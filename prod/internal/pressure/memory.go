package pressure

import (
	"slices"
	"time"

	"nova/core"
	"nova/core/plan"
	"nova/prod/internal/tenant"
)

// RowsPerMiB is how many rows fit into each MiB of a server with etcd inside. etcd's index takes about 210 bytes
// for a row, and buffers and caches leave it 5/16 of the memory.
const RowsPerMiB = 1536

const (
	// heapSamples is how many samples in a row a heap must reach to count: compactions and backups are brief.
	heapSamples = 15
	// heapPerRate is the rise of core.Space.Heap that takes one append a second from each MiB of memory.
	heapPerRate = 10
	// fullHeap is the core.Space.Heap at which only leastRatePart of that one is left.
	fullHeap, leastRatePart = core.ShortOfMemory + 25, 8
	// stalledAfter is how long appends are slowed while no ref is deleted. It exceeds the linger of a round.
	stalledAfter = 15 * time.Minute
	// paceWindow is the period in which admitted appends are counted.
	paceWindow = 250 * time.Millisecond
	// paceShares is the limit of tenant.Shares. In a second it spares 32 appends of a tenant, and 128 of all.
	paceShares = 128
)

// memory decides which appends a server with etcd inside takes. It reads no clock, and does no I/O.
//
// The fuller the heap, the fewer appends may add a row, so their rate settles at what the rewrites free.
//
// Invariant: appends are refused only while a round of rewrites is due for its rows, and not once that has freed
// nothing for stalledAfter. So every refusal ends by itself.
type memory struct {
	samples  [heapSamples]int64 // the newest first
	heap     int64              // their minimum
	spanRows int64
	progress time.Time // when refs were last deleted, or no round was needed

	window   time.Time // when the current paceWindow began
	admitted tenant.Shares
}

// needsRound reports whether memory is short, and a round would free enough of it to be due.
func needsRound(s core.Space) bool {
	return s.Heap >= core.ShortOfMemory && s.SpanRows >= plan.RowBudget(s)
}

// noteHeap takes a sample. The space is that before it.
func (m *memory) noteHeap(now time.Time, before core.Space, percent int64) {
	if !needsRound(before) {
		m.progress = now
	}
	copy(m.samples[1:], m.samples[:])
	m.samples[0] = percent
	m.heap = slices.Min(m.samples[:])
}

func (m *memory) slowsAppends(now time.Time, s core.Space) bool {
	return needsRound(s) && now.Sub(m.progress) < stalledAfter
}

// admit reports whether an append may add a row while appends are slowed, and counts it if so.
func (m *memory) admit(now time.Time, s core.Space, sender tenant.ID) bool {
	if now.Sub(m.window) >= paceWindow {
		m.window, m.admitted = now, tenant.Shares{}
	}
	mib := s.MostRows / RowsPerMiB
	perSecond := max(mib*(fullHeap-s.Heap)/heapPerRate, mib/leastRatePart)
	if float64(m.admitted.Total()) >= float64(perSecond)*paceWindow.Seconds() && !m.admitted.Spares(sender, paceShares) {
		return false
	}
	m.admitted.Add(sender, 1, paceShares)
	return true
}
