package explore

import (
	"errors"
	"fmt"
	"io"
	"nova/core/law"
	"nova/internal/human"
	"nova/sim/internal/cputime"
	"strings"
	"sync"
	"time"
)

// Command holds the options of `nova sim explore` and `novasim explore`.
type Command struct {
	Worlds      []string // by name; none: all
	Strategy    Strategy
	Seed        uint64        // of walks
	Runs        int           // walks of each world at most; 0: until Budget is used
	Budget      time.Duration // processor time for walks of each world; 0: ten seconds, if there is no limit of Runs either
	NoReduction bool          // exhaustive search: without partial-order reduction
	Limit       int           // exhaustive search: states of each world at most; 0: all
	Total       time.Duration // take all worlds in turn, a little of each at a time, until a law breaks or so much processor time is used
	Parallel    int           // worlds at the same time; 0: one
	Trace       int           // last lines of the way to a breach to print; 0: 60

	running sync.Map // has the names of the worlds that are being searched
}

// What a command can end with.
var (
	ErrBroken = errors.New("an invariant is violated")
	ErrCount  = errors.New("the search has found another number of states than before")
)

// Do searches the small worlds and prints a line for each. After exhaustive searches of
// several it prints a last line for all of them. For a breach it prints the way there, and a
// line `broken: law=N seed=N effects=N what` for programs. Do fails with ErrBroken if a law
// breaks or a search panics, and with ErrCount if an exhaustive search finds another number of states than
// SmallWorld.States.
func (c *Command) Do(out io.Writer) error {
	worlds, err := c.worlds()
	if err != nil {
		return err
	}
	if c.Total > 0 {
		return c.alternate(worlds, out)
	}
	var mu sync.Mutex // guards out, all and failed
	var failed []error
	var all searchTotal
	began := cputime.Used()
	next := make(chan *SmallWorld)
	var workers sync.WaitGroup
	for range max(1, min(c.Parallel, len(worlds))) {
		workers.Go(func() {
			for w := range next {
				text, r, err := c.searchWorld(w)
				mu.Lock()
				fmt.Fprint(out, text)
				all.add(r)
				if err != nil {
					failed = append(failed, err)
				}
				mu.Unlock()
			}
		})
	}
	for _, w := range worlds {
		next <- w
	}
	close(next)
	workers.Wait()
	if all.worlds > 1 {
		_, err := fmt.Fprintln(out, all.line(cputime.Used()-began))
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}

// searchTotal adds up the exhaustive searches of several worlds.
type searchTotal struct {
	worlds, states int
	bytes          uint64
}

func (t *searchTotal) add(r *Result) {
	if r != nil {
		t.worlds, t.states, t.bytes = t.worlds+1, t.states+r.States, max(t.bytes, r.Bytes)
	}
}

func (t *searchTotal) line(took time.Duration) string {
	return fmt.Sprintf("all %s: %d states; %.1f CPU s, %.0f k states/CPU s, heap of %d MB at most",
		human.Count(t.worlds, "world"), t.states, took.Seconds(),
		float64(t.states)/max(took.Seconds(), 1e-9)/1000, t.bytes>>20)
}

func (c *Command) worlds() ([]*SmallWorld, error) {
	if len(c.Worlds) == 0 {
		return Worlds(), nil
	}
	var out []*SmallWorld
	for _, name := range c.Worlds {
		w := FindWorld(name)
		if w == nil {
			return nil, fmt.Errorf("there is no bounded model %q: --list prints their names", name)
		}
		out = append(out, w)
	}
	return out, nil
}

// timeSlice is how long the walks of one world go on before the next world has its turn.
const timeSlice = 100 * time.Millisecond

// alternate takes the worlds in turn until a law breaks or the time is used. An exhaustive
// search begins again in each round, with four times as many states.
func (c *Command) alternate(worlds []*SmallWorld, out io.Writer) error {
	known := make([]*tables, len(worlds)) // what earlier walks have met
	began, runs, effects := cputime.Used(), uint64(0), int64(0)
	for round := uint64(0); cputime.Used()-began < c.Total; round++ {
		unfinished := false
		for i, w := range worlds {
			if c.Strategy == Exhaustive {
				var r *Result
				if text, err := c.guarded(w, 0, func() { r = Search(w, Options{NoReduction: c.NoReduction, Limit: 20_000 << (2 * round)}) }); err != nil {
					_, _ = fmt.Fprint(out, text)
					return err
				}
				runs, effects, unfinished = runs+uint64(r.States), effects+int64(r.Edges), unfinished || !r.Exhausted
				if r.Breach != nil {
					text, err := c.report(r.String(), w, r.Breach, r.Trace, runs, effects)
					fmt.Fprint(out, text)
					return err
				}
				continue
			}
			if unfinished = true; known[i] == nil {
				known[i] = newTables(w, newFootprints(w.horizon))
			}
			var r *WalkResult
			o := WalkOptions{Strategy: c.Strategy, Seed: c.Seed<<32 | round<<8 | uint64(i), Budget: timeSlice, tables: known[i]}
			if text, err := c.guarded(w, o.Seed, func() { r = Walk(w, o) }); err != nil {
				_, _ = fmt.Fprint(out, text)
				return err
			}
			runs, effects = runs+uint64(r.Runs), effects+r.Effects
			if r.Breach != nil {
				text, err := c.report(r.String(), w, r.Breach, r.Trace, runs, effects)
				fmt.Fprint(out, text)
				return err
			}
		}
		if !unfinished {
			break
		}
	}
	_, _ = fmt.Fprintf(out, "%s, %d effects of %s: every invariant holds\n",
		human.Count(runs, "run"), effects, human.Count(len(worlds), "world"))
	return nil
}

// searchWorld searches one world, or walks through it. Walks have no Result.
func (c *Command) searchWorld(w *SmallWorld) (string, *Result, error) {
	if c.Strategy != Exhaustive {
		o := WalkOptions{Strategy: c.Strategy, Seed: c.Seed, Runs: c.Runs, Budget: c.Budget}
		if o.Runs == 0 && o.Budget == 0 {
			o.Budget = 10 * time.Second
		}
		var r *WalkResult
		if text, err := c.guarded(w, o.Seed, func() { r = Walk(w, o) }); err != nil {
			return text, nil, err
		}
		text, err := c.report(r.String(), w, r.Breach, r.Trace, uint64(r.Runs), r.Effects)
		return text, nil, err
	}
	var r *Result
	if text, err := c.guarded(w, 0, func() { r = Search(w, Options{NoReduction: c.NoReduction, Limit: c.Limit}) }); err != nil {
		return text, nil, err
	}
	text, err := c.report(r.String(), w, r.Breach, r.Trace, uint64(r.States), int64(r.Edges))
	if err == nil && r.Exhausted && !c.NoReduction && r.States != w.States {
		err = fmt.Errorf("%w: %s has %d states, and had %d: find out what has changed, then run make regenerate", ErrCount, w.Name, r.States, w.States)
	}
	return text, r, err
}

// report adds the way to a breach, if there is one, to the line of a world.
func (c *Command) report(text string, w *SmallWorld, b *law.Breach, trace []string, runs uint64, effects int64) (string, error) {
	text += "\n"
	if b == nil {
		return text, nil
	}
	n := c.Trace
	if n == 0 {
		n = 60
	}
	if len(trace) > n {
		text += fmt.Sprintf("  (%d more before)\n", len(trace)-n)
		trace = trace[len(trace)-n:]
	}
	for _, l := range trace {
		text += "  " + l + "\n"
	}
	text += fmt.Sprintf("broken: law=%d seed=%d effects=%d %s: %s\n", b.Law, runs, effects, w.Name, strings.ReplaceAll(b.Text(), "\n", " "))
	return text, fmt.Errorf("%w: %s: %s", ErrBroken, w.Name, b)
}

// Names returns a line for each small world: its name, and what it is about.
func Names() (out []string) {
	for _, w := range Worlds() {
		out = append(out, fmt.Sprintf("%-16s %s", w.Name, w.About))
	}
	return out
}
