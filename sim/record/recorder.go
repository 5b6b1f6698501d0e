package record

import (
	"nova/core"
	"nova/faults"
	"nova/sim"
)

// recorder makes the record of a run. It stands between the engine and whoever decides, passes
// each question on, and writes down the answer.
type recorder struct {
	sim.Choices
	sim *sim.Sim
	Record
}

func newRecorder(s *sim.Sim, decides sim.Choices) *recorder {
	r := &recorder{Choices: decides, sim: s}
	r.Seed, r.Plan, r.Effects, r.Instant = s.Seed, s.Plan, s.Given().Effects, s.Instant
	r.Dials, r.Dialect, r.Origin = s.Dials, s.World.Dialect, s.Origin
	return r
}

// note is what a record remembers of an effect.
type note struct {
	id     ID
	key    string
	line   *Line  // of a recorder: says what has become of the effect; nil: it has not moved
	fate   *Line  // of a player: says what becomes of the effect
	places places // of a player: the lines about the effect
}

// life is what a record remembers of a process.
type life struct {
	sent map[ID]int // how many effects of each identity it has sent
	line *Line      // says that the process has started
}

func lifeOf(p *sim.Proc) *life {
	l, ok := p.ChooserNote.(*life)
	if !ok {
		l = &life{sent: map[ID]int{}}
		p.ChooserNote = l
	}
	return l
}

// noteOf returns the note of an effect. The first call gives the effect its identity.
func noteOf(e *sim.Effect) *note {
	n, ok := e.ChooserNote.(*note)
	if !ok {
		key := KeyOf(&e.Op)
		n = &note{key: key, id: ID{Proc: e.Proc.ID, Path: e.Path.String(), Kind: e.Op.Kind, Noun: Noun(key)}}
		l := lifeOf(e.Proc)
		l.sent[n.id]++
		n.id.N = l.sent[n.id]
		e.ChooserNote = n
	}
	return n
}

func (r *recorder) add(l *Line) *Line {
	l.At = r.sim.Now() - r.sim.Began()
	r.Lines = append(r.Lines, l)
	return l
}

// addAbout adds a line about an effect.
func (r *recorder) addAbout(d Do, e *sim.Effect) *Line {
	n := noteOf(e)
	return r.add(&Line{Do: d, ID: n.id, Key: n.key})
}

// finish closes the record.
func (r *recorder) finish() *Record {
	s := r.sim
	r.Sum, r.Breach, r.Actors = s.Sum(), s.FoundBreach(), s.StartedCast
	r.Dials = s.Dials // The scene may have turned backups on.
	r.Options = new(s.Options)
	r.add(&Line{Do: DoEnd})
	for _, p := range s.Processes() {
		r.noteLeft(p)
	}
	r.Tape = s.Tape().DrawnChoices()
	return &r.Record
}

// noteLeft notes which effects of a process could have moved when it ended, or when the run did.
func (r *recorder) noteLeft(p *sim.Proc) {
	for _, e := range p.InFlight() {
		own := e.Op.Kind == core.KWait || e.Op.Kind == core.KTake
		if !e.Ended() && (e.CanMove() || !own) {
			r.addAbout(DoLeft, e)
		}
	}
}

// FaultsEnded notes that the faults stop.
func (r *recorder) FaultsEnded() {
	r.add(&Line{Do: DoCalm})
	r.Choices.FaultsEnded()
}

// ProcessNumber notes a start.
func (r *recorder) ProcessNumber(p *sim.Proc, n int) int {
	n = r.Choices.ProcessNumber(p, n)
	lifeOf(p).line = r.add(&Line{Do: DoStart, Proc: p.ID, Num: int64(n)})
	return n
}

// ClockSkew notes a clock that is off.
func (r *recorder) ClockSkew(p *sim.Proc) (ahead core.Ms, yes bool) {
	ahead, yes = r.Choices.ClockSkew(p)
	if l := lifeOf(p).line; yes {
		l.Skews, l.Skew = true, ahead
	}
	return ahead, yes
}

// ProcessEnded notes what a process leaves.
func (r *recorder) ProcessEnded(p *sim.Proc) {
	r.noteLeft(p)
	r.Choices.ProcessEnded(p)
}

// RestartAfter notes after how long an actor is started again.
func (r *recorder) RestartAfter(p *sim.Proc) (after core.Ms, yes bool) {
	defer r.sim.Tape().CopyTo(nil)()
	if after, yes = r.Choices.RestartAfter(p); yes {
		r.add(&Line{Do: DoBack, Proc: p.ID, Num: int64(after)})
	}
	return after, yes
}

// EffectSent gives the effect its identity. Each effect must be counted.
func (r *recorder) EffectSent(e *sim.Effect) {
	noteOf(e)
	r.Choices.EffectSent(e)
}

// DelayOf notes an effect that is slow.
func (r *recorder) DelayOf(e *sim.Effect) core.Ms {
	d := r.Choices.DelayOf(e)
	if d > 0 {
		r.addAbout(DoSlow, e).Num = int64(d)
	}
	return d
}

// EndWaitEarly notes a wait that ends early.
func (r *recorder) EndWaitEarly(e *sim.Effect, left int) core.Ms {
	d := r.Choices.EndWaitEarly(e, left)
	if d >= 0 {
		r.addAbout(DoNudge, e).Num = int64(d)
	}
	return d
}

// EffectMoves notes which effect moves.
func (r *recorder) EffectMoves(e *sim.Effect) {
	r.Choices.EffectMoves(e)
	d := DoLand
	if e.HasLanded() {
		if d = DoReply; e.Proc.Paused() {
			d = DoHold
		}
	}
	noteOf(e).line = r.addAbout(d, e)
}

// FaultStrikes notes what strikes the effect that moves, and what is drawn about that.
func (r *recorder) FaultStrikes(k faults.Kind, e *sim.Effect) (over func()) {
	l := noteOf(e).line
	if k == faults.CutMark && l.Fault != faults.None {
		l.Mark = true // within a cut that was to come after the turn
	} else {
		l.Fault = k
	}
	back, after := r.sim.Tape().CopyTo(&l.Args), r.Choices.FaultStrikes(k, e)
	return func() { after(); back() }
}

// AdmittedEarly notes a request that was let in early.
func (r *recorder) AdmittedEarly(e *sim.Effect) bool {
	defer r.sim.Tape().CopyTo(nil)()
	yes := r.Choices.AdmittedEarly(e)
	if l := noteOf(e).line; yes && l != nil {
		l.Early = true
	}
	return yes
}

// RepliesAtOnce notes a reply that is delivered at once.
func (r *recorder) RepliesAtOnce(e *sim.Effect) bool {
	yes := r.Choices.RepliesAtOnce(e)
	if yes {
		noteOf(e).line.Reply = true
	}
	return yes
}

// FateOf notes what becomes of an effect in flight, and what is drawn about that.
func (r *recorder) FateOf(e *sim.Effect) (becomes sim.Fate, over func()) {
	back := r.sim.Tape().CopyTo(nil)
	becomes, after := r.Choices.FateOf(e)
	back()
	l := r.addAbout(DoInFlight, e)
	l.Num, noteOf(e).line = int64(becomes), l
	back = r.sim.Tape().CopyTo(&l.Args)
	return becomes, func() { after(); back() }
}

// ClientRequests notes a request.
func (r *recorder) ClientRequests(a *sim.Request) {
	r.add(&Line{Do: DoAsk, Ask: a})
	r.Choices.ClientRequests(a)
}

// DeletesAfterCut notes that a client deletes what a process led.
func (r *recorder) DeletesAfterCut(p *sim.Proc, ask *sim.Request, draw func() bool) bool {
	defer r.sim.Tape().CopyTo(nil)()
	yes := r.Choices.DeletesAfterCut(p, ask, draw)
	if yes {
		r.add(&Line{Do: DoDelete, Proc: p.ID, Ask: ask})
	}
	return yes
}

// CutAtEnd notes a star that is cut instead of closed.
func (r *recorder) CutAtEnd(a sim.Actor) bool {
	yes := r.Choices.CutAtEnd(a)
	if yes {
		r.add(&Line{Do: DoStop, Proc: a.Name()})
	}
	return yes
}
