package explore

import (
	"fmt"
	"slices"
	"strconv"

	"nova/internal/failures"
)

// guarded calls the search of a world. After a panic it returns ErrBroken, and a text with the callers and the
// command that repeats the search. If the search never ends or kills its process, Go's stack dump names the world,
// and the seed of a walk.
func (c *Command) guarded(w *SmallWorld, seed uint64, search func()) (text string, err error) {
	c.running.Store(w.Name, true)
	defer c.running.Delete(w.Name)
	labels := []string{"world", w.Name}
	if c.Strategy != Exhaustive {
		labels = append(labels, "seed", strconv.FormatUint(seed, 10))
	}
	failures.Under(labels, func() {
		defer func() {
			cause := recover()
			if cause == nil {
				return
			}
			callers := failures.PanicCallers() // This function is always among them.
			what := fmt.Sprintf("%s: panic: %v at %s", w.Name, cause, callers[0].Line)
			text, err = what+"\n", fmt.Errorf("%w: %s", ErrBroken, what)
			for _, caller := range callers {
				text += fmt.Sprintf("  %s  %s\n", caller.Line, caller.Function)
			}
			text += fmt.Sprintf("Repeat it: nova sim explore --world %s%s\n", w.Name, c.flags(seed))
		}()
		search()
	})
	return text, err
}

// flags returns the flags that repeat the search of one world. A blank precedes each.
func (c *Command) flags(seed uint64) (s string) {
	if c.Strategy == Exhaustive {
		if c.NoReduction {
			return " --whole"
		}
		return ""
	}
	s = fmt.Sprintf(" --strategy %s --seed %d", c.Strategy, seed)
	if c.Runs > 0 && c.Total == 0 {
		s += fmt.Sprint(" --runs ", c.Runs)
	}
	if c.Budget > 0 && c.Total == 0 {
		s += fmt.Sprint(" --budget ", c.Budget)
	}
	return s
}

// Running returns the names of the worlds that Do is searching. Any goroutine may call it.
func (c *Command) Running() (names []string) {
	for name := range c.running.Range {
		names = append(names, fmt.Sprint(name))
	}
	slices.Sort(names)
	return names
}
