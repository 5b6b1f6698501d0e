package host

import (
	"context"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plan"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/sim/world"
)

// verify requires that nova verify agrees with the judge: on the stores as the run has left them, and
// in some seeds also after a loss. No process may run.
func (r *run) verify() {
	r.operate(func(c *cluster.Config) { c.Unprobed = true }, func(ctx context.Context, c *cluster.Cluster) {
		r.compareVerdicts(ctx, c)
		var found admin.Scrubbed
		if err := admin.Scrub(ctx, c, admin.ScrubOptions{}, &found); err != nil || !found.Intact() {
			r.s.blame(fmt.Sprintf("nothing is lost, and a scrub finds %+v: %v", found, err))
		}
		if got, err := restore.VerifyBackups(ctx, c.Buckets); err != nil || len(got.Problems) > 0 {
			r.s.blame(fmt.Sprintf("the backups have problems: %q, %v", got.Problems, err))
		}
		if r.rng.IntN(2) == 0 && !r.net.allows(noLossToVerify, r.lossAccepted || r.shape.directory) {
			r.verifyALoss(ctx, c)
		}
	})
}

func (r *run) compareVerdicts(ctx context.Context, c *cluster.Cluster) {
	got, err := admin.Verify(ctx, c, verify.Options{Again: time.Millisecond})
	r.s.locked(func() {
		all, snapshot := storesOf(r.shape.buckets), r.s.snapshot()
		want := law.JudgeOf(snapshot, &r.dials, &all, r.s.world.Checksum).Check()
		missed := slices.ContainsFunc(want, func(b law.Breach) bool { return !slices.Contains(got.Breaches, b) })
		if err != nil || missed || len(got.Breaches) != len(want) || got.OK != (len(want) == 0) || int(got.Standing.Objects) != len(snapshot.Objects) {
			r.s.say(fmt.Sprintf("the judge finds %v among %d objects, and verify %+v: %v", want, len(snapshot.Objects), got, err))
		}
	})
}

// verifyALoss removes a ref, or removes or damages a settled object that it names.
func (r *run) verifyALoss(ctx context.Context, c *cluster.Cluster) {
	var live []settledEntry
	r.s.locked(func() { live = r.told.liveEntries() })
	if len(live) == 0 {
		return
	}
	e, harm := pick(r.rng, live...), r.rng.IntN(3)
	if harm == 0 && r.shape.onPebble { // A run changes rows behind the back of the model only.
		harm = 1
	}
	object := core.Obj{Store: core.Store(r.shape.buckets[core.Standard][0]), Key: e.object}
	harming, harmed := true, map[string]bool{}
	r.s.expect(func(b law.Breach) bool { // compareVerdicts requires that nova verify reports these.
		harmed[b.Key] = harmed[b.Key] || harming
		return harmed[b.Key]
	})
	r.s.locked(func() {
		defer func() { harming = false }()
		at, stored := world.When{Admitted: now()}, r.s.world.Bucket(object.Store).Lookup(object.Key)
		if harm == 0 {
			r.s.applyLocked(core.Txn(core.Del(e.row)), at)
			return
		}
		tail, _ := format.ParseTail(stored.Tail(stored.Size()), stored.Size()) // The laws judge the encoding.
		body := []byte(stored.Body.Read(0, stored.Size()))
		body[tail.Footer.Chunk(tail.Footer.Len()-1).Off]++
		if r.s.applyLocked(core.Delete(object), at); harm == 1 {
			r.s.applyLocked(core.Create(object, core.LiteralBody(string(body)), now()+1), at)
		}
	})
	if r.compareVerdicts(ctx, c); harm == 0 {
		return
	}
	var found admin.Scrubbed
	if err := admin.Scrub(ctx, c, admin.ScrubOptions{}, &found); err != nil || found.Intact() || len(found.Missing) == 0 {
		r.s.blame(fmt.Sprintf("%s is lost or damaged, and a scrub finds %+v: %v", e.object, found, err))
	}
}

// settledEntry is an entry of a ref, with the keys of its row and its object.
type settledEntry struct {
	format.Entry
	stream      uint64
	row, object string
}

// liveEntries returns the entries that have records which a client can read.
func (l *ledger) liveEntries() (live []settledEntry) {
	l.s.world.Meta.Range("ref/", keys.PrefixEnd("ref/"), func(row core.Row) bool {
		id, _, _ := keys.ParseRef(row.Key) // The laws judge the encodings.
		ref, _ := format.DecodeRef(row.Val)
		watermark, _ := l.watermarks(id, l.end(l.begin()))
		for _, e := range ref.Entries {
			if !e.Lost && e.End() > max(watermark, e.LiveFrom) && l.lives(id) {
				live = append(live, settledEntry{e, id, row.Key, plan.ObjectOf(l.descriptor(id).Bucket, id, &e).Key()})
			}
		}
		return true
	})
	return live
}
