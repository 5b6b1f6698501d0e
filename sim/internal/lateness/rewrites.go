package lateness

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

const (
	// memberLevel is where the path of an effect names its member of a plan.
	memberLevel = 3
	// shardShare is how many markers of each shard a page has room for.
	shardShare = 512
	// manyChunks is from how many chunks in a batch a stream is not quiet.
	manyChunks = 32
	// cacheOverhead is what a slot takes in the fetch cache beside its bytes.
	cacheOverhead = 384
)

// rewrites adds the rules of the settle rewrite to those of its drain. No map is ranged over.
type rewrites struct {
	drain
	queued    [][]marker                    // by shard, as the pass began
	scanned   map[int]bool                  // shards, which the auditor therefore holds
	served    map[int]bool                  // shards that have had a job
	firstJobs int                           // that began before any job had a reply
	working   bool                          // a job has had a reply
	overtime  map[uint64]int                // jobs that began after the deadline, by epoch
	markers   map[string]format.BatchMarker // that jobs have read, by the key of their first slot
	batches   map[core.Branch]*batch        // on which each lane works
}

// batch is what an era has read of a batch.
type batch struct {
	format.BatchMarker
	early   bool // it is rewritten after its linger, for the streams that have reached the size trigger
	footers int
	chunks  map[string]int // by the key of each stream; never ranged over
	bytes   int64          // of its chunks
	mixed   bool           // it has a large chunk

	later []format.BatchMarker // the batches after it, whose markers the era has read for their sizes

	streamBytes map[string]int64 // by the key of each stream, as is the following; never ranged over
	checked     map[string]bool  // it has a chunk at which its spread is checked

	busy []format.Chunk
}

func (w *rewrites) begin() {
	*w = rewrites{drain: w.drain, scanned: map[int]bool{}, served: map[int]bool{}, overtime: map[uint64]int{},
		markers: map[string]format.BatchMarker{}, batches: map[core.Branch]*batch{}}
	w.drain.begin()
	for shard := range w.Dials.Shards {
		w.queued = append(w.queued, w.ripe(shard))
	}
}

func (w *rewrites) isOvertime() bool { return w.proc.Clock()-w.began > w.Dials.JobDeadline }

func (w *rewrites) sent(e *sim.Effect) {
	w.drain.sent(e)
	if e.Path.Len() <= jobLevel {
		return
	}
	lane := e.Path.Branch(jobLevel)
	switch b := w.batches[lane]; {
	case e.Path.Len() == jobLevel+1 && e.Op.Kind == core.KGet && strings.HasPrefix(e.Op.Key, "due/denorm/"):
		w.beginJob(e.Op.Key)
	case e.Path.Len() == jobLevel+1 && strings.HasSuffix(e.Op.Key, "/"+keys.PartHead): // Each batch begins so.
		delete(w.batches, lane)
	case isFooterRead(e) && b == nil:
		if m, first := w.markers[e.Op.Key]; first {
			early := m.Crossing && e.SentByClock < m.Birth+w.Dials.AgeCap[m.Class]
			w.batches[lane] = &batch{BatchMarker: m, early: early, chunks: map[string]int{}, streamBytes: map[string]int64{}, checked: map[string]bool{}}
		}
	case b == nil || b.footers < len(b.Slots):
	case e.Path.Len() == jobLevel+1 && e.Op.Kind == core.KTxn:
		w.judgeResidue(e, b)
	case e.Path.Len() == memberLevel && e.Op.Kind == core.KGet:
		w.judgeLookup(e.Op.Key, b)
	case e.Path.Len() != memberLevel+1:
	case e.Op.Kind == core.KGet && e.Path.Branch(memberLevel) == 0:
		w.reply = nil // The busy members begin together, once the quiet ones have ended.
	case e.Op.Kind == core.KGet:
		width := w.Dials.MemberWidth
		if b.chunks[e.Op.Key] < manyChunks && !b.mixed && w.Dials.StagedBytes > 0 {
			width *= 8
		}
		w.requireWidth(e, memberLevel, width, "members")
	case e.Op.Kind == core.KTxn:
		w.judgeWindow(e, b)
	}
}

// judgeLookup requires that one stream's trigger does not have the rows of the quiet streams beside it read.
func (w *rewrites) judgeLookup(stream string, b *batch) {
	d := &w.Dials
	dense := len(b.chunks) >= d.DenseStreams
	if !b.early || !dense || b.chunks[stream] == 0 || b.checked[stream] || b.isBusy(stream) {
		return
	}
	if least := d.SizeTrigger / 2 / int64(d.SpreadSlots); b.streamBytes[stream] < least {
		w.BreakLaw(law.Drains, "%s looks up %s for the trigger of another stream: it has %d bytes in a batch of %d streams, and needs %d",
			w.proc.Name, stream, b.streamBytes[stream], len(b.chunks), least)
	}
}

func isFooterRead(e *sim.Effect) bool {
	return e.Path.Len() == jobLevel+2 && e.Op.Kind == core.KReadRange
}

// beginJob bounds a pass after its deadline. A chain still gets one job in each page that has a part of its
// shard's share, which are two at most.
func (w *rewrites) beginJob(key string) {
	due, _ := keys.ParseDue(key) // The drain has parsed it.
	if len(w.served) == 0 {
		w.forgetChangedShards()
	}
	w.served[due.Shard] = true
	if !w.working {
		w.firstJobs++
	}
	if w.isOvertime() {
		w.overtime[due.Epoch]++
	}
	if w.overtime[due.Epoch] > 2 {
		w.BreakLaw(law.Drains, "%s goes on with %s after the deadline of its pass, so the new markers of other chains wait", w.proc.Name, key)
	}
}

// forgetChangedShards drops the queues that others have changed while the first page was filled.
func (w *rewrites) forgetChangedShards() {
	for shard, was := range w.queued {
		is := w.rows(keys.DrainRange(w.queue, shard, w.began))
		if !slices.EqualFunc(was, is, func(m marker, row core.Row) bool { return m.row == row }) {
			w.queued[shard] = nil
		}
	}
}

func (w *rewrites) replied(e *sim.Effect, r *core.Reply) {
	if e.Path.Len() <= jobLevel {
		for _, row := range r.Rows {
			due, err := keys.ParseDue(row.Key)
			if err != nil || due.At > w.began {
				continue
			}
			w.scanned[due.Shard] = true
			if row.Rev > w.rev && !w.working { // It has taken the place of a marker that was queued.
				w.queued[due.Shard] = nil
			}
		}
		return
	}
	w.working = true
	b := w.batches[e.Path.Branch(jobLevel)]
	if strings.HasPrefix(e.Op.Key, "due/denorm/") {
		for _, row := range append(slices.Clip(r.Rows), r.Row(e.Op.Key)) {
			due, _ := keys.ParseDue(row.Key) // A foreign row does not decode either.
			if m, err := format.DecodeBatchMarker(row.Val); err == nil {
				w.markers[keys.Slot(due.Star, due.Epoch, m.Slots[0].Slot)] = m
				if b != nil && e.Path.Len() == jobLevel+2 {
					b.later = append(b.later, m)
				}
			}
		}
	}
	if b != nil && isFooterRead(e) && e.Met(sim.Damage) == nil {
		if footer, err := format.DecodeFooter(r.Val); err == nil {
			b.addFooter(&w.Dials, footer)
		}
	}
}

func (b *batch) addFooter(d *core.Dials, footer format.Footer) {
	b.footers, b.busy = b.footers+1, append(b.busy, busyChunksOf(d, footer)...)
	for i := range footer.Len() {
		chunk := footer.Chunk(i)
		stream := keys.Stream(chunk.Stream)
		b.chunks[stream]++
		b.streamBytes[stream] += chunk.Len
		if every := uint64(d.SpreadSlots) * uint64(chunk.Count); every > 0 && chunk.First/every != chunk.End()/every {
			b.checked[stream] = true
		}
		b.bytes += chunk.Len
		b.mixed = b.mixed || chunk.Len >= readByRange(d)
	}
}

// largeChunk is 256 KiB in production.
func largeChunk(d *core.Dials) int64 { return d.SizeTrigger / 32 }

// readByRange is the length from which a chunk does not pass through the fetch cache. It too is 256 KiB in production.
func readByRange(d *core.Dials) int64 { return max(largeChunk(d), 1<<10) }

// slotsInCache is how many slots fit into a cache, counted from the batch's first. The slots of which the era knows
// nothing are taken to be like the others: like those of the batch, or like all whose markers it has read.
func (b *batch) slotsInCache(d *core.Dials) uint64 {
	own, capacity := b.bytes-min(bytesOf(b.busy), d.BusyBytes), d.StagedBytes
	for _, slot := range b.Slots {
		own += slot.Footer.Len + cacheOverhead
	}
	likeTheBatch := uint64(capacity * int64(len(b.Slots)) / own)
	var fitting uint64
	var bytes int64
	for _, m := range append([]format.BatchMarker{b.BatchMarker}, b.later...) {
		for i, size := range cachedSizes(d, &m) {
			if bytes += size; bytes > capacity {
				return max(likeTheBatch, fitting)
			}
			fitting = m.Slots[i].Slot + 1 - b.Slots[0].Slot
		}
	}
	return max(likeTheBatch, uint64(capacity*int64(fitting)/bytes))
}

// cachedSizes is what each slot of a batch takes of the room for quiet streams. A marker has that only as a sum.
func cachedSizes(d *core.Dials, m *format.BatchMarker) (sizes []int64) {
	var whole int64
	for _, slot := range m.Slots {
		sizes = append(sizes, slot.Footer.Off+slot.Footer.Len+cacheOverhead)
		whole += sizes[len(sizes)-1]
	}
	if quiet := m.Load.Staged - min(m.Load.Busy, d.BusyBytes); m.Load.Rows > 0 && quiet < whole {
		for i := range sizes {
			sizes[i] = max(sizes[i]*quiet/whole, 1)
		}
	}
	return sizes
}

// judgeWindow holds the refs that a member replaces to its era's share of the cache. A window that goes further
// evicts the slots for which other members and chains then wait. Eras only end during a page, so the share was
// no larger as the window was chosen.
func (w *rewrites) judgeWindow(e *sim.Effect, b *batch) {
	if len(b.chunks) < 2 || b.mixed || w.Dials.StagedBytes == 0 {
		return
	}
	first, eras := b.Slots[0].Slot, runningLanes(e, jobLevel)
	chunks, bytes, refs := 0, int64(0), w.replacedSpanRows(e.Op.Txn)
	fitting, isBusy := b.slotsInCache(&w.Dials), len(refs) > 0 && b.isBusy(keys.Stream(refs[0].Spans[0].Chunk.Stream))
	if isBusy && w.Dials.BusyBytes > 0 {
		fitting = min(fitting, uint64(w.Dials.BusyBytes*int64(len(b.Slots))/bytesOf(b.busy)))
	}
	share := max(b.End()-first, fitting/uint64(eras))
	for _, ref := range refs {
		from, slot := first, ref.Spans[0].Slot
		if worthAnObject := !b.early || isBusy || bytes >= w.Dials.SizeTrigger; worthAnObject && slot >= b.End() {
			from = min(first, refs[0].Spans[0].Slot)
		}
		if chunks >= min(16, w.Dials.ScanPage) && slot >= from+share {
			w.BreakLaw(law.Drains, "%s rewrites a stream from slot %d to %s, and each of its %d eras has room for %d slots in the cache",
				w.proc.Name, from, keys.Slot(ref.Star, ref.Epoch, slot), eras, share)
			return
		}
		for _, span := range ref.Spans {
			chunks, bytes = chunks+1, bytes+span.Chunk.Len
		}
	}
}

// replacedSpanRows returns the span rows that a transaction replaces by an object, in order. A commit compares
// its intent, and the first and the last of them. One that will fail replaces none.
func (w *rewrites) replacedSpanRows(txn []core.Write) (refs []format.Ref) {
	var compared []string
	commits := false
	for _, write := range txn {
		key := write.Version.Key
		switch row, _ := w.World.Meta.Lookup(key); {
		case write.Verb != core.VIf:
		case row.Rev != write.Version.Rev:
			return nil
		case strings.HasPrefix(key, "ref/"):
			compared = append(compared, key)
		case strings.HasPrefix(key, "due/orphan/"):
			commits = true
		}
	}
	if !commits || compared == nil {
		return nil
	}
	for _, row := range w.rows(slices.Min(compared), slices.Max(compared)+"\x00") {
		if ref, err := format.DecodeRef(row.Val); err == nil && len(ref.Spans) > 0 {
			refs = append(refs, ref)
		}
	}
	return refs
}

// end lets a pass that has met its deadline leave markers, but no whole shard.
func (w *rewrites) end() []finding {
	w.judgeFirstPage()
	return slices.DeleteFunc(w.drain.end(), func(f finding) bool {
		due, _ := keys.ParseDue(f.marker.Key) // ripe has parsed it.
		return w.isOvertime() && w.served[due.Shard]
	})
}

// judgeFirstPage requires that the pass began with all chains that are within the share of its shards, or with
// as many as it has room for.
func (w *rewrites) judgeFirstPage() {
	var chains []string
	for shard, queue := range w.queued {
		for _, m := range queue[:min(len(queue), w.Dials.Limit(shardShare))] {
			if chain := keys.ChainPrefix(m.Star, m.Epoch); w.scanned[shard] && !slices.Contains(chains, chain) {
				chains = append(chains, chain)
			}
		}
	}
	if w.working && w.firstJobs < min(len(chains), w.width()) {
		w.BreakLaw(law.Drains, "%s has begun its pass with %d of the ripe chains %s, and has room for %d", w.proc.Name, w.firstJobs, strings.Join(chains, " "), w.width())
	}
}
