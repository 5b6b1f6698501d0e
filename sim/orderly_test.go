package sim_test

import (
	"slices"
	"testing"

	"nova/faults"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
)

func TestAnOrderlyRunRepeatsWithoutItsOrder(t *testing.T) {
	skipAfterViolation(t)
	for seed := range uint64(4) {
		run := record.Run(sim.Config{Seed: seed, Scene: clients.Nova, Plan: &faults.Plan{}, Effects: 1000, Instant: true, Orderly: true})
		rec := run.Record
		end := rec.Lines[len(rec.Lines)-1].At
		before := func(count *int) func(*sim.Event) {
			return func(e *sim.Event) {
				if e.At < end {
					*count += e.Line * len(e.Text)
				}
			}
		}
		var with, without int
		record.Repeat(rec, sim.Config{Scene: clients.Nova, Watch: before(&with)})
		rec.Lines = slices.DeleteFunc(rec.Lines, func(l *record.Line) bool {
			return l.Do == record.DoLand || l.Do == record.DoReply || l.Do == record.DoLeft
		})
		record.Repeat(rec, sim.Config{Scene: clients.Nova, Watch: before(&without)})
		if run.Breach != nil || with == 0 || with != without {
			t.Errorf("seed %d: the events have the sum %d, and without their order %d; violation: %v", seed, with, without, run.Breach)
		}
	}
}
