package duty

import (
	"slices"
	"testing"

	"nova/core"
	"nova/internal/testkit/machinetest"
)

// Spec TD6.
func TestADeletionAwaitsARoundNoLongerThanTheAgeCap(t *testing.T) {
	const minute, deleted = 60_000, 1_000_000
	for ageCap, want := range map[core.Ms]core.Ms{minute: 5 * minute, 10 * minute: 10 * minute, 24 * 60 * minute: 30 * minute} {
		e := core.Env{Dials: core.Dials{GateRetry: 5 * minute, AgeCap: [core.Classes]core.Ms{ageCap, minute}}}
		d := Teardown{awaitsRound: true}
		d.stream.Val.DeletedAt = deleted
		if got := d.nextLook(deleted, &e) - deleted; got != want {
			t.Errorf("with an age cap of %d ms, the teardown waits %d ms, want %d", ageCap, got, want)
		}
	}
}

// With a delay beyond half an hour the teardown still comes back by then, so no auditor takes its marker for
// the work of a wrong clock.
func TestTheErasureDelayDecidesWhenADeletionBeginsARound(t *testing.T) {
	const minute = 60_000
	for delay, want := range map[core.Ms]struct{ sleep, round core.Ms }{
		10 * minute: {10 * minute, 10 * minute}, 120 * minute: {30 * minute, 120 * minute},
	} {
		l := newLab(t)
		l.Dials.ErasureDelay, l.Dials.SpreadSlots = delay, 2
		l.mintChain("s", 1, core.Standard)
		l.create(1, 0)
		marker := l.addBatch("s", 1, false, []append1{{1, 1}}, []append1{{1, 1}}, []append1{{1, 1}})
		d := Teardown{awaitsRound: true}
		d.stream.Val.DeletedAt = l.Now
		if got := d.nextLook(l.Now, &l.Env) - l.Now; got != want.sleep {
			t.Errorf("with a delay of %d ms, the teardown sleeps for %d ms, want %d", delay, got, want.sleep)
		}
		l.Now += want.round - 1
		for _, causes := range [][]string{nil, {"deletion"}} {
			var check roundCheck
			var noted []string
			l.startProcess(noteCauses(&noted, func(t core.Turn, e *core.Env) bool {
				return check.Step(t, e, &lastSlot{"s", 1, 2}) != core.Working
			})).RunUntilWait()
			if ripe := !Unripe(l.Now, l.Row(marker)); ripe != (causes != nil) || !slices.Equal(noted, causes) {
				t.Errorf("with a delay of %d ms, ripe is %v and the causes are %q, want %q", delay, ripe, noted, causes)
			}
			l.Now++
		}
	}
}

func TestByDefaultADeletionBeginsNoRoundOnABusyChain(t *testing.T) {
	l := newLab(t)
	l.Dials.SpreadSlots = 2
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	marker := l.addBatch("s", 1, false, []append1{{1, 1}}, []append1{{1, 1}}, []append1{{1, 1}})
	l.Now += l.Dials.AgeCap[core.Standard] - 1
	var check roundCheck
	l.startProcess(func(t core.Turn, e *core.Env) bool { return check.Step(t, e, &lastSlot{"s", 1, 2}) != core.Working }).RunUntilWait()
	if check.action != awaitRound || !Unripe(l.Now, l.Row(marker)) {
		t.Errorf("just before the age cap, the teardown takes the action %d", check.action)
	}
}

func TestAWaitingDeletionLooksSeldomAndLastAtTheEndOfItsDelay(t *testing.T) {
	const minute, deleted = 60_000, 1_000_000
	for delay, want := range map[core.Ms][]core.Ms{30: {30}, 32: {16, 32}, 120: {30, 60, 90, 120}, 124: {30, 60, 90, 107, 124}} {
		e := core.Env{Dials: core.SpecDials()}
		e.Dials.ErasureDelay = delay * minute
		d := Teardown{awaitsRound: true}
		d.stream.Val.DeletedAt = deleted
		var looks []core.Ms
		for now := core.Ms(deleted); now < deleted+delay*minute; {
			now = d.nextLook(now, &e)
			looks = append(looks, (now-deleted)/minute)
		}
		if !slices.Equal(looks, want) {
			t.Errorf("with a delay of %d minutes, the teardown comes back after %v, want %v", delay, looks, want)
		}
	}
}

// noteCauses returns a machine that also lists the cause of each round that it begins.
func noteCauses(causes *[]string, step machinetest.Step) machinetest.Step {
	return func(t core.Turn, e *core.Env) bool {
		done := step(t, e)
		for _, n := range t.Notes {
			if n.Kind == core.NoteDenormRipened && n.Key != "" {
				*causes = append(*causes, n.Key)
			}
		}
		return done
	}
}
