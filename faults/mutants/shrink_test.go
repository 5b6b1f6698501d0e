package mutants

import (
	"bytes"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

var shrinkAll = flag.Duration("shrink", 0, "shrink what kills every planted bug, each for so long, and say to how many events (0: a few, that shrink soon)")

// shrunkTo is how many events that matter a failure is to come down to.
const shrunkTo = 12

// soon are bugs whose failures come down to it within seconds.
var soon = []string{"gap03-the-answer-dates-the-right", "reap-deletes-unconfirmed", "walk-arms-nothing"}

// What kills a planted bug is written, shrinks to few events, and breaks the same law
// when it is replayed from its file.
//
// Spec I9.
func TestPlantedShrink(t *testing.T) {
	tier.Mutants(t)
	if testing.Short() {
		t.Skip("minutes of the simulator")
	}
	o, budget := Options{Only: soon}, 5*time.Minute
	if *shrinkAll > 0 {
		o.Only, budget = nil, *shrinkAll
	}
	root, bugs, err := o.load()
	if err != nil {
		t.Fatal(err)
	}
	kills := readKills(t, filepath.Join(root, "faults", "kills.txt"))
	_, all := loadAll(t) // The other tests build the same, so Go compiles it once.
	asIs, builds, err := buildAll(t.Context(), root, t.TempDir(), all)
	if err != nil {
		t.Fatal(err)
	}
	next := make(chan int)
	events, why := make([]int, len(bugs)), make([]string, len(bugs))
	var lanes sync.WaitGroup
	for range o.Parallel {
		lanes.Go(func() {
			for i := range next {
				at := slices.IndexFunc(all, func(p Planted) bool { return p.Name == bugs[i].Name })
				r, _ := o.coreSeed(t.Context(), builds, at, asIs, kills)
				events[i], why[i] = shrinks(t, builds, at, r.Seed, budget)
				if _, isNamed := checkCause(t, builds, at, shrunkFile(builds, at)); why[i] == "" && !isNamed {
					why[i] = "its story does not name the mutated machine"
				}
				t.Logf("%s: %d %s", bugs[i].Name, events[i], why[i])
			}
		})
	}
	for i := range bugs {
		next <- i
	}
	close(next)
	lanes.Wait()
	over := 0
	for i := range bugs {
		switch {
		case why[i] != "":
			t.Errorf("%s: %s", bugs[i].Name, why[i])
		case events[i] > shrunkTo:
			over++
			t.Errorf("%s: it shrinks to %d events", bugs[i].Name, events[i])
		}
	}
	slices.Sort(events)
	t.Logf("%d of %d shrink to at most %d events; the median is %d", len(bugs)-over, len(bugs), shrunkTo, events[len(events)/2])
}

var shrunkCounts = regexp.MustCompile(`to \d+ actors?, (\d+) requests?, (\d+) faults?, (\d+) restarts?, (\d+) moves?`)

func shrunkFile(builds *Builds, i int) string {
	return filepath.Join(builds.scratch, "records", builds.bugs[i].Name, "small")
}

// shrinks is to how many events the run of a seed shrinks that breaks a law with bug i;
// or why it does not.
func shrinks(t *testing.T, builds *Builds, i int, seed uint64, budget time.Duration) (events int, why string) {
	a, _, err := builds.Wake(t.Context(), i)
	if err != nil {
		return 0, err.Error()
	}
	dir := filepath.Dir(shrunkFile(builds, i))
	args := append(builds.bugs[i].args(seed, seed+1), "-record", dir)
	out, _ := a.Command(t.Context(), builds.root, args...).Output()
	files, err := filepath.Glob(filepath.Join(dir, "*.record"))
	if err != nil || len(files) != 1 {
		return 0, fmt.Sprintf("seed %d leaves %d records (%v): %s", seed, len(files), err, out)
	}
	small := shrunkFile(builds, i)
	shrink := a.Command(t.Context(), builds.root, "shrink", "-budget", budget.String(), "-o", small, files[0])
	out, err = shrink.CombinedOutput()
	counts := shrunkCounts.FindSubmatch(out)
	if err != nil || counts == nil {
		return 0, fmt.Sprintf("shrink %s: %v: %s", files[0], err, out)
	}
	t.Logf("%s: in %.0f s %s", builds.bugs[i].Name, shrink.ProcessState.UserTime().Seconds(), counts[0])
	for _, c := range counts[1:] {
		n, err := strconv.Atoi(string(c))
		if err != nil {
			return 0, err.Error()
		}
		events += n
	}
	law, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(files[0]), "law-"), "-")
	if out, _ := a.Command(t.Context(), builds.root, "replay", small).Output(); !bytes.Contains(out, []byte("it violates invariant "+law+" ")) {
		return events, fmt.Sprintf("what it shrinks to does not break law %s: %s", law, out)
	}
	return events, ""
}
