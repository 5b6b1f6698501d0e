package explore

import (
	"fmt"
	"runtime"
	"slices"
	"time"

	"nova/core/law"
	"nova/faults/boundaries"
	"nova/sim/internal/cputime"
)

// Options says how to search a world.
type Options struct {
	NoReduction bool // search all orders, without partial-order reduction
	Limit       int  // of states; 0: none
}

// Result is what a search found.
type Result struct {
	World       string
	States      int
	Edges       int
	Depth       int
	Procs       int
	Worlds      int
	Ops         int
	Instants    int
	Guesses     int  // searches until the guess of the footprints held
	Rests       int  // states in which nothing moves any more
	HorizonEnds int  // states in which nothing moves before the horizon, but something does after it
	Exhausted   bool // every state was visited
	Took        time.Duration
	Bytes       uint64           // of the heap at the end
	Breach      *law.Breach      // nil if every law holds
	Trace       []string         // the way to the breach
	Judged      [law.Laws]int64  // how often each law was judged
	Points      []string         // crash points that were met; if the world allows cuts, each was cut in every way
	Notes       map[string]int64 // how often distinct steps have made each note, by its name
}

func (r *Result) String() string {
	s := fmt.Sprintf("%s: %d states, %d edges, depth %d; %d process states, %d worlds, %d operations, %d instants, %d guesses, %d at rest, %d at the horizon; %.1f CPU s, %.0f k states/CPU s, %.0f bytes a state",
		r.World, r.States, r.Edges, r.Depth, r.Procs, r.Worlds, r.Ops, r.Instants, r.Guesses, r.Rests, r.HorizonEnds,
		r.Took.Seconds(), float64(r.States)/r.Took.Seconds()/1000, float64(r.Bytes)/float64(max(r.States, 1)))
	if !r.Exhausted {
		s += "; NOT EXHAUSTED"
	}
	if r.Breach != nil {
		s += "; VIOLATED: " + r.Breach.String()
	}
	return s
}

// firstState returns the state in which the small world begins.
func (x *tables) firstState() state {
	w := x.world.initial.Clone()
	for k := range x.world.Actors {
		if a := &x.world.Actors[k]; a.HasSession {
			w.Meta.Grant(sessionName(a, 0), never)
		}
	}
	instant := x.instantID(0)
	s := state{history: x.historyID(x.storageID(w), nil), instant: instant, faultsLeft: x.world.Faults}
	for i := range x.world.inFlight {
		f := &x.world.inFlight[i]
		s.lateRequests = x.addLate(s.lateRequests, lateRequest{op: x.opID(&f.op, "", x.world.start), admittedAt: x.world.start, until: f.until})
	}
	for k := range x.world.Actors {
		s.procs[k] = x.startProc(uint8(k), 0, instant)
	}
	return s
}

// stateBatch is how many states are looked up together, so that their cache misses overlap.
const stateBatch = 128

// Search visits every state of a small world, breadth first, until a law breaks. So the
// trace of a breach is one of the shortest.
func Search(w *SmallWorld, o Options) *Result {
	r, _ := searchWithGuesses(w, o)
	return r
}

// searchWithGuesses searches until a guess of the footprints holds. The tables stay from one
// guess to the next; see resetGuess.
func searchWithGuesses(w *SmallWorld, o Options) (*Result, *tables) {
	began := cputime.Used()
	x := newTables(w, newFootprints(w.horizon))
	var seen hashSet
	for n := 1; ; n++ {
		r := x.search(o, &seen)
		if r != nil {
			r.Guesses, r.Took = n, cputime.Used()-began
			return r, x
		}
		if x.found != nil { // a breach is found only while a step or landing is new: forget them all
			x = newTables(w, x.footprints)
		}
		seen.clear()
		x.resetGuess()
	}
}

// search searches with one guess of the footprints. It returns nil if the guess has failed.
func (x *tables) search(o Options, seen *hashSet) *Result {
	r := &Result{World: x.world.Name}
	s := x.firstState()
	seen.add(s.hash())
	cur, nxt := []state{s}, []state(nil)
	var ms []move
	var found [stateBatch]state
	var sums [stateBatch]uint64
	var known [stateBatch]bool
	n := 0
	flush := func() {
		for j := range n {
			sums[j] = found[j].hash()
		}
		for j := range n { // a first quick look at all, so that the cache misses overlap
			known[j] = seen.surelyHas(sums[j])
		}
		for j := range n {
			if !known[j] && seen.add(sums[j]) {
				nxt = append(nxt, found[j])
			}
		}
		n = 0
	}
	for len(cur) > 0 && x.found == nil && (o.Limit == 0 || seen.count < o.Limit) {
		for i := range cur {
			ms = x.moves(&cur[i], ms[:0], !o.NoReduction)
			if x.isAtRest(&cur[i], ms) {
				if x.isDueBeyondHorizon(&cur[i]) {
					r.HorizonEnds++
				} else {
					r.Rests++
					x.judgeRest(cur[i].history)
				}
			}
			for _, m := range ms {
				found[n] = x.stateAfter(&cur[i], m, !o.NoReduction)
				if n++; n == stateBatch {
					flush()
				}
			}
			r.Edges += len(ms)
			if x.found != nil || x.guessFailed {
				break
			}
		}
		if x.guessFailed {
			return nil
		}
		flush()
		cur, nxt = nxt, cur[:0]
		r.Depth++
	}
	r.Exhausted = len(cur) == 0 && x.found == nil
	r.States = seen.count
	x.fillResult(r)
	if r.Breach != nil {
		r.Trace = traceBreach(x.world, o, x.footprints, seen.count+stateBatch)
	}
	return r
}

// fillResult fills in what the tables know of the search.
func (x *tables) fillResult(r *Result) {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	r.Bytes, r.Breach = mem.HeapSys, x.found
	r.Procs, r.Worlds, r.Ops, r.Instants = len(x.procs.values), len(x.storages.values), len(x.ops.values), len(x.times)
	r.Judged = x.judged
	for p := range x.points {
		if i := boundaries.IndexAt(p.step, p.op); i >= 0 {
			r.Points = append(r.Points, boundaries.All()[i].Name)
		}
	}
	slices.Sort(r.Points)
	r.Points = slices.Compact(r.Points)
	r.Notes = map[string]int64{}
	for k, n := range x.notes {
		r.Notes[k.String()] = n
	}
}

// isAtRest reports whether no moves but faults are left.
func (x *tables) isAtRest(s *state, ms []move) bool {
	for _, m := range ms {
		switch m.kind {
		case cutProcess, loseEffect, landWithoutReply, delayEffect:
		default:
			return false
		}
	}
	return true
}

// traceBreach searches again, and this time remembers how each state was reached. It returns
// the way to the breach.
func traceBreach(w *SmallWorld, o Options, p *footprints, limit int) []string {
	type step struct {
		s    state
		from int32
		via  move
	}
	x := newTables(w, p)
	var seen hashSet
	all := []step{{s: x.firstState(), from: -1}}
	seen.add(all[0].s.hash())
	tell := func(i int32, last *move) (out []string) {
		if last != nil {
			out = append(out, x.describe(&all[i].s, *last))
		}
		for ; all[i].from >= 0; i = all[i].from {
			out = append(out, x.describe(&all[all[i].from].s, all[i].via))
		}
		for a, b := 0, len(out)-1; a < b; a, b = a+1, b-1 {
			out[a], out[b] = out[b], out[a]
		}
		return out
	}
	var ms []move
	for i := 0; i < len(all) && i < 4*limit; i++ {
		s := all[i].s
		ms = x.moves(&s, ms[:0], !o.NoReduction)
		if x.isAtRest(&s, ms) {
			if !x.isDueBeyondHorizon(&s) {
				x.judgeRest(s.history)
			}
			if x.found != nil {
				return tell(int32(i), nil)
			}
		}
		for _, m := range ms {
			n := x.stateAfter(&s, m, !o.NoReduction)
			if x.found != nil {
				return tell(int32(i), &m)
			}
			if seen.add(n.hash()) {
				all = append(all, step{n, int32(i), m})
			}
		}
	}
	return []string{"the violation was not met again"}
}
