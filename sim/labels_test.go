package sim_test

import (
	"runtime"
	"strings"
	"testing"

	"nova/faults"
	"nova/internal/failures"
	"nova/sim"
)

// stackHeading returns the first line of the calling goroutine in a stack dump.
func stackHeading() string {
	dump := make([]byte, 512)
	heading, _, _ := strings.Cut(string(dump[:runtime.Stack(dump, false)]), "\n")
	return heading
}

func TestTheDumpOfAPanicNamesItsRun(t *testing.T) {
	at, err := faults.ParseAim("put-before-commit")
	if err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]sim.Config{
		`{seed: 7}`:                                      {},
		`{seed: 7, with: "-restores -no-guard"}`:         {Restores: true, NoGuard: true},
		`{seed: 7, with: "-at \"put-before-commit\""}`:   {At: at},
		`{seed: 7, with: "settings that no flag gives"}`: {Orderly: true},
		`{with: "recorded or given choices"}`:            {Tape: []uint32{}},
	} {
		c.Seed = 7
		c.Chooser = func(*sim.Sim, sim.Choices) sim.Choices { panic("a bug in New") }
		for _, run := range []func(sim.Config) *sim.Report{sim.Run, sim.Guarded} {
			func() {
				defer failures.ClearLabels()
				defer func() { // Go prints its dump after the last deferred function.
					if heading := stackHeading(); recover() == nil || !strings.Contains(heading, want) {
						t.Errorf("the heading is %s, want %s", heading, want)
					}
				}()
				run(c)
			}()
		}
	}
	sim.Guarded(sim.Config{Scene: func(*sim.Sim) { panic("a bug") }})
	if heading := stackHeading(); strings.Contains(heading, "{") {
		t.Errorf("after the run, the heading is %s", heading)
	}
}
