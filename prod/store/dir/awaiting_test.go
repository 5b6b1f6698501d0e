package dir

import (
	"testing"

	"nova/core/keys"
	"nova/prod/store"
)

func slotKey(slot uint64) string { return "id/" + keys.Slot("star", 1, slot) }

func TestTheReserveCountsOnlySlotsThatAwaitARewrite(t *testing.T) {
	o := unsynced(t)
	reserved := func() int64 { return o.space.record(store.Disk{}, o.needs).ReserveBytes - reserveBytes }
	release := func(cluster string, end uint64) {
		o.ReleaseRewritten(cluster, func(string, uint64) uint64 { return end })
	}
	for _, slot := range []uint64{1, 0, 3, 2} {
		put(t, o.Store, slotKey(slot), "12345678"[:1<<slot])
	}
	release("other", 4)
	expect(t, "before any rewrite", reserved(), 15)
	release("id", 2)
	release("id", 0)
	expect(t, "after the rewrite of two slots", reserved(), 12)
	_, err := o.Delete(t.Context(), []string{slotKey(0), slotKey(3)})
	must(t, err)
	expect(t, "after a deletion of each kind", reserved(), 4)
	expect(t, "all slots", o.Disk().SlotBytes, 6)

	o.space = space{}
	must(t, o.countSlots(t.Context()))
	expect(t, "after a start", reserved(), 6)
	release("id", 4)
	expect(t, "after all rewrites", reserved(), 0)
	expect(t, "chains in memory", len(o.space.awaiting.chains), 0)
}
