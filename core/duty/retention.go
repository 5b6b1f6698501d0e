package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// Retention enforces a stream's age policy: it raises the watermark past every record that
// is too old, and retires the refs that lie wholly below (specification, duties: Retention).
// One transaction resolves the marker and arms the next, so that a stream never has two
// (G22).
//
// The duty writes the watermark itself. A star that leads the stream reads it there.
//
// M is a marker of due/retention, armed by an age policy or by a trim (plan.ArmTrim). The queue's
// other markers go to emptyCheck, wakeUp and dailyGC. They write only in their last transaction, so an earlier
// crash leaves their marker. emptyCheck resolves its marker, renews it, or deletes the stream as a
// client would, which leaves a tombstone that due/teardown watches. It writes the hint empty/{id} when it
// asks the stream's leader, and otherwise deletes it.
//
//   - retentionReadStream, retentionReadWatermark only read. If the stream is deleted, or M is of a
//     policy that has been replaced, retentionResolve follows.
//   - retentionFindPoint reads refs to find the point: the start of the first chunk with an unexpired
//     record, or for a trim that of the watermark's span row or settled chunk. Inside a settled object
//     that takes retentionReadFooter.
//   - retentionRaiseWatermark, if the point is above the watermark: { stream@, trim@ ; +trim }. If the
//     metastore is full, the point falls back to the watermark.
//   - retentionRetireRefs drops the refs that lie wholly below the point, a few at a time:
//     { stream@, each ref@ ; −each ref, +due/reap for each of their settled objects }.
//   - retentionShedEntries drops what lies below the point from the catalog row that straddles it:
//     { stream@, ref@ ; +ref, +due/reap for each object that loses records }.
//   - retentionComeBack ends the run for a current policy:
//     { M@, stream@ ; −M, +M at the next expiry }. Of span rows that is the expiry of a whole page,
//     or a time shortly before their age cap.
//   - retentionResolve ends any other: { M@ ; −M }. It also arms a trim's marker if a span row still
//     has trimmed chunks (F23), or if M's policy was replaced, which may have left refs below the
//     watermark. After a trim into a settled object, it arms the marker of dailyGC.
//
// With DeleteOnEmpty, retentionRaiseWatermark also arms emptyCheck's marker if every ref has expired, and
// retentionResolve does if every ref was trimmed.
//
// A crash before the last transaction leaves M, and the next run starts from the beginning.
//
//   - After retentionRaiseWatermark the expired records cannot be read, but their refs exist, and
//     watch their objects. The next run drops them, even if the watermark does not rise again.
//   - During or after retentionRetireRefs and retentionShedEntries, each settled object has its ref or
//     a reap-check. Slots need neither: their batch marker watches them, and then the trim-check.
//
// M sleeps if the stream has no refs, its policy is under plan.IdlePeriod (six hours), and
// retentionReadWriter finds a writer record that ends at or below the watermark. retentionComeBack then
// compares that record too. M first waits
// until the last record has been expired for RequestLife. After that it is due at whole idle periods
// from the stream's birth, so its key can be computed. An absorb after a pause longer than the policy
// plus Skew arms a marker W with keys.WakeOf(id), due one policy later. For W, wakeUp sends
// { W@, stream@, M@ ; −W, −M, +M now }, or only resolves W if M does not sleep.
//
// So the refs of records that follow a pause go up to RequestLife late. A star of release 0.4 arms no
// W, and its auditor drops it: while these run, such refs may go an idle period late.
type Retention struct {
	task
	step      retentionStep
	marker    format.RetentionMarker
	stream    row[format.Stream] // every transaction compares it
	watermark row[uint64]
	maxAge    core.Ms      // the policy, and the part of that time that is unproven
	cutoff    core.Ms      // a record of this time or an earlier one has expired
	from      uint64       // where the next page of refs begins; 0: no ref was found
	point     uint64       // every record below has expired
	straddler format.Entry // in which only some records have expired
	walk      protocol.Walk
	rest      plan.RefRow // the first ref that the walk left; Rev 0: none

	trimmedSpans bool    // a span row stays, and some of its chunks are trimmed
	spansNewest  core.Ms // the time of that row's last record
	pageNewest   core.Ms // see newestSpan; 0: the first ref that stays is no span row
	empty        emptyCheck
	wake         wakeUp
	daily        dailyGC
	idle         row[format.Writer] // of a stream whose marker may sleep; Rev 0: it may not
}

type retentionStep uint8

const (
	retentionReadStream retentionStep = iota
	retentionReadWatermark
	retentionFindPoint
	retentionReadFooter
	retentionRaiseWatermark
	retentionRetireRefs
	retentionShedEntries
	retentionComeBack
	retentionResolve
	retentionReadWriter
)

// Step runs the duty for a marker of due/retention.
func (d *Retention) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	id, kind := due.Retention()
	switch kind {
	case keys.OnEmpty:
		v := d.empty.run(t, e, due, id)
		d.why = d.empty.why
		return v
	case keys.OnWake:
		v := d.wake.run(t, e, due, id)
		d.why = d.wake.why
		return v
	case keys.ForGC:
		v := d.daily.run(t, e, due, id)
		d.why = d.daily.why
		return v
	case keys.ByAge, keys.ByTrim:
	}
	byTrim := kind == keys.ByTrim
	for {
		switch core.AtStep(&t, d.step) {
		case retentionReadStream: // A deleted stream needs no retention, nor does one without a policy. A policy that was set since has a marker of its own.
			stream, v := lookup(&d.task, t, keys.Stream(id), format.DecodeStream)
			if v != core.Done {
				return v
			}
			marker, err := format.DecodeRetentionMarker(due.Row.Val)
			if err != nil {
				d.why = err.Error()
				return core.Broken
			}
			s := &stream.Val
			d.marker = marker
			d.maxAge = s.MaxAge + e.Unproven.Within(t.Now, s.MaxAge)
			d.stream, d.cutoff, d.step = stream, t.Now-d.maxAge, retentionReadWatermark
			if stream.Rev == 0 || s.Deleted || !byTrim && (s.MaxAge == 0 || marker.Policy != s.Policy) {
				d.step = retentionResolve
			}
		case retentionReadWatermark:
			watermark, v := lookup(&d.task, t, keys.Trim(id), format.DecodeNumber)
			if v != core.Done {
				return v
			}
			d.watermark, d.step = watermark, retentionFindPoint
		case retentionFindPoint: // 1. Find the first record that has not expired.
			page, v := d.scan(t, func() core.Op {
				from, end := keys.RefRange(id, d.from)
				return core.Scan(from, end, e.Dials.ScanPage)
			})
			if v != core.Done {
				return v
			}
			next, v := d.findPoint(page, byTrim)
			if v != core.Done {
				return v
			}
			d.step = next
			if d.from == 0 && !byTrim && plan.MaySleep(&e.Dials, &d.stream.Val) {
				d.step = retentionReadWriter
			}
		case retentionReadWriter: // There was no ref. Since when?
			writer, v := lookup(&d.task, t, keys.Writer(id), format.DecodeWriter)
			if v != core.Done {
				return v
			}
			d.step = retentionRetireRefs
			if writer.Val.End <= d.watermark.Val {
				d.idle, d.step = writer, retentionComeBack
			}
		case retentionReadFooter: // Within an entry the point is where a chunk begins. The footer of the object lists the chunks.
			entry := &d.straddler
			reply, answered := d.call.AwaitFunc(t, func() core.Op {
				object := core.Obj{Store: e.Stores.Home(entry.Class), Key: plan.ObjectOf(d.stream.Val.Bucket, id, entry).Key()}
				return core.ReadRange(object, entry.Footer.Off, entry.Footer.Len)
			})
			if !answered {
				return core.Working
			}
			if !d.expireChunks(reply, id, entry, byTrim) {
				return core.Again
			}
			d.straddler, d.step = format.Entry{}, retentionRaiseWatermark
		case retentionRaiseWatermark: // 2. Raise the watermark to the point, if the point is above it.
			if d.point > d.watermark.Val {
				if v := d.raiseWatermark(t, e, id); v != core.Done {
					return v
				}
			}
			d.step = retentionRetireRefs
		case retentionRetireRefs: // 3. Retire the refs that lie wholly below the point, in every pass.
			refs := protocol.Retire{Bucket: d.stream.Val.Bucket, ID: id, Stream: d.stream.Version, Below: d.point}
			v := d.walk.Step(t, e, &refs)
			if v == core.Working {
				return v
			}
			d.rest, d.why, d.walk = d.walk.Rest, d.walk.Why, protocol.Walk{}
			if v != core.Done {
				return v
			}
			d.step = retentionShedEntries
		case retentionShedEntries: // 4. The ref that straddles the point loses its entries below the point, and nothing else.
			kept, below := d.splitRest()
			if len(below) == 0 {
				d.step = retentionComeBack
				continue
			}
			rev, v := d.commit(t, func() core.Op { return d.shed(t.Now, e, id, &kept, below) })
			if v != core.Done {
				return v
			}
			d.rest.Ref, d.rest.Rev, d.step = kept, rev, retentionComeBack
		case retentionComeBack: // 5. The marker comes back for the next expiry.
			if byTrim {
				d.step = retentionResolve
				continue
			}
			if d.startedEarly(t, due.At) {
				t.Explain("its clock check has refused: the marker is not due yet")
				return core.Again
			}
			v := d.do(t, func() core.Op {
				next := format.RetentionMarker{Policy: d.stream.Val.Policy}
				if d.idle.Rev != 0 {
					at := plan.NextIdlePass(&e.Dials, &d.stream.Val, d.idle.Val.Newest, t.Now)
					return due.Resolve(core.If(d.stream.Version), core.If(d.idle.Version), core.Put(keys.DueRetention(due.Shard, at, id), next.Encode()))
				}
				return due.Resolve(core.If(d.stream.Version), core.Put(keys.DueRetention(due.Shard, d.nextExpiry(t.Now, &e.Dials), due.Stream), next.Encode()))
			})
			if v == core.Done {
				t.Note(core.NoteRetentionRearmed, 1)
			}
			return v
		case retentionResolve:
			return d.do(t, func() core.Op { return due.Resolve(d.afterTrim(t.Now, e, due)...) })
		}
	}
}

// findPoint raises the point over the expired records of a page of refs, and returns the
// step that follows. No ref need decode beyond the first that has not wholly expired.
func (d *Retention) findPoint(page *core.Reply, byTrim bool) (retentionStep, core.Verdict) {
	for i := range page.Rows {
		ref, ok := d.decodeRef(page.Rows[i])
		if !ok {
			return 0, core.Broken
		}
		expired := plan.ExpireRow(&ref.Ref, d.cutoff)
		if byTrim {
			expired = plan.TrimRow(&ref.Ref, d.watermark.Val)
		}
		d.point, d.from = max(d.point, expired.Point), ref.End
		switch {
		case expired.Straddles:
			d.straddler = ref.Entries[expired.Entry]
			return retentionReadFooter, core.Done
		case !expired.Whole:
			d.trimmedSpans = byTrim && len(ref.Spans) > 0 && ref.Spans[0].Chunk.End() <= d.watermark.Val
			if d.trimmedSpans {
				d.spansNewest = ref.Spans[len(ref.Spans)-1].Chunk.Newest
			}
			d.pageNewest = newestSpan(&ref.Ref, page.Rows[i:])
			return retentionRaiseWatermark, core.Done
		}
	}
	if page.More {
		return retentionFindPoint, core.Done
	}
	return retentionRaiseWatermark, core.Done
}

// newestSpan returns the time of the last record in the first rows, as far as they are span rows of the same chain as
// one ref. A rewrite normally makes one object of these, which expires only as a whole.
func newestSpan(first *format.Ref, rows []core.Row) (newest core.Ms) {
	for _, row := range rows {
		ref, err := plan.DecodeRefRow(row)
		if err != nil || !namesChain(&ref.Ref, first.Star, first.Epoch) {
			break
		}
		newest = ref.Spans[len(ref.Spans)-1].Chunk.Newest
	}
	return newest
}

// afterTrim returns the marker that follows a trim's or that of a replaced policy, if any.
func (d *Retention) afterTrim(now core.Ms, e *core.Env, due *Due) []core.Write {
	_, partlyDead := plan.PartlyDeadEntry(&d.rest.Ref)
	switch id, byTrim := due.Trimmed(); {
	case !byTrim && d.stream.Rev != 0 && !d.stream.Val.Deleted:
		// The policy may have raised the watermark, and been replaced before the refs below it were retired.
		return []core.Write{plan.ArmTrim(&e.Dials, id, now)}
	case d.trimmedSpans: // A rewrite that read the watermark before the trim may still copy them (F23).
		at := plan.NextTrimPass(&e.Dials, now-d.spansNewest, max(now, due.At))
		return []core.Write{core.If(d.stream.Version), plan.ArmTrim(&e.Dials, id, at)}
	case partlyDead:
		return []core.Write{plan.ArmDailyGC(&e.Dials, id, now)}
	case byTrim && d.point >= d.from: // Every ref was trimmed.
		return plan.ArmEmpty(&e.Dials, id, &d.stream.Val, now)
	}
	return nil
}

// expireChunks raises the point over the expired chunks of an entry, and reports whether the
// answer was definite. A footer that is damaged or gone leaves the point where the entry
// begins: the whole entry goes when all of it is old. The marker of a trim does not come back, so
// its point is then the watermark itself.
func (d *Retention) expireChunks(footer *core.Reply, stream uint64, entry *format.Entry, byTrim bool) (definite bool) {
	switch footer.Outcome {
	case core.OK:
		switch f, err := format.DecodeFooter(footer.Val); {
		case err != nil:
		case byTrim:
			d.point = max(d.point, plan.ChunkStart(f, stream, d.watermark.Val))
			return true
		default:
			d.point = max(d.point, plan.FirstUnexpired(f, stream, max(entry.First, entry.LiveFrom), d.cutoff))
		}
	case core.Absent, core.Damaged, core.OutOfRange:
	default:
		return false
	}
	if byTrim {
		d.point = d.watermark.Val
	}
	return true
}

// raiseWatermark raises the watermark to the point. In a metastore without space the point
// falls to the watermark: what lies below that can go all the same.
func (d *Retention) raiseWatermark(t core.Turn, e *core.Env, id uint64) core.Verdict {
	if d.startedEarly(t, d.cutoff+d.maxAge) { // The clock that took these records for old is right again.
		t.Explain("its clock check has refused: the cutoff for expired records is later than the clock and the policy allow")
		return core.Again
	}
	reply, answered := d.call.AwaitFunc(t, func() core.Op {
		ws := []core.Write{core.If(d.stream.Version), core.If(d.watermark.Version), core.Put(d.watermark.Key, format.EncodeNumber(d.point))}
		if d.point == d.from { // Every ref has expired.
			ws = append(ws, plan.ArmEmpty(&e.Dials, id, &d.stream.Val, t.Now)...)
		}
		return core.Txn(ws...)
	})
	if !answered {
		return core.Working
	}
	switch reply.Outcome {
	case core.OK:
		t.Note(core.NoteRetentionTrimmed, 1)
	case core.NoSpace:
		d.point = d.watermark.Val
	default:
		return core.Again
	}
	return core.Done
}

// splitRest splits the first ref that the walk left: what is kept of it, and the entries
// that lose records to the point.
func (d *Retention) splitRest() (kept format.Ref, below []format.Entry) {
	if d.rest.Rev == 0 || d.rest.Kind != format.CatalogRow {
		return d.rest.Ref, nil
	}
	return plan.ShedEntries(&d.rest.Ref, d.point)
}

// shed writes what is kept of the first ref that the walk left, and arms the reap-checks of
// the objects that lose records.
func (d *Retention) shed(now core.Ms, e *core.Env, id uint64, kept *format.Ref, below []format.Entry) core.Op {
	ws := []core.Write{core.If(d.stream.Version), core.If(d.rest.Version), core.Put(d.rest.Key, kept.Encode())}
	for i := range below {
		if b := &below[i]; !b.Lost {
			ws = append(ws, plan.ArmReap(&e.Dials, plan.ObjectOf(d.stream.Val.Bucket, id, b).Key(), b, now))
		}
	}
	return core.Txn(ws...)
}

// nextExpiry is when the first object that is left expires, or the page of span rows, or one policy from now
// if no ref is left. If that is very far ahead, the marker comes back before.
func (d *Retention) nextExpiry(now core.Ms, dials *core.Dials) core.Ms {
	maxAge := d.stream.Val.MaxAge
	next := now + maxAge
	if minAge := d.stream.Val.DeleteOnEmpty; minAge > 0 && d.from > 0 { // The marker goes soon after its stream.
		next = min(next, now+minAge+plan.BetweenEmptyChecks(dials))
	}
	if d.rest.Rev != 0 {
		first := plan.NextExpiry(&d.rest.Ref, maxAge)
		later := min(first+d.maxAge-maxAge, now+maxAge) // A time service may prove the rest meanwhile.
		next = max(first, later, now+1)
	}
	if len(d.rest.Spans) > 0 { // A quiet stream has a row for each append. Dropping one frees no slot, and reads hide it.
		next = max(next, d.spansExpiry(dials))
	}
	return min(next, now+dials.RetentionWait(next-now))
}

// spansExpiry is when the page of span rows has expired. If the first row expires before its age cap, that is shortly
// before the cap at the latest, because the rewrite copies whatever lies above the watermark.
func (d *Retention) spansExpiry(dials *core.Dials) core.Ms {
	maxAge, ageCap := d.stream.Val.MaxAge, dials.AgeCap[d.rest.Class]
	page, rewrite := d.pageNewest+maxAge, d.rest.Spans[0].Chunk.Newest+ageCap
	if plan.NextExpiry(&d.rest.Ref, maxAge) < rewrite {
		return min(page, rewrite-min(dials.Linger[d.rest.Class], ageCap/4))
	}
	return page
}
