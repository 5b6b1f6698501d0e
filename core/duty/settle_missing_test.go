package duty

import (
	"fmt"
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/machinetest"
)

// unabsorbedWorld is a chain of a dead star with 12 committed slots, none of them absorbed. Each has
// one record of stream 1, and every fifth one of stream 2.
func unabsorbedWorld(t *testing.T, class core.Class) *lab {
	l := newLab(t)
	l.Dials.SettleBatch, l.Dials.FootersAbreast = 2, 4
	l.mintChain("s", 1, class)
	l.PutRow(keys.Mint("s", class), format.EncodeNumber(1))
	l.create(1, 0)
	l.create(2, 0)
	l.addBatch("s", 1, false, []append1{{1, 1}, {2, 1}})
	for slot := range uint64(12) {
		appends := []append1{{1, 1}}
		if slot%5 == 0 {
			appends = append(appends, append1{2, 1})
		}
		l.putUnabsorbedSlot("s", 1, slot+1, format.MaxStores, appends...)
	}
	l.markSettle(l.Now)
	return l
}

// hideSlot makes every store lose a slot, and returns what puts it back.
func (l *lab) hideSlot(slot uint64) (putBack func()) {
	replicas := l.Objects(keys.Slot("s", 1, slot))
	for _, o := range replicas {
		l.Bucket(o.Store).Lose(o.Key)
	}
	return func() {
		for _, o := range replicas {
			l.Bucket(o.Store).Restore(o.Key)
		}
	}
}

// missingMarker runs the settle duty more often than would park its marker, and returns the batch
// marker that must list one slot as missing.
func (l *lab) missingMarker(slot uint64) core.Row {
	l.T.Helper()
	for range 2 * l.Dials.ParkAfter {
		settlePass(l).RunUntilWait()
		l.Now += l.Dials.PollEvery
	}
	marker := l.Row(keys.DueDenorm(keys.ShardOfChain("s", 1, l.Dials.Shards), "s", 1, slot))
	if h := l.head(); h.State != format.ChainCut || h.Cut != 13 || h.Checkpoint != slot || len(l.Keys("park/")) > 0 {
		l.T.Fatalf("the head is %+v, and %v are parked", h, l.Keys("park/"))
	}
	if missing := MissingIn(marker, 0, 13); !slices.Equal(missing, []uint64{slot}) {
		l.T.Fatalf("the slots %v are missing, want %d", missing, slot)
	}
	return marker
}

func TestSettleAdoptsTheLastReplica(t *testing.T) {
	l := unabsorbedWorld(t, core.Express)
	for _, o := range l.Objects(keys.ChainPrefix("s", 1)) {
		if o.Store == l.Stores.ByClass[core.Express][1] {
			l.Bucket(o.Store).Lose(o.Key)
		}
	}
	settlePass(l).RunUntilWait()
	if h := l.head(); h.State != format.ChainSwept || h.Cut != 13 {
		t.Errorf("the head is %+v, want it swept at 13", h)
	}
}

func TestSettleWaitsAtAHoleUntilTheSlotIsBack(t *testing.T) {
	for class := range core.Class(core.Classes) {
		l := unabsorbedWorld(t, class)
		putBack := l.hideSlot(1)
		marker := l.missingMarker(1)
		putBack()
		l.drainSettle()
		if missing := MissingIn(l.Row(marker.Key), 0, 13); missing != nil {
			t.Errorf("class %d: the slots %v are still listed as missing", class, missing)
		}
		for id := range uint64(3) {
			if got := l.readStream(id); got != l.want[id] {
				t.Errorf("class %d: stream %d reads %q, want %q", class, id, got, l.want[id])
			}
		}
	}
}

// The later slots are emptied, or truncated to the size of a fence.
func TestADamagedSlotStillProvesAHole(t *testing.T) {
	for class := range core.Class(core.Classes) {
		for fences := range 2 {
			l := unabsorbedWorld(t, class)
			l.hideSlot(1)
			for slot := uint64(2); slot < 13; slot++ {
				for _, o := range l.Objects(keys.Slot("s", 1, slot)) {
					b := l.Bucket(o.Store)
					b.Damage(o.Key, b.Lookup(o.Key).Body.Slice(0, int64(fences*len(format.EncodeFence("s", 1, slot)))))
				}
			}
			settlePass(l).RunUntilWait()
			if h := l.head(); h.State != format.ChainCut || h.Cut != 13 {
				t.Errorf("class %d, the size of %d fences: the head is %+v, want it cut at 13", class, fences, h)
			}
		}
	}
}

// An earlier settler has fenced slots far behind one that was never written.
func TestAFenceProvesNoHole(t *testing.T) {
	for class := range core.Class(core.Classes) {
		l := unabsorbedWorld(t, class)
		fence, reads := keys.Slot("s", 1, 17), 0
		l.PutObject(core.Obj{Store: l.Stores.ByClass[class][0], Key: fence}, format.EncodeFence("s", 1, 17))
		l.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
			if op.Key != fence || op.Len != int64(len(format.EncodeFence("s", 1, 17))) {
				return core.OK, false
			}
			reads++
			return core.Damaged, reads < core.DamagedReads
		}
		settlePass(l).RunUntilWait()
		if h := l.head(); h.Cut != 13 || reads != core.DamagedReads {
			t.Errorf("class %d: after %d reads the head is %+v, want it cut at 13", class, reads, h)
		}
	}
}

// The gap of stream 2 shows two batches after the hole.
func TestAnAcceptedHoleLeavesTheNumbersOfLaterRecords(t *testing.T) {
	l := unabsorbedWorld(t, core.Standard)
	l.hideSlot(1)
	l.AcceptLoss(law.Loss{Star: "s", Epoch: 1, Slot: 1})
	l.Must(AcceptLoss(l.Now, l.missingMarker(1), []uint64{1}))
	l.drainSettle()
	for id, want := range map[uint64]string{1: "lost [1, 2), ends at 13", 2: "lost [1, 2), ends at 4"} {
		got := ""
		for _, row := range l.Rows(keys.RefRange(id, 0)) {
			ref, _ := format.DecodeRef(row.Val)
			if len(ref.Entries) > 0 && ref.Entries[0].Lost {
				got += fmt.Sprintf("lost [%d, %d), ", ref.First, ref.End)
			}
		}
		writer, _ := format.DecodeWriter(l.Row(keys.Writer(id)).Val)
		if got += fmt.Sprint("ends at ", writer.End); got != want {
			t.Errorf("stream %d: %s, want %s", id, got, want)
		}
	}
}

func TestSettleCutsBehindALongHole(t *testing.T) {
	l := unabsorbedWorld(t, core.Standard)
	l.Dials.SlotsAhead = 8
	for slot := uint64(13); slot < 80; slot++ {
		l.putUnabsorbedSlot("s", 1, slot, format.MaxStores, append1{1, 1})
		l.hideSlot(slot - 10)
	}
	settlePass(l).RunUntilWait()
	if h := l.head(); h.State != format.ChainCut || h.Cut != 80 {
		t.Errorf("the head is %+v, want it cut at 80", h)
	}
}
