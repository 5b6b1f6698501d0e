package explore

import (
	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/core/serve"
)

// In these worlds a machine relies on reading one row before another, and a second process changes
// both in between. For each, faults/planted has the mutant that reads in the other order.

func orderTrim() *SmallWorld {
	b := newBuilder("order-trim", "a trim-check reads the checkpoint, then the batch markers, while a star absorbs", auditor("auditor-a", duty.TrimCheckWork))
	b.addAbsorbingStar()
	b.putRow(keys.DueTrimCheck(0, startTime, "star", 1), format.TrimCheckMarker{}.Encode())
	return b.finish(FaultBudget{}, batchMarkers, batchSchedule, slotObjects)
}

func orderRewrite() *SmallWorld {
	b := newBuilder("order-rewrite", "a settle rewrite reads the checkpoint, then the refs, while a star absorbs", auditor("auditor-a", duty.DenormWork))
	b.addAbsorbingStar()
	return b.finish(FaultBudget{}, intents, intentSchedule, trimMarkers, slotObjects, settledObjects)
}

// addAbsorbingStar adds a live star that has one slot to absorb.
func (b *builder) addAbsorbingStar() {
	b.createStream(1, 0)
	b.registerStar("star")
	b.mintChain("star", 1)
	b.armSettle("star", 1, startTime+90_000)
	b.putRow(keys.Writer(1), format.Writer{Star: "star", Epoch: 1}.Encode())
	slot, chunks := b.writeSlot(slotPart{1, 1})
	batch := &protocol.Batch{
		Chain: &protocol.Chain{Star: "star", Epoch: 1, Const: format.ChainConst{Stores: b.world.Stores.ByClass[core.Standard], Pipeline: 1}},
		Slots: []protocol.SlotFooter{{Window: slot.Footer, Footer: format.EncodeFooter(chunks)}},
	}
	b.world.Actors = append(b.world.Actors, newActor("star", func(m *protocol.Absorb, t core.Turn, e *core.Env) bool { return m.Step(t, e, batch) != core.Working }))
}

func orderRetire() *SmallWorld {
	// The mint compares that no registration stands: so it is a star that registers, mints and dies.
	star := newActor("star", func(m *serve.Mint, t core.Turn, e *core.Env) bool {
		return m.Step(t, e, "star", core.Standard, core.Version{Key: keys.Star("star")}, e.Stores.ByClass[core.Standard]) != core.Working
	})
	b := newBuilder("order-retire", "a decommission reads the newest epoch, then the chains, while the star comes back and dies", operator("star"), star)
	b.mintChain("star", 1)
	b.putRow(keys.ChainHead("star", 1), format.ChainHead{State: format.ChainSettled}.Encode())
	b.world.horizon = startTime + 3_000
	return b.finish(FaultBudget{}, settleMarkers, chainRows)
}
