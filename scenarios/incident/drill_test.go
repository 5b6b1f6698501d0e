package incident

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
	"nova/sim/record"
	"nova/sim/replay"
)

// drill is a server without a bucket. It has one settled object of each of two streams.
type drill struct {
	*nova      // without the bug
	buggy      *nova
	server     *fleet.Process
	data       string
	object     string // of the stream that is deleted
	objectFile string
}

// A server with a bug starts on older data. Its guard refuses the bug's mutation, status names the
// job, and the incident file becomes a test. The fixed server then finishes the work.
func TestTheGuardDrill(t *testing.T) {
	tier.Mutants(t)
	t.Parallel()
	for name, c := range map[string]struct {
		bug             bug
		job, why, story string
	}{
		"leak":             {armsTooFew, `teardown of stream/\w+: rule 2`, "loses its ref, and gets no reap-check", "protocol.walkRetireRefs"},
		"premature-delete": {deletesAtOnce, `reap of data/\S+: rule 6`, "is deleted, and no marker", "duty.reapDelete"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDrill(t, c.bug)
			d.server.Restart(d.buggy.binary)
			d.stream("delete", "victim")
			status := d.awaitStatus(`nova incident get .*\S+ saves`)
			d.find(status, `objects to the `+c.job+`: `+regexp.QuoteMeta(d.object)+` `+c.why)
			if jobs, all := d.server.Metric("nova_auditor_guard_jobs"), d.server.Metric("nova_auditor_guard_objections_total"); jobs != 1 || all < 2 {
				t.Errorf("the metrics have %g jobs and %g objections", jobs, all)
			}
			if !d.hasObject() {
				t.Error("the object is deleted")
			}
			d.checkNothingIsLost()

			if c.bug == armsTooFew { // Otherwise the teardown has ended, and no row has the stream's name.
				d.find(status, `The stream is \S+/victim`)
			}
			d.find(d.run(0, "why", d.object, "--data", d.data), `held up: the guard .* objects to the `+c.job)

			d.server.Kill()
			file := d.find(status, `nova incident get .*?(\S+) saves`)
			d.find(d.run(0, "incident", "ls", "--data", d.data), regexp.QuoteMeta(file)+` .* `+c.job)
			d.run(0, "incident", "get", "--data", d.data)
			must(t, d.server.Start(d.binary))
			story := d.makeTest(filepath.Join(d.dir, file))
			d.find(story, regexp.QuoteMeta(c.story))
			t.Logf("%s\n%s", status, story)

			patiently.Until(t, "the object is deleted", func() bool { return !d.hasObject() })
			d.awaitStatus(`(?m)^HEALTHY`)
			d.checkNothingIsLost()
		})
	}
}

// The ways out of the guard let the leak happen, and only one of them says so.
func TestTheGuardDrillWithoutRefusals(t *testing.T) {
	tier.Mutants(t)
	t.Parallel()
	for mode, objects := range map[string]bool{"report": true, "off": false} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			d := newDrill(t, armsTooFew)
			d.server.Env = append(d.server.Env, "NOVA_GUARD="+mode)
			d.server.Restart(d.buggy.binary)
			d.stream("delete", "victim")
			if objects {
				d.awaitStatus(`rule 2: .* The mutation was sent, .* nova incident get`)
			}
			d.awaitOutput(regexp.QuoteMeta(d.object), "verify", "--quick", "--data", d.data)
			if n := d.server.Metric("nova_auditor_guard_objections_total"); (n > 0) != objects {
				t.Errorf("%g objections", n)
			}
		})
	}
}

func newDrill(t *testing.T, b bug) *drill {
	d := &drill{nova: novaWith(t, noBug), buggy: novaWith(t, b)}
	d.data = filepath.Join(d.dir, "data")
	d.server = fleet.WithoutStores(t).OnDirectory("serve", d.data, "--local-dials")
	must(t, d.server.Start(d.binary))
	for _, name := range []string{"bystander", "victim"} {
		d.stream("create", name)
		d.stream("append", name)
	}
	d.settledObject("bystander")
	d.object = d.settledObject("victim")
	files, _ := fs.Glob(os.DirFS(d.data), "objects/local/*/"+d.object) // The pattern is valid.
	d.objectFile = filepath.Join(d.data, strings.Join(files, ""))
	if len(files) != 1 {
		t.Fatalf("%s has the files %q", d.object, files)
	}
	return d
}

func (d *drill) stream(args ...string) string {
	return d.run(0, append([]string{"stream", "--server", d.server.URL}, args...)...)
}

func (d *drill) settledObject(stream string) string {
	const key = `data/\S+@[0-9a-f-]+`
	return d.find(d.awaitOutput(key, "why", "nova-default/"+stream+"@0", "--data", d.data), key)
}

func (d *drill) hasObject() bool {
	_, err := os.Stat(d.objectFile)
	return err == nil
}

func (d *drill) awaitStatus(pattern string) string {
	return d.awaitOutput(pattern, "status", "--data", d.data)
}

// checkNothingIsLost also finds an object without a watcher.
func (d *drill) checkNothingIsLost() {
	d.run(0, "verify", "--data", d.data)
	d.find(d.stream("read", "bystander"), "(?m)^a record$")
}

// makeTest turns an incident file into a record that fails with the bug, and passes without. It
// returns the record's story.
func (d *drill) makeTest(file string) string {
	text, err := os.ReadFile(file)
	must(d.t, err)
	if len(text) > 16<<10 || strings.Contains(string(text), "a record") || strings.Contains(string(text), "bystander") {
		d.t.Errorf("the incident file has %d bytes, records or another stream: %q", len(text), text)
	}
	d.find(d.buggy.run(1, "sim", "replay", file), "this build repeats it")
	d.find(d.run(0, "sim", "replay", file), "this build does not repeat it")
	d.find(d.run(1, "sim", "shrink", file), "this build lacks the bug")

	small := filepath.Join(d.dir, "small.record")
	story := d.buggy.run(0, "sim", "shrink", file, "--output", small)
	d.find(d.buggy.run(1, "sim", "replay", small), "identical: it violates invariant .* the guard objects")
	rec, err := record.Read(small)
	must(d.t, err)
	// As TestRegress does. This process has no bug.
	var log strings.Builder
	if x := record.Replay(rec, replay.Scene, &log); x.Report.Breach != nil || 2*len(x.Report.Fit.Missing) > x.Report.Fit.Lines {
		d.t.Errorf("without the bug: %s\n%s", x.Says(), rec.Encode())
	}
	d.find(log.String(), `put\(due/reap/\S+`+regexp.QuoteMeta(d.object)+`\).* -> ok`)
	return story
}
