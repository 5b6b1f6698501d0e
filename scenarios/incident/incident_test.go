package incident

import (
	"bufio"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/faults"
	"nova/faults/mutants"
	"nova/sim/record"
	"nova/sim/replay"
	"nova/sim/shrink"
)

const leak = `breaks: the reap-check deletes the object that it has probed
law: 1
--- core/duty/reapcheck.go ReapCheck.Step/reapDelete
core.Delete(object)
--- becomes
core.Delete(firstRevision(object, name))
--- core/duty/reapcheck.go
--- adds
func firstRevision(o core.Obj, name keys.Settled) core.Obj {
	if name.Revision > 0 && core.Planted() {
		name.Revision = 0
	}
	return core.Obj{Store: o.Store, Key: name.Key()}
}
`

// Spec I14.
func TestALeakGoesFromAJournalToARecord(t *testing.T) {
	n := buildMutant(t)
	journal, leaked := n.runUntilItLeaks()

	report := n.run(1, "sim", "replay", journal)
	n.find(report, `replay: no divergence`)
	n.find(report, `VIOLATED invariant 1 watched at turn \d+ .*\n.*\n  what +\S+`+regexp.QuoteMeta(leaked))
	n.find(report, `turn \d+ +delete +\S+/data/[^~\s]+ +ok +duty.reapDelete\n +turn \d+ +txn +due/reap/\S+ +ok +duty.reapResolve\n`)
	turns := n.run(0, "sim", "replay", journal, "--key", leaked)
	n.find(turns, `(?s)put due/orphan/.*put ref/.*duty.reapConfirm.*duty.reapResolve +del due/reap/\S+ -> ok\n$`)

	must(t, os.RemoveAll(journal)) // The record needs no journal.
	whole, small := n.find(report, `its record: (\S+)`), filepath.Join(n.dir, "small.record")
	story := n.run(0, "sim", "shrink", whole, "--output", small)
	n.find(story, `delete +\S+/data/[^~\s]+ +ok +duty.reapDelete\n`)
	n.find(n.run(1, "sim", "replay", small, "--html", "page.html"), `identical: it violates invariant 1 .*`+regexp.QuoteMeta(leaked))

	rec, err := record.Read(small)
	must(t, err)
	text := string(rec.Encode())
	if size := shrink.SizeOf(rec); size.Actors != 1 || size.Faults+size.Requests > 0 || strings.Contains(text, "bystander") {
		t.Errorf("the record is not shrunk: %s\n%s", size, text)
	}
	// This process has no mutant.
	var log strings.Builder
	if x := record.Replay(rec, replay.Scene, &log); x.Report.Breach != nil {
		t.Errorf("without the bug: %s", x.Says())
	}
	n.find(log.String(), regexp.QuoteMeta(leaked)+` -> ok in duty.reapDelete\n(?s:.*) -> ok rev=\d+ in duty.reapResolve`)
	t.Logf("%s\n%s\n%s\n%s", report, turns, story, text)
}

// nova is a binary with the leak, and the directory in which it runs.
type nova struct {
	t           *testing.T
	binary, dir string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func buildMutant(t *testing.T) *nova {
	root, err := faults.ModuleRoot(".")
	must(t, err)
	bug, err := mutants.ParsePlanted("leak", leak)
	must(t, err)
	n := &nova{t: t, dir: t.TempDir()}
	n.binary = filepath.Join(n.dir, "nova")
	overlay, err := mutants.Overlay(root, t.TempDir(), &bug)
	must(t, err)
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay, "-o", n.binary, "./cmd/nova")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return n
}

func (n *nova) command(args ...string) *exec.Cmd {
	c := exec.CommandContext(n.t.Context(), n.binary, args...)
	c.Dir, c.Stdin = n.dir, strings.NewReader("a record\n")
	c.Env = []string{"AWS_ACCESS_KEY_ID=nova", "AWS_SECRET_ACCESS_KEY=nova-on-loopback", "AWS_EC2_METADATA_DISABLED=true"}
	return c
}

// run runs a command that must exit with a code, and returns its output.
func (n *nova) run(code int, args ...string) string {
	n.t.Helper()
	c := n.command(args...)
	out, err := c.CombinedOutput()
	if c.ProcessState.ExitCode() != code {
		n.t.Fatalf("nova %q: %v, want exit code %d\n%s", args, err, code, out)
	}
	return string(out)
}

// find returns the last group of a pattern that must match.
func (n *nova) find(text, pattern string) string {
	n.t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		n.t.Fatalf("nothing matches %s in:\n%s", pattern, text)
	}
	return m[len(m)-1]
}

// await repeats a search until it finds something.
func (n *nova) await(what string, search func() string) string {
	n.t.Helper()
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if found := search(); found != "" {
			return found
		}
	}
	n.t.Fatalf("there is no %s", what)
	return ""
}

// runUntilItLeaks has nova dev make a second revision of an object, and deletes its stream. It
// returns the journal, and the object that nova verify reports.
func (n *nova) runUntilItLeaks() (journal, leaked string) {
	data := filepath.Join(n.dir, "data")
	dev := n.command("dev", "--data", data, "--listen", "127.0.0.1:0")
	out, err := dev.StdoutPipe()
	must(n.t, err)
	must(n.t, dev.Start())
	addresses, printed := map[string]string{}, regexp.MustCompile(`--(server|etcd|s3) (?:http://)?(\S+)`)
	for lines := bufio.NewScanner(out); addresses["s3"] == "" && lines.Scan(); {
		if m := printed.FindStringSubmatch(lines.Text()); m != nil {
			addresses[m[1]] = "http://" + m[2]
		}
	}
	stream := func(verb, name string) { n.run(0, "stream", "--server", addresses["server"], verb, name) }
	awaitObject := func(pattern string) {
		n.await("object "+pattern, func() string {
			found, _ := fs.Glob(os.DirFS(data), "s3/*/*/data/*/*1/*/"+pattern) // The pattern is valid.
			return strings.Join(found, "")
		})
	}
	stream("create", "victim")
	stream("create", "bystander")
	stream("append", "victim")
	awaitObject("*@*")
	stream("append", "bystander")
	stream("append", "victim")
	awaitObject("*~*")
	stream("delete", "victim")
	leaked = n.await("leak", func() string {
		report, _ := n.command("verify", "--local-dials", "--etcd", addresses["etcd"], "--s3", addresses["s3"]).CombinedOutput()
		return regexp.MustCompile(`data/\S+~[0-9a-f]+@[0-9a-f-]+`).FindString(string(report))
	})
	must(n.t, dev.Process.Signal(syscall.SIGTERM))
	must(n.t, dev.Wait())
	return filepath.Join(data, "journal"), leaked
}
