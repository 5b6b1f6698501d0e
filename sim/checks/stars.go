package checks

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plan"
	"nova/core/serve"
	"nova/sim"
)

// starRules judges decisions of stars whose harm is rare or slow, as they are made: which stores a new
// chain gets, how far absorbing falls behind, and which empty streams stay.
type starRules struct {
	sim   *sim.Sim
	stars map[*sim.Proc]*starFacts // never ranged over
}

// starFacts is what one process was told, and what it has done.
type starFacts struct {
	inUse [2][]uint64 // by the last two VerbExpire: the newer may still wait for its turn

	// Of the slots of the running epoch.
	lastSlot map[core.Store]sentSlot // never ranged over
	weights  []int64                 // by slot
	stores   bool                    // the host has said which stores answer

	waited core.Ms // for the timer of the absorb, since the last effect of an absorb
}

type sentSlot struct {
	key   string
	taken bool // the store has said that it has an object there
}

// Branch of a star: see also starAbsorb.
const starTimer = 2

// ObserveStars adds these rules to a judge.
func ObserveStars(s *sim.Sim, j *Judge) {
	r := &starRules{s, map[*sim.Proc]*starFacts{}}
	j.Observe(Observer{Sent: r.sent, Replied: r.replied, Noted: r.noted})
}

// factsOf returns nil for an effect that is not a star's.
func (r *starRules) factsOf(e *sim.Effect) *starFacts {
	if e.Proc.Role(e.Path) != "star" {
		return nil
	}
	if r.stars[e.Proc] == nil {
		r.stars[e.Proc] = &starFacts{lastSlot: map[core.Store]sentSlot{}}
	}
	return r.stars[e.Proc]
}

func (r *starRules) noted(p *sim.Proc, n *core.Note) {
	if f := r.stars[p]; f != nil && n.Kind == core.NoteMinted {
		*f = starFacts{inUse: f.inUse, lastSlot: map[core.Store]sentSlot{}}
	}
}

func (r *starRules) replied(e *sim.Effect, reply *core.Reply) {
	f := r.factsOf(e)
	switch {
	case f == nil:
	case e.Op.Kind == core.KTake && e.Op.Key == serve.Queue:
		request, _ := serve.DecodeRequest(reply.Val) // A malformed one has neither verb.
		r.sim.NoteInput(request)
		if f.stores = f.stores || request.Verb == serve.VerbStores; request.Verb == serve.VerbExpire {
			f.inUse = [2][]uint64{f.inUse[1], request.InUse}
		}
	case e.Op.Kind == core.KCreate && f.lastSlot[e.Op.Store].key == e.Op.Key && (reply.Outcome == core.OK || reply.Outcome == core.Exists):
		f.lastSlot[e.Op.Store] = sentSlot{e.Op.Key, true}
	case e.Op.Kind == core.KWait && e.Path.Branch(0) == starTimer:
		f.waited += max(0, min(e.Op.Until, e.Proc.Clock())-e.SentByClock)
	}
}

func (r *starRules) sent(e *sim.Effect) {
	f := r.factsOf(e)
	switch branch := e.Path.Branch(0); {
	case f == nil:
	case branch == starAbsorb:
		f.waited = 0
	case branch == starTimer:
		r.judgeTimer(e, f)
	case branch >= starLanes && e.Op.Kind == core.KCreate:
		if e.Op.Key > f.lastSlot[e.Op.Store].key {
			f.lastSlot[e.Op.Store] = sentSlot{key: e.Op.Key}
		}
		r.judgeBacklog(e, f)
	case e.Op.Kind == core.KTxn:
		for _, w := range e.Op.Txn {
			if w.Verb == core.VPut {
				r.judgeDeletion(e, f, w.Version.Key)
				r.judgeStores(e, f, &w)
			}
		}
	}
}

// judgeDeletion holds that a star deletes no empty stream which its host says is in use.
func (r *starRules) judgeDeletion(e *sim.Effect, f *starFacts, key string) {
	if !strings.HasPrefix(key, "stream/") {
		return
	}
	if id, _ := keys.ParseStream(key); slices.Contains(f.inUse[0], id) && slices.Contains(f.inUse[1], id) {
		r.sim.BreakLaw(law.Acked, "%s deletes %s as empty, and was told that it is in use", e.Proc.Name, key)
	}
}

// judgeStores holds that a new chain leaves out a store of the last one only if it keeps a store that has
// taken the last slot which it was sent.
func (r *starRules) judgeStores(e *sim.Effect, f *starFacts, w *core.Write) {
	if !strings.HasPrefix(w.Version.Key, "chain/") || !strings.HasSuffix(w.Version.Key, keys.PartConst) || f.stores {
		return
	}
	chain, _ := format.DecodeChainConst(w.Val) // Package law reports one that does not decode.
	isLeftOut := func(s core.Store) bool { return f.lastSlot[s].key != "" && !slices.Contains(chain.Stores, s) }
	works := func(s core.Store) bool { return f.lastSlot[s].taken }
	if slices.ContainsFunc(r.sim.Stores.ByClass[chain.Class], isLeftOut) && !slices.ContainsFunc(chain.Stores, works) {
		r.sim.BreakLaw(law.Drains, "%s mints %s in only %v, and none of these has taken its last slot", e.Proc.Name, w.Version.Key, chain.Stores)
	}
}

// judgeTimer holds that a closing star waits less than two seconds for the timer of its absorb, and that
// the timer starts an absorb in time.
func (r *starRules) judgeTimer(e *sim.Effect, f *starFacts) {
	d := &r.sim.Dials
	if tick := e.Op.Until - e.SentByClock; tick > min(d.AbsorbEvery, 1999) {
		r.sim.BreakLaw(law.Budget, "%s sets the timer of its absorb to %d ms", e.Proc.Name, tick)
	}
	absorbs := slices.ContainsFunc(e.Proc.InFlight(), func(x *sim.Effect) bool { return x.Path.Branch(0) == starAbsorb })
	if !absorbs && f.waited > 2*d.AbsorbEvery+d.AbsorbAtMost+2*d.Skew {
		r.sim.BreakLaw(law.Drains, "%s has had slots to absorb for %d ms, and begins no absorb", e.Proc.Name, f.waited)
	}
}

// shortBacklog is four of the specification's batches.
const shortBacklog = 4 * 32

// judgeBacklog holds that a star with a long backlog takes no append once the backlog has Dials.BacklogBytes.
func (r *starRules) judgeBacklog(e *sim.Effect, f *starFacts) {
	d := &r.sim.Dials
	star, epoch, slot, _ := keys.ParseSlot(e.Op.Key)
	if d.BacklogBytes == 0 || slot != uint64(len(f.weights)) {
		return
	}
	var size int64
	for i := range e.Op.Body {
		size += e.Op.Body[i].Size()
	}
	parsed, _ := format.ParseTail(e.Op.Body[len(e.Op.Body)-1].Bytes, size) // Package law reports a bad footer.
	f.weights = append(f.weights, plan.SlotWeight(d, parsed.Footer))
	row, _ := r.sim.World.Meta.Lookup(keys.ChainHead(star, epoch))
	head, err := format.DecodeChainHead(row.Val)
	if err != nil || slot < head.Checkpoint+shortBacklog+uint64(d.Pipeline) {
		return
	}
	var weight int64
	for _, w := range f.weights[head.Checkpoint : slot-uint64(d.Pipeline)] {
		weight += w
	}
	if weight >= d.BacklogBytes {
		r.sim.BreakLaw(law.Budget, "%s is written while slots of %d bytes are not absorbed, and BacklogBytes is %d", e.Op.Key, weight, d.BacklogBytes)
	}
}
