package clients

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// changeStores tells a star which of its stores answer, rightly or not, or takes one of them away.
func (w *Workload) changeStores(s *sim.Sim) {
	t, p := s.Tape(), w.star(s)
	if p == nil {
		return
	}
	_, stores := w.starNamed(p.Actor.Name()).star.Chain()
	switch n := t.Choose(6); {
	case n < 3 || stores == nil:
		s.CountRequest(sim.AskStores)
		w.tellAnswering(p, orEdge(s, 3, 1+t.Choose(7), everyStore))
	default:
		r := &sim.Request{Kind: sim.AskRetire.String(), Key: string(stores[t.Choose(len(stores))])}
		if n == 3 || len(stores) == 1 {
			r.HoldFor = core.Ms(1 + t.Choose(int(2*s.Dials.RequestLife)))
		}
		if takeAway(s, r) == "" {
			s.CountRequest(sim.AskRetire)
		}
	}
}

// answering returns those stores of a class, one bit for each, that are not retired.
func answering(s *sim.Sim, class core.Class, bits int) (stores []core.Store) {
	for i, store := range s.Stores.ByClass[class] {
		if bits>>i&1 == 1 && !s.World.Bucket(store).Retired {
			stores = append(stores, store)
		}
	}
	return stores
}

// tellAnswering does what a star's host does after it has tested its stores. There is no answer.
func (w *Workload) tellAnswering(p *sim.Proc, bits int) {
	a := w.starNamed(p.Actor.Name())
	if !w.stopped {
		p.Sim.TellRequest(&sim.Request{Kind: sim.AskStores.String(), Star: a.name, Part: bits})
	}
	epoch, _ := a.star.Chain()
	if stores := answering(p.Sim, a.class, bits); stores != nil {
		p.PushRequest(serve.Queue, serve.Request{Verb: serve.VerbStores, Epoch: epoch, Answering: stores}.Encode())
	}
}

// fewReplicas names a star that has yet to take back every store after the faults, or returns "".
func (w *Workload) fewReplicas(s *sim.Sim) string {
	for _, a := range w.stars {
		p := s.Running(a)
		if s.Options.Theme != sim.ChangingStores || p == nil || !a.stays {
			continue
		}
		if _, stores := a.star.Chain(); !slices.Equal(stores, answering(s, a.class, everyStore)) {
			w.tellAnswering(p, everyStore)
			return fmt.Sprintf("%s writes to %v, and not to the stores that answer", p.Name, stores)
		}
	}
	return ""
}

// takeAway retires a store, or takes it down for a while. It returns why it cannot, or "".
func takeAway(s *sim.Sim, r *sim.Request) string {
	b := s.World.Bucket(core.Store(r.Key))
	if b == nil || r.HoldFor == 0 && !mayRetire(s, b) {
		return "the store cannot be taken away now"
	}
	s.TellRequest(r)
	s.Logf(nil, r.Kind, "%s, for %d ms", b.Name, r.HoldFor)
	if r.HoldFor == 0 {
		b.Retired = true
		s.RecordFault(sim.FaultRecord{Cause: sim.RetiredStore, Store: b.Name, Until: sim.Forever})
		for i := b.Len() - 1; i >= 0; i-- { // Nobody prunes its backups any more.
			if key := b.Object(i).Key; !checks.HoldsRecords(key) {
				b.Remove(key)
			}
		}
		return ""
	}
	b.Down = true
	s.CallAfter(r.HoldFor, func() { b.Down = false })
	return ""
}

// mayRetire reports whether a store can go without loss: it is not the home, and has no only replica.
// A run retires one store at most.
func mayRetire(s *sim.Sim, b *world.Bucket) bool {
	all := s.World.Buckets()
	if b.Name == s.Stores.Home(core.Standard) || slices.ContainsFunc(all, func(b *world.Bucket) bool { return b.Retired }) {
		return false
	}
	for i := range b.Len() {
		o := b.Object(i)
		hasTwin := func(other *world.Bucket) bool {
			twin := other.Lookup(o.Key)
			return other != b && twin != nil && checks.IsFence(twin) == checks.IsFence(o)
		}
		if strings.HasPrefix(o.Key, keys.SlotsPrefix) && !slices.ContainsFunc(all, hasTwin) {
			return false
		}
	}
	return true
}
