package releases

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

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
	const notice = "format 4: upgrade nova"
	for release, says := range map[string]string{release0: notice, release1: notice, release2: "is in format 4"} {
		for _, dir := range []string{dir, fresh} {
			refused(t, devCommand(t, novabin.Release(t, release), dir), says)
		}
	}
}

// Release 0.13 is started on what it has stored itself, after this release has upgraded that.
func TestRelease013RefusesFormat4(t *testing.T) {
	tier.Soak(t)
	nova, old := novabin.Current(t), novabin.Release(t, release12)
	for _, name := range []string{release12, release12 + withoutBucket, release12 + onPostgres} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, m := unpack(t, name)
			start, tokens := serverOf(t, name, dir), []string{"--tokens", filepath.Join(dir, tokensFile)}
			d := start(nova, tokens...)
			must(t, d.child.End(syscall.SIGTERM))
			before := objectTimes(t, dir)
			starts := [][]string{nil, {"--restore"}}
			if name == release12 {
				starts = append(starts, []string{"--take-over"}, []string{"--take-over", "--data", t.TempDir()})
			}
			for _, flags := range starts {
				refused(t, old.Command(t, slices.Concat(d.args, flags)...), "upgrade nova")
			}
			if after := objectTimes(t, dir); !maps.Equal(before, after) {
				t.Errorf("the objects were %v, and are %v", before, after)
			}
			d = start(nova, tokens...)
			d.token = m.Token
			d.awaitRetention(m)
			d.checkStreams(m)
		})
	}
}

func TestACopyByRelease013IsRestored(t *testing.T) {
	tier.Soak(t)
	const original, copied = release12 + withoutBucket, release12 + "-copy" + withoutBucket
	dir, m := unpack(t, original)
	to := t.TempDir()
	must(t, os.Link(filepath.Join(dir, tokensFile), filepath.Join(to, tokensFile)))
	d := serverOf(t, original, dir)(novabin.Release(t, release12))
	output(t, d.operate("backup", "copy", "--to", dataOf(copied, to)))
	d.child.Kill()
	restoreFixture(t, novabin.Current(t), copied, to, m)
}

// objectTimes returns when each object of a directory's cluster was written.
func objectTimes(t *testing.T, dir string) map[string]time.Time {
	times := map[string]time.Time{}
	ofCluster := regexp.MustCompile(`(^|/)(nova|chain|data)/`)
	for _, file := range objects(t, dir, ofCluster.MatchString) {
		info, err := os.Stat(file)
		must(t, err)
		times[file] = info.ModTime()
	}
	if len(times) == 0 {
		t.Fatal("there are no objects")
	}
	return times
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
