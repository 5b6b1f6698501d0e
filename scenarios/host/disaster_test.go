package host

import (
	"fmt"
	"testing"
)

// The metastore is lost or set back twice in a run, under the other faults and with the old
// processes alive.
func TestTheHostOutlivesItsMetastore(t *testing.T) {
	for seed := *first; seed < *first+uint64(max(*runs/25, 1)); seed++ {
		t.Run(fmt.Sprint("disaster-", seed), func(t *testing.T) {
			t.Parallel()
			bubble(t, seed, func(l Life) Report {
				n := disaster(seed)
				rep := l.run(n%numDisasters, (n+n/numDisasters+1)%numDisasters)
				t.Logf("%d of %d records were acknowledged", rep.In, rep.Sent)
				return rep
			})
		})
	}
}
