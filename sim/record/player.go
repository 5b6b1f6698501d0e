package record

import (
	"nova/faults"
	"nova/sim"
	"slices"
)

// player replays a record by identity. The lines of the record say in which order effects move,
// and what becomes of each. An effect that a later line names waits for this line. An effect
// that no line names moves at once, and no fault strikes it. A line whose effect is not there
// is passed over; if the effect comes later, the line still says what becomes of it.
//
// While the code is the same that made the record, every line fits, and the run is the same to
// the byte.
type player struct {
	*Record
	sim           *sim.Sim
	next          int // the line that comes next
	seen          map[ID]*sim.Effect
	anywhere      []*Line // faults that strike any effect of a kind, and have not struck yet; in order
	lastMoved     *sim.Proc
	highestNumber int // of a process
	fit           Fit

	// The lines of the record, by what they are about: an effect, or a process.
	placesOf  map[ID]*places
	inFlight  map[ID]*Line
	delays    map[ID]int64
	nudges    map[ID]int64
	starts    map[string]*Line
	restarts  map[string]*Line
	cutAtEnd  map[string]bool
	deletions map[string][]*sim.Request
}

// places says which lines of a record are about an effect, by index: those at which it lands or
// is struck, in order, and those at which its reply is held and delivered. -1: none.
type places struct {
	land        []int
	hold, reply int
}

var nowhere = places{nil, -1, -1}

func newPlayer(r *Record) *player {
	pl := &player{Record: r, seen: map[ID]*sim.Effect{}, placesOf: map[ID]*places{}, inFlight: map[ID]*Line{},
		delays: map[ID]int64{}, nudges: map[ID]int64{}, starts: map[string]*Line{}, restarts: map[string]*Line{}, cutAtEnd: map[string]bool{}, deletions: map[string][]*sim.Request{}}
	pl.fit.unused = map[*Line]bool{}
	place := func(id ID) *places {
		p := pl.placesOf[id]
		if p == nil {
			p = &places{nil, -1, -1}
			pl.placesOf[id] = p
		}
		return p
	}
	for i, l := range r.Lines {
		if l.ID.Path == Anywhere {
			pl.anywhere = append(pl.anywhere, l)
			pl.fit.Lines++
			continue
		}
		switch l.Do {
		case DoLand:
			p := place(l.ID)
			p.land = append(p.land, i)
		case DoReply:
			place(l.ID).reply = i
		case DoHold:
			place(l.ID).hold = i
		case DoLeft:
			p := place(l.ID)
			p.land = append(p.land, i) // the effect waits for this line too, although it did not move there
			// An earlier reply was withheld by a gate, unless a fault at it has ended the process.
			if p.reply < 0 || r.Lines[p.reply].Fault == faults.None {
				p.reply = i
			}
		case DoInFlight:
			pl.inFlight[l.ID] = l
		case DoSlow:
			pl.delays[l.ID] = l.Num
		case DoNudge:
			pl.nudges[l.ID] = l.Num
		case DoStart:
			pl.starts[l.Proc] = l
			pl.highestNumber = max(pl.highestNumber, int(l.Num))
		case DoBack:
			pl.restarts[l.Proc] = l
		case DoDelete:
			pl.deletions[l.Proc] = append(pl.deletions[l.Proc], l.Ask)
		case DoStop:
			pl.cutAtEnd[l.Proc] = true
		}
		if l.moves() || l.Do == DoAsk {
			pl.fit.Lines++
		}
	}
	return pl
}

// ProcessNumber returns the number that the start has in the record. Names stay the same even if
// another start was left out.
func (pl *player) ProcessNumber(p *sim.Proc, n int) int {
	if l := pl.starts[p.ID]; l != nil {
		return int(l.Num)
	}
	pl.highestNumber = max(pl.highestNumber, n-1) + 1
	return pl.highestNumber
}

// EffectSent finds the lines about an effect.
func (pl *player) EffectSent(e *sim.Effect) {
	n := noteOf(e)
	pl.seen[n.id] = e
	n.places = nowhere
	if p := pl.placesOf[n.id]; p != nil {
		n.places = *p
	}
}

// unnamedFate is what becomes of an effect that no line names.
var unnamedFate = &Line{Reply: true}

// takeAnywhere takes the next line that strikes any effect like this one (Anywhere), or returns nil.
func (pl *player) takeAnywhere(e *sim.Effect) *Line {
	for i, l := range pl.anywhere {
		if pl.sim.Now() >= pl.sim.Began()+l.At && l.ID.Kind == e.Op.Kind && l.Key == noteOf(e).key && l.Actor() == e.Proc.Actor.Name() && (l.Do == DoLand) != e.HasLanded() {
			pl.anywhere = slices.Delete(pl.anywhere, i, i+1)
			return l
		}
	}
	return nil
}

// EffectMoves finds the line that says what becomes of an effect.
func (pl *player) EffectMoves(e *sim.Effect) {
	n := noteOf(e)
	if n.fate = pl.takeAnywhere(e); n.fate != nil {
		return
	}
	n.fate = unnamedFate
	if e.HasLanded() {
		if i := n.places.reply; i >= 0 && pl.Lines[i].Do == DoReply {
			n.fate = pl.Lines[i]
		}
		return
	}
	if ls := n.places.land; len(ls) > 0 {
		if l := pl.Lines[ls[0]]; l.Do == DoLand {
			n.fate = l
		}
		n.places.land = ls[1:]
	}
}

// isNamedLater reports whether a later line names the effect.
func (pl *player) isNamedLater(e *sim.Effect) bool {
	if pl.next >= len(pl.Lines) {
		return false
	}
	at := &noteOf(e).places
	if e.HasLanded() {
		return at.reply >= pl.next || at.hold >= pl.next
	}
	return len(at.land) > 0 && at.land[0] >= pl.next
}

// FaultsEndNow reports whether the next line ends the faulty phase, or no line is left.
func (pl *player) FaultsEndNow() bool {
	l := pl.nextLine()
	if l == nil {
		return true
	}
	if l.Do != DoCalm && l.Do != DoEnd || pl.sim.Now() < pl.sim.Began()+l.At {
		return false
	}
	pl.next++
	return true
}

// nextLine returns the next line that does something, or nil.
func (pl *player) nextLine() *Line {
	for ; pl.next < len(pl.Lines); pl.next++ {
		if l := pl.Lines[pl.next]; l.moves() || l.Do == DoAsk || l.Do == DoCalm || l.Do == DoEnd {
			return l
		}
	}
	return nil
}

// DoNext does what the next line says, or moves an effect that no line names.
func (pl *player) DoNext() bool {
	s, w := pl.sim, pl.nextLine()
	if w != nil && w.Do == DoAsk && s.Began()+w.At <= s.Now() {
		pl.next++
		if why := s.RepeatRequest(w.Ask); why != "" {
			pl.addMissing(w, why)
		}
		return true
	}
	s.RunTimers()
	if e := s.NextInOrder(pl.lastMoved, pl.isNamedLater); e != nil {
		pl.moveUnnamed(e)
		return true
	}
	timer, stands := s.NextTimer()
	if w == nil {
		s.PassTimeTo(timer)
		return stands || len(s.MovableEffects()) > 0
	}
	if w.moves() {
		if e := pl.seen[w.ID]; e != nil && e.CanMove() && e.HasLanded() == (w.Do != DoLand) {
			pl.next++
			s.PassTimeTo(s.Began() + w.At)
			pl.lastMoved = e.Proc
			s.MoveEffect(e)
			return true
		}
	}
	if stands && timer <= s.Began()+w.At {
		s.PassTimeTo(timer)
		return true
	}
	if w.moves() || s.Now() >= s.Began()+w.At && (w.Do == DoEnd || !s.Faulty()) {
		pl.next++ // the effect is not there, and if it comes later it moves at once; or the faults have stopped already
		return true
	}
	s.PassTimeTo(s.Began() + w.At)
	return true
}

// moveUnnamed moves an effect that no line names, or whose line was passed over.
func (pl *player) moveUnnamed(e *sim.Effect) {
	pl.lastMoved = e.Proc
	if n := noteOf(e); pl.next < len(pl.Lines) && !e.HasLanded() {
		if len(n.places.land) > 0 {
			pl.fit.Late++
		} else if pl.fit.New++; len(pl.fit.News) < mostShown {
			pl.fit.News = append(pl.fit.News, n.id.String())
		}
	}
	pl.sim.MoveEffect(e)
}
