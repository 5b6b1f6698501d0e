package host

import (
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/s2"
)

// end reads the streams back, closes the stars, waits until the auditors have nothing
// left to do, and closes them, too.
func (r *run) end(topics []*topic) Report {
	rep := Report{drawn: r.told.drawn}
	topics = slices.Concat(topics, r.added)
	r.readBack(topics)
	if r.verifies {
		r.expectAppends(topics[:min(2, len(topics))]) // A run whose first start has failed has none.
		r.offboard(topics)
	}
	r.serving.end()
	checkCache := func() {}
	if r.verifies && r.shape.cache {
		checkCache = r.fillCache()
	}
	if !r.net.allows(noRest, r.shape.hurried) {
		if r.shape.servers > 0 { // Their auditors have ended with them.
			ctx := r.auditing.start()
			r.auditing.all.Go(func() { r.keep(ctx, &node{name: "auditor"}, r.auditor) })
		} else if r.verifies { // One auditor must do, and costs half.
			r.auditors[1].down.Store(true)
			r.die(r.auditors[1], auditorRestarted)
		}
		rep.Rest = r.waitForRest()
	}
	r.auditing.end()
	checkCache()
	if r.mirror != nil {
		r.mirror.end()
	}
	if r.verifies && r.shape.servers == 0 && r.rng.IntN(3) == 0 {
		r.reopen(topics)
	}
	r.s.locked(func() {
		rep.Answers = r.told.judgeAnswers()
		r.told.checkTrims()
	})
	if r.verifies && len(r.s.breach) == 0 {
		r.verify()
	}
	r.checkReturned()
	r.closeMachines()
	r.outside.end()
	r.net.landing.Wait()
	rep.struck, rep.excused = r.net.counts()
	copy(rep.Struck[:], rep.struck[:])
	rep.Operations, rep.Breach = r.s.n, r.s.breach
	rep.ThroughCache = r.throughCache.Load()
	rep.metastore = r.describeMetastore()
	return rep
}

// reopen has new stars, perhaps after a restore, read the settled objects and continue each stream.
func (r *run) reopen(topics []*topic) {
	if r.rng.IntN(3) == 0 && r.shape.buckets[core.Standard][0] == home {
		r.restore()
	}
	for _, n := range r.stars {
		n.star.Store(nil)
		select {
		case <-n.kill: // It was meant for an earlier process.
		default:
		}
	}
	r.auditors = nil
	r.startProcesses()
	defer r.serving.end()
	r.readBack(topics)
	u := r.newUser(97)
	defer u.over.CloseIdleConnections()
	for _, t := range topics {
		u.atOnce(func(v *user) { v.look(t); v.look(t) })
		b := u.batchOf(u.drawRecord(t))
		b.FencingToken = new("")
		u.sendBatch(t, b, nil)
	}
	if r.shape.weather == stormy && r.rng.IntN(3) == 0 {
		u.expectBackPressure(topics[0])
	}
}

// expectAppends requires that each star takes appends once the faults are over.
func (r *run) expectAppends(topics []*topic) {
	u := r.newUser(96)
	defer u.over.CloseIdleConnections()
	for _, t := range topics {
		for _, star := range r.starsInUse() {
			r.eventually("star "+star.name+" takes an append to "+t.name, func() bool {
				err := u.sendBatch(t, u.batchOf(u.drawRecord(t)), star).err
				return err == nil || !isTransient(err)
			})
		}
	}
}

// expectBackPressure requires that a nearly full metastore stops appends and creates until it has room, and no reads.
func (u *user) expectBackPressure(t *topic) {
	u.r.net.percentFull.Store(96)
	u.r.net.begin(metastoreNearlyFull, time.Hour)
	time.Sleep(3 * time.Second)
	u.require(u.sendBatch(t, u.plainBatch(1, 1), nil).err != nil, "the metastore is nearly full, and an append succeeds")
	u.require(s2.HasCode(u.createStream(basin, "late", settings{}), s2.CodeRateLimited), "the metastore is nearly full, and a create gets no 429")
	if u.r.streamOf(t) != 0 {
		u.r.readBack([]*topic{t})
	}
	u.r.net.begin(metastoreNearlyFull, 0)
	u.r.expectAppends([]*topic{t})
}

// readBack reads every stream whole through every star, which must succeed once the faults are over.
func (r *run) readBack(topics []*topic) {
	u := r.newUser(99)
	defer u.over.CloseIdleConnections()
	all, began := s2.Read{From: s2.FromSeqNum, Wait: new(time.Duration(0))}, time.Now()
	for _, t := range topics {
		for _, star := range r.starsInUse() {
			for {
				err := u.read(t, star, all, s2.Session).err
				if err == nil || !isTransient(err) {
					break
				}
				if time.Since(began) > time.Minute {
					r.s.blame(fmt.Sprintf("stream %s cannot be read through star %s a minute after all faults: %v", t.name, star.name, err))
					return
				}
				time.Sleep(200 * time.Millisecond)
			}
		}
	}
}

// restWithin is how long the auditors may need until all due work is done.
const restWithin = 3 * time.Minute

// awaitsItsDate reports whether a row is a marker that waits for longer than a run: that of a live stream's
// delete-on-empty, or that of an age policy which has ended, by a change or a deletion. No row holds
// its key, so it may stay until its date. The lock of the stores is held.
func (r *run) awaitsItsDate(row core.Row) bool {
	due, err := keys.ParseDue(row.Key)
	if err != nil || due.Queue != keys.Retention {
		return false
	}
	if id, onEmpty := due.Emptied(); onEmpty {
		d := r.told.descriptor(id)
		return !d.Deleted && d.Birth+d.DeleteOnEmpty > now()+core.Ms(restWithin.Milliseconds())
	}
	marker, err := format.DecodeRetentionMarker(row.Val)
	d := r.told.descriptor(due.Stream)
	return err == nil && due.At > now() && (d.Deleted || marker.Policy < d.Policy)
}

// waitForRest waits until the auditors have nothing left to do.
func (r *run) waitForRest() time.Duration {
	began := time.Now()
	for {
		time.Sleep(time.Second)
		r.s.mu.Lock()
		snapshot := r.s.snapshot()
		rows := len(snapshot.Rows)
		snapshot.Rows = slices.DeleteFunc(snapshot.Rows, r.awaitsItsDate)
		left := law.JudgeAtRest(snapshot, &r.dials)
		if len(left) > 0 && time.Since(began) > restWithin {
			for _, b := range left {
				r.s.say(fmt.Sprintf("%v after all faults: %s", restWithin, b))
			}
		}
		over := len(left) == 0 || len(r.s.breach) > 0
		r.s.mu.Unlock()
		if over {
			r.net.allows(distantMarker, len(snapshot.Rows) < rows)
			return time.Since(began)
		}
	}
}
