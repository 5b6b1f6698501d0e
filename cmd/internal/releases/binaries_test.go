package releases

import (
	"syscall"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
)

func TestEarlierReleasesRefuseAMigratedDirectory(t *testing.T) {
	tier.Soak(t)
	nova := novabin.Current(t)
	dir, m := writeDirectory(t, release0)
	for _, step := range []string{"switch the format", "copy the streams", "read the copies back", "delete format 0"} {
		killUpgradeAt(t, nova, dir, step)
	}
	d := startDev(t, nova, dir)
	d.awaitRetention(m)
	d.checkStreams(m)
	d.drain()
	must(t, d.child.End(syscall.SIGTERM))

	fresh := t.TempDir()
	must(t, startDev(t, nova, fresh).child.End(syscall.SIGTERM))
	const notice = "format 3: upgrade nova"
	for release, says := range map[string]string{release0: notice, release1: notice, release2: "is in format 3"} {
		for _, dir := range []string{dir, fresh} {
			refused(t, devCommand(t, novabin.Release(t, release), dir), says)
		}
	}
}

// killUpgradeAt sends SIGKILL as a step is announced. An earlier run may have passed the step already.
func killUpgradeAt(t *testing.T, nova novabin.Binary, dir, step string) {
	c := nova.Command(t, "upgrade", "--data", dir)
	p := novabin.Start(t, c)
	go func() {
		if _, announced := p.Output.Await(t.Context(), step); announced {
			p.Kill()
		}
	}()
	if err := p.Wait(); c.ProcessState.Exited() {
		must(t, err)
	}
	t.Logf("nova upgrade at %q: %s", step, c.ProcessState)
}
