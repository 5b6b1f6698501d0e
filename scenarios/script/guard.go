package script

import (
	"nova/core"
	"nova/core/guard"
)

// guardTurn has the guard judge the effects of a drain's turn.
func (s *Script) guardTurn(p *proc) {
	d, isDrain := p.machine.(*drain)
	if !isDrain || s.NoGuard {
		return
	}
	if p.guard == nil {
		p.guard = guard.New(&p.env, guard.Options{})
	}
	for i := range p.x.Effects {
		e := &p.x.Effects[i]
		s.failFor(p.guard.Sent(p.x.Now, guard.InQueue(d.queue, e.Path, 0), &e.Op))
	}
}

// guardReply shows the guard a reply to a drain.
func (s *Script) guardReply(e *pending, r *core.Reply) {
	if d, isDrain := e.p.machine.(*drain); isDrain && e.p.guard != nil {
		s.failFor(e.p.guard.Replied(guard.InQueue(d.queue, e.at, 0), r))
	}
}

func (s *Script) failFor(o *guard.Objection) {
	if o != nil && !o.Stale {
		s.fail("the guard objects to the %s", o)
	}
}
