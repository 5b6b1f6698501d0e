package guard

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func TestTheLastReadSaysWhetherAnObjectAboveTheCutIsAFence(t *testing.T) {
	fence := format.EncodeFence("s", 1, 0)
	read := core.ReadTail(core.Obj{Store: "a", Key: keys.Slot("s", 1, 0)}, format.TailRead)
	for _, last := range []core.Reply{{Outcome: core.OK, Val: fence, Size: int64(len(fence))}, {Outcome: core.Absent}} {
		c := chain{star: "s", epoch: 1, head: format.ChainHead{State: format.ChainSwept}}
		if c.learnFence(&read, &core.Reply{Outcome: core.Damaged}); len(c.noFence) != 1 {
			t.Fatal("a damaged object does not count as a dropped slot")
		}
		if c.learnFence(&read, &last); len(c.noFence) != 0 {
			t.Errorf("after a read with the outcome %v, it still counts as one", last.Outcome)
		}
	}
}

func TestAnObjectInARetiredStoreIsNoDroppedSlot(t *testing.T) {
	read := core.ReadTail(core.Obj{Store: "a", Key: keys.Slot("s", 1, 0)}, format.TailRead)
	e := evidence{chain: chain{star: "s", epoch: 1, head: format.ChainHead{State: format.ChainSwept}}}
	e.id.branch = core.Branch(keys.Settle)
	if e.learnSlot(&read, &core.Reply{Outcome: core.Damaged}); len(e.chain.noFence) != 1 {
		t.Fatal("a damaged object does not count as a dropped slot")
	}
	if e.learnSlot(&read, new(core.RetiredReply(&read))); len(e.chain.noFence) != 0 {
		t.Error("it still counts as one after its store was retired")
	}
}
