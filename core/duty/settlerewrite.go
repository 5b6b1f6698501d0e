package duty

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// SettleRewrite moves the records of one chain from its slots into settled objects, so that the
// trim-check can delete the slots (specification, duties: Settle rewrite).
//
// One run of the duty is an era. An era begins with the batch marker for which the drain has
// started it: the job's marker. Then it goes on with the markers of the next batches of the chain,
// as long as they are ripe. An era holds the chain's lease, and every commit compares the lease: so
// a chain has one era at a time.
//
// Invariant: a marker goes only if its batch was absorbed before its refs were read, and nothing is
// left of it. M is the batch marker that is worked on. It watches the batch's slots.
//
//   - rewriteReadChain, rewriteReadCheckpoint only read. The era ends if M's slots are not all below
//     the checkpoint, unless the chain is swept and has lost those slots (isAbsorbed).
//   - rewriteTakeLease, once in an era: { lease/chain/{star}/{epoch}∅, const@ ; +lease (leased) }. A
//     lease that is this process's own, or abandoned, is taken over by { lease@ ; +lease }, which
//     fails the earlier holder's commits (decision 0009). A long era renews its lease in the same way.
//     Any other lease ends the job.
//   - rewriteFindRipe, once in an era, reads the ripe markers that follow, up to MarkersPerEra.
//   - rewriteMoveBatch rewrites each live stream that has refs to the batch (rewriteBatch,
//     rewriteStream). For each window of refs it writes an intent, then the new object, commits
//     { stream@, intent@, lease@, first and last span row@, merged catalog rows@ ; −refs, +catalog row },
//     and resolves the intent (protocol.Rewrite). The commit arms a reap-check for each settled object
//     that was merged into the new one, and for an adopted object that begins with a dead chunk. An
//     intent that an earlier try shares, or under which a write had no definite answer, is left to the
//     orphan duty. Refs wholly below the watermark are just dropped, or they would outlive their slots.
//     From format 3 on, a damaged source may leave a row of damage/records. If a stream ends Again or
//     Broken, the era ends without closing M. An intent comes and goes with its schedule row. If the new
//     object is damaged, the rewrite condemns the intent, as orphanCondemn does.
//   - rewriteCloseMarker, if nothing is left:
//     { M@, lease@ ; −M, −sched, +due/trimcheck at GraceEnd(now) }. Otherwise it sends
//     { M@, lease@ ; +M, −/+ sched }. M is then ripe at the age cap if the linger left streams below
//     SizeTrigger. Otherwise it stays ripe if half of JobDeadline passed before its last plan.
//   - rewriteExtendEra returns to rewriteReadCheckpoint with the next marker. Until half of
//     JobDeadline it adds markers that have become ripe.
//   - rewriteReleaseLease ends the era: { lease@ ; −lease }.
//
// The verdict is that of the job's marker. It is Done also if the marker still stands: another process
// has the lease, the batch is not absorbed yet, or the marker comes back for records that are left
// over.
//
// # Crashes
//
// A crash leaves each marker that is not closed, and the lease, which goes with the process's session.
// The next era starts from the beginning.
//
//   - In rewriteMoveBatch before a commit, the refs still name the slots, and the intent watches the
//     new object or its unfinished upload. The next era adopts the intent and a finished object, if it
//     derives the same key and the intent is not condemned. If no era commits that object, the orphan
//     duty deletes it.
//   - After a commit the catalog row watches the new object, and the orphan duty resolves an intent
//     that is left. The next era moves only the refs that still name slots, if any, and closes M.
//   - After rewriteCloseMarker has deleted M, the trim-check's marker watches the slots.
//
// # Missing slots
//
// A slot that every store of the set calls absent is missing (decision 0025). A stream keeps each ref
// that names one, or a damaged chunk, and its rewrite goes on behind it while the lease has time left.
// Such a batch gets all its plans, since the next job might stop at the same one. It is closed with
// +M{missing since, each slot's state, ready=now+GateRetry, attempts=0}, and the first time with a
// trim-check. M is never parked for this, and the cursor rewritten stops at it. In format 3 the
// trim-check deletes the slots behind it by further cursors (decision 0160).
//
// An operator accepts the loss of slots: { M@ ; +M{accepted, ready=now}, −/+ sched }. The next era
// checks them once more. If they are still absent, it splits each ref of a live stream that names one:
// { stream@, lease@, ref@ ; +its parts }, with the lost ranges as catalog entries that say so. No row
// marks records as lost without an operator's acceptance, here or in damage/records (AcceptDamage).
type SettleRewrite struct {
	task
	step        rewriteStep
	chain       protocol.Chain
	chainRecord core.Version // the row from which chain was read
	beganAt     core.Ms      // when chain was read

	leaseStep  leaseStep    // while the lease is taken or renewed
	lease      core.Version // the chain's lease; Rev 0: the era does not hold it
	leaseValue string       // what this era writes into the lease

	markers    []core.Row    // the era's batch markers, in slot order; the first is the job's; immutable
	current    int           // index of the marker that is worked on; len(markers): none
	batch      rewriteBatch  // the work on the current marker
	progress   []streamRange // streams that are rewritten beyond a batch, each up to its end; ascending; immutable
	jobVerdict core.Verdict  // of the job's marker
	// dense means that a batch had Dials.DenseStreams streams. The era then takes all ripe markers
	// that follow: its progress spares them a lookup for every stream.
	dense bool
}

// streamRange is the records [first, end) of one stream.
type streamRange struct {
	id         uint64
	first, end uint64
}

func byStream(x, y streamRange) int { return cmp.Compare(x.id, y.id) }

type rewriteStep uint8

const (
	rewriteReadChain rewriteStep = iota
	rewriteReadCheckpoint
	rewriteTakeLease
	rewriteFindRipe
	rewriteMoveBatch
	rewriteCloseMarker
	rewriteExtendEra
	rewriteReleaseLease
)

// Step runs the duty. The marker is one of the queue due/denorm.
func (d *SettleRewrite) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case rewriteReadChain:
			chain, v := lookup(&d.task, t, keys.ChainConst(due.Star, due.Epoch), format.DecodeChainConst)
			if v != core.Done {
				return v
			}
			if chain.Rev == 0 {
				d.why = "the chain's record is gone, and its batch marker exists"
				return core.Broken
			}
			d.chain, d.chainRecord = protocol.Chain{Star: due.Star, Epoch: due.Epoch, Const: chain.Val}, chain.Version
			d.markers, d.beganAt, d.jobVerdict, d.step = []core.Row{due.Row}, t.Now, core.Done, rewriteReadCheckpoint
		case rewriteReadCheckpoint:
			head, v := read(&d.task, t, keys.ChainHead(due.Star, due.Epoch), format.DecodeChainHead)
			if v == core.Done {
				v = d.openMarker()
			}
			if v == core.Working {
				return v
			}
			d.batch.reach.checkpoint = head.Val.Checkpoint
			next := rewriteMoveBatch
			if d.lease.Rev == 0 { // This is the job's marker: the era has just begun.
				next = rewriteTakeLease
			}
			d.step = d.stepAfter(v, next)
			if v == core.Done && !d.isAbsorbed(&head.Val) {
				t.Note(core.NoteEraNotBelow, 1)
				d.step = rewriteReleaseLease
			}
		case rewriteTakeLease:
			if v := d.takeLease(t, e); v != core.Done || d.lease.Rev == 0 {
				return v
			}
			d.leaseStep, d.step = 0, rewriteFindRipe
		case rewriteFindRipe:
			// The next markers of the chain, as long as they are ripe, up to Dials.MarkersPerEra.
			if wanted := e.Dials.MarkersPerEra - len(d.markers); wanted > 0 {
				reply, answered := d.call.AwaitFunc(t, func() core.Op { return d.scanNeighbours(e, due, wanted) })
				if !answered {
					return core.Working
				}
				d.markers = appendRipe(d.markers, reply.Rows, t.Now, -1)
			}
			d.step = rewriteMoveBatch
		case rewriteMoveBatch:
			v := d.batch.Step(t, e, d, 1+due.beside)
			if v == core.Working {
				return v
			}
			d.step = d.stepAfter(v, rewriteCloseMarker)
		case rewriteCloseMarker:
			_, v := d.commit(t, func() core.Op { return d.closeMarker(t.Now, e) })
			if v == core.Working {
				return v
			}
			d.step = d.stepAfter(v, rewriteExtendEra)
			d.batch, d.current = rewriteBatch{}, d.current+1
		case rewriteExtendEra:
			// During half of the job's deadline, the era takes markers that have become ripe since
			// it began.
			if d.current == len(d.markers) && (d.call.Sent() || t.Now < d.stopAfter(e)) {
				reply, answered := d.call.AwaitFunc(t, func() core.Op { return d.scanNeighbours(e, due, 1) })
				if !answered {
					return core.Working
				}
				since := d.beganAt
				if d.dense {
					since = -1
				}
				d.markers = appendRipe(d.markers, reply.Rows, t.Now, since)
			}
			if d.step = rewriteReadCheckpoint; d.current == len(d.markers) {
				d.step = rewriteReleaseLease
			}
		case rewriteReleaseLease:
			// Whatever the answer is: if the lease still stands, the next era of this process
			// takes it over.
			if d.lease.Rev == 0 {
				return d.jobVerdict
			}
			if _, v := d.commit(t, func() core.Op { return core.Txn(core.If(d.lease), core.Del(d.lease.Key)) }); v == core.Working {
				return v
			}
			return d.jobVerdict
		}
	}
}

// stepAfter returns the step that follows a verdict on the current marker: next if the verdict is
// Done, and otherwise the end of the era. The verdict counts for the job only if the marker is the
// job's. All other markers have a schedule row of their own, which brings them back.
func (d *SettleRewrite) stepAfter(v core.Verdict, next rewriteStep) rewriteStep {
	if v == core.Done {
		return next
	}
	if d.current == 0 {
		d.jobVerdict = v
	}
	return rewriteReleaseLease
}

// openMarker decodes the current marker, and begins the work on it.
func (d *SettleRewrite) openMarker() core.Verdict {
	marker, err := format.DecodeBatchMarker(d.markers[d.current].Val)
	if err != nil {
		d.why = protocol.Undecoded(d.markers[d.current].Key, err)
		return core.Broken
	}
	d.batch = rewriteBatch{batchSlots: batchSlots{marker: marker}}
	return core.Done
}

// stopAfter is when the era takes on no more work.
func (d *SettleRewrite) stopAfter(e *core.Env) core.Ms { return d.beganAt + e.Dials.JobDeadline/2 }

// isAbsorbed reports whether the current marker may be worked on. Until its batch is absorbed, some
// refs are not written yet, and their streams would look as if they were rewritten.
func (d *SettleRewrite) isAbsorbed(head *format.ChainHead) bool {
	// Later batches may have gaps, and only the marker tells their settler that these are accepted.
	if head.Checkpoint < head.Cut && protocol.HasAccepted(&d.batch.marker) {
		return false
	}
	// If a chain has lost its last slots during an absorb, the marker ends above the cut.
	return d.batch.marker.End() <= head.Checkpoint || head.State >= format.ChainSwept
}

// hasRewritten reports whether the era's progress covers some records.
func (d *SettleRewrite) hasRewritten(records streamRange) bool {
	i, found := slices.BinarySearchFunc(d.progress, records, byStream)
	return found && d.progress[i].end >= records.end
}

// closeMarker returns the transaction that closes the current marker.
func (d *SettleRewrite) closeMarker(now core.Ms, e *core.Env) core.Op {
	row, was := d.markers[d.current], d.batch.marker.Ready
	key, _ := keys.ParseDue(row.Key)
	marker := Due{Due: key, Row: row}
	guards := []core.Write{core.If(row.Version), core.If(d.lease)}
	next := d.batch.updatedMarker()
	switch d.batch.left {
	case leftNothing:
		return core.Txn(append(guards, core.Del(row.Key), core.Del(schedule(&marker, was)), armTrimCheck(e.Dials.GraceEnd(now), &marker))...)
	case leftUnplanned: // The marker stays ripe, and remembers which slots were written off.
	case leftSmall:
		next = plan.Residue(&e.Dials, next)
	case leftUnreadable:
		next.Ready, next.Missing = now+e.Dials.GateRetry, cmp.Or(d.batch.marker.Missing, now)
		if d.batch.marker.Missing == 0 { // Later batches may have waited for this one.
			guards = append(guards, armTrimCheck(e.Dials.GraceEnd(now), &marker))
		}
	}
	return core.Txn(reschedule(append(guards, core.Put(row.Key, next.Encode())), schedule(&marker, was), schedule(&marker, next.Ready), emptySchedule)...)
}

// scanNeighbours reads up to n markers after the era's last marker. The range ends where n full
// batches would end: etcd counts all rows of a range, whatever the limit, and a chain may have the
// markers of a whole day.
func (d *SettleRewrite) scanNeighbours(e *core.Env, due *Due, n int) core.Op {
	last := &d.markers[len(d.markers)-1]
	end := due.Slot
	if marker, err := format.DecodeBatchMarker(last.Val); err == nil {
		end = marker.End()
	}
	return core.Scan(last.Key+"\x00", keys.DueDenorm(due.Shard, due.Star, due.Epoch, end+uint64(n*e.Dials.SettleBatch)), n)
}

// appendRipe appends the first markers of rows that have become ripe after the time since, up to
// now. It stops at the first that has not.
func appendRipe(markers, rows []core.Row, now, since core.Ms) []core.Row {
	markers = markers[:len(markers):len(markers)]
	for i := range rows {
		marker, err := format.DecodeBatchMarker(rows[i].Val)
		if err != nil || marker.Parked || marker.Ready > now || marker.Ready <= since {
			break
		}
		markers = append(markers, rows[i])
	}
	return markers
}
