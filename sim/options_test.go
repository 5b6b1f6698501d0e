package sim_test

import (
	"reflect"
	"testing"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
)

// hasEveryExtension reports whether only those dials are zero that are zero in production.
func hasEveryExtension(d core.Dials) bool {
	spec := core.SpecDials()
	spec.StagedBytes, spec.BusyBytes, spec.LocalSpread = 1, 1, 1 // An auditor sets them by its cache.
	d.ScrubEvery = 1                                             // The scrub beside a run sets it for its own auditors.
	production := reflect.ValueOf(spec.InProduction())
	for field, value := range reflect.ValueOf(d).Fields() {
		if value.IsZero() != production.FieldByIndex(field.Index).IsZero() {
			return false
		}
	}
	return true
}

func TestHalfOfTheSeedsAreLikeProduction(t *testing.T) {
	all := 0
	for seed := range uint64(1000) {
		s := sim.New(sim.Config{Seed: seed})
		s.DrawBackups()
		if err := s.Dials.Check(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if hasEveryExtension(s.Dials) {
			all++
		}
	}
	t.Logf("%d seeds have every extension on", all)
	if all < 450 {
		t.Error("want at least 450")
	}
}

func TestMostSeedsRunAsANewCluster(t *testing.T) {
	n := 0
	for seed := range uint64(1000) {
		s := sim.New(sim.Config{Seed: seed})
		s.DrawBackups()
		if o := &s.Options; s.Dials.KeepsBackups() && o.LedCreates {
			n++
		}
	}
	t.Logf("%d seeds have backups and claims at creation", n)
	if n < 550 {
		t.Error("want at least 550")
	}
}

func TestOverAThirdOfTheSeedsWithRestoresHaveOneBucket(t *testing.T) {
	n := 0
	for seed := range uint64(1000) {
		if s := sim.New(sim.Config{Seed: seed, Restores: true}); len(s.World.Buckets()) == 1 {
			n++
		}
	}
	if n < 350 || n > 500 {
		t.Errorf("%d of 1000 seeds have one bucket, want 350 to 500", n)
	}
}

// A run without records can lose none.
func TestMostSeedsAcknowledgeRecords(t *testing.T) {
	tier.Long(t)
	var empty []uint64
	for seed := range uint64(20) {
		if mustHold(t, sim.Config{Seed: seed, Instant: true, Scene: clients.Nova}).Count.Notes[core.NoteAcked] == 0 {
			empty = append(empty, seed)
		}
	}
	if len(empty) > 3 {
		t.Errorf("of 20 seeds, %v acknowledge no record", empty)
	}
}

func TestARecordKeepsItsOptions(t *testing.T) {
	skipAfterViolation(t)
	options := sim.Options{LedCreates: true, DeleteOnEmpty: true, Hardship: sim.FullThenSetBack}
	first := record.Run(sim.Config{Seed: 1, Options: &options, Effects: 500, Instant: true, Scene: clients.Nova})
	read, err := record.Decode(first.Record.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(read.Options, &options) || read.Dials != first.Record.Dials {
		t.Errorf("the record has options %+v and dials %+v", read.Options, read.Dials)
	}
	if again := record.Replay(read, clients.Nova, nil); !again.Identical {
		t.Errorf("the replay differs: %s", again.Says())
	}
}
