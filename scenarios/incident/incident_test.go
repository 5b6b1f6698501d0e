package incident

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/sim/record"
	"nova/sim/replay"
	"nova/sim/shrink"
)

// Spec I14.
func TestALeakGoesFromAJournalToARecord(t *testing.T) {
	tier.Mutants(t)
	t.Parallel()
	n := novaWith(t, deletesAnotherObject)
	journal, leaked := n.runUntilItLeaks()

	report := n.run(1, "sim", "replay", journal)
	n.find(report, `replay: no divergence`)
	n.find(report, `VIOLATED invariant 1 watched at turn \d+ .*\n.*\n  what +\S+`+regexp.QuoteMeta(leaked))
	n.find(report, `turn \d+ +delete +\S+/data/[^~\s]+ +ok +duty.reapDelete\n +turn \d+ +txn +due/reap/\S+ +ok +duty.reapResolve\n`)
	n.find(report, `OBJECTION at turn \d+ .*\nthe guard has objected to the reap of `+regexp.QuoteMeta(leaked)+`: rule 6`)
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

// runUntilItLeaks has nova dev make a second revision of an object, and deletes its stream. It
// returns the journal, and the object that nova verify reports.
func (n *nova) runUntilItLeaks() (journal, leaked string) {
	data := filepath.Join(n.dir, "data")
	dev := novabin.Start(n.t, n.command("dev", "--data", data, "--listen", "127.0.0.1:0", "--guard", "off"))
	server, cluster := dev.Dev()
	stream := func(verb, name string) { n.run(0, "stream", "--server", server, verb, name) }
	awaitObject := func(pattern string) {
		patiently.Until(n.t, "there is an object "+pattern, func() bool {
			found, _ := fs.Glob(os.DirFS(data), "s3/*/*/data/*/*1/*/"+pattern) // The pattern is valid.
			return found != nil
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
	const revision = `data/\S+~[0-9a-f]+@[0-9a-f-]+`
	leaked = n.find(n.awaitOutput(revision, append([]string{"verify"}, cluster...)...), revision)
	must(n.t, dev.End(syscall.SIGTERM))
	return filepath.Join(data, "journal"), leaked
}
