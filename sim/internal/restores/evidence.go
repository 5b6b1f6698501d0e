package restores

import (
	"math"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim/checks"
	"nova/sim/world"
)

// evidence is what the buckets still say after a slot or a log object is lost. It alone decides which losses
// a restore cannot know of: a judge that asked the restore's report would pass one that reports nothing.
type evidence struct {
	buckets   *world.World
	lost      *world.Object
	newest    keys.Backup
	backedUp  map[string]string        // the rows of the newest backup
	logged    map[string]backup.Change // the newest change of each row since
	lastStamp int64                    // of the newest log object that a flush has written since

	star        string // of a lost slot; "": a log object is lost
	epoch, slot uint64
}

func (c *Cluster) evidenceIn(w *world.World, lost *world.Object) *evidence {
	newest := c.backups(w).Backups[0]
	e := evidenceFrom(w, newest, keys.LogEnd(newest.Generation, math.MaxInt64))
	e.lost = lost
	e.star, e.epoch, e.slot, _ = keys.ParseSlot(lost.Key)
	return e
}

// evidenceFrom reads a backup, and the log from there up to a key.
func evidenceFrom(w *world.World, newest keys.Backup, logEnd string) *evidence {
	e := &evidence{buckets: w, newest: newest, backedUp: map[string]string{}, logged: map[string]backup.Change{}}
	for part := uint32(0); eachRow(w, newest.Part(part), func(row core.Row) { e.backedUp[row.Key] = row.Val }); {
		part++
	}
	var history backup.History
	for _, item := range listAll(w, keys.LogsPrefix) {
		if history.Void(item.Key) || item.Key < keys.LogEnd(newest.Generation, newest.Rev) || item.Key > logEnd {
			continue
		}
		if !keys.IsTermLog(item.Key) {
			_, e.lastStamp, _ = keys.ParseLog(item.Key) // Only Nova writes below the prefix.
		}
		eachRow(w, item.Key, func(row core.Row) {
			if change, ok := backup.ChangeOf(row); ok && change.Rev > max(newest.Rev, e.logged[change.Key].Rev) {
				e.logged[change.Key] = change
			}
		})
	}
	return e
}

// value returns the newest value of a row. That of an absent or deleted row does not decode.
func (e *evidence) value(key string) string {
	if change, ok := e.logged[key]; ok {
		return change.Val
	}
	return e.backedUp[key]
}

// isAbsorbed reports whether the backup covers the lost slot after all, as it may if a replica landed late.
// A restore reads no such slot: the duties and nova verify report its loss.
func (e *evidence) isAbsorbed() bool {
	head, err := format.DecodeChainHead(e.backedUp[keys.ChainHead(e.star, e.epoch)])
	return err == nil && e.slot < head.Checkpoint
}

// refStore returns a store in which the backup names the lost slot, or "". It does if it was taken during the
// slot's absorb. A restore reports the slot and leaves the ref, which the duties treat like that of an absorbed slot.
func (e *evidence) refStore() core.Store {
	for key, val := range e.backedUp {
		if _, _, err := keys.ParseRef(key); err != nil {
			continue
		}
		ref, _ := format.DecodeRef(val) // Package law reports rows that do not decode.
		if ref.Star == e.star && ref.Epoch == e.epoch && slices.ContainsFunc(ref.Spans, func(s format.Span) bool { return s.Slot == e.slot }) {
			return ref.Stores[0]
		}
	}
	return ""
}

// dropped returns the chunks of the replicas that are left above the cuts in the lost log object.
func (e *evidence) dropped() (chunks []format.Chunk) {
	for _, cut := range cutsIn(e.lost) {
		for _, s := range datedSlots(e.buckets) {
			if cut.drops(s) {
				chunks = append(chunks, s.chunks...)
			}
		}
	}
	return chunks
}

// laterSlots returns the replicas of the slots that follow the lost one in its chain.
func (e *evidence) laterSlots() (slots []*world.Object) {
	for _, item := range listAll(e.buckets, keys.ChainPrefix(e.star, e.epoch)) {
		for _, bucket := range e.buckets.Buckets() {
			if o := bucket.Lookup(item.Key); o != nil && o.Key > e.lost.Key && !checks.IsFence(o) {
				slots = append(slots, o)
			}
		}
	}
	return slots
}

// provesSlot reports whether the lost slot is known to have been committed: by its chain's cut, by a batch
// marker, or by a slot that a star writes only afterwards or that says so. Otherwise it looks like a write that never landed.
func (e *evidence) provesSlot(shards int) bool {
	chain, err := format.DecodeChainConst(e.value(keys.ChainConst(e.star, e.epoch)))
	if err != nil { // Its star is decommissioned.
		return false
	}
	head, err := format.DecodeChainHead(e.value(keys.ChainHead(e.star, e.epoch)))
	if err == nil && head.State != format.ChainOpen {
		return e.slot < head.Cut
	}
	shard := keys.ShardOfChain(e.star, e.epoch, shards)
	marker, err := format.DecodeBatchMarker(e.value(keys.DueDenorm(shard, e.star, e.epoch, head.Checkpoint)))
	if err == nil && e.slot < marker.End() {
		return true
	}
	beyond := keys.Slot(e.star, e.epoch, e.slot+uint64(chain.Pipeline))
	return slices.ContainsFunc(e.laterSlots(), func(o *world.Object) bool { return o.Key >= beyond || checks.FooterOf(o).Links().Acked > e.slot })
}

// judgeLoss requires that a restore keeps all that was acknowledged, but for what went with the lost object,
// and that it reports this if the buckets prove it.
func (c *Cluster) judgeLoss(w *world.World, e *evidence, report *restore.Report, when string) {
	c.Count.Restores.Lossy++
	var gone []*world.Object
	var dropped []format.Chunk // They may take the place of acknowledged records, if the report names their stream.
	switch {
	case e.star == "":
		c.judgeLostChanges(e, report, when)
		dropped = e.dropped()
		if dropped != nil && report.OfStreams != nil {
			c.Count.Restores.Overlaps++
		}
	case e.provesSlot(c.Dials.Shards):
		c.Count.Restores.Proven++
		gone = []*world.Object{e.lost}
		if !slices.ContainsFunc(report.OfSlots, func(l restore.SlotLoss) bool { return keys.Slot(l.Star, l.Epoch, l.Slot) == e.lost.Key }) {
			c.BreakLaw(law.Acked, "%s does not report that slot, although the buckets prove that it was committed", when)
		}
	default: // The chain seems to end before the slot.
		gone = append(e.laterSlots(), e.lost)
	}
	if store := e.refStore(); store != "" { // The backup's refs to the slot have no bytes, whatever a restore does.
		w.PutObject(store, e.lost.Key, e.lost.Body, e.lost.Born)
	}
	c.judge.JudgePast(w, slices.DeleteFunc(c.ackedChunks(), func(a *checks.Chunk) bool {
		isReported := namesStream(report, &w.Meta, a.Stream)
		isLast := a.First >= writerOf(&w.Meta, a.Stream).End
		mayBeReplaced := slices.ContainsFunc(dropped, func(x format.Chunk) bool { return x.Stream == a.Stream && x.First <= a.First })
		return (isInAny(gone, a) && (isLast || isReported)) || (mayBeReplaced && isReported)
	}), when)
	c.judgeStreamsAfterLoss(w, e, when)
}

func isInAny(slots []*world.Object, a *checks.Chunk) bool {
	return slices.ContainsFunc(slots, func(o *world.Object) bool {
		return slices.ContainsFunc(checks.FooterOf(o).Chunks(), func(x format.Chunk) bool { return x.Stream == a.Stream && x.First == a.First })
	})
}

// namesStream reports whether a report has a loss of a stream.
func namesStream(report *restore.Report, m *world.Meta, id uint64) bool {
	row, _ := m.Lookup(keys.Stream(id))
	stream, _ := format.DecodeStream(row.Val) // No loss has the empty name of an absent row.
	return slices.ContainsFunc(report.OfStreams, func(l restore.StreamLoss) bool { return l.Basin == stream.Bucket && l.Stream == stream.Name })
}

// judgeStreamsAfterLoss judges which streams exist, because JudgePast sees only the live ones. A stream may
// vanish or return only if the buckets lack its creation or deletion. A later stream of its name proves the deletion.
func (c *Cluster) judgeStreamsAfterLoss(w *world.World, e *evidence, when string) {
	seemsLive := func(s *Stream) bool {
		stream, err := format.DecodeStream(e.value(keys.Stream(s.id)))
		return err == nil && !stream.Deleted
	}
	for _, s := range c.streams {
		live, _ := checks.StreamState(&w.Meta, s.id)
		why := s.removal.wrong(live)
		if s.name == "" || why == "" {
			continue
		}
		isReplaced := slices.ContainsFunc(c.streams, func(o *Stream) bool { return o != s && o.name == s.name && seemsLive(o) })
		if live != seemsLive(s) || (live && isReplaced) {
			c.BreakLaw(law.Acked, "%s: stream %d %s", when, s.id, why)
		}
	}
}
