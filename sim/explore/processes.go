package explore

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unsafe"

	"nova/core"
)

// proc is a process of an actor: a machine and its effects in flight, sorted by path. Once
// numbered, a proc is immutable.
type proc struct {
	actor   uint8
	starts  uint8 // how many processes the actor had before
	down    bool  // not started yet, after a cut
	done    bool
	machine unsafe.Pointer
	env     *core.Env
	pending []pendingEffect
}

// pendingEffect is one effect in flight.
type pendingEffect struct {
	path  core.Path
	op    uint32
	reply uint32 // 0 until the effect has landed, then the number of its reply plus one
}

// sessionName returns the name of a process, which is also the name of its session.
func sessionName(a *Actor, start uint8) string { return fmt.Sprintf("%s#%d", a.Name, start) }

func (x *tables) envOf(actor, start uint8) *core.Env {
	k := [2]uint8{actor, start}
	e := x.envs[k]
	if e == nil {
		e = &core.Env{Dials: x.world.Dials, Stores: x.world.Stores, Process: sessionName(&x.world.Actors[actor], start), Generation: 1}
		x.envs[k] = e
	}
	return e
}

// procID numbers a process.
func (x *tables) procID(p *proc) uint32 {
	b := append(x.scratch[:0], p.actor, p.starts, flags(p.down, p.done))
	if p.machine != nil {
		b = x.world.Actors[p.actor].layout.Append(b, p.machine)
	}
	for i := range p.pending {
		e := &p.pending[i]
		b = planPath.Append(b, unsafe.Pointer(&e.path))
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(e.op)), uint64(e.reply))
	}
	x.scratch = b
	id := x.procs.id(b, func() *proc {
		x.summarizeProc(p)
		return p
	})
	if id >= 1<<bitsProc-1 {
		panic("explore: too many process states")
	}
	return id
}

func flags(a, b bool) (f byte) {
	if a {
		f |= 1
	}
	if b {
		f |= 2
	}
	return f
}

// startProc starts a process of an actor at an instant.
func (x *tables) startProc(actor, start uint8, instant uint16) uint32 {
	key := uint64(actor)<<32 | uint64(start)<<16 | uint64(instant)
	if p, ok := x.startedProcs[key]; ok {
		return p
	}
	a := &x.world.Actors[actor]
	p := &proc{actor: actor, starts: start, machine: a.newMachine(), env: x.envOf(actor, start)}
	x.exchange.Now = x.times[instant] + a.Skew
	x.takeTurn(p, x.exchange.Start())
	id := x.procID(p)
	x.startedProcs[key] = id
	return id
}

// takeTurn steps the machine of a process that has no number yet, and adds the effects
// that it emits.
func (x *tables) takeTurn(p *proc, t core.Turn) {
	a := &x.world.Actors[p.actor]
	p.done = a.step(p.machine, t, p.env)
	x.newSteps++
	if !x.exchange.Consumed() {
		x.reportBreach(0, "%s: the reply at %s found no call", p.env.Process, x.exchange.Event.Path)
	}
	for i := range x.exchange.Notes {
		x.notes[x.exchange.Notes[i].Kind] += x.exchange.Notes[i].N
	}
	for i := range x.exchange.Effects {
		e := &x.exchange.Effects[i]
		x.points[crashPoint{x.exchange.Steps[i], e.Op.Kind}] = true
		k, taken := slices.BinarySearchFunc(p.pending, e.Path, func(q pendingEffect, at core.Path) int {
			switch {
			case q.path.Less(at):
				return -1
			case at.Less(q.path):
				return 1
			}
			return 0
		})
		if taken {
			x.reportBreach(0, "%s: two effects are in flight at %s", p.env.Process, e.Path)
			return
		}
		op := x.opID(&e.Op, p.env.Process, 0)
		x.addSenders(op, 1<<p.actor)
		p.pending = slices.Insert(p.pending, k, pendingEffect{path: e.Path, op: op})
	}
	x.judged[7]++
	switch {
	case len(p.pending) >= 1<<bitsEffect:
		x.reportBreach(7, "%s has %d effects in flight", p.env.Process, len(p.pending))
	case p.done && len(p.pending) > 0:
		x.reportBreach(0, "%s ended with an effect in flight at %s", p.env.Process, p.pending[0].path)
	case a.violation != nil:
		x.judged[a.violates]++
		if why := a.violation(p.machine); why != "" {
			x.reportBreach(a.violates, "%s: %s", p.env.Process, why)
		}
	}
	if a.host != nil {
		x.answerAsHost(p)
	}
}

// answerAsHost delivers the first effect that the actor's own host answers.
func (x *tables) answerAsHost(p *proc) {
	for i, e := range p.pending {
		if val, answered := x.world.Actors[p.actor].host(p.machine, &x.ops.values[e.op].op); answered {
			p.pending = slices.Delete(p.pending, i, i+1)
			x.takeTurn(p, x.exchange.Deliver(e.path, core.Reply{Val: val}))
			return
		}
	}
}

// deliver returns the process after its effect i was answered.
func (x *tables) deliver(p uint32, i int, reply uint32, instant uint16) uint32 {
	key := uint64(p) | uint64(i)<<bitsProc | uint64(reply)<<(bitsProc+bitsEffect) | uint64(instant)<<(bitsProc+bitsEffect+bitsReply)
	if v, ok := x.stepMemo.get(key); ok {
		return uint32(v)
	}
	old := x.procs.values[p]
	a := &x.world.Actors[old.actor]
	n := &proc{actor: old.actor, starts: old.starts, env: old.env, machine: a.layout.Clone(old.machine), pending: slices.Delete(slices.Clone(old.pending), i, i+1)}
	x.exchange.Now = x.times[instant] + a.Skew
	x.takeTurn(n, x.exchange.Deliver(old.pending[i].path, x.replies.values[reply]))
	id := x.procID(n)
	x.stepMemo.put(key, uint64(id))
	return id
}

// withReply returns the process after its effect i has landed, with the reply waiting.
func (x *tables) withReply(p uint32, i int, reply uint32) uint32 {
	key := uint64(p) | uint64(i)<<bitsProc | uint64(reply)<<(bitsProc+bitsEffect) | uint64(noInstant)<<(bitsProc+bitsEffect+bitsReply)
	if v, ok := x.stepMemo.get(key); ok {
		return uint32(v)
	}
	n := *x.procs.values[p]
	n.pending = slices.Clone(n.pending)
	n.pending[i].reply = reply + 1
	id := x.procID(&n)
	x.stepMemo.put(key, uint64(id))
	return id
}

// procAfterCut returns what follows a process that was cut: the next process of its actor,
// not started yet, or one that is done if the actor does not restart.
func (x *tables) procAfterCut(p uint32) uint32 {
	old := x.procs.values[p]
	k := [2]uint8{old.actor, old.starts}
	id, ok := x.procsAfterCut[k]
	if !ok {
		n := &proc{actor: old.actor, starts: old.starts + 1, down: true}
		if x.world.Actors[old.actor].NoRestart {
			n.down, n.done = false, true
		}
		id = x.procID(n)
		x.procsAfterCut[k] = id
	}
	return id
}
