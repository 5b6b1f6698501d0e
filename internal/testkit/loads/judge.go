package loads

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// sampleEvery is shorter than the life of any object, which is at least a read grace.
const sampleEvery = 5 * Minute

// Judge follows a load by what the stores hold. It shares no decision with the auditor, and takes only these
// from the dials: PollEvery, SessionTTL, Shards and StagedBytes.
type Judge struct {
	// FetchCache is the size of the auditor's cache, if it has a real one.
	FetchCache int64

	load  *Load
	dials core.Dials

	pausedAt, resumedAt core.Ms   // 0: not yet
	restarts            []core.Ms // as each had ended
	sampledAt           core.Ms
	changes             int64 // of streams: creates, trims and deletions
	streams             map[uint64]*history
	objects             map[string]*object // all that were seen
	slots, outputs      totals
	large               totals  // chunks
	mixedSlots          int64   // that have large and small chunks
	lateness            core.Ms // the longest that a batch marker has been ripe
	largestRound        core.Ms
	figures             figures
	err                 error
}

// totals sums objects or chunks.
type totals struct{ objects, chunks, bytes int64 }

func (t *totals) add(chunks, bytes int64) {
	t.objects, t.chunks, t.bytes = t.objects+1, t.chunks+chunks, t.bytes+bytes
}

// history is what has happened to a stream.
type history struct {
	*Stream
	appended, rewritten totals
	rewrittenEnd        uint64 // the record after those in settled objects
	trims               []trim
	deletedAt           core.Ms // 0: it exists
	settled             []*object
}

type trim struct {
	below uint64
	at    core.Ms
}

// object is a slot or a settled object.
type object struct {
	born          core.Ms
	chunks, bytes int64 // without the footer

	epoch uint64 // of a slot

	stream     *history // of a settled object, as are the following
	last       format.Chunk
	replacedAt core.Ms
}

// NewJudge returns the judge of a load. The dials are the auditor's.
func NewJudge(load *Load, dials core.Dials) *Judge {
	return &Judge{load: load, dials: dials, streams: map[uint64]*history{}, objects: map[string]*object{}}
}

// Done notes a step that has ended.
func (j *Judge) Done(step *Step, now core.Ms) {
	switch step.Verb {
	case Pause:
		j.pausedAt = now
	case Resume:
		j.resumedAt = now
	case Restart:
		j.restarts = append(j.restarts, now)
	case Read:
		return
	case Create, Trim, Delete:
		j.changes += int64(len(step.Streams))
	default:
	}
	for _, s := range step.Streams {
		switch h := j.streams[s.ID]; step.Verb {
		case Create:
			j.streams[s.ID] = &history{Stream: s}
		case Delete:
			h.deletedAt = now
		case Trim:
			h.trims = append(h.trims, trim{s.TrimPoint(), now})
			s.Records++
		default:
			s.Records++
		}
	}
}

// worked is the time between two instants, without the pause.
func (j *Judge) worked(from, to core.Ms) core.Ms {
	if j.pausedAt == 0 {
		return to - from
	}
	return to - from - max(0, min(to, cmp.Or(j.resumedAt, to))-max(from, j.pausedAt))
}

// Sample reads the stores, which must not change meanwhile.
func (j *Judge) Sample(w *world.World, now core.Ms) {
	for shard := range j.dials.Shards {
		from, end := keys.DrainRange(keys.Denorm, shard, now)
		w.Meta.Range(from, end, func(oldest core.Row) bool {
			due, err := keys.ParseDue(oldest.Key)
			j.lateness, j.err = max(j.lateness, j.worked(due.At, now)), cmp.Or(j.err, err)
			return false
		})
	}
	if now-j.sampledAt >= sampleEvery {
		j.sampleObjects(w, now)
	}
}

func (j *Judge) sampleObjects(w *world.World, now core.Ms) {
	j.sampledAt = now
	var all, unseen []*world.Object
	for _, bucket := range w.Buckets() {
		for i := range bucket.Len() {
			o := bucket.Object(i)
			all = append(all, o)
			if _, seen := j.objects[o.Key]; !seen {
				unseen = append(unseen, o)
			}
		}
	}
	slices.SortStableFunc(unseen, func(a, b *world.Object) int { return cmp.Compare(a.Born, b.Born) })
	for _, o := range unseen {
		j.objects[o.Key] = j.count(o)
	}
	var slots, settled []*object // in the order of their keys
	for _, stored := range all {
		switch o := j.objects[stored.Key]; {
		case o == nil:
		case o.stream == nil:
			slots = append(slots, o)
		default:
			settled = append(settled, o)
		}
	}
	for len(slots) > 0 {
		n := 1
		for n < len(slots) && slots[n].epoch == slots[0].epoch {
			n++
		}
		j.judgeChain(slots[:n], now)
		slots = slots[n:]
	}
	for _, o := range settled {
		j.judgeSettled(o, now)
	}
}

// count adds a new object to the totals. It returns nil for one without records, such as a fence or a backup.
func (j *Judge) count(stored *world.Object) *object {
	_, epoch, _, notSlot := keys.ParseSlot(stored.Key)
	_, notSettled := keys.ParseSettled(stored.Key)
	if notSlot != nil && notSettled != nil {
		return nil
	}
	tail, err := format.ParseTail(stored.Tail(format.TrailerSize), stored.Size())
	if err != nil || tail.Window.Off == 0 {
		return nil
	}
	footer, err := format.DecodeFooter(stored.Body.Read(tail.Window.Off, tail.Window.Len))
	if err != nil {
		j.err = fmt.Errorf("%s: %w", stored.Key, err)
		return nil
	}
	o := &object{born: stored.Born, chunks: int64(footer.Len()), bytes: tail.Window.Off, epoch: epoch}
	if notSlot == nil {
		j.countSlot(footer, stored.Size())
		return o
	}
	o.last = footer.Chunk(footer.Len() - 1)
	o.stream = j.streams[o.last.Stream]
	j.outputs.add(o.chunks, o.bytes)
	o.stream.rewritten.add(o.chunks, o.bytes)
	o.stream.rewrittenEnd = max(o.stream.rewrittenEnd, o.last.End())
	o.stream.settled = append(slices.DeleteFunc(o.stream.settled, func(old *object) bool {
		if footer.Chunk(0).First <= old.last.First && old.last.First <= o.last.First {
			old.replacedAt = o.born
		}
		return old.replacedAt != 0
	}), o)
	return o
}

func (j *Judge) countSlot(footer format.Footer, size int64) {
	j.slots.add(int64(footer.Len()), size)
	large := map[uint64]bool{} // streams
	largeChunks, chunks := 0, footer.Chunks()
	for _, c := range chunks {
		j.streams[c.Stream].appended.add(1, c.Len)
		if c.Len >= largeChunk {
			j.large.add(1, c.Len)
			large[c.Stream] = true
			largeChunks++
		}
	}
	for i := 1; i < len(chunks); i++ {
		if large[chunks[i].Stream] && !large[chunks[i-1].Stream] {
			j.err = fmt.Errorf("a slot has small stream %d before large stream %d", chunks[i-1].Stream, chunks[i].Stream)
		}
	}
	if largeChunks > 0 && largeChunks < len(chunks) {
		j.mixedSlots++
	}
}
