package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plan"
	"nova/prod/admin"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/sim/world"
)

// entries returns the stream's catalog. The lock of the stores is held.
func (o *operation) entries() (all []format.Entry) {
	from, end := keys.RefRange(o.id, 0)
	o.s.world.Meta.Range(from, end, func(r core.Row) bool {
		all = append(all, must(format.DecodeRef(r.Val)).Entries...)
		return true
	})
	return all
}

func (o *operation) pause(lasts time.Duration) {
	o.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		must(auditor.PauseDuties(ctx, c.Metadata, lasts, "rebuild", keys.Denorm, keys.TrimCheck, keys.Reap, keys.Orphan))
	})
}

// settle appends records, and pauses the duties as soon as they are in a settled object.
func (o *operation) settle(records int) (object keys.Settled) {
	o.add(records)
	o.eventually("the records are rewritten", func() (done bool) {
		o.s.locked(func() {
			for _, e := range o.entries() {
				object, done = plan.ObjectOf(basin, o.id, &e), e.End() == o.next
			}
		})
		return done
	})
	o.pause(time.Hour)
	return object
}

// lose deletes a settled object. Until end, the stream's refs may name objects of that incarnation
// that do not exist.
func (o *operation) lose(object keys.Settled) (end func()) {
	refs, _ := keys.RefRange(o.id, 0)
	refs = refs[:strings.LastIndex(refs, "/")]
	end = o.expect(func(b law.Breach) bool {
		return b.Law == law.Bytes && strings.HasPrefix(b.Key, refs) && !slices.ContainsFunc(o.entries(), func(e format.Entry) bool {
			named := plan.ObjectOf(basin, o.id, &e)
			return !e.Lost && named.Inc != object.Inc && o.s.world.Bucket(home).Lookup(named.Key()) == nil
		})
	})
	defer o.suspendLaws()()
	o.takeObjects(home, "", object.Key())
	return end
}

// scrub has the stream's damage recorded, and returns how many records have no intact copy.
func (o *operation) scrub(ctx context.Context, c *cluster.Cluster) (missing uint64, err error) {
	var found admin.Scrubbed
	err = admin.Scrub(ctx, c, admin.ScrubOptions{Basin: basin, Stream: "numbers", Report: true}, &found)
	if found.Unchecked+found.Unrecorded > 0 {
		err = errors.Join(err, errors.New("the scrub is incomplete"))
	}
	for _, m := range found.Missing {
		missing += m.Last + 1 - m.First
	}
	return missing, err
}

// rebuild follows the runbook for a settled object that is lost or damaged, and some of whose other
// copies are damaged too. Exactly those records stay missing of which the dry run has said so.
func (o *operation) rebuild() {
	object := o.settle(4 + o.draw.IntN(5))
	var uncopied uint64
	for record := object.First; record < o.next; record++ {
		if o.draw.IntN(3) == 0 {
			o.harmSlot(record)
			uncopied++
		}
	}
	if o.draw.IntN(2) == 0 {
		defer o.lose(object)()
	} else {
		_, chunk := o.find(object.Key(), o.next-1)
		o.harm(home, object.Key(), chunk.Off)
	}
	var said admin.Repaired
	o.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		missing := must(o.scrub(ctx, c))
		said = must(admin.RepairBuckets(ctx, c, admin.RepairOptions{Rebuild: true, DryRun: true}))
		if missing == 0 || said.Loss.Records > uncopied || said.Loss.Records+said.Loss.Rebuilt != missing || said.Refusal != "" {
			o.t.Errorf("%d records are missing, %d have no slot, and a dry run says %+v", missing, uncopied, said)
		}
	})
	o.amidHavoc(func() {
		o.persist("a rebuild", o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
			_, err := o.scrub(ctx, c)
			if err == nil {
				_, err = admin.RepairBuckets(ctx, c, admin.RepairOptions{Rebuild: true})
			}
			return err
		}))
	})
	o.pause(time.Second)
	for _, r := range said.Loss.Ranges {
		o.mayLose(r.First, r.Last+1)
	}
	o.accept(said.Loss.Records)
}

// rebuildBeyondThePause stalls a rebuild between its object and its ref. The pause runs out, and the
// auditors rebuild the object themselves. Or they know no sources, as of an object from an earlier release,
// and may delete the command's object and its sources before the command goes on.
func (o *operation) rebuildBeyondThePause() {
	object := o.settle(3)
	defer o.lose(object)()
	p, stall := &process{name: "operator"}, pick[time.Duration](o.draw, 12, 12, 12, 1, 4)*time.Second
	if stall > 4*time.Second {
		o.s.apply(core.Txn(core.DelRange(keys.SourcesRange(o.id, 0, o.next))), world.When{Admitted: now()})
	}
	before, _ := o.find(coreadmin.SettledPrefix, o.next-1)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	o.pause(2 * time.Second)
	go func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if key, _ := o.find(coreadmin.SettledPrefix, o.next-1); key != before {
				time.Sleep(o.net.between(2*time.Millisecond, 5*time.Millisecond)) // The answer has mostly arrived by then.
				p.freeze(stall)
				return
			}
		}
	}()
	err := o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
		must(o.scrub(ctx, c))
		_, err := admin.RepairBuckets(ctx, c, admin.RepairOptions{Rebuild: true})
		return err
	})(ctx, p)
	o.log.Info("a stalled rebuild has ended", "stall", stall, "err", err)
	if p.frozen.Load() == 0 {
		o.t.Errorf("the rebuild has written no object: %v", err)
	}
	var missing uint64
	if err != nil {
		o.operate(nil, func(ctx context.Context, c *cluster.Cluster) { missing = must(o.scrub(ctx, c)) })
	}
	if missing > 0 {
		o.mayLose(object.First, object.First+missing)
	}
	o.accept(missing)
}

// acceptADamagedSlot gives up one record that is damaged in every replica of its slot.
func (o *operation) acceptADamagedSlot() {
	o.pause(3 * time.Second)
	time.Sleep(time.Second) // The auditors have seen the pause.
	o.add(5)
	record := o.draw.Uint64N(o.next)
	o.harmSlot(record)
	o.mayLose(record, record+1)
	time.Sleep(time.Duration(1500+o.draw.IntN(2000)) * time.Millisecond) // It is absorbed, and a rewrite may have met it.
	o.accept(1)
}

func (o *operation) harmSlot(record uint64) {
	slot, chunk := o.find(keys.SlotsPrefix, record)
	o.harm(home, slot, chunk.Off)
	o.harm(second, slot, chunk.Off)
}

// mayLose tells the judges of records whose loss the operator is about to accept.
func (o *operation) mayLose(first, end uint64) {
	o.accepted.Ranges = append(o.accepted.Ranges, format.Records{First: first, End: end})
	o.s.locked(func() {
		o.told.tell(law.Change{Kind: law.RecordsAccepted, Ack: law.Ack{Stream: o.id, First: first, Count: uint32(end - first)}})
	})
}

// accept requires that so many records are missing, and accepts all that is listed.
func (o *operation) accept(want uint64) {
	o.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		if missing, err := o.scrub(ctx, c); err != nil || missing != want {
			o.t.Errorf("%d records are missing, want %d: %v", missing, want, err)
		}
	})
	if want == 0 {
		return
	}
	o.amidHavoc(func() {
		o.persist("accepting a loss", o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
			s := must(star.NewSession(c, nil))
			_, err := admin.AcceptLost(ctx, s, coreadmin.Loss{})
			missing, unscrubbed := o.scrub(ctx, c)
			if missing > 0 {
				err = errors.Join(err, fmt.Errorf("%d records are still missing", missing))
			}
			return errors.Join(err, unscrubbed, s.Close(ctx))
		}))
	})
}
