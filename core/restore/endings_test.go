package restore

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/internal/testkit/tier"
	"nova/sim/world"
)

// ending is one way in which a chain ends with a slot in flight, and its stream goes on in the next chain.
type ending struct {
	stores    int // of the cluster
	early     int // bit i: store i has that slot before the chain is judged
	silent    int // the store that does not answer the settler, counted from 1; 0: all answer
	late      lateWrite
	purged    bool   // the slots and fences from the cut on are deleted
	old, next uint64 // epochs
	nextIsCut bool
	overtaken bool // a restore has fenced the chain first, so there is no next one
	lost      logged
	lostKey   string // of that object, once the ending is played
	past      bool   // the restore is one to an earlier time
}

// lateWrite is when the other replicas of the slot in flight land.
type lateWrite string

const (
	never      lateWrite = "never"
	afterCut   lateWrite = "after the cut"
	afterPurge lateWrite = "after the purge"
)

// logged is what a log object or a slot holds.
type logged string

const (
	nothing   logged = "nothing"
	theCreate logged = "the create"
	oldMint   logged = "the old mint"
	oldCut    logged = "the old cut"
	nextMint  logged = "the next mint"
	nextCut   logged = "the next cut"
	aSlot     logged = "a slot of the old chain"
	nextSlot  logged = "a slot of the next chain"
)

// inFlight is the number of the old chain's last slot.
const inFlight = 2

// vary returns each ending with each value of one of its fields.
func vary[T any](all []ending, field func(*ending) *T, values ...T) (varied []ending) {
	for _, x := range all {
		for _, *field(&x) = range values {
			varied = append(varied, x)
		}
	}
	return varied
}

func allEndings() []ending {
	early := func(x *ending) *int { return &x.early }
	all := vary([]ending{{stores: 2}}, func(x *ending) *int { return &x.silent }, 0, 1, 2)
	all = slices.Concat(vary([]ending{{stores: 1}}, early, 0, 1), vary(all, early, 0, 1, 2, 3))
	all = vary(all, func(x *ending) *lateWrite { return &x.late }, never, afterCut, afterPurge)
	all = vary(all, func(x *ending) *bool { return &x.purged }, false, true)
	all = slices.DeleteFunc(all, func(x ending) bool { return x.late == afterPurge && !x.purged })
	var overtaken []ending
	for _, x := range all {
		x.overtaken, x.past, x.old, x.lost = true, true, 1, nothing
		overtaken = append(overtaken, x)
	}
	all = vary(all, func(x *ending) *uint64 { return &x.old }, 1, 2)
	for i := range all {
		all[i].next = 3 - all[i].old
	}
	all = vary(all, func(x *ending) *bool { return &x.nextIsCut }, false, true)
	all = vary(all, func(x *ending) *logged { return &x.lost }, nothing, theCreate, oldMint, oldCut, nextMint, nextCut, aSlot, nextSlot)
	all = slices.DeleteFunc(all, func(x ending) bool { return x.lost == nextCut && !x.nextIsCut })
	return append(vary(all, func(x *ending) *bool { return &x.past }, false, true), overtaken...)
}

// play fills the buckets. It returns the epoch of each acknowledged record, and the time to restore.
func (x *ending) play(c *cluster, id uint64) (acked []uint64, until core.Ms) {
	logs := map[logged]string{theCreate: c.newestLog()}
	mintNext := func() {
		c.fillChain("next", x.next, 0, 0)
		logs[nextMint] = c.newestLog()
	}
	if !x.overtaken && x.next < x.old {
		mintNext()
	}
	c.fillChain("old", x.old, 0, inFlight+1, id)
	logs[oldMint], until = c.newestLog(), c.Now
	cut := x.endOldChain(c, id)
	logs[oldCut] = c.newestLog()
	if x.overtaken {
		return []uint64{x.old, x.old}, until
	}
	if x.next > x.old {
		mintNext()
	}
	c.claim(id, "next", x.next)
	c.inFlight = 0
	c.putSlots("next", x.next, 0, cut, 2, id)
	if x.nextIsCut {
		c.cut("next", x.next, 2)
		logs[nextCut] = c.newestLog()
	}
	x.lostKey = logs[x.lost]
	if x.lost == aSlot {
		x.lostKey = keys.Slot("old", x.old, 0)
	}
	if x.lost == nextSlot {
		x.lostKey = keys.Slot("next", x.next, 0)
	}
	c.remove(x.lostKey)
	c.Now += 2 * c.Dials.Skew
	return append(slices.Repeat([]uint64{x.old}, int(cut)), x.next, x.next), c.Now
}

// endOldChain has a settler cut the old chain, while the replicas of its last slot land. It returns the cut that counts.
func (x *ending) endOldChain(c *cluster, id uint64) (cut uint64) {
	const everyStore = -1
	key := keys.Slot("old", x.old, inFlight)
	slot := c.Object(core.Obj{Store: stores[0], Key: key})
	land := func(bits int) {
		for i, store := range stores {
			if bits>>i&1 == 1 && c.Bucket(store).Lookup(key) == nil {
				c.World.PutObject(store, key, world.Literal(slot), c.Now)
			}
		}
	}
	c.remove(key)
	land(x.early)
	if x.overtaken {
		old := c.World.Clone().Meta
		c.Now += 1000
		c.restoreWith()
		cut, c.Meta = c.end(id), old
		if x.late == afterCut {
			land(everyStore)
		}
	}
	closing := protocol.CloseChain{End: inFlight}
	c.fails = func(op *core.Op) bool { return x.silent > 0 && op.Store == stores[x.silent-1] }
	c.must(false, func(t core.Turn, e *core.Env) core.Verdict {
		return closing.Step(t, e, &protocol.Chain{Star: "old", Epoch: x.old, Const: format.ChainConst{Stores: stores, Pipeline: 2}})
	})
	c.fails = nil
	c.cut("old", x.old, closing.End)
	if !x.overtaken {
		cut = closing.End
	}
	if x.late == afterCut {
		land(everyStore)
	}
	for n := cut; x.purged && n < cut+4; n++ {
		c.remove(keys.Slot("old", x.old, n))
	}
	if x.late == afterPurge {
		land(everyStore)
	}
	return cut
}

// claim logs the stamp with which a star takes a stream, before it writes the stream's first slot.
func (c *cluster) claim(id uint64, star string, epoch uint64) {
	c.change(core.Put(keys.Writer(id), format.Writer{Star: star, Epoch: epoch}.Encode()))
}

// epochsOf returns the epoch of the chain that has each record of a stream.
func (c *cluster) epochsOf(stream uint64) (epochs []uint64) {
	for _, row := range c.Rows(keys.RefRange(stream, 0)) {
		ref, _ := format.DecodeRef(row.Val) // verify reports a row that does not decode.
		epochs = append(epochs, slices.Repeat([]uint64{ref.Epoch}, int(ref.End-ref.First))...)
	}
	return epochs
}

// try restores the buckets of an ending, and says what is wrong with the result, or "".
func (x *ending) try(t *testing.T) string {
	defer func(all []core.Store) { stores = all }(stores)
	stores = stores[:x.stores]
	c := newCluster(t)
	id := c.create("s")
	acked, until := x.play(c, id)
	order := Order{AcceptLoss: true}
	if x.past {
		order.Until = until
	}
	c.Meta = world.Meta{}
	c.Meta.KeepHistory(16)
	report, v := c.restore(order)
	got := c.epochsOf(id)
	common := min(len(got), len(acked))
	isWhole := common == len(acked) && slices.Equal(got[:common], acked)
	switch {
	case v != core.Done:
		return "refuses: " + report.Why
	case report.Losses != nil && x.lost == nothing:
		return "reports a false loss"
	case x.lostKey != "" && x.lost != nextCut && !strings.Contains(strings.Join(report.Losses, "\n"), x.lostKey): // Nothing follows the next cut.
		return "does not name that object"
	case !isWhole && x.lost == oldCut && report.OfStreams == nil:
		return "does not name the stream whose records it lacks"
	case report.Losses != nil:
	case !slices.Equal(got[:common], acked[:common]):
		return "silently replaces records"
	case !isWhole:
		return "silently lacks records"
	}
	return ""
}

// A restore's result depends on the state of the buckets, and hardly on the order of its requests. So this
// tries every small state: the restore has every acknowledged record or reports a loss, and reports none
// if nothing is lost.
func TestEveryEndingOfAChain(t *testing.T) {
	tier.Computing(t)
	wrong, all := map[string][]ending{}, allEndings()
	for _, x := range all {
		if what := x.try(t); what != "" {
			kind := fmt.Sprintf("a restore (to a time: %t) without %s %s", x.past, x.lost, what)
			wrong[kind] = append(wrong[kind], x)
		}
	}
	t.Logf("%d states", len(all))
	for _, kind := range slices.Sorted(maps.Keys(wrong)) {
		t.Errorf("in %d states %s, such as in %+v", len(wrong[kind]), kind, wrong[kind][0])
	}
}
