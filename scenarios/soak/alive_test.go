package soak

import (
	"strings"
	"testing"

	"nova/internal/novabin"
	"nova/internal/tier"
)

// A restore into another prefix is what somebody does who rehearses on the production buckets.
func TestARestoreBesideLivingProcesses(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	d := newDisaster(t, novabin.Current(t))
	restore := func(succeeds bool, says string, flags ...string) string {
		t.Helper()
		return d.run(succeeds, says, append([]string{"restore", "--etcd-prefix", "rehearsal/"}, flags...)...)
	}
	unchanged := func() {
		t.Helper()
		rows, err := d.Etcd.Get(t.Context(), "rehearsal/restoring")
		d.must(err)
		if left := d.Objects("nova/gen/[^t]*"); len(left) > 0 || rows.Count > 0 {
			t.Fatalf("the restore has left %q, and %d rows", left, rows.Count)
		}
	}
	d.work()()
	for _, p := range d.processes[1:] {
		p.Stop()
	}
	restore(false, "star star-a") // It is idle, and writes nothing of its own.
	restore(false, "star star-a", "--dry-run")
	t.Log(restore(true, "star star-a", "--dry-run", "--force"))
	d.run(false, "the metastore is in use", "restore", "--dry-run")
	unchanged()
	d.churn.each(t, (*churned).check)

	d.processes[0].Stop()
	if out := restore(true, "nothing was changed", "--dry-run"); strings.Contains(out, "star-a") {
		t.Errorf("a stopped star is reported:\n%s", out)
	}
	unchanged()

	d.must(d.processes[2].Start(d.nova))
	restore(false, "auditor auditor")
	restore(true, "as generation 2", "--force")
	if log := d.processes[2].AwaitFailure(); !strings.Contains(log, "a restore has replaced this metastore") {
		t.Errorf("the auditor has ended for another reason:\n%s", log)
	}
}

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
