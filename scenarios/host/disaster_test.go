package host

import (
	"fmt"
	"slices"
	"testing"
)

// The metastore is lost or set back twice in a run, under the other faults and with the old
// processes alive.
func TestTheHostOutlivesItsMetastore(t *testing.T) {
	for seed := *first; seed < *first+uint64(max(*runs/25, 1)); seed++ {
		t.Run(fmt.Sprint("disaster-", seed), func(t *testing.T) {
			t.Parallel()
			bubble(t, seed, func(l Life) Report {
				n := disasterKind(seed)
				kinds := []disasterKind{n % numDisasters, (n + n/numDisasters + 1) % numDisasters}
				var got recoveries
				rep := l.run(disaster{kinds[0], &got}, disaster{kinds[1], &got})
				t.Logf("%d of %d records were acknowledged; %+v", rep.In, rep.Sent, got)
				if got.restores+got.accepted != len(kinds) || got.accepted == 0 && slices.Contains(kinds, snapshotAccepted) ||
					got.restores == 0 && slices.Min(kinds) < snapshotAccepted {
					t.Errorf("the disasters %v have ended with %+v", kinds, got)
				}
				return rep
			})
		})
	}
}
