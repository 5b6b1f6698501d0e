package pressure

import (
	"testing"

	"nova/core"
)

func TestOnlyEtcdDelaysDeletesWhileItIsNearlyFull(t *testing.T) {
	for _, rowsOnDisk := range []bool{false, true} {
		g := Gauge{Embedded: rowsOnDisk}
		g.Record(core.Space{InUse: core.SlowRewrites, Quota: 100}, false)
		if delay := g.Delay([]core.Write{core.Del(refsFrom)}); (delay == 0) != rowsOnDisk {
			t.Errorf("with rows on the disk %v, a delete waits %v", rowsOnDisk, delay)
		}
	}
}
