package protocol_test

import (
	"testing"

	"nova/core"
	"nova/core/protocol"
)

func TestADeathAfterTheOldestBackupIsNotCovered(t *testing.T) {
	e := core.Env{Dials: core.SpecDials()}
	e.Dials.BackupEvery = 1000
	for deadAt, want := range map[core.Ms]bool{99: true, 100: false} {
		var x core.Exchange
		var c core.Call
		row := core.Version{Key: "marker", Rev: 5}
		protocol.DeathBackedUp(&c, x.Start(), &e, row, deadAt)
		floor := core.Reply{Val: core.Floor{Rev: 5, Before: 100}.Encode()}
		if covered, answered := protocol.DeathBackedUp(&c, x.Deliver(x.Effects[0].Path, floor), &e, row, deadAt); covered != want || !answered {
			t.Errorf("a death at %d is covered: %t", deadAt, covered)
		}
	}
}
