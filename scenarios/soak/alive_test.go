package soak

import (
	"strings"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
)

func TestARestoreBesideAnOlderRelease(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	d := newDisaster(t, novabin.Release(t, novabin.Format2))
	d.nova = novabin.Current(t)
	stop := d.work()
	d.run(false, "has just written", "restore", "--etcd-prefix", "rehearsal/")
	d.work()()
	stop()

	d.killAll()
	d.restore()
	if out, _ := d.Run(d.nova, "status", localDials, "--json"); !strings.Contains(strings.ReplaceAll(out, " ", ""), `"format":2`) {
		t.Errorf("the restore has changed the format:\n%s", out)
	}
	for _, p := range d.processes {
		p.Restart(novabin.Release(t, novabin.Format2))
	}
	d.churn.each(t, (*churned).check)
}
