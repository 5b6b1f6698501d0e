// Package auditlog writes and reads the audit log: how the duties of each auditor fare, and what
// they have deleted.
package auditlog

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/sizes"
	"nova/internal/streak"
	"nova/prod/meta"
	"nova/prod/meta/leases"
)

// Log is what an auditor's host writes into the metastore for people: how the auditor's
// duties fare, on page 0, and what they deleted, on the other pages, which are a ring. So it
// never has more than keys.DiaryPages rows of some pageBytes each.
//
// Nothing depends on a diary, and no deletion waits for it. What cannot be written soon is
// left out.
type Log struct {
	auditor string
	Process string       // as the auditor registers: another name each time
	meta    meta.Session // its lease outlives the auditor by leases.AuditLogLife
	pause   time.Duration
	now     func() core.Ms
	While   core.Ms // how long a failure says that its marker stands, unseen
	log     *slog.Logger

	mu      sync.Mutex
	changed bool
	work    [keys.Queues]dutyRecord
	deleted []deletedKey
	unnamed [keys.Queues]int64       // deleted since the last entry, beyond mostDeleted
	streams []format.Stream          // taken apart since the last entry
	ids     []uint64                 // of those streams
	names   map[uint64]format.Stream // of streams that are being taken apart

	failures   []Failure
	objections Objections
	rewrites   []RewritesOfHour

	// Only the goroutine that writes uses these.
	page    int // of the ring, that is being written; 0: not known yet
	entries []Deletions
	writes  streak.Failures

	inherited bool // see inheritRewrites
}

const (
	// mostDeleted is how many keys one entry names. The others are counted.
	mostDeleted = 1000
	// pageBytes is about the size at which a page is full, before it is compressed.
	pageBytes = 128 << 10
	// pageLife is how long entries go to one page, at most.
	pageLife = 15 * core.Ms(60_000)
	// writeWithin bounds one write.
	writeWithin = 5 * time.Second
)

// deletedKey is one object, or one unfinished upload, that a duty deleted.
type deletedKey struct {
	duty keys.Queue
	key  string
}

// New begins the diary of an auditor, or goes on with it.
func New(db meta.Database, dials *core.Dials, now func() core.Ms, auditor string, log *slog.Logger) (*Log, error) {
	meta, err := db.Session(leases.AuditLogLife, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	d := &Log{auditor: auditor, meta: meta, pause: max(time.Duration(dials.PollEvery)*time.Millisecond, time.Second), now: now, While: 2 * dials.BackoffMax, log: log}
	for q := range d.work {
		d.work[q].trend.passEnded = time.Now()
	}
	return d, nil
}

// Note hears what the auditor's machines note.
func (d *Log) Note(n core.Note) {
	d.noteRewrite(n)
	q, ok := QueueOf(n.Key)
	if !ok {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	w := &d.work[q]
	if w.overdue.Hear(n, d.now(), d.While) {
		w.Oldest, d.changed = w.overdue.Age, true
	}
	switch {
	case n.Kind == core.NoteBacklog:
		w.trend.endPass()
	case n.Kind == core.NoteDutyBackoff && q == keys.GC: // Its marker is put off where it stands.
		w.resolve(d.now())
		fallthrough
	case n.Kind == core.NoteDutyBackoff || n.Kind == core.NoteDutyParked:
		w.fail(d.now(), n.Kind == core.NoteDutyParked)
		d.changed = true
	}
}

// Answered hears what became of the auditor's effects. The first branch of an effect's path is
// the queue whose drain sent the effect.
func (d *Log) Answered(e core.Effect, r core.Reply) {
	if r.Outcome != core.OK || e.Path.Len() == 0 || int(e.Path.Branch(0)) >= keys.Queues {
		return
	}
	q := keys.Queue(e.Path.Branch(0))
	switch e.Op.Kind {
	case core.KDelete, core.KAbort:
		d.mu.Lock()
		defer d.mu.Unlock()
		d.changed = true
		if len(d.deleted) < mostDeleted*8 { // a range of slots, in several stores, becomes one name
			d.deleted = append(d.deleted, deletedKey{q, e.Op.Key})
		} else {
			d.unnamed[q]++
		}
	case core.KGet:
		if q == keys.Teardown {
			d.readStream(e.Op.Key, r.Val)
		}
	case core.KTxn:
		if resolves(e.Op.Txn, q) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.changed = true
			d.work[q].resolve(d.now())
			if q == keys.Teardown {
				d.purgeStream(e.Op.Txn)
			}
		}
	}
}

// mostNames bounds the names that are remembered.
const mostNames = 1000

// readStream remembers the name of a stream that is being taken apart: its last transaction
// tells the number alone.
func (d *Log) readStream(key, val string) {
	id, err := keys.ParseStream(key)
	if err != nil {
		return
	}
	if s, err := format.DecodeStream(val); err == nil && s.Deleted {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.names == nil || len(d.names) >= mostNames {
			d.names = map[uint64]format.Stream{}
		}
		d.names[id] = s
	}
}

// DeletedByClient reports whether a tombstone rules out that delete-on-empty has deleted its stream.
func DeletedByClient(s *format.Stream) bool {
	return s.DeleteOnEmpty == 0 || s.DeletedAt < s.Birth+s.DeleteOnEmpty
}

// purgeStream notes a stream whose last row has gone. d.mu is held.
func (d *Log) purgeStream(ws []core.Write) {
	for i := range ws {
		if id, err := keys.ParseStream(ws[i].Version.Key); err == nil && ws[i].Verb == core.VDel && d.names[id].Deleted {
			if len(d.streams) < mostDeleted {
				d.streams, d.ids = append(d.streams, d.names[id]), append(d.ids, id)
			}
			delete(d.names, id)
		}
	}
}

// resolves reports whether a transaction takes a marker out of a queue.
func resolves(ws []core.Write, q keys.Queue) bool {
	return slices.ContainsFunc(ws, func(w core.Write) bool { return w.Verb == core.VDel && isOf(w.Version.Key, q) })
}

// MovesMarker reports whether a transaction takes a marker out of a queue, or puts it off.
func MovesMarker(ws []core.Write, q keys.Queue) bool {
	return slices.ContainsFunc(ws, func(w core.Write) bool { return w.Verb != core.VIf && isOf(w.Version.Key, q) })
}

// isOf reports whether a key is that of a marker of a queue, or of its schedule row.
func isOf(key string, q keys.Queue) bool {
	kind, rest, _ := strings.Cut(key, "/")
	queue, _, _ := strings.Cut(rest, "/")
	return (kind == "due" || kind == "sched") && queue == q.String()
}

// Run writes now and then, until ctx ends.
func (d *Log) Run(ctx context.Context) {
	for {
		select {
		case <-time.After(d.pause):
			d.write(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// write writes down what has happened since the last time.
func (d *Log) write(ctx context.Context) {
	d.mu.Lock()
	if !d.changed {
		d.mu.Unlock()
		return
	}
	now := d.now()
	work := Work{Process: d.Process, At: now, Duties: map[string]DutyWork{}, Failures: slices.Clone(d.failures), Objections: d.objections}
	for q := range d.work {
		if d.work[q].LastDone != 0 || d.work[q].Failed != 0 || d.work[q].Oldest != 0 || d.work[q].Growth != (Growth{}) {
			work.Duties[keys.Queue(q).String()] = d.work[q].at(now)
		}
	}
	deleted, unnamed, streams, ids := d.deleted, d.unnamed, d.streams, d.ids
	d.deleted, d.unnamed, d.streams, d.ids, d.changed = nil, [keys.Queues]int64{}, nil, nil, false
	d.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, writeWithin)
	defer cancel()
	work.Rewrites = d.lastDay(ctx)
	ws := []core.Write{core.PutLeased(keys.Diary(d.auditor, 0), encodePage(work))}
	if entries := newDeletions(now, deleted, unnamed, streams, ids...); len(entries) > 0 && d.turnPage(ctx, now) {
		d.entries = append(d.entries, entries...)
		ws = append(ws, core.PutLeased(keys.Diary(d.auditor, d.page), encodePage(d.entries)))
	}
	_, err := d.meta.Txn(ctx, ws)
	d.writes.Log(d.log, "the auditor's audit log was not written", err)
	if err != nil { // Otherwise nova status would go on showing the old page.
		d.mu.Lock()
		defer d.mu.Unlock()
		d.changed = true
	}
}

// turnPage goes on to the next page of the ring when the current one is full or old. It
// reports whether it is known where the ring stands.
func (d *Log) turnPage(ctx context.Context, now core.Ms) bool {
	if d.page == 0 {
		from, end := keys.DiaryRange(d.auditor)
		all, err := d.meta.Scan(ctx, from, end, keys.DiaryPages)
		if err != nil {
			return false
		}
		last := core.Ms(0)
		for _, r := range all.Rows {
			_, page, err := keys.ParseDiary(r.Key)
			if err != nil || page == 0 {
				continue
			}
			if entries, err := leases.DecodePage[[]Deletions](r.Val); err == nil && len(entries) > 0 && entries[0].At > last {
				last, d.page = entries[0].At, page
			}
		}
	} else if size := pageSize(d.entries); len(d.entries) == 0 || size < sizes.Limit(pageBytes, 1<<10) && now-d.entries[0].At < pageLife {
		return true
	}
	d.page, d.entries = d.page%(keys.DiaryPages-1)+1, nil
	return true
}

// Close writes what is left. The pages stay for leases.AuditLogLife.
func (d *Log) Close(ctx context.Context) {
	d.write(ctx)
	d.Drop()
}

// Drop ends the diary as a crash would.
func (d *Log) Drop() {
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	_ = d.meta.Close(gone) // the lease is to run out by itself
}

// dutyRecord counts what became of the markers of one duty.
type dutyRecord struct {
	DutyWork
	resolved     int64   // taken out of the queue, those that failed included
	doneBefore   core.Ms // LastDone, if the marker that was taken out last turns out to have failed
	done, failed lately
	overdue      Overdue
	trend        trend
}

func (r *dutyRecord) resolve(now core.Ms) {
	r.resolved++
	r.done.add(now)
	r.doneBefore, r.LastDone = r.LastDone, now
}

// fail counts a marker that was postponed or parked: it was taken out of the queue as well.
func (r *dutyRecord) fail(now core.Ms, parked bool) {
	r.Failed++
	r.LastDone = r.doneBefore
	if parked {
		r.Parked++
	}
	r.failed.add(now)
}

// at is the record for people.
func (r *dutyRecord) at(now core.Ms) DutyWork {
	w := r.DutyWork
	w.Done = max(r.resolved-r.Failed, 0)
	var span core.Ms
	w.LatelyFailed, _ = r.failed.sum(now)
	w.Lately, span = r.done.sum(now)
	w.Lately, w.LatelyMs = max(w.Lately-w.LatelyFailed, 0), span
	return w
}

// lately counts what happened in the last few minutes: in the current half of that time, and
// in the half before.
type lately struct {
	began       core.Ms // the current half
	now, before int64
}

const recentHalf = core.Ms(150_000)

func (r *lately) roll(now core.Ms) {
	if now-r.began < recentHalf && now >= r.began {
		return
	}
	if r.before = r.now; now-r.began >= 2*recentHalf || now < r.began {
		r.before = 0
	}
	r.began, r.now = now, 0
}

func (r *lately) add(now core.Ms) {
	r.roll(now)
	r.now++
}

// sum is how much happened, and in how long a time. The time is a minute at least: what happened in
// the first second says nothing about an hour.
func (r *lately) sum(now core.Ms) (n int64, span core.Ms) {
	r.roll(now)
	span = now - r.began
	if r.before > 0 {
		span += recentHalf
	}
	return r.now + r.before, max(span, 60_000)
}

// newDeletions makes the entries of what was deleted: one for each duty.
func newDeletions(now core.Ms, deleted []deletedKey, unnamed [keys.Queues]int64, streams []format.Stream, ids ...uint64) []Deletions {
	slices.SortFunc(deleted, func(a, b deletedKey) int {
		return cmp.Or(cmp.Compare(a.duty, b.duty), cmp.Compare(a.key, b.key))
	})
	var all []Deletions
	for q := range keys.Queue(keys.Queues) {
		e := Deletions{At: now, Duty: q.String(), Objects: unnamed[q]}
		for i := range deleted {
			if deleted[i].duty == q {
				e.Objects++
				e.add(deleted[i].key)
			}
		}
		if q == keys.Teardown {
			e.IDs = ids
			for i := range streams {
				e.DeletedAt = append(e.DeletedAt, streams[i].DeletedAt)
				name := streams[i].Bucket + "/" + streams[i].Name
				if e.Streams = append(e.Streams, name); DeletedByClient(&streams[i]) {
					e.ByClient = append(e.ByClient, name)
				}
			}
		}
		if e.Objects > 0 || len(e.Streams) > 0 {
			all = append(all, e)
		}
	}
	return all
}
