package explore

import (
	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// In these models a star absorbs a long batch: two slots where an ordinary batch has one, with a
// transaction for each of two streams.

func longSettle() *SmallWorld {
	b := newBuilder("long-settle", "an auditor settles the chain of a star that is still absorbing a long batch", auditor("auditor-a", duty.SettleWork))
	b.addLongBatch()
	b.armSettle("star", 1, startTime)
	return b.finish(FaultBudget{Lost: 1}, batchMarkers, batchSchedule, slotObjects)
}

func longRewrite() *SmallWorld {
	b := newBuilder("long-rewrite", "an auditor rewrites a long batch, in two plans and without footers, while the star absorbs it", auditor("auditor-a", duty.DenormWork))
	b.world.Dials.MemberPlan, b.world.Dials.ManySlots = 1, 2
	b.addLongBatch()
	b.registerStar("star")
	b.armSettle("star", 1, startTime+90_000)
	return b.finish(FaultBudget{}, intents, intentSchedule, trimMarkers, slotObjects, settledObjects)
}

func (b *builder) addLongBatch() {
	b.world.Dials.SettleBatch, b.world.Dials.StreamsPerTxn = 1, 1
	b.mintChain("star", 1)
	for id := uint64(1); id <= 2; id++ {
		b.createStream(id, 0)
		b.putRow(keys.Writer(id), format.Writer{Star: "star", Epoch: 1}.Encode())
	}
	batch := &protocol.Batch{Chain: &protocol.Chain{Star: "star", Epoch: 1, Const: format.ChainConst{Stores: b.world.Stores.ByClass[core.Standard], Pipeline: 1}}}
	for k, parts := range [][]slotPart{{{1, 1}}, {{1, 1}, {2, 1}}} {
		slot, chunks := b.writeSlotAt(uint64(k), parts...)
		batch.Slots = append(batch.Slots, protocol.SlotFooter{Slot: slot.Slot, Window: slot.Footer, Footer: format.EncodeFooter(chunks)})
	}
	b.world.Actors = append(b.world.Actors, newActor("star", func(m *protocol.Absorb, t core.Turn, e *core.Env) bool { return m.Step(t, e, batch) != core.Working }))
}
