package directory

import (
	"os"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
)

const (
	night     = "s3://new/night"
	isRefused = "this metastore last wrote to another bucket"
)

// copyTo copies a directory's server, wherever its objects are.
func (o *operating) copyTo(place string) {
	o.t.Helper()
	if out, err := o.commandOn(o.stores, "backup", "copy", "--data", o.path(o.dir), "--to", place).CombinedOutput(); err != nil {
		o.t.Fatalf("%v: %s", err, out)
	}
}

// startsTwice needs a server that has ended.
func (o *operating) startsTwice(records int, flags ...string) {
	o.t.Helper()
	for n := range 2 {
		o.serve(flags...)
		o.reads(records + n)
		o.appendTo(records + n + 1)
		o.running.Stop()
	}
}

// refusesStart requires that both buckets stay as they are.
func (o *operating) refusesStart(says string, flags ...string) {
	o.t.Helper()
	before := o.checksums("old") + o.checksums("new")
	o.refused(o.process(flags...), says)
	if o.checksums("old")+o.checksums("new") != before {
		o.t.Error("the refused start has changed a bucket")
	}
}

func TestANightlyCopyRefusesTheBucketThatTheClusterHasLeft(t *testing.T) {
	tier.Tools(t)
	o := newOperating(t, true, localDials, "--bucket", "old")
	o.serve()
	o.fillStream(o.running, "s", texts(3)...)
	o.running.Stop()
	o.does("the cluster was stopped", "backup copy --to s3://new/moved")
	unchanged := o.flags
	o.flags = []string{localDials, "--bucket", "old=s3://new/moved"}
	o.serve()
	o.appendTo(4)
	o.does("has everything acknowledged", "backup copy --to "+night)
	o.running.Stop()

	o.flags = unchanged
	before := o.checksums("old") + o.checksums("new")
	if out, err := o.try("backup copy --to s3://new/stale"); err == nil || !strings.Contains(out, "such as s3://new/moved: give that as --bucket") {
		t.Errorf("the copy of the old bucket: %v: %s", err, out)
	}
	if o.checksums("old")+o.checksums("new") != before {
		t.Error("the refused copy has changed a bucket")
	}
	o.loseMetastore()
	out := o.does("the metastore could not be asked", "backup copy --to s3://new/stale")
	if strings.Contains(out, "acknowledged") {
		t.Errorf("a copy without the metastore claims too much: %s", out)
	}
}

func TestAWrongStartDoesNotLockOutARestoredCopy(t *testing.T) {
	tier.Processes(t)
	o := newOperating(t, false, localDials)
	o.serve("--bucket", "old")
	o.fillStream(o.running, "s", texts(3)...)
	o.copyTo(night)
	o.running.Stop()
	o.loseMetastore()
	o.serve("--bucket", "old="+night, "--restore")
	o.appendTo(4)
	if out, err := o.try("backup copy --bucket old --to s3://new/stale"); err == nil || !strings.Contains(out, isRefused) {
		t.Errorf("the copy of the old bucket: %v: %s", err, out)
	}
	o.running.Stop()
	o.refusesStart(isRefused, "--bucket", "old")
	o.startsTwice(4, "--bucket", "old="+night)
}

// restoreInMovedDirectory leaves a stopped server with four records, on a copy that lacks the directory's receipt.
func (o *operating) restoreInMovedDirectory() {
	o.running = o.start(o.server(o.dir, localDials))
	o.fillStream(o.running, "s", texts(3)...)
	o.copyTo("s3://old")
	o.running.Stop()
	o.serve("--bucket", "local=s3://old")
	o.copyTo(night)
	o.running.Stop()
	must(o.t, os.Rename(o.path(o.dir+"/etcd"), o.path("lost-etcd")))
	o.serve("--bucket", "local="+night, "--restore")
	o.appendTo(4)
	o.running.Stop()
}

func TestAMovedDirectoryStartsAgainAfterItsRestore(t *testing.T) {
	tier.Processes(t)
	o := newOperating(t, false, localDials)
	o.restoreInMovedDirectory()
	o.refusesStart(isRefused, "--bucket", "local=s3://old")
	o.startsTwice(4, "--bucket", "local="+night)
	o.serve("--bucket", "local="+night)
	if out, err := o.try("bucket finish-move"); err == nil || !strings.Contains(out, "nothing is removed") {
		t.Errorf("the files may have records that the copy lacks: %v: %s", err, out)
	}
}

func TestAnUnattendedServerRefusesARehearsal(t *testing.T) {
	tier.Processes(t)
	o := newOperating(t, false, localDials)
	o.serve("--bucket", "old")
	o.fillStream(o.running, "s", texts(3)...)
	o.copyTo(night)
	o.appendTo(5)
	o.running.Stop()
	production := o.dir
	o.dir = "rehearsal"
	o.serve("--bucket", "old="+night, "--restore")
	o.appendTo(4)
	o.running.Stop()
	o.dir = production
	o.refusesStart(isRefused, "--bucket", "old="+night, "--take-over")
	o.startsTwice(5, "--bucket", "s3://old")
}

// Release 0.10 records neither that the cluster was stopped for a copy, nor that it has moved there.
func TestWhatEarlierReleasesHaveMovedCopiedOrRestoredStarts(t *testing.T) {
	tier.Soak(t)
	old, moved := []string{"--bucket", "old"}, []string{"--bucket", "old=" + night}
	copied := func(o *operating) {
		o.serve(old...)
		o.fillStream(o.running, "s", texts(3)...)
		o.running.Stop()
		o.copyTo(night)
	}
	goOn := func(o *operating, bucket []string, flags ...string) []string {
		o.serve(slices.Concat(bucket, flags)...)
		o.appendTo(4)
		o.running.Stop()
		return bucket
	}
	// Each leaves four records, and returns the flags for their bucket.
	histories := map[string]func(*operating) []string{
		"copied":   func(o *operating) []string { copied(o); return goOn(o, old) },
		"moved":    func(o *operating) []string { copied(o); return goOn(o, moved) },
		"restored": func(o *operating) []string { copied(o); o.loseMetastore(); return goOn(o, moved, "--restore") },
		"restored in a moved directory": func(o *operating) []string {
			o.restoreInMovedDirectory()
			return []string{"--bucket", "local=" + night}
		},
	}
	for release, commit := range map[string]string{"0.10": novabin.Workers, "0.11": novabin.Exec} {
		for name, history := range histories {
			t.Run(release+" has "+name, func(t *testing.T) {
				o := newOperating(t, false, localDials)
				current, earlier := o.nova, novabin.Release(t, commit)
				o.nova = earlier
				bucket := history(o)
				o.nova = current
				o.startsTwice(4, bucket...)
				switch name {
				case "copied": // That release's copy is still restored.
					o.loseMetastore()
					o.serve(append(moved, "--restore")...)
					o.running.Stop()
					o.startsTwice(3, moved...)
				case "moved", "restored":
					o.refusesStart(isRefused, old...)
				}
			})
		}
	}
}
