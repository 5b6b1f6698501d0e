package clients

import (
	"math"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	coreplan "nova/core/plan"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/internal/erasures"
	"nova/sim/internal/lateness"
	"nova/sim/internal/scrubs"
	"nova/sim/internal/trials"
	"nova/sim/world"
)

// beginTheme adds what the run's options need besides requests.
func (w *Workload) beginTheme(s *sim.Sim) {
	if w.judge == nil {
		return
	}
	checks.ObserveFindings(s, w.judge)
	checks.ObserveStars(s, w.judge)
	w.rebuilds = checks.ObserveRebuilds(s, w.judge, func(key string) bool { return w.harmed[key] }, func() bool { return w.stopped })
	lateness.Observe(s, w.judge)
	if s.Options.Scrubs {
		w.scrubs = scrubs.Observe(s, w.judge, scrubbed{w})
		w.erasures = erasures.Observe(s, w.judge, scrubbed{w})
	}
	if s.Options.Trials {
		trials.Observe(s, w.judge)
	}
	if s.Options.ArmsTrims {
		w.judge.Observe(checks.Observer{Changed: func(cs []world.Change) { armTrim(s, &cs[0]) }})
	}
	if s.Options.Theme == sim.DamagedObjects {
		w.judge.Observe(checks.Observer{Sent: w.harmAimed, Changed: func(cs []world.Change) { shedTrimmed(s, &cs[0]) }})
	}
}

// fitProfile changes the drawn profile to what the theme needs.
func (w *Workload) fitProfile(s *sim.Sim) {
	lasting := profile{weights: [...]int{90, 36, 18, 2, 2, 4, 0, 0, 0, 1, 4}, streams: 5, names: 16, bundle: 4, size: 30, keeps: true}
	switch s.Options.Theme {
	case sim.DamagedObjects:
		lasting.fat, lasting.streams = s.Dials.PartMin < 1000, 8
		lasting.bundle = 1 + s.Tape().Choose(4)
		w.profile, w.hasBasin, w.deletesMuch, w.mishapEvery = lasting, false, false, 0
	case sim.DamagedSlots, sim.DeadStars, sim.LateSlots:
		lasting.streams = 1 + s.Tape().Choose(3)
		w.profile, w.hasBasin, w.mishapEvery = lasting, false, 0
	case sim.Backlogs:
		lasting.streams, lasting.bundle = 4, 3
		if s.Dials.SettleBatch == 1 { // Half of the slots are rewritten after their linger, and the others keep them.
			lasting.bundle, lasting.fat = 1, true
		}
		w.profile, w.hasBasin, w.deletesMuch, w.mishapEvery = lasting, false, false, 0
	case sim.Deletions:
		w.profile, w.hasBasin = lasting, false
	case sim.BusyChains:
		lasting.streams = 8
		w.profile = lasting
	case sim.ChangingStores:
		w.mishapEvery = 0 // A retired store may have had the last intact replica.
	default:
	}
	if s.Options.Merges {
		lasting.streams, lasting.bundle, lasting.fat = 4, 3, false
		w.profile, w.hasBasin, w.deletesMuch, w.mishapEvery = lasting, false, false, 0
	}
}

// askByTheme takes the place of some requests, and reports whether it has.
func (w *Workload) askByTheme(s *sim.Sim) bool {
	switch t, theme := s.Tape(), s.Options.Theme; {
	case w.oracle == nil:
		return false
	case s.Options.Merges && t.Chance(3, 4): // Appends trickle until the faults end, so that each rewrite adds little.
		return t.Chance(3, 4)
	case theme != sim.NoTheme && t.Chance(1, 32) && isAnythingParked(s):
		w.unparkSome(s)
	case theme == sim.DamagedObjects && s.Count.Effects > int64(s.Effects/4),
		theme == sim.DamagedSlots && s.Count.Effects > int64(s.Effects/2):
		// Appends rest, so that graces end and the later duties work while faults still strike.
		requests := []func(*sim.Sim){w.trimInside, w.trimInside, w.trimInside, w.trimInside, w.readAsServer, w.readAsServer, w.acceptLate, w.harmSealed}
		if t.Chance(1, 4) {
			orEdge(s, 32, requests[t.Choose(len(requests))], w.misdateSome)(s)
		}
	case theme == sim.Deletions && s.Count.Effects > int64(s.Effects/3):
		if t.Chance(1, 8) {
			orEdge(s, 3, w.readAsServer, w.delete)(s)
		}
	case theme == sim.DamagedSlots && t.Chance(1, 6):
		w.harmSlot(s)
	case theme == sim.LateSlots: // Appends trickle, so that the cursors of a chain stay newer than the backups.
		return s.Count.Effects > int64(s.Effects/4) && t.Chance(7, 8)
	case theme == sim.ChangingStores && t.Chance(1, 24):
		w.changeStores(s)
	case theme == sim.DeadStars && t.Chance(1, 4):
		w.buryStar(s)
	case theme == sim.Backlogs && t.Chance(1, 512):
		s.CountRequest(sim.AskPause)
		w.pause(s, &sim.Request{Kind: sim.AskPause.String(), Part: int(keys.Denorm), HoldFor: 2 * s.Dials.ReadGrace})
	case theme == sim.BusyChains && t.Chance(3, 4): // Requests trickle, so that each round of rewrites soon ends.
		w.deleteBetweenRounds(s)
	case (theme == sim.Bursts || theme == sim.BusyChains) && t.Chance(1, 32):
		requests := []func(*sim.Sim){w.findEnd, w.findEnd, w.create, w.open, w.trim, w.delete, w.policy, w.readAsServer, w.appendInVain, w.appendInVain}
		request := requests[t.Choose(len(requests))]
		for range t.Between(2, 8) {
			request(s)
		}
	default:
		return false
	}
	return true
}

// deleteBetweenRounds at times deletes a stream with records in slots, unless a batch is ripe. Its teardown must then
// choose between waiting and beginning a round of rewrites.
func (w *Workload) deleteBetweenRounds(s *sim.Sim) {
	isRipe := func(row core.Row) bool {
		m, err := format.DecodeBatchMarker(row.Val)
		return err == nil && m.Ready <= s.Now()
	}
	if !s.Tape().Chance(1, 4) || slices.ContainsFunc(rowsUnder(s, "due/denorm"), isRipe) {
		return
	}
	st := w.anyStream(s)
	if places := checks.PlacesOf(s.World, &s.Stores, st.id); places != nil && places[len(places)-1].InSlot() {
		w.deleteStream(s, st)
	}
}

// appendInVain sends an append whose condition fails, rather to a stream that is deleted. At times the
// star rolls while it checks the refusal.
func (w *Workload) appendInVain(s *sim.Sim) {
	st := w.stream(s)
	for _, other := range w.streams {
		if other.deleted && other.leader != nil && s.Tape().Chance(1, 2) {
			st = other
		}
	}
	p := st.leader
	if p == nil {
		return
	}
	c := w.ledger.Submit(st.id, 1, 1)
	c.Terms.Condition.HasNext, c.Terms.Condition.Next = true, math.MaxUint64
	chunk := serve.AppendChunk{Stream: st.id, Count: 1, CRC: c.CRC, Len: 1, Blob: c.Blob, Oldest: s.Now(), Newest: s.Now(), Terms: c.Terms}
	r, a := serve.Request{Verb: serve.VerbAppend, Chunks: []serve.AppendChunk{chunk}}, &request{chunks: []*checks.Chunk{c}}
	i := slices.IndexFunc(w.streams, func(other *streamState) bool { return other != st && other.leader == p && !other.deleted })
	if s.Options.AllInputs && i >= 0 && s.Tape().Chance(1, 2) { // The refusal is then told with the slot of another chunk.
		c = w.ledger.Submit(w.streams[i].id, 1, 1)
		chunk.Stream, chunk.CRC, chunk.Blob, chunk.Terms = c.Stream, c.CRC, c.Blob, c.Terms
		r.Chunks, a.chunks = append(r.Chunks, chunk), append(a.chunks, c)
	}
	s.CountRequest(sim.AskAppend)
	w.askStar(p, r, a)
	if s.Tape().Chance(1, 8) {
		s.CountRequest(sim.AskRenew)
		w.askStar(p, serve.Request{Verb: serve.VerbRenew}, &request{})
	}
}

// harmSlot often loses a slot whose rewrite is owed, so that later batches must pass its batch.
func (w *Workload) harmSlot(s *sim.Sim) {
	owed := slotsInState(s, format.SlotStands)
	for _, slot := range owed { // Behind a chain's first slot, that begins soonest.
		if slot.Slot == 0 && slot.Epoch%3 > 0 || s.Tape().Chance(1, 8*len(owed)) {
			w.loseForGood(s, keys.Slot(slot.Star, slot.Epoch, slot.Slot))
		}
	}
	if s.Tape().Chance(1, 4) {
		w.harmObject(s)
	}
}

func (w *Workload) loseForGood(s *sim.Sim, key string) {
	if w.harm(s, &sim.Request{Kind: sim.AskLose.String(), Key: key, Part: everyStore}) == "" {
		s.CountRequest(sim.AskLose)
	}
}

// acceptLate accepts lost slots only after they have held their batches for a long while.
func (w *Workload) acceptLate(s *sim.Sim) {
	if s.Count.Effects > int64(s.Effects*3/4) {
		w.acceptSome(s)
	}
}

// trimInside trims some chunks of a stream's oldest object, so that it is worth a GC. It seldom trims
// the rest of one that waits for that.
func (w *Workload) trimInside(s *sim.Sim) {
	st := w.anyStream(s)
	places := checks.PlacesOf(s.World, &s.Stores, st.id)
	if places == nil || places[0].InSlot() {
		return
	}
	p := &places[0]
	to := p.Chunks[s.Tape().Choose((len(p.Chunks)+1)/2)].End()
	if p.Chunks[0].First > p.First {
		if !s.Tape().Chance(1, 8) {
			return
		}
		to = p.End
	}
	s.CountRequest(sim.AskTrim)
	w.startVerb(s, &verb{kind: sim.AskTrim, stream: st.id, to: to})
}

// shedTrimmed gives such a trim the marker of a trim command. The command's own record would have a
// tail-fill replace the object before any GC.
func shedTrimmed(s *sim.Sim, c *world.Change) {
	id, err := keys.ParseTrim(c.Key)
	if e := s.LandingEffect(); err != nil || e == nil || e.Proc.Role(e.Path) != "trim" {
		return
	}
	s.CallAfter(0, func() {
		if places := checks.PlacesOf(s.World, &s.Stores, id); places != nil && places[0].Chunks[0].First > places[0].First {
			s.Intervene(core.Txn(coreplan.ArmTrim(&s.Dials, id, s.Now())))
		}
	})
}

// armTrim puts a trim's marker after each trim that is no command, as star.Session.Trim does.
func armTrim(s *sim.Sim, c *world.Change) {
	id, err := keys.ParseTrim(c.Key)
	if e := s.LandingEffect(); err == nil && e != nil && e.Proc.Role(e.Path) == "trim" {
		s.CallAfter(0, func() { s.Intervene(core.Txn(coreplan.ArmTrim(&s.Dials, id, s.Now()))) })
	}
}

// buryStar crashes a star that has slots to absorb, and sends an operator ahead of the settle duty. It
// also sends one again for a star whose decommission has ended early.
func (w *Workload) buryStar(s *sim.Sim) {
	a := w.stars[s.Tape().Choose(len(w.stars))]
	r := &sim.Request{Kind: sim.AskDecommission.String(), Star: a.name, Strays: 1}
	slots := slices.DeleteFunc(unabsorbedSlots(s), func(key string) bool { return !strings.HasPrefix(key, keys.StarPrefix(a.name)) })
	isFor := func(o *operatorActor) bool { return o.order.Star == a.name }
	atWork := slices.ContainsFunc(w.operators, func(o *operatorActor) bool { return isFor(o) && s.Running(o) != nil })
	switch p := s.Running(a); {
	case atWork || slots == nil:
		return
	case p == nil:
		w.acceptSome(s)
	case len(slots) <= s.Dials.Pipeline || len(w.stars) == maxStars:
		return
	default:
		s.CountRequest(sim.AskCrash)
		w.crash(p)
		if s.Tape().Chance(2, 3) {
			w.loseForGood(s, slots[0])
		}
		w.pause(s, &sim.Request{Kind: sim.AskPause.String(), Part: int(keys.Settle), HoldFor: s.Dials.ReadGrace})
	}
	if n := len(w.stars); n < maxStars && !slices.ContainsFunc(w.operators, isFor) {
		r.Successor, r.Class = starName(n), a.class
	}
	s.CountRequest(sim.AskDecommission)
	w.sendOperator(s, a, r)
}

// crash cuts a star, which nothing restarts by itself, and lets its registration run out.
func (w *Workload) crash(p *sim.Proc) {
	p.Sim.TellRequest(&sim.Request{Kind: sim.AskCrash.String(), Star: p.Actor.Name()})
	w.starNamed(p.Actor.Name()).crashed = true
	p.Sim.CutProcess(p)
	p.Sim.Intervene(core.Txn(core.Del(keys.Star(p.Actor.Name()))))
}

// drawCipher encrypts some streams. The core only keeps the cipher's name.
func drawCipher(s *sim.Sim) format.Cipher {
	if s.Options.Theme == sim.NoTheme {
		return format.Plain
	}
	return orEdge(s, 3, format.Plain, format.AES256GCM)
}
