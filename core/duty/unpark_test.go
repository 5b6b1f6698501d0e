package duty

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// What parks a marker is said with it: whichever row a duty reads is damaged, the
// reason names that row.
//
// Spec G8.
func TestAParkedMarkerSaysWhichRow(t *testing.T) {
	for _, x := range []struct {
		q    keys.Queue
		rows []string
		pass machinetest.Step
	}{
		{keys.Teardown, []string{keys.Stream(1)}, startPass(keys.Teardown, (*Teardown).Step)},
		{keys.Retention, []string{keys.Stream(1), keys.Trim(1)}, startPass(keys.Retention, (*Retention).Step)},
		{keys.TrimCheck, []string{keys.ChainConst("s", 1), keys.ChainHead("s", 1), keys.ChainTrim("s", 1)}, startPass(keys.TrimCheck, (*TrimCheck).Step)},
	} {
		for _, row := range x.rows {
			l := newLab(t)
			l.create(1, 1000)
			l.mintChain("s", 1, core.Standard)
			l.armMarker(x.q, 1, l.Now-1)
			l.PutRow(row, "\xff damaged")
			for range 20 {
				l.startProcess(x.pass).RunUntilWait()
				l.Now += l.Dials.BackoffMax
			}
			ks := l.Keys("park/" + x.q.String())
			if len(ks) != 1 {
				t.Errorf("%s, %s damaged: parked %v, due %v", x.q, row, ks, l.Keys("due/"))
				continue
			}
			p, err := format.DecodeParked(l.Row(ks[0]).Val)
			if err != nil || !strings.Contains(p.Reason, row) {
				t.Errorf("%s, %s damaged: parked because %q (%v)", x.q, row, p.Reason, err)
			}
		}
	}
}
