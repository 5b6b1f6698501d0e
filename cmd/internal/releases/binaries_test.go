package releases

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	oldclient "nova/prod/format0/client"
	"nova/prod/s2"
)

func TestTheFirstReleaseUsesItsMigratedDirectory(t *testing.T) {
	tier.Soak(t)
	old, nova := novabin.Release(t, release0), novabin.Current(t)
	dir, m := writeDirectory(t, release0)
	for _, step := range []string{"switch the format", "copy the streams", "read the copies back", "delete format 0"} {
		killUpgradeAt(t, nova, dir, step)
	}
	d := startDev(t, nova, dir)
	list := output(t, d.stream(old, "", "ls", "--all"))
	for _, s := range m.Streams {
		if !strings.Contains(list, "\n"+s.Bucket+"/"+s.Name+" ") {
			t.Errorf("%s is not listed:\n%s", s.Name, list)
		}
		var got []s2.SequencedRecord
		for line := range strings.Lines(output(t, d.stream(old, "", "read", "--bucket", s.Bucket, s.Name, "--json", "--from", fmt.Sprint(s.First)))) {
			var r oldclient.Record
			must(t, json.Unmarshal([]byte(line), &r))
			got = append(got, s2.SequencedRecord{Position: s2.Position{SeqNum: r.Seq, Timestamp: uint64(r.TimeMs)}, Record: s2.Record{Body: r.Data}})
		}
		s.check(t, got)
		if out := output(t, d.stream(old, "more\n", "append", "-b", s.Bucket, s.Name)); !strings.Contains(out, fmt.Sprintf("from %d,", s.end())) {
			t.Errorf("%s ended at %d: %s", s.Name, s.end(), out)
		}
	}
	for _, verb := range []string{"create new", "append new", "trim new 1", "read new --from 1", "delete new"} {
		output(t, d.stream(old, "a\nb\n", strings.Fields(verb)...))
	}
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
