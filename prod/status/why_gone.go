package status

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/auditlog"
	"nova/prod/cluster"
)

// goneStream is a deleted stream. It is being taken apart, or the diaries tell of it.
type goneStream struct {
	id        uint64 // 0: an auditor of release 0.8 or older has removed it
	byClient  bool
	deletedAt core.Ms // or a later time, if an auditor of release 0.13 or older has removed it
	marker    string  // of its teardown, while it has rows
	at        core.Ms // when that marker is due, or when the last row went
}

// goneStreams returns the deleted streams that had one of some addresses, and since when the diaries tell.
func (o *Overview) goneStreams(ctx context.Context, means []string) (gone []goneStream, begins core.Ms, err error) {
	for shard := range o.Dials.Shards {
		from, end := keys.MarkersRange(keys.Teardown, shard)
		if _, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
			due, err := keys.ParseDue(r.Key)
			if err != nil {
				return nil
			}
			s, found, err := decoded(ctx, o, keys.Stream(due.Stream), format.DecodeStream)
			if err == nil && found && slices.Contains(means, s.Bucket+"/"+s.Name) {
				gone = append(gone, goneStream{due.Stream, auditlog.DeletedByClient(&s), s.DeletedAt, r.Key, due.At})
			}
			return err
		}); err != nil {
			return nil, 0, err
		}
	}
	all, begins, err := auditlog.Deleted(ctx, o.Meta, 0)
	for i := range all {
		for j, name := range all[i].Streams {
			if s := (goneStream{byClient: slices.Contains(all[i].ByClient, name), deletedAt: all[i].DeletionOf(j), at: all[i].At}); slices.Contains(means, name) {
				if j < len(all[i].IDs) {
					s.id = all[i].IDs[j]
				}
				gone = append(gone, s)
			}
		}
	}
	return gone, begins, err
}

// latest leaves out the streams without rows, but for the newest if there is no other.
func latest(gone []goneStream) []goneStream {
	if i := slices.IndexFunc(gone, func(s goneStream) bool { return s.marker == "" }); i >= 0 {
		return gone[:max(i, 1)]
	}
	return gone
}

// recordsOf says where the bytes of some deleted streams may be.
func (o *Overview) recordsOf(gone []goneStream) (dead deadRecords) {
	for _, s := range gone {
		dead.writtenBy = max(dead.writtenBy, s.deletedAt)
		if due, err := keys.ParseDue(s.marker); err == nil && !due.Final { // The first walk drops every ref.
			dead.refsUntil, dead.dropsRefs = max(dead.refsUntil, s.at), keys.Teardown
		}
	}
	dead.landsBy = dead.writtenBy + o.Dials.RequestLife // An append may have raced with the deletion.
	dead.isIn = func(k *keys.Settled) bool {
		return slices.ContainsFunc(gone, func(s goneStream) bool { return s.id == 0 || s.id == k.Stream })
	}
	return dead
}

// erased is what can be confirmed of dead records that no row watches any more.
const erased = "no byte of it is left in the cluster's objects, unless a recovery has copied it into another stream. Copies of the bucket, and a bucket's soft delete, may still have them"

// whyGoneStream explains a stream that has no name any more.
func (o *Overview) whyGoneStream(ctx context.Context, what string) (Explanation, error) {
	e := Explanation{Kind: unknownKind, Name: what}
	var means []string
	for _, a := range addresses(what) {
		means = append(means, a[0]+"/"+a[1])
	}
	gone, begins, err := o.goneStreams(ctx, means)
	if err != nil {
		return e, err
	}
	if gone == nil {
		e.State = "there is nothing of this name"
		e.tell(0, "give a basin, basin/stream, basin/stream@number, the key of an object, a server's name, or a task as %s prints it",
			o.Spell.Command("nova parked ls"))
		e.tell(0, "this confirms no erasure: the bytes of a deleted stream can outlast its entry in the audit logs. "+
			"To prove one, run the command that its deletion has printed")
		tellReach(&e, begins)
		return e, nil
	}
	e.Kind = "stream"
	for _, s := range latest(gone) {
		if s.marker == "" && s.deletedAt == s.at {
			s.deletedAt = 0 // The audit log does not have it.
		}
		e.tell(s.deletedAt, "it was deleted %s", deletedBy(s.byClient))
		if s.marker != "" {
			e.tell(s.at, "the background job teardown goes on to remove its rows: task %s", s.marker)
		} else {
			e.tell(s.at, "nothing of it was left in the metastore")
		}
	}
	remains, err := o.tellRemains(ctx, &e, o.recordsOf(gone))
	if remains != "" {
		e.is("deleted: its %s", remains)
	} else if err == nil {
		e.is("gone")
		e.tell(0, erased)
	}
	return e, err
}

// tellDeadRecord says what is left of a record below its stream's watermark.
func (o *Overview) tellDeadRecord(ctx context.Context, e *Explanation, basin string, id, seq, watermark uint64, newest core.Ms) error {
	dead := deadRecords{writtenBy: newest, dropsRefs: keys.Retention, isIn: func(k *keys.Settled) bool { return k.Stream == id && k.First <= seq }}
	besideLive := false
	var shared *format.Entry // has the record, and live ones
	trimAt, err := o.nextTrim(ctx, id)
	if err != nil {
		return err
	}
	from, end := keys.RefRange(id, seq)
	_, err = o.Rows(ctx, 0, from, end, func(r core.Row) error {
		ref, err := format.DecodeRef(r.Val)
		note := func(first, end uint64, newest core.Ms) {
			if seq < end {
				dead.writtenBy = min(dead.writtenBy, cmp.Or(newest, dead.writtenBy))
			}
			if first <= seq && seq < end {
				dead.refsUntil, besideLive = trimAt, end > watermark
			}
		}
		for _, s := range ref.Spans {
			note(s.Chunk.First, s.Chunk.End(), s.Chunk.Newest)
		}
		for _, x := range ref.Entries {
			note(x.First, x.End(), x.Newest)
			if x.First <= seq && watermark < x.End() {
				shared = &x
			}
		}
		return cmp.Or(err, errEnough)
	})
	if unlessEnough(err) != nil {
		return err
	}
	if shared != nil {
		dead.refsUntil, besideLive, err = o.leavesObject(ctx, plan.ObjectOf(basin, id, shared), shared, seq, watermark)
		if err != nil {
			return err
		}
	}
	if besideLive {
		e.State += ". Its bytes may remain until the live records that are stored with it are dead too"
		return nil
	}
	remains, err := o.tellRemains(ctx, e, dead)
	if remains != "" {
		e.State += ". Its " + remains
	} else if err == nil {
		e.tell(0, erased)
	}
	return err
}

// tellPredecessor mentions the earlier streams of a living one's name.
func (o *Overview) tellPredecessor(ctx context.Context, e *Explanation, address string) error {
	gone, _, err := o.goneStreams(ctx, []string{address})
	if err != nil || gone == nil {
		return err
	}
	for _, s := range latest(gone) {
		deleted, at, when := core.Ms(0), "TIME", " with a time before that"
		if s.marker != "" {
			deleted, at, when = s.deletedAt, human.Instant(time.UnixMilli(int64(s.deletedAt-1))), ""
		}
		basin, stream, _ := strings.Cut(address, "/")
		e.tell(deleted, "an earlier stream of this name was deleted %s. Within the undo window, this brings it back%s: "+
			"%s -b %s --at %s --to NEW %s",
			deletedBy(s.byClient), when, o.Spell.Command("nova stream recover"), remedy.ShellWord(basin), at,
			remedy.Argument(stream))
	}
	remains, err := o.tellRemains(ctx, e, o.recordsOf(gone))
	if err == nil {
		e.tell(0, "as for that earlier stream, %s", cmp.Or(remains, erased))
	}
	return err
}

// leavesObject returns when a GC rewrite replaces an object that has live records and a dead one, or 0 if the object no
// longer has that record. It reports whether the record stays instead: in a chunk with live ones, or because it has expired.
func (o *Overview) leavesObject(ctx context.Context, object keys.Settled, x *format.Entry, seq, watermark uint64) (at core.Ms, stays bool, err error) {
	chunks := o.chunksOf(ctx, object.Key(), x.Footer)
	i, now := slices.IndexFunc(chunks, func(c format.Chunk) bool { return seq < c.End() }), cluster.WallClock()
	switch {
	case i >= 0 && seq < chunks[i].First:
		return 0, false, nil
	case i < 0 || watermark < chunks[i].End():
		return 0, true, nil
	case seq >= x.LiveFrom: // The trim's marker is still to come.
		return plan.NextDailyGC(&o.Dials, object.Stream, now+o.Dials.TrimBucket), false, nil
	}
	_, armed, err := o.value(ctx, plan.ArmDailyGC(&o.Dials, object.Stream, now).Version.Key)
	return plan.NextDailyGC(&o.Dials, object.Stream, now), !armed, err
}
