//go:build unix

package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

const (
	homeBucket, secondBucket = "nova-standard", "second"
	bothBuckets              = "--standard-bucket=" + homeBucket + "," + secondBucket
	otherOrder               = "--standard-bucket=" + secondBucket + "," + homeBucket
	// releaseWithoutHomeCheck takes any order of the buckets, and has format 2.
	releaseWithoutHomeCheck = "296b210"
)

// twoBuckets is a cluster with two standard buckets and a star. Each record is its own number.
type twoBuckets struct {
	disaster
	star *fleet.Process
	root string // has a folder for each bucket
	c    *client.Client
}

// newTwoBuckets has releaseWithoutHomeCheck make the cluster and run its star. Commands are those of this release.
func newTwoBuckets(t *testing.T) *twoBuckets {
	first, nova := novabin.Release(t, releaseWithoutHomeCheck), novabin.Current(t)
	f := fleet.Start(t, first, fleet.Config{Buckets: []string{secondBucket}, InitFlags: []string{localDials, bothBuckets}, ReadLatency: time.Millisecond})
	b := &twoBuckets{disaster: disaster{Fleet: f, t: t, nova: nova}, root: filepath.Join(f.Objects("nova")[0], "..", "..", "..")}
	b.star = f.Star(first, "star", localDials, bothBuckets)
	b.c = f.Client(time.Minute, b.star)
	return b
}

func (b *twoBuckets) says(succeeds bool, text string, args ...string) string {
	b.t.Helper()
	return b.run(succeeds, text, append(args, localDials, bothBuckets)...)
}

func (b *twoBuckets) awaitStatus(text string) {
	b.t.Helper()
	poll.Within(time.Minute).Match(b.t, text, func() string {
		out, _ := b.Run(b.nova, "status") // Its exit code is the verdict, and it needs no bucket flags.
		return out
	})
}

// files counts the objects of a bucket whose keys match a pattern.
func (b *twoBuckets) files(bucket, pattern string) int {
	found, err := filepath.Glob(filepath.Join(b.root, bucket, "*", pattern))
	b.must(err)
	return len(found)
}

const anySlot, anySettled = "chain/*/*/*", "data/*/*/*"

// add appends the records [from, end), each in a slot of its own.
func (b *twoBuckets) add(name string, from, end uint64) {
	b.t.Helper()
	s := b.c.Stream(client.DefaultBasin, name)
	if from == 0 {
		b.must(s.Create(b.t.Context(), s2.StreamConfig{}))
	}
	for n := from; n < end; n++ {
		_, err := s.Append(b.t.Context(), client.Batch{Records: []client.Record{client.Text(fmt.Sprint(n))}, Match: client.At(n)})
		b.must(err)
	}
}

// reads reads a stream through the star, which remembers nothing, up to the first error.
func (b *twoBuckets) reads(name string, from, end uint64, code s2.Code) {
	b.t.Helper()
	b.star.Restart(b.nova)
	patience := time.Minute
	if code == s2.CodeUnavailable { // The client retries for as long.
		patience = 3 * time.Second
	}
	var failed error
	for record, err := range b.Client(patience, b.star).Stream(client.DefaultBasin, name).Read(b.t.Context(), client.From(from)) {
		if failed = err; err != nil || string(record.Body) != fmt.Sprint(from) {
			break
		}
		from++
	}
	if from != end || code == "" && failed != nil || code != "" && !s2.HasCode(failed, code) {
		b.t.Fatalf("%s is read up to %d, with %v; want %d and %q", name, from, failed, end, code)
	}
}

func (b *twoBuckets) awaitRewrite() {
	await(b.t, "the slots are absorbed and rewritten", func() bool {
		time.Sleep(500 * time.Millisecond)
		return b.Rows("due/denorm/") == 0
	})
}

func TestBucketOrder(t *testing.T) {
	tier.Soak(t)
	b := newTwoBuckets(t)
	old := b.Auditor(novabin.Release(t, releaseWithoutHomeCheck), "old", localDials, otherOrder)
	b.add("kept", 0, 100)
	b.add("deleted", 0, 10)
	b.awaitRewrite()
	old.Stop()
	b.star.Stop()
	b.says(true, "the cluster is in format", "upgrade")

	for _, command := range [][]string{{"auditor"}, {"star", "--listen=127.0.0.1:0"}, {"verify"}, {"init"}, {"bucket", "repair"}} {
		b.run(false, "keeps its compacted objects in bucket nova-standard", append(command, localDials, otherOrder)...)
	}
	b.run(false, "give the primary bucket as the first --standard-bucket", "auditor", localDials, "--standard-bucket="+secondBucket)

	b.must(b.star.Start(b.nova))
	b.Auditor(b.nova, "auditor", localDials, bothBuckets)
	b.must(b.c.Stream(client.DefaultBasin, "deleted").Delete(t.Context()))
	await(t, "the reap-checks have found nothing in the home", func() bool { return b.Rows("due/teardown/")+b.Rows("due/reap/") == 0 })
	b.reads("kept", 0, 0, s2.CodeUnavailable)
	b.says(true, "run nova bucket repair", "bucket", "ls")
	b.says(true, "and moved 0", "bucket", "repair", "--dry-run")
	b.says(true, "outside the primary bucket", "bucket", "repair")
	b.reads("kept", 0, 100, "")
	await(t, "only the live object is left", func() bool { return b.files(homeBucket, anySettled) == 1 && b.files(secondBucket, anySettled) == 0 })
	b.says(true, "every invariant holds", "verify")
}

func (b *twoBuckets) loseSecondBucket() {
	b.must(os.Rename(filepath.Join(b.root, secondBucket), filepath.Join(b.root, "..", "away")))
}

func TestBucketGoneBeforeAnUpgrade(t *testing.T) {
	tier.Soak(t)
	b := newTwoBuckets(t)
	b.add("kept", 0, 10)
	b.star.Stop()
	b.loseSecondBucket()
	b.says(false, "nova upgrade", "bucket", "retire", secondBucket)
	b.says(true, "", "upgrade", "--lost-bucket="+secondBucket)
	b.says(true, "bucket second is retired", "bucket", "retire", secondBucket)
	b.must(b.star.Start(b.nova))
	b.reads("kept", 0, 10, "")
}

func TestBucketGone(t *testing.T) {
	tier.Soak(t)
	b := newTwoBuckets(t)
	b.star.Stop()
	b.says(true, "the cluster is in format", "upgrade")
	b.must(b.star.Start(b.nova))
	auditor := b.Auditor(b.nova, "auditor", localDials, bothBuckets)
	b.add("kept", 0, 10)
	b.says(true, "no record would be lost", "bucket", "retire", secondBucket, "--dry-run")
	b.says(true, "paused", "pause", "--reason=test", "--for=1h", "trimcheck")
	b.add("deleted", 0, 600) // more than a page of the trim-check
	b.loseSecondBucket()
	b.must(b.c.Stream(client.DefaultBasin, "deleted").Delete(t.Context()))
	b.add("kept", 10, 20)
	b.says(true, "bucket second is retired", "bucket", "retire", secondBucket)
	b.says(true, "", "resume", "all")
	b.run(false, "it still answers", "bucket", "retire", "nova-express", localDials, "--express-bucket="+homeBucket)
	await(t, "the slots go from the home", func() bool { return b.files(homeBucket, anySlot) == 0 })
	b.awaitStatus("HEALTHY")
	b.says(true, "retired", "bucket", "ls")
	b.reads("kept", 0, 20, "")
	b.says(true, "every invariant holds", "verify")
	b.star.Stop()
	b.says(true, "server star is decommissioned", "node", "decommission", "--star=star", "--wait")

	auditor.Stop()
	b.DeleteEtcd()
	b.StartEtcd()
	b.run(true, "", "restore")
	b.says(true, "retired", "bucket", "ls")
	b.star = b.Star(b.nova, "next", localDials, bothBuckets)
	b.reads("kept", 0, 20, "")
}
