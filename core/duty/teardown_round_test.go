package duty

import (
	"testing"

	"nova/core"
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
