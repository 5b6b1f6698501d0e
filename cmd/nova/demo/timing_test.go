package demo

import (
	"testing"

	"nova/core"
	"nova/prod/cluster"
)

func TestStretchedDialsKeepTheirContracts(t *testing.T) {
	for _, base := range []core.Dials{cluster.Local(), cluster.Brisk()} {
		for _, latency := range []core.Ms{0, 200, 5000} {
			for _, ahead := range []core.Ms{0, 2500, 2501, -2501, 30_000, -30_000} {
				l := link{latency, ahead}
				d := l.stretch(base, 1<<30)
				if err := d.Check(); err != nil {
					t.Errorf("%v %v", l, err)
				}
				// A signature's expiry is rounded down to a second.
				if left := d.Admission - d.Confirm - 1000 - ahead; left < latency {
					t.Errorf("%v A write has only %d ms to reach it", l, left)
				}
			}
		}
	}
}
