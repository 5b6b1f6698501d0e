package record_test

import (
	"runtime"
	"strings"
	"testing"

	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
)

func TestDecodingGrowsLinearlyWithTheTape(t *testing.T) { // alone: it counts the allocations of the process
	r := record.Run(sim.Config{Seed: 3, Effects: 100, Scene: clients.Nova}).Record
	r.Tape = make([]uint32, 100_000)
	for i := range r.Tape {
		r.Tape[i] = uint32(i) * 2654435761 // It does not compress.
	}
	text := r.Encode()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got, err := record.Decode(text)
	runtime.ReadMemStats(&after)
	if err != nil || len(got.Tape) != len(r.Tape) {
		t.Fatal(err)
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 20*uint64(len(text)) {
		t.Errorf("%d bytes with %d lines of tape take %d", len(text), strings.Count(string(text), "\ntape "), allocated)
	}
}
