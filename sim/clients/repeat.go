package clients

import (
	"fmt"

	"nova/core/admin"
	"nova/core/serve"
	"nova/sim"
)

// RepeatRequest repeats a request of a record. It returns why it cannot, or "".
func (w *Workload) RepeatRequest(s *sim.Sim, a *sim.Request) string {
	w.followLaws(s)
	q, _ := sim.RequestKindNamed(a.Kind)
	id, known := w.streamsByMaker[a.Stream]
	if a.Stream != "" && !known {
		return "stream of " + a.Stream + " was not made"
	}
	if !w.cluster.Serves() && !survivorsTake(q) || w.cluster == nil && (q == sim.AskDisaster || q == sim.AskSetting) {
		return "the cluster has no metastore, or no backups"
	}
	s.CountRequest(q)
	switch q {
	case sim.AskDisaster:
		w.cluster.Inject(a)
	case sim.AskSetting:
		w.serial = a.Serial - 1
		w.changeSetting(s, a.Key)
	case sim.AskCreate, sim.AskTrim, sim.AskDelete, sim.AskPolicy, sim.AskServe, sim.AskSeek, sim.AskEnd, sim.AskDeleteBasin:
		w.serial = a.Serial - 1
		v := &verb{kind: q, spec: a.Spec, stream: id, to: a.SeqNum, read: reading{limit: a.Limit, hold: a.HoldFor}}
		st := w.byID[id]
		if q == sim.AskDelete && st != nil {
			st.deleted = true
		}
		if q == sim.AskPolicy && st != nil && a.FollowUpAfter > 0 {
			v.lift = &sim.Request{FollowUpAfter: a.FollowUpAfter, StopsAppends: a.StopsAppends, FollowUpSerial: a.FollowUpSerial}
			w.liftLater(s, st, v)
		}
		w.startVerb(s, v)
	case sim.AskRead:
		w.planCount = a.Serial - 1
		w.keepPlan(s, id, makePlan(s, id))
	case sim.AskFetch:
		p := w.planNumbered(a.Serial)
		if p == nil || a.Part >= len(p.parts) {
			return "the plan has no such part"
		}
		w.fetch(s, p, a.Part)
	case sim.AskUnpark:
		w.serial = a.Serial - 1
		w.unpark(s, a.Key)
	case sim.AskAccept:
		w.serial = a.Serial - 1
		return w.accept(s, a.Key)
	case sim.AskLose, sim.AskDamage:
		return w.harm(s, a)
	case sim.AskRetire:
		return takeAway(s, a)
	case sim.AskDamageBackup:
		w.damageSealed(s, a.Key)
	case sim.AskMisdate:
		return w.misdate(s, a.Key)
	case sim.AskPause:
		w.serial = a.Serial - 1
		w.pause(s, a)
	case sim.AskOpen, sim.AskAppend, sim.AskTail, sim.AskClose, sim.AskRenew, sim.AskReopen, sim.AskDecommission, sim.AskStores, sim.AskCrash:
		return w.repeatAboutStar(s, q, id, a)
	default:
		return "no client asks for it"
	}
	return ""
}

// repeatAboutStar repeats a request to a star or about one.
func (w *Workload) repeatAboutStar(s *sim.Sim, q sim.RequestKind, id uint64, a *sim.Request) string {
	star := w.starNamed(a.Star)
	for _, x := range w.auditors {
		if q == sim.AskReopen && x.Name() == a.Star && s.Running(x) == nil {
			s.TellRequest(&sim.Request{Kind: a.Kind, Star: a.Star})
			s.StartProcess(x)
			return ""
		}
	}
	if star == nil {
		return "there is no " + a.Star
	}
	p := s.Running(star)
	switch q {
	case sim.AskReopen:
		if p != nil {
			return a.Star + " runs"
		}
		s.TellRequest(&sim.Request{Kind: a.Kind, Star: a.Star})
		s.StartProcess(star)
		return ""
	case sim.AskDecommission:
		w.serial = a.Serial - 1
		w.sendOperator(s, star, a)
		return ""
	}
	if p == nil {
		return a.Star + " does not run"
	}
	if q != sim.AskStores && q != sim.AskCrash { // These have no serial number.
		w.serial = a.Serial - 1
	}
	switch q {
	case sim.AskStores:
		w.tellAnswering(p, a.Part)
	case sim.AskCrash:
		w.crash(p)
	case sim.AskOpen:
		w.askStar(p, openRequest(id, a.SeqNum), &request{stream: w.byID[id]})
	case sim.AskClose:
		w.askStar(p, serve.Request{Verb: serve.VerbClose}, &request{})
	case sim.AskRenew:
		w.askStar(p, serve.Request{Verb: serve.VerbRenew}, &request{})
	case sim.AskTail:
		if a.Part > 0 {
			w.askTails(p, w.byID[id], a.Part)
		} else {
			w.askTail(s, p, w.byID[id])
		}
	default:
		r, x := serve.Request{Verb: serve.VerbAppend}, &request{}
		for _, k := range a.Chunks {
			id, ok := w.streamsByMaker[k.Stream]
			if !ok {
				continue
			}
			w.ledger.SkipTo(k.Blob)
			c := w.ledger.Submit(id, k.Count, k.Len)
			c.Terms = k.Terms
			x.chunks = append(x.chunks, c)
			r.Chunks = append(r.Chunks, serve.AppendChunk{Stream: id, Count: c.Count, CRC: c.CRC, Len: c.Len, Blob: c.Blob, Oldest: s.Now() + k.Oldest, Newest: s.Now() + k.Newest, Terms: k.Terms})
		}
		if len(r.Chunks) == 0 && len(a.Chunks) > 0 {
			return "none of its streams was made"
		}
		w.askStar(p, r, x)
	}
	return ""
}

// starNamed returns the star of a name, or nil.
func (w *Workload) starNamed(name string) *starActor {
	for _, a := range w.stars {
		if a.name == name {
			return a
		}
	}
	return nil
}

// sendOperator sends an operator who takes a star out of use. Another star may take its place.
func (w *Workload) sendOperator(s *sim.Sim, star *starActor, a *sim.Request) {
	w.serial++
	a.Serial = w.serial
	s.TellRequest(a)
	o := &operatorActor{w: w, name: fmt.Sprintf("operator-%d", w.serial), order: admin.Order{Star: star.name, Wait: a.Part == 0, CoolDown: a.CoolDown, Force: a.Force}}
	w.strays[star.name] = max(w.strays[star.name], a.Strays)
	w.operators = append(w.operators, o)
	s.StartProcess(o)
	if a.Successor != "" {
		b := &starActor{w: w, name: a.Successor, class: a.Class}
		w.stars = append(w.stars, b)
		s.StartProcess(b)
	}
}
