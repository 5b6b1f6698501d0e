package weeks

import (
	"testing"

	"nova/core"
	"nova/internal/testkit/loads"
	"nova/internal/testkit/tier"
)

func TestANeighbourLeavesQuietStreamsAlone(t *testing.T) {
	tier.Computing(t)
	compareTwins(t, 0, 3*hour, 40*minute)
}

// Rounds are two hours apart, as in production.
func TestANeighbourLeavesQuietStreamsAloneForThreeDays(t *testing.T) {
	tier.Soak(t)
	compareTwins(t, 1, 72*hour, 2*hour)
}

func compareTwins(t *testing.T, seed uint64, long, wait core.Ms) {
	for _, neighbour := range []loads.Neighbour{loads.Bulk, loads.Burst, loads.Trims, loads.ShortPolicy, loads.Deletions, loads.Restarts} {
		t.Run(string(neighbour), func(t *testing.T) {
			t.Parallel()
			loads.DrawTwins(seed, neighbour, long, wait).Compare(t, func(t *testing.T, load *loads.Load) loads.Cost { return runFleet(t, load, 1) })
		})
	}
}
