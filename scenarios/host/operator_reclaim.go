package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/memstores"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/sim/checks"
	"nova/sim/world"
)

// leak is an object or an upload that nothing watches, as a restore, a very late write or a bug leaves one.
type leak struct {
	core.Obj
	stream  uint64
	garbage bool          // a reclaim must take it
	only    bool          // no ref has its records, so it is garbage only once its stream is deleted
	copyOf  *settledEntry // whose object it equals; or nil
	remove  func()        // by hand
}

// addStray adds a row or an object that violates an invariant, which is no fault for the cluster's work.
func (o *repairer) addStray(key string, add, remove core.Op) (undo func()) {
	record := o.net.add(&injection{fault: strayAdded, touched: key, causes: func(b law.Breach) bool { return strings.Contains(b.Key, key) }})
	apply := func(op core.Op) {
		o.s.locked(func() { // As if it had always been so: no duty does this, and a full metastore would refuse it.
			full := o.s.world.Meta.NoSpace()
			o.s.world.Meta.SetNoSpace(false)
			o.write(op)
			o.s.world.Meta.SetNoSpace(full)
		})
	}
	apply(add)
	return func() {
		apply(remove)
		o.net.end(record)
	}
}

// leak adds leaks beside the settled objects of the seed's streams. A reclaim must take all garbage and
// nothing else, and name each leak that it keeps. The judge of the rest sees that the garbage goes.
func (o *repairer) leak() command {
	var leaks []leak
	var live []settledEntry
	o.await(pick[time.Duration](o.draw, 0, 8, 8, 8, 8)*time.Second, func() bool { live = o.told.liveEntries(); return live != nil })
	for i := range min(len(live), 1) * (1 + o.draw.IntN(6)) {
		leaks = append(leaks, o.leakBeside(pick(o.draw, live...), int64(i+1)))
	}
	if live != nil {
		leaks = append(leaks, o.leakOfALostStream(live[0]))
	}
	tried := o.oneIn(2)
	if tried {
		o.reclaimWithoutCopies(leaks)
	}
	reports, onlyDry := o.oneIn(3), !tried
	return o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
		if reports { // As the scrub does.
			reports = false
			if _, err := admin.Verify(ctx, c, verify.Options{Quick: true, Report: true, Again: 1}); err != nil {
				return err
			}
		}
		defer o.disturbWithin(4*time.Second, 5*time.Second)() // It judges leaks after two pauses.
		for _, dryRun := range []bool{true, false}[min(o.draw.IntN(4), 1):] {
			onlyDry = onlyDry && dryRun
			got, err := admin.Reclaim(ctx, c, admin.ReclaimOptions{DryRun: dryRun})
			if o.judgeTaken(got, leaks, onlyDry); err != nil {
				return err
			}
			if err := o.judgeLeft(got, leaks, dryRun); err != nil {
				return err
			}
		}
		recorded, err := admin.RecordedViolations(ctx, c.Metadata)
		if err != nil {
			return err
		}
		for _, l := range leaks {
			o.require(!l.garbage || !strings.Contains(fmt.Sprint(recorded), l.Key), "a reclaim has taken %s, and status still reports it", l.Key)
			if !o.isTaken(l) {
				l.remove()
			}
		}
		return nil
	})
}

// reclaimWithoutCopies runs a reclaim that does not find the objects that refs name. For all that it knows, a leak
// has the only copy of its live records.
func (o *repairer) reclaimWithoutCopies(leaks []leak) {
	p := &process{name: "reclaim without copies"}
	p.meddler.Store(new(meddler(func(q *memstores.Request, _ *memstores.Trip) {
		if q != nil && strings.Contains(q.Key, "/data/") && !slices.ContainsFunc(leaks, func(l leak) bool { return strings.HasSuffix(q.Key, l.Key) }) {
			q.Key += "-absent"
		}
	})))
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err := o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
		got, err := admin.Reclaim(ctx, c, admin.ReclaimOptions{})
		o.judgeTaken(got, leaks, false)
		return err
	})(ctx, p)
	o.net.allows(hinderedCommand, err != nil)
	for _, l := range leaks {
		var lives bool
		o.s.locked(func() {
			lives = l.copyOf != nil && o.told.lives(l.stream) && slices.ContainsFunc(o.told.liveEntries(), func(e settledEntry) bool { return e.object == l.copyOf.object })
		})
		o.require(!lives || !o.isTaken(l), "a reclaim has read no other copy of the live records in %s, and takes it", l.Key)
	}
}

// leakBeside adds a copy of a settled object under an incarnation that no intent has had.
func (o *repairer) leakBeside(e settledEntry, revision int64) leak {
	stores, name := o.shape.buckets[core.Standard], must(keys.ParseSettled(e.object))
	l := leak{Obj: core.Obj{Store: core.Store(stores[0])}, stream: e.stream, garbage: true}
	var object *world.Object
	o.s.locked(func() { object = o.s.world.Bucket(l.Store).Lookup(e.object) })
	body, kind := object.Body.Read(0, object.Size()), o.draw.IntN(8)
	switch name.Inc.CreatedRev = revision; {
	case kind == 0: // It is newer than the metastore.
		name.Inc.Generation, l.garbage = name.Inc.Generation+1, false
	case kind == 1 && len(stores) > 1:
		l.Store, l.garbage = core.Store(stores[1]), false
	case kind <= 3: // A restore has lost its records.
		body = withChunks(object, func(c *format.Chunk) { c.First += unused })
		name.First, l.garbage, l.only = name.First+unused, false, true
	}
	l.Key = name.Key()
	add := core.Create(l.Obj, core.LiteralBody(body), now()+1)
	if kind == 4 {
		add = core.CreateUpload(l.Obj, now()+1)
	} else if l.garbage {
		l.copyOf = &e
	}
	l.remove = o.addStray(l.Key, add, core.Delete(l.Obj))
	return l
}

// unused is beyond the sequence numbers, the epochs and the stream ids of a run.
const unused = 1 << 40

// withChunks returns the bytes of a settled object with a changed footer.
func withChunks(object *world.Object, change func(*format.Chunk)) string {
	chunks := checks.FooterOf(object).Chunks()
	for i := range chunks {
		change(&chunks[i])
	}
	end := chunks[len(chunks)-1].Off + chunks[len(chunks)-1].Len
	tail, _ := format.EncodeTail(format.SettledObject, end, chunks)
	return object.Body.Read(0, end) + tail
}

// leakOfALostStream adds an object of an earlier generation, whose stream does not exist. It is garbage unless
// the restore that ended that generation has lost something, and so perhaps the stream.
func (o *repairer) leakOfALostStream(like settledEntry) leak {
	name, store := must(keys.ParseSettled(like.object)), core.Store(o.shape.buckets[core.Standard][0])
	var body string
	o.s.locked(func() {
		body = withChunks(o.s.world.Bucket(store).Lookup(like.object), func(c *format.Chunk) { c.Stream = unused })
	})
	restore := keys.Restored(name.Inc.Generation)
	name.Stream, name.Inc.Generation = unused, name.Inc.Generation-1
	l := leak{Obj: core.Obj{Store: store, Key: name.Key()}, stream: unused, garbage: o.oneIn(3)}
	removeRestore := func() {}
	if !l.garbage {
		lossy := format.Restored{Generation: name.Inc.Generation, At: now(), Lossy: true}
		removeRestore = o.addStray(restore, core.Txn(core.Put(restore, lossy.Encode())), core.Txn(core.Del(restore)))
	}
	removeObject := o.addStray(l.Key, core.Create(l.Obj, core.LiteralBody(body), now()+1), core.Delete(l.Obj))
	l.remove = func() {
		removeObject()
		removeRestore()
	}
	return l
}

// isTaken reports whether the orphan duty has a leak, or has removed it.
func (o *repairer) isTaken(l leak) (taken bool) {
	o.s.locked(func() {
		b := o.s.world.Bucket(l.Store)
		_, condemned := o.s.world.Meta.Lookup(keys.DueOrphan(keys.ShardOfObject(l.Key, o.dials.Shards), l.Key))
		taken = condemned || b.Lookup(l.Key) == nil && !slices.ContainsFunc(b.Uploads(), func(u *world.Upload) bool { return u.Key == l.Key })
	})
	return taken
}

// mayGo reports whether a leak is garbage by now.
func (o *repairer) mayGo(l leak) (garbage bool) {
	o.s.locked(func() { garbage = l.garbage || l.only && !o.told.lives(l.stream) })
	return garbage
}

// judgeTaken requires that a reclaim, whether or not it has finished, has taken only garbage.
func (o *repairer) judgeTaken(got admin.Reclaimed, leaks []leak, onlyDry bool) {
	for _, key := range got.Taken {
		o.require(slices.ContainsFunc(leaks, func(l leak) bool { return l.Key == key && o.mayGo(l) }), "a reclaim takes %s, which is no garbage", key)
	}
	for _, l := range leaks {
		o.require(!o.isTaken(l) || o.mayGo(l) && !onlyDry, "a reclaim has condemned %s; it is garbage: %t", l.Key, o.mayGo(l))
	}
}

// judgeLeft judges a reclaim that has finished. It returns an error if that has kept garbage, which only a
// fault may cause.
func (o *repairer) judgeLeft(got admin.Reclaimed, leaks []leak, dryRun bool) error {
	for _, l := range leaks {
		said, taken := slices.Contains(got.Taken, l.Key), o.isTaken(l)
		kept := slices.IndexFunc(got.Kept, func(k admin.KeptObject) bool { return k.Store == l.Store && k.Key == l.Key })
		switch {
		case kept < 0 || !l.garbage:
		case strings.Contains(got.Kept[kept].Why, "a compaction may be about to index it"):
			return errTooEarly
		default:
			return fmt.Errorf("it keeps %s: %s", l.Key, got.Kept[kept].Why)
		}
		o.require(kept >= 0 || taken || said && dryRun, "a reclaim has neither taken nor named %s: %+v", l.Key, got)
	}
	return nil
}
