package explore

import (
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"nova/core"
)

func TestASearchNamesItsWorldWhileItRunsAndAfterAPanic(t *testing.T) {
	for flags, c := range map[string]*Command{
		" --whole":                          {Strategy: Exhaustive, NoReduction: true},
		" --strategy pct --seed 7 --runs 3": {Strategy: PCT, Seed: 7, Runs: 3},
		"":                                  {Strategy: Exhaustive, Total: time.Hour},
		" --strategy pct --seed 4294967296": {Strategy: PCT, Seed: 1, Total: time.Hour},
	} {
		w := FindWorld("reap-two")
		w = new(*w)
		w.Actors = slices.Clone(w.Actors)
		w.Actors[0].step = func(unsafe.Pointer, core.Turn, *core.Env) bool {
			dump := make([]byte, 256)
			dump = dump[:runtime.Stack(dump, false)]
			if !strings.Contains(string(dump), `world: "reap-two"`) || !slices.Equal(c.Running(), []string{w.Name}) {
				t.Errorf("the running worlds are %v, and a dump begins with %s", c.Running(), dump)
			}
			panic("a bug")
		}
		var text string
		var err error
		if c.Total > 0 {
			var out strings.Builder
			err = c.alternate([]*SmallWorld{w}, &out)
			text = out.String()
		} else {
			text, _, err = c.searchWorld(w)
		}
		for _, want := range []string{"reap-two: panic: a bug at sim/explore/endings_test.go:", "explore.(*tables).takeTurn\n", "explore --world reap-two" + flags + "\n"} {
			if !errors.Is(err, ErrBroken) || !strings.Contains(text, want) || c.Running() != nil {
				t.Errorf("it ends with %v, leaves %v running, and should print %q:\n%s", err, c.Running(), want, text)
			}
		}
	}
}
