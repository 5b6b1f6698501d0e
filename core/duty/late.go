package duty

import (
	"slices"

	"nova/core"
	"nova/core/keys"
)

// lateSweep finds stragglers: writes that a store admitted in time, and that landed after the
// duties had finished with their keys (decision 0120). The auditor that holds
// shard 0 sweeps once every Dials.LateSweep. Whatever fails is left to the next sweep.
type lateSweep struct {
	task
	step    lateStep
	next    core.Ms      // when the next sweep begins; 0: the process has just started
	stores  []core.Store // whose slots are left to sweep; immutable
	outputs lateOutputs
	slots   lateSlots
}

type lateStep uint8

const (
	lateWait lateStep = iota
	lateReadAuditors
	lateSweepOutputs
	lateSweepSlots
)

// firstSweep divides Dials.LateSweep into the time from a start to the first sweep. Processes that
// never live a whole period sweep too, and those in a crash loop do not.
const firstSweep = 24

// Step never finishes.
func (d *lateSweep) Step(t core.Turn, e *core.Env) {
	for {
		switch core.AtStep(&t, d.step) {
		case lateWait:
			if d.next == 0 || d.next > t.Now+e.Dials.LateSweep { // Or the clock went back.
				d.next = t.Now + e.Dials.LateSweep/firstSweep
			}
			if _, answered := d.call.Await(t, core.Wait(d.next)); !answered {
				return
			}
			if t.Now >= d.next {
				d.next, d.step = t.Now+e.Dials.LateSweep, lateReadAuditors
			}
		case lateReadAuditors:
			page, v := d.scan(t, auditors)
			if v == core.Working {
				return
			}
			if d.step = lateWait; v == core.Done && HoldsFirstShard(page.Rows, e.Process) {
				if d.step = lateSweepOutputs; !isPaused(page.Rows, keys.TrimCheck) {
					d.stores = slices.Compact(slices.Sorted(slices.Values(slices.Concat(e.Stores.ByClass[:]...))))
				}
			}
		case lateSweepOutputs:
			if !d.outputs.Step(t, e) {
				return
			}
			d.outputs, d.step = lateOutputs{}, lateSweepSlots
		case lateSweepSlots:
			if len(d.stores) == 0 {
				d.stores, d.step = nil, lateWait
				continue
			}
			if !d.slots.Step(t, e, d.stores[0], d.next) {
				return
			}
			d.slots, d.stores = lateSlots{}, d.stores[1:]
		}
	}
}
