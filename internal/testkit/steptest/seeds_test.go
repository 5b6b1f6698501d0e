package steptest

import (
	"flag"
	"fmt"
	"runtime"
	"testing"

	"pgregory.net/rapid"

	"nova/internal/failures"
)

// setFlag sets a flag until the test ends.
func setFlag(t *testing.T, name string, value uint64) {
	setting := flag.Lookup(name).Value
	usual := setting.String()
	t.Cleanup(func() { _ = setting.Set(usual) })
	if err := setting.Set(fmt.Sprint(value)); err != nil {
		t.Fatal(err)
	}
}

func TestAStackDumpNamesTheSeedOfItsCase(t *testing.T) {
	drawsBySeed := func(first, cases uint64) map[uint64]uint64 {
		setFlag(t, "rapid.seed", first)
		setFlag(t, "rapid.checks", cases)
		draws := map[uint64]uint64{}
		rapid.Check(t, underSeeds(first, func(t *rapid.T) {
			dump := make([]byte, 256)
			seed, _ := failures.SeedIn(string(dump[:runtime.Stack(dump, false)]))
			draws[seed] = rapid.Uint64Min(1<<60).Draw(t, "number")
		}))
		return draws
	}
	draws := drawsBySeed(7, 25)
	for seed, drawn := range draws {
		if alone := drawsBySeed(seed, 5)[seed]; alone != drawn || len(draws) < 5 {
			t.Errorf("of %d cases, one with the label %d has drawn %d, and that seed draws %d", len(draws), seed, drawn, alone)
		}
	}
}
