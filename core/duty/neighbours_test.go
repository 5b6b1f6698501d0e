package duty

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/keys"
)

// Streams 1 and 2 both have enough for an object. In the batch with the crossing, only the first has 1/1024 of that.
//
// Spec SR18.
func TestACrossingLeavesTheQuietStreamsOfADenseBatchUnread(t *testing.T) {
	for streams, want := range map[int]struct{ lookups, outputs int }{15: {15, 2}, 16: {1, 1}} {
		l := newLab(t)
		l.Dials.SizeTrigger, l.Dials.SpreadSlots = 2*1024*recordSize, 512
		l.mintChain("s", 1, core.Standard)
		slot := []append1{{1, 2}}
		for id := range uint64(streams) {
			l.create(id+1, 0)
			if id > 0 {
				slot = append(slot, append1{id + 1, 1})
			}
		}
		l.addBatch("s", 1, false, []append1{{1, 2048}, {2, 2048}})
		marker := l.addBatch("s", 1, true, slot)
		l.Now += l.Dials.Linger[core.Standard]
		sent, p := l.recordOps(), l.settleRewrite()
		p.RunUntilWait()
		var read []string
		for _, op := range sent(core.KGet, "stream/") {
			read = append(read, op.Key)
		}
		slices.Sort(read)
		read = slices.Compact(read)
		if len(read) != want.lookups || read[0] != keys.Stream(1) || p.Notes[core.NoteSettleOutput] != int64(want.outputs) {
			t.Errorf("of %d streams, %v are read and %d rewritten, want %+v", streams, read, p.Notes[core.NoteSettleOutput], want)
		}
		if !Unripe(l.Now, l.Row(marker)) {
			t.Errorf("of %d streams, the rest does not wait for the age cap", streams)
		}
		l.settleDown()
		l.settledCheck("end")
	}
}

// Stream 1 is busy, and has far less than the size trigger. Its room in the cache holds four of its eight slots.
func TestABusyStreamIsRewrittenAfterTheLinger(t *testing.T) {
	l := newLab(t)
	l.Dials.StagedBytes, l.Dials.BusyBytes, l.Dials.ScanPage, l.Dials.DenseStreams, l.busyChunks = 1<<20, 4*recordSize, 2, 2, 1
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.create(2, 0)
	var markers []string
	for range 8 {
		markers = append(markers, l.addBatch("s", 1, true, []append1{{1, 1}, {2, 1}}))
	}
	l.Now += l.Dials.Linger[core.Standard]
	p := l.settleRewrite()
	p.RunUntilWait()
	if outputs, spans := p.Notes[core.NoteSettleOutput], p.Notes[core.NoteSettleSpans]; outputs != 2 || spans != 8 {
		t.Errorf("%d outputs have %d chunks, want two with the busy stream's eight", outputs, spans)
	}
	if !Unripe(l.Now, l.Row(markers[0])) {
		t.Error("the quiet stream does not wait for the age cap")
	}
	l.settleDown()
	l.settledCheck("end")
}

// A stream has a span row for each minute: four in one chain, and then two in another. A page has three.
//
// Spec RT10.
func TestRetentionComesOnceForAPageOfSpanRows(t *testing.T) {
	const minute = 60_000
	l := newLab(t)
	l.Dials.ScanPage = 3
	l.create(1, testAge)
	l.mintChain("s", 1, core.Standard)
	l.mintChain("s", 2, core.Standard)
	began := l.Now
	for _, epoch := range []uint64{1, 1, 1, 1, 2, 2} {
		l.addBatch("s", epoch, false, []append1{{1, 1}})
		l.Now += minute
	}
	l.armRetention(1)
	var passes []core.Ms
	for l.retention().RunUntilWait(); len(l.Keys("ref/")) > 0 && len(passes) < 10; l.retention().RunUntilWait() {
		due, _ := keys.ParseDue(l.Keys("due/retention/")[0])
		l.Now, passes = due.At, append(passes, (due.At-began-testAge)/minute)
	}
	if want := []core.Ms{2, 3, 5}; !slices.Equal(passes, want) {
		t.Errorf("the duty comes as the rows of the minutes %v expire, want %v", passes, want)
	}
}

// The policy is 20 hours, and the age cap 24. The second record expires after 21 hours, its page after 39, and its
// batch is rewritten after 25.
func TestRetentionComesBeforeARewriteWouldCopyExpiredRows(t *testing.T) {
	const minute, hour = 60_000, 3_600_000
	for policy, want := range map[core.Ms]core.Ms{
		20 * hour:        25*hour - 5*minute,
		24*hour - minute: 25*hour - minute,
		24 * hour:        43 * hour, // The rewrite comes first.
	} {
		l := newLab(t)
		l.create(1, policy)
		l.mintChain("s", 1, core.Standard)
		began := l.Now
		for _, at := range []core.Ms{0, hour, 19 * hour} {
			l.Now = began + at
			l.addBatch("s", 1, false, []append1{{1, 1}})
		}
		l.Now = began + policy
		l.armRetention(1)
		l.retention().RunUntilWait()
		if due, _ := keys.ParseDue(l.Keys("due/retention/")[0]); due.At-began != want {
			t.Errorf("with a policy of %d minutes, the duty comes back in minute %d, want %d", policy/minute, (due.At-began)/minute, want/minute)
		}
	}
}
