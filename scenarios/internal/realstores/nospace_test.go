package realstores

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/embedded"
	"nova/prod/meta"
	"nova/prod/star"
	"nova/prod/star/records"
)

const nospaceQuota = 16 << 20

// C36 and G9 on a real etcd: its quota is filled to the alarm by Nova's own
// rows, and an auditor that starts then, which gets no lease, frees rows and
// objects before anything is compacted. Once an operator has compacted,
// defragmented and disarmed, puts succeed and everything converges.
//
// Spec C36.
func TestOutOfSpace(t *testing.T) {
	tier.Processes(t)
	stack := embeddedtest.StartWith(t, embedded.Config{QuotaBytes: nospaceQuota})
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	n := &outOfSpace{t: t, ctx: ctx, stack: stack}
	config := configOf(stack, cluster.Local())
	n.c = opened(t, config)
	meta, err := config.Meta.Session(config.Dials.SessionTTL, config.Log)
	if err != nil {
		t.Fatal(err)
	}
	n.meta = meta
	n.makeStreams()
	n.fillUp()

	// The auditor's whole process is new: its cluster is opened under the alarm.
	c := opened(t, config)
	c.Dials = cluster.Local()
	tally, began := &cluster.Counters{}, time.Now()
	a, err := auditor.Start(c, auditor.Config{ID: "late", Counters: tally})
	if err != nil {
		t.Fatal(err)
	}
	n.waitUntil("rows and objects go under the alarm", func() bool {
		return n.countRows(keys.RefRange(n.gone, 0)) == 0 && n.markers(keys.Reap) == 0
	})
	t.Logf("freed %d rows and %d objects in %v", tally.Of(core.NoteTeardownWalked), tally.Of(core.NoteReapDeleted), time.Since(began).Round(time.Millisecond))
	if o := n.objects(n.dead...); o != 0 || tally.Of(core.NoteReapDeleted) < int64(len(n.dead)) {
		t.Errorf("of %d streams' objects those of %d stand, %d were deleted", len(n.dead), o, tally.Of(core.NoteReapDeleted))
	}
	if tally.Of(core.NoteReapConfirmArmed) != 0 || time.Since(began) < time.Duration(c.Dials.ReadGrace)*time.Millisecond {
		t.Errorf("%d observations were written down, and all was over after %v: they are held in memory, for a grace", tally.Of(core.NoteReapConfirmArmed), time.Since(began))
	}
	if r := n.countRows(keys.AuditorsRange()); r != 0 {
		t.Errorf("%d auditors are registered, though there is no lease", r)
	}
	if !n.refused() || n.compacted() {
		t.Error("the alarm has gone, or something was compacted, before the operator came")
	}
	if o := n.objects(n.live...); o != len(n.live) {
		t.Errorf("the objects of %d of %d live streams stand", o, len(n.live))
	}

	n.repair()
	if _, err := n.s.Create(ctx, serve.Spec{Bucket: "b", Name: "after"}); err != nil {
		t.Fatalf("a put after the alarm: %v", err)
	}
	n.waitUntil("the auditor registers", func() bool { return n.countRows(keys.AuditorsRange()) == 1 })
	n.waitUntil("everything converges", func() bool {
		all, err := c.Markers(ctx)
		if err != nil {
			t.Fatal(err)
		}
		sum := int64(0)
		for _, m := range all {
			sum += m
		}
		return sum == 0 && n.countRows(keys.Stream(n.gone), keys.Stream(n.gone)+"\x00") == 0
	})
	if err := a.Close(ctx); err != nil {
		t.Error(err)
	}
	for _, id := range n.live {
		if got := n.readStreams(id); got != n.want[id] {
			t.Errorf("stream %d reads %d bytes, not %d", id, len(got), len(n.want[id]))
		}
	}
	v, err := admin.Verify(ctx, c, verify.Options{})
	if err != nil || !v.OK || v.Standing.Parked != 0 {
		t.Errorf("verify: %+v, %v", v, err)
	}
}

// outOfSpace is a cluster on its way into the alarm.
type outOfSpace struct {
	t     *testing.T
	ctx   context.Context
	stack *embedded.Stack
	c     *cluster.Cluster
	s     *star.Session
	meta  meta.Session
	live  []uint64 // settled streams that stay
	dead  []uint64 // deleted ones whose objects wait for their reap-checks
	gone  uint64   // a deleted one whose rows wait for their teardown
	want  map[uint64]string
}

// makeStreams makes streams of every kind: some settled and live, some deleted and torn
// down whose objects are due, one deleted whose batch is resolved and whose rows
// are due.
func (n *outOfSpace) makeStreams() {
	t, ctx := n.t, n.ctx
	var err error
	n.s, err = star.NewSession(n.c, nil)
	if err != nil {
		t.Fatal(err)
	}
	star, err := star.Start(n.c, star.Config{ID: "s1"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 12 {
		id := fill(ctx, t, n.s, star, fmt.Sprint("stream", i), 50)
		if i < 4 {
			n.live = append(n.live, id)
		} else {
			n.dead = append(n.dead, id)
		}
	}
	n.want = map[uint64]string{}
	for _, id := range n.live {
		n.want[id] = n.readStreams(id)
	}
	n.runDuty("everything settles", func() bool {
		for _, id := range append(n.live, n.dead...) {
			if u, err := n.s.Unsettled(ctx, id); err != nil || u != 0 {
				return false
			}
		}
		return true
	}, keys.Denorm)
	for _, id := range n.dead {
		if err := n.s.Delete(ctx, id); err != nil {
			t.Fatal(err)
		}
	}
	n.runDuty("the deleted streams are torn down", func() bool { return n.markers(keys.Teardown) == 0 }, keys.Teardown)
	n.gone = fill(ctx, t, n.s, star, "gone", 50)
	if err := star.Close(ctx); err != nil {
		t.Fatal(err)
	}
	if err := n.s.Delete(ctx, n.gone); err != nil {
		t.Fatal(err)
	}
	// What the chain's own duties do needs puts: their markers stand through the alarm.
	n.runDuty("the deleted stream's batch is resolved", func() bool { return n.markers(keys.Denorm) == 0 }, keys.Denorm)
	if r, m := n.countRows(keys.RefRange(n.gone, 0)), n.markers(keys.Reap); r == 0 || m < len(n.dead) || n.objects(n.dead...) != len(n.dead) {
		t.Fatalf("%d rows wait for their teardown, and %d reap-checks of %d objects for their grace", r, m, len(n.dead))
	}
}

// fillUp adds rows to the deleted stream, of the very form that its absorber wrote,
// until etcd raises its alarm.
func (n *outOfSpace) fillUp() {
	t := n.t
	var last core.Row
	from, end := keys.RefRange(n.gone, 0)
	if _, err := n.c.Rows(n.ctx, 0, from, end, func(r core.Row) error { last = r; return nil }); err != nil {
		t.Fatal(err)
	}
	row, err := format.DecodeRef(last.Val)
	if err != nil {
		t.Fatal(err)
	}
	span, rows, bytes := row.Spans[len(row.Spans)-1], 0, 0
	for {
		var ws []core.Write
		for range 64 {
			row.First, row.Spans = row.End, nil
			for range 96 {
				span.Chunk.First = row.End
				row.Spans, row.End = append(row.Spans, span), span.Chunk.End()
			}
			v := row.Encode()
			ws, bytes = append(ws, core.Put(keys.Ref(n.gone, row.End-1), v)), bytes+len(v)
		}
		r, err := n.meta.Txn(n.ctx, ws)
		for try := 0; r.Outcome == core.Unknown && try < 20; try++ { // a busy machine: the same rows again
			r, err = n.meta.Txn(n.ctx, ws)
		}
		if r.Outcome == core.NoSpace {
			break
		}
		if r.Outcome != core.OK || rows > 1e6 {
			t.Fatalf("%d rows: %v %v", rows, r.Outcome, err)
		}
		rows += len(ws)
	}
	if !n.refused() {
		t.Fatal("a small put still passes")
	}
	t.Logf("%d rows of %d bytes to the alarm", rows, bytes)
}

// refused reports whether etcd is out of space for the smallest put.
func (n *outOfSpace) refused() bool {
	n.t.Helper()
	for {
		r, err := n.meta.Txn(n.ctx, []core.Write{core.If(core.Version{Key: "probe", Rev: 1}), core.Put("probe", "x")})
		if r.Outcome != core.Unknown {
			return r.Outcome == core.NoSpace
		}
		if n.ctx.Err() != nil {
			n.t.Fatal(err)
		}
	}
}

// compacted reports whether the first revisions can no longer be read.
func (n *outOfSpace) compacted() bool {
	_, err := n.stack.Client().Get(n.ctx, "nova/", clientv3.WithRev(2), clientv3.WithCountOnly())
	return errors.Is(err, rpctypes.ErrCompacted)
}

// repair is what the operator does.
func (n *outOfSpace) repair() {
	t := n.t
	cl, err := clientv3.New(clientv3.Config{Endpoints: n.stack.Etcd, DialTimeout: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cl.Close() }()
	status, err := cl.Status(n.ctx, n.stack.Etcd[0])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Compact(n.ctx, status.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Defragment(n.ctx, n.stack.Etcd[0]); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.AlarmDisarm(n.ctx, &clientv3.AlarmMember{MemberID: status.Header.MemberId, Alarm: pb.AlarmType_NOSPACE}); err != nil {
		t.Fatal(err)
	}
	after, err := cl.Status(n.ctx, n.stack.Etcd[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("etcd's file had %d KiB and has %d KiB", status.DbSize>>10, after.DbSize>>10)
}

// runDuty runs one duty until something has come about.
func (n *outOfSpace) runDuty(what string, done func() bool, only keys.Queue) {
	n.t.Helper()
	var others []keys.Queue
	for q := range keys.Queue(keys.Queues) {
		if q != only {
			others = append(others, q)
		}
	}
	_, paused := auditor.PauseDuties(n.ctx, n.c.Metadata, time.Hour, "the test", others...)
	dials := n.c.Dials
	n.c.Dials = cluster.Local() // The test waits for the markers that it dates.
	a, err := auditor.Start(n.c, auditor.Config{ID: "builder"})
	if err := errors.Join(paused, err); err != nil {
		n.t.Fatal(err)
	}
	n.waitUntil(what, done)
	if err := errors.Join(a.Close(n.ctx), auditor.ResumeDuties(n.ctx, n.c.Metadata, others...)); err != nil {
		n.t.Fatal(err)
	}
	n.c.Dials = dials
}

// waitUntil waits for something, for as long as rows change: how fast they do is the
// machine's affair.
func (n *outOfSpace) waitUntil(what string, done func() bool) {
	n.t.Helper()
	began, moved, rev := time.Now(), time.Now(), int64(0)
	for !done() {
		if r := n.revision(); r != rev {
			moved, rev = time.Now(), r
		}
		if n.ctx.Err() != nil || time.Since(moved) > stuckAfter {
			all, _ := n.c.Markers(context.Background())
			n.t.Fatalf("%s: not within %v, and nothing has changed for %v; markers: %v", what, time.Since(began), time.Since(moved), all)
		}
		time.Sleep(20 * time.Millisecond)
	}
	n.t.Logf("%s: %v", what, time.Since(began).Round(time.Millisecond))
}

// stuckAfter is several read grace periods and longest backoffs.
const stuckAfter = time.Minute

func (n *outOfSpace) revision() int64 {
	r, err := n.stack.Client().Get(n.ctx, "none")
	if err != nil {
		return 0
	}
	return r.Header.Revision
}

// countRows is how many rows there are.
func (n *outOfSpace) countRows(from, end string) int {
	n.t.Helper()
	r, err := n.stack.Client().Get(n.ctx, "nova/"+from, clientv3.WithRange("nova/"+end), clientv3.WithCountOnly())
	if err != nil {
		n.t.Fatal(err)
	}
	return int(r.Count)
}

func (n *outOfSpace) markers(q keys.Queue) (all int) {
	n.t.Helper()
	for shard := range n.c.Dials.Shards {
		from, end := keys.MarkersRange(q, shard)
		all += n.countRows(from, end)
	}
	return all
}

// objects is how many of the streams have a settled object.
func (n *outOfSpace) objects(ids ...uint64) (all int) {
	n.t.Helper()
	for _, id := range ids {
		under := n.c.Identity().ID + "/" + keys.StreamPrefix("b", id)
		r, err := n.stack.S3.Client().ListObjectsV2(n.ctx, &s3.ListObjectsV2Input{Bucket: new("nova-standard"), Prefix: &under})
		if err != nil {
			n.t.Fatal(err)
		}
		all += min(len(r.Contents), 1)
	}
	return all
}

func (n *outOfSpace) readStreams(id uint64) string {
	n.t.Helper()
	var b strings.Builder
	if _, err := n.s.Read(n.ctx, id, 0, 0, func(r *records.Record) error { b.Write(r.Body); return nil }); err != nil {
		n.t.Fatal(err)
	}
	return b.String()
}
