package host

import (
	"testing"

	"nova/core/format"
	"nova/internal/testkit/tier"
)

// Seeds draw the request. This test takes them all in turn, with clients at work in between.
func TestAnUpgradeIsKilledAtEachRequest(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		d := l.beginDeploys()
		d.startFirst(func(nodes []*node) { d.launch(nodes[0], nil) })
		step := 1
		for ; d.current != nil && d.upgradeUntil(step, format.Format1+format.Version(step%3), step%5 > 0); step++ {
			if d.current != nil {
				d.u.append(d.topics[step%2])
			}
		}
		if t.Logf("an upgrade has %d requests", step-1); step < stepsOfAnUpgrade/2 || step > stepsOfAnUpgrade {
			t.Errorf("seeds draw from %d", stepsOfAnUpgrade)
		}
		return d.finish()
	})
}
