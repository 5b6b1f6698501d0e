package directory

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

const lostNothing = "lost      nothing"

// reported requires that the running server has printed each text.
func (o *operating) reported(texts ...string) {
	o.t.Helper()
	log, err := os.ReadFile(o.running.LogFile())
	must(o.t, err)
	for _, text := range texts {
		if !strings.Contains(string(log), text) {
			o.t.Errorf("the server has not reported %q:\n%s", text, log)
		}
	}
	if strings.Contains(string(log), lostNothing) != (texts[0] == lostNothing) {
		o.t.Errorf("the report is wrong about whether anything is lost:\n%s", log)
	}
}

// admits requires that the running server accepts a tenant's token, or calls it invalid.
func (o *operating) admits(who *tenant, valid bool) {
	o.t.Helper()
	who.url = o.running.URL
	err := who.appender(1)(o.t.Context())
	if (valid && err != nil) || (!valid && !s2.HasCode(err, s2.CodeAuthn)) {
		o.t.Errorf("the token should be valid: %t; an append gives %v", valid, err)
	}
}

func TestARestoredCopyUndoesNoRevocationUnasked(t *testing.T) {
	tier.Processes(t)
	o := newOperating(t, false, localDials)
	serve := func(dir string, flags ...string) { o.running = o.start(o.server(dir, append(flags, localDials)...)) }
	serve("data")
	o.fillStream(o.running, "s", texts(3)...)
	bob := o.newTenant(o.running, "users/")
	o.run(true, "has everything", o.copyArgs("data", "copy")...)
	must(t, o.client(o.running).RevokeToken(t.Context(), "users/"))
	o.appendTo(10)
	o.running.Kill()
	tool(t, "cp", "-a", o.path("copy"), o.path("duplicate"))

	objects := func() string {
		return tool(t, "find", o.path("copy/objects/local"), "-type", "f", "-exec", "cksum", "{}", "+")
	}
	before := objects()
	o.refused(o.server("copy", localDials, "--restore"), "It has 1 issued token, and cannot know which were revoked since: choose --issued-tokens keep or")
	o.refused(o.server("copy", localDials, "--restore", "--issued-tokens=drop"), "give keep or revoke")
	if objects() != before {
		t.Error("a refusal has changed the copy")
	}

	serve("duplicate", "--restore", "--issued-tokens=keep")
	o.reported("whatever happened after the copy of", "also those that were revoked later")
	o.admits(bob, true)
	o.running.Kill()

	serve("copy", "--restore", "--issued-tokens=revoke")
	o.reported("whatever happened after the copy of", "revocations", "sequence numbers of lost ones", "all issued tokens are revoked")
	o.admits(bob, false)
	o.reads(3)

	// The copy is now the cluster's own store, and the flag no longer counts.
	alice := o.newTenant(o.running, "others/")
	o.running.Stop()
	must(t, os.RemoveAll(o.path("copy/etcd")))
	serve("copy", "--restore", "--issued-tokens=revoke")
	o.reported(lostNothing)
	o.admits(alice, true)
	o.admits(bob, false)
}

func TestAReplicaOfTheBucketCountsAsACopy(t *testing.T) {
	tier.Processes(t)
	o := newOperating(t, false, localDials, "--take-over")
	o.serve("--bucket", "old")
	bob := o.newTenant(o.running, "users/")
	o.running.Stop()
	tool(t, "cp", "-a", filepath.Join(o.stores.BucketsDir(), "old")+"/.", filepath.Join(o.stores.BucketsDir(), "new"))

	o.loseMetastore()
	o.serve("--bucket", "old")
	o.reported(lostNothing)
	o.admits(bob, true)
	must(t, o.client(o.running).RevokeToken(t.Context(), "users/"))
	o.running.Kill()

	o.loseMetastore()
	o.refusesStart("is not where the cluster last ran, so it counts as a copy. It has 1 issued token", "--bucket", "old=s3://new")
	o.serve("--bucket", "old=s3://new", "--issued-tokens=revoke")
	o.reported("whatever had not reached this copy of the bucket")
	o.admits(bob, false)
}

func TestAServersAcceptLossAcceptsOneLoss(t *testing.T) {
	tier.Processes(t)
	o := newOperating(t, false, localDials, "--take-over")
	loseAllButACopy := func(to string) {
		o.copyTo(to)
		o.appendTo(5)
		o.running.Kill()
		o.loseMetastore()
	}
	o.serve("--bucket", "old")
	o.fillStream(o.running, "s", texts(3)...)
	loseAllButACopy("s3://new/first")
	o.serve("--bucket", "old=s3://new/first", "--accept-loss")
	o.reads(3)

	loseAllButACopy("s3://new/second")
	for _, leftOver := range []string{"--accept-loss", "--accept-loss=generation-1"} {
		o.refusesStart("to accept one now, write --accept-loss=generation-2", "--bucket", "old=s3://new/second", leftOver)
	}
	o.serve("--bucket", "old=s3://new/second", "--accept-loss=generation-2")
	o.reads(3)
}
