package serve

import (
	"nova/core"
	"nova/core/format"
)

// replica is one object of a slot on its way to one store of the chain.
type replica struct {
	step    replicaStep
	call    core.Call
	tries   uint8
	writing bool // the replica was sent, and the chain's cut is not known
}

type replicaStep uint8

const (
	replicaCreate replicaStep = iota
	replicaReadTail
	replicaRest
	replicaConfirm
	replicaStands
	replicaFailed  // the store gave no definite answer: this replica is given up
	replicaFenced  // a fence stands there, or nothing any more: the slot does not count
	replicaForeign // something else stands there, which neither the star nor a settler wrote
)

// putTries bounds how often one replica is sent before its store is given up.
const putTries = 4

// advance takes the replica of a slot as far as it goes. With halt it sends nothing new.
func (r *replica) advance(t core.Turn, e *core.Env, s *pendingSlot, obj core.Obj, right *right, halt bool) {
	for r.call.Sent() || !halt {
		switch core.AtStep(&t, r.step) {
		case replicaCreate: // Nothing is sent without the right, or lands once the right has ended.
			if !r.call.Sent() && !right.fresh(t, e) {
				return
			}
			reply, answered := r.call.AwaitFunc(t, func() core.Op { return core.Create(obj, s.body(), e.Dials.NotAfter(right.confirmed)) })
			if !answered {
				return
			}
			r.writing = true
			switch reply.Outcome {
			case core.OK:
				r.step = r.found(t.Now, &e.Dials, right)
			case core.Exists: // An earlier attempt has landed, or a fence.
				r.step = replicaReadTail
			case core.Unknown:
				if r.step = r.retry(replicaRest); reply.Retired() {
					r.step = replicaFailed
				}
			default: // The right had ended when the request arrived, or the store refuses the object.
				r.step = replicaFailed
			}
		case replicaReadTail:
			reply, answered := r.call.Await(t, core.ReadTail(obj, int64(len(s.tail))))
			if !answered {
				return
			}
			r.step = s.compare(reply)
			if r.step == replicaStands {
				r.step = r.found(t.Now, &e.Dials, right)
			}
			if reply.Outcome == core.Unknown {
				r.step = r.retry(replicaReadTail)
			}
		case replicaConfirm:
			if !right.fresh(t, e) {
				return
			}
			r.step = replicaStands
		case replicaRest:
			if _, answered := r.call.AwaitFunc(t, func() core.Op { return core.Wait(t.Now + e.Dials.BackoffFirst<<(r.tries-1)) }); !answered {
				return
			}
			r.step = replicaCreate
		default:
			return
		}
	}
}

// found is the step after the store has said that it holds the slot. That proves a commit only
// while a settler's fences would still be there. Later, a straggler may have landed above the cut,
// so the chain must be seen open again.
func (r *replica) found(now core.Ms, d *core.Dials, right *right) replicaStep {
	if r.writing && now > d.NotAfter(right.confirmed)+d.Service {
		return replicaConfirm
	}
	return replicaStands
}

// retry is the step that tries once more, or gives the replica up.
func (r *replica) retry(again replicaStep) replicaStep {
	if r.tries++; r.tries == putTries {
		return replicaFailed
	}
	return again
}

// compare says by the tail of an object at the slot's key what became of the replica.
func (s *pendingSlot) compare(reply *core.Reply) replicaStep {
	switch reply.Outcome {
	case core.OK:
		if reply.Val == s.tail && reply.Size == s.window.Off+int64(len(s.tail)) {
			return replicaStands
		}
		if tail, err := format.ParseTail(reply.Val, reply.Size); err == nil && tail.Kind == format.FenceObject {
			return replicaFenced
		}
		return replicaForeign
	case core.Absent: // Somebody cut the chain below the slot, and swept it.
		return replicaFenced
	case core.OutOfRange, core.Damaged: // No bytes, or bytes that fail their checksum.
		return replicaForeign
	}
	return replicaFailed
}
