package checks

import (
	"nova/core"
	"nova/core/format"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// Observer hears what a Judge has judged. Any function may be nil.
type Observer struct {
	Sent       func(e *sim.Effect)
	Replied    func(e *sim.Effect, r *core.Reply)
	Noted      func(p *sim.Proc, n *core.Note)
	Changed    func(cs []world.Change)
	AllChanges func(cs []world.Change)  // also those of gates, and while the metastore is lost
	Committed  func(slot *world.Object) // once for each slot, in the order of its chain
	Resumed    func()                   // the metastore is back, perhaps with older rows
}

// Observe adds an observer.
func (j *Judge) Observe(o Observer) { j.observers = append(j.observers, o) }

// ReplyDelivered tells the observers of a reply.
func (j *Judge) ReplyDelivered(e *sim.Effect, r *core.Reply) {
	j.noteLost(e, r) // Also of an old process: a restore may take a backup of its metastore.
	if j.ofGate = !j.judges(e); j.ofGate {
		return
	}
	j.reads.replied(e, r)
	j.outputs.replied(e, r, j.bodies.stood)
	j.uploads.replied(e, r)
	for _, o := range j.observers {
		if o.Replied != nil {
			o.Replied(e, r)
		}
	}
}

// NoteCounted tells the observers of a note.
func (j *Judge) NoteCounted(p *sim.Proc, n *core.Note) {
	if j.ofGate || p.IsOld() {
		return
	}
	for _, o := range j.observers {
		if o.Noted != nil {
			o.Noted(p, n)
		}
	}
}

// LossAccepted tells that an operator accepts the loss of a slot.
func (j *Judge) LossAccepted(slot law.Loss) {
	j.ledger.noteAccepted(slot)
	j.law.Apply(law.Change{Kind: law.LossAccepted, Loss: slot})
}

// RecordsAccepted tells that an operator accepts the loss of a damaged chunk.
func (j *Judge) RecordsAccepted(c *format.Chunk) {
	j.ledger.noteAcceptedChunk(c)
	j.law.Apply(law.Change{Kind: law.RecordsAccepted, Ack: law.Ack{Stream: c.Stream, First: c.First, Count: c.Count}})
}

func (j *Judge) tellSent(e *sim.Effect) {
	for _, o := range j.observers {
		if o.Sent != nil {
			o.Sent(e)
		}
	}
}

func (j *Judge) tellChanged(cs []world.Change) {
	for _, o := range j.observers {
		if o.Committed != nil {
			for _, slot := range j.ledger.commits.fresh {
				o.Committed(slot)
			}
		}
		if o.Changed != nil {
			o.Changed(cs)
		}
	}
	j.ledger.commits.fresh = j.ledger.commits.fresh[:0]
}
