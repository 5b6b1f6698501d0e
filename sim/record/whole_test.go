package record_test

import (
	"fmt"
	"testing"

	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"

	"github.com/google/go-cmp/cmp"
)

// notingInputs returns a configuration that notes when machines get their inputs. That includes the machines
// on copies of the world, which can violate an invariant, but leave no trace in the run's fingerprint.
func notingInputs(c sim.Config, inputs *[]string) sim.Config {
	c.Scene = func(s *sim.Sim) {
		s.Input = func(input any) { *inputs = append(*inputs, fmt.Sprintf("%T after %d effects", input, s.Count.Effects)) }
		clients.Nova(s)
	}
	return c
}

// Shrinking begins with a replay by identity, so it must repeat whatever a seed draws.
//
// Spec I8.
func TestWholeSeedsRepeatByIdentity(t *testing.T) {
	tier.Computing(t)
	seeds := uint64(11)
	if tier.Selected("soak") {
		seeds = 600
	}
	for seed := range seeds {
		var first, again []string
		a := record.Run(notingInputs(sim.Config{Seed: seed, Restores: seed%10 == 0}, &first))
		read, err := record.Decode(a.Record.Encode())
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		b := record.Repeat(read, notingInputs(sim.Config{}, &again))
		if diff := cmp.Diff(first, again); a.Sum != b.Sum || diff != "" {
			t.Errorf("seed %d: by identity it is another run: %s\n%s", seed, b.Fit, diff)
		}
	}
}
