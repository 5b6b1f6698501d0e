package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/prod/exec"
)

// copyInSlot is a chunk in an absorbed slot or, for Mend, in a settled object.
type copyInSlot struct {
	format.Chunk
	slot string
}

// rebuild is one pass over the catalog.
type rebuild struct {
	*Cluster
	write   bool
	accept  bool // live records may be given up
	loss    *Loss
	settled map[string]bool         // keys of the objects that are not lost
	chunks  map[uint64][]copyInSlot // of the streams that have lost an object, ascending
	mend    *mend                   // nil: the objects to replace are those that are not in settled
}

// Settled adds to a loss the records whose settled objects are in none of some stores, and in no slot.
func (c *Cluster) Settled(ctx context.Context, stores []core.Store, loss *Loss) error {
	return (&rebuild{Cluster: c, loss: loss}).run(ctx, stores)
}

// Rebuild replaces each catalog entry whose object the home lacks. The records that are still in slots
// get new objects, and the others are marked as lost. No auditor may be running: an object has no
// intent between its write and its ref. If Rebuild is interrupted, the next one writes the same keys.
// Without acceptLoss it fails before it marks a live record as lost.
func (c *Cluster) Rebuild(ctx context.Context, acceptLoss bool, loss *Loss) error {
	return (&rebuild{Cluster: c, loss: loss, write: true, accept: acceptLoss}).run(ctx, []core.Store{c.Env.Stores.Home(core.Standard)})
}

func (r *rebuild) run(ctx context.Context, stores []core.Store) (err error) {
	if err = r.read(ctx); err != nil {
		return err
	}
	if r.settled, err = r.settledIn(ctx, stores); err != nil {
		return err
	}
	r.chunks = map[uint64][]copyInSlot{}
	type row struct {
		*stream
		plan.RefRow
	}
	var damaged []row
	err = r.eachRef(ctx, format.CatalogRow, func(s *stream, ref *plan.RefRow) error {
		if slices.ContainsFunc(ref.Entries, func(e format.Entry) bool { return r.isGone(s, &e) }) {
			r.chunks[s.id], damaged = nil, append(damaged, row{s, *ref})
		}
		return nil
	})
	if err != nil || len(damaged) == 0 {
		return err
	}
	if err := r.findChunks(ctx); err != nil {
		return err
	}
	for i := range damaged {
		if err := r.replaceRow(ctx, damaged[i].stream, &damaged[i].RefRow); err != nil {
			return err
		}
	}
	return nil
}

func (r *rebuild) isGone(s *stream, e *format.Entry) bool {
	key := plan.ObjectOf(s.Bucket, s.id, e).Key()
	if r.mend != nil {
		return !e.Lost && r.mend.damaged[key].Ranges != nil
	}
	return !e.Lost && !r.settled[key]
}

// abreast is how many slots are read at once.
const abreast = 32

// findChunks reads the footers of the absorbed slots. Other slots may hold records that were never
// acknowledged under their numbers.
func (r *rebuild) findChunks(ctx context.Context) error {
	checkpoints := map[uint64]uint64{} // by epoch
	if err := r.eachChain(ctx, func(_ string, epoch uint64, _ []core.Store, head format.ChainHead) {
		checkpoints[epoch] = head.Checkpoint
	}); err != nil {
		return err
	}
	var mu sync.Mutex
	var failed error
	var reads sync.WaitGroup
	room := make(chan struct{}, abreast)
	for key, stores := range r.slots {
		if _, epoch, slot, _ := keys.ParseSlot(key); slot >= checkpoints[epoch] { // read has parsed it.
			continue
		}
		room <- struct{}{}
		reads.Go(func() {
			defer func() { <-room }()
			footer, err := r.readFooter(ctx, stores, key)
			mu.Lock()
			defer mu.Unlock()
			failed = cmp.Or(failed, err)
			for _, c := range footer.Chunks() {
				if found, wanted := r.chunks[c.Stream]; wanted {
					r.chunks[c.Stream] = append(found, copyInSlot{c, key})
				}
			}
		})
	}
	reads.Wait()
	for _, chunks := range r.chunks {
		slices.SortFunc(chunks, byFirstRecord)
	}
	return failed
}

func byFirstRecord(a, b copyInSlot) int { return cmp.Compare(a.First, b.First) }

// readFooter returns an empty footer for an object that is damaged everywhere.
func (r *rebuild) readFooter(ctx context.Context, stores []core.Store, key string) (format.Footer, error) {
	read := protocol.ReadSlot{Settled: strings.HasPrefix(key, admin.SettledPrefix)}
	var v core.Verdict
	err := r.Driver.Run(ctx, exec.StepFunc(func(t core.Turn) bool {
		v = read.Step(t, r.Env, stores, key, format.FooterWindow{})
		return v != core.Working
	}))
	if err == nil && v == core.Again {
		err = fmt.Errorf("read %s: no bucket answers: try again", key)
	}
	return read.Footer, err
}

// replaceRow replaces a catalog row by as many as its new entries need.
func (r *rebuild) replaceRow(ctx context.Context, s *stream, ref *plan.RefRow) error {
	var entries []format.Entry
	lostBefore := r.loss.Records
	for i := range ref.Entries {
		parts := ref.Entries[i : i+1]
		if r.isGone(s, &parts[0]) {
			var err error
			if parts, err = r.replaceEntry(ctx, s, &parts[0]); err != nil {
				return err
			}
		}
		entries = append(entries, parts...)
	}
	if !r.write || slices.Equal(entries, ref.Entries) {
		return nil
	}
	if r.loss.Records > lostBefore && !r.accept && r.mend == nil {
		return fmt.Errorf("stream %s/%s has records that are neither in the new home nor in a slot: before you start a process, put their objects there and try again, or give --accept-loss", s.Bucket, s.Name)
	}
	writes := []core.Write{core.If(ref.Version)}
	for part := range slices.Chunk(entries, r.Env.Dials.EntriesPerRow) {
		row := format.Ref{Kind: format.CatalogRow, First: part[0].First, End: part[len(part)-1].End(), Entries: part}
		writes = append(writes, core.Put(keys.Ref(s.id, row.End-1), row.Encode()))
	}
	if r.mend != nil {
		return r.commitMended(ctx, ref.Key, writes)
	}
	return r.commit(ctx, ref.Key, writes...)
}

func (r *rebuild) commit(ctx context.Context, row string, writes ...core.Write) error {
	if reply := r.Driver.Do(ctx, core.Txn(writes...)); reply.Outcome != core.OK {
		return fmt.Errorf("replace row %s: %s: try again", row, reply.Outcome)
	}
	return nil
}

// replaceEntry returns entries that cover the records of one whose object is gone.
func (r *rebuild) replaceEntry(ctx context.Context, s *stream, old *format.Entry) ([]format.Entry, error) {
	if r.mend != nil {
		return r.mendEntry(ctx, s, old)
	}
	kept, err := r.keep(ctx, s, old, liveChunks(s, old, r.chunks[s.id]))
	if err != nil {
		return nil, err
	}
	entries := withGaps(old, kept)
	for _, e := range entries {
		if e.Lost {
			r.loss.add(s, e.LiveFrom, e.End())
		} else {
			r.loss.Rebuilt += e.End() - max(e.First, s.watermark)
		}
	}
	return entries, nil
}

// liveChunks returns those of a stream's ascending chunks that have live records of an entry. The
// times tell them from other records under the same numbers, as after the loss of a stream's end.
func liveChunks(s *stream, e *format.Entry, chunks []copyInSlot) []copyInSlot {
	at := func(seq uint64) int {
		i, _ := slices.BinarySearchFunc(chunks, seq, func(c copyInSlot, seq uint64) int { return cmp.Compare(c.First, seq) })
		return i
	}
	return slices.DeleteFunc(slices.Clone(chunks[at(e.First):at(e.End())]), func(c copyInSlot) bool {
		return c.End() <= max(e.LiveFrom, s.watermark) || c.End() > e.End() || c.LastTimestamp < e.FirstTimestamp || c.FirstTimestamp > e.LastTimestamp
	})
}

// withGaps returns the entries that are kept of an old one, and lost entries for its other records.
func withGaps(old *format.Entry, kept []format.Entry) (entries []format.Entry) {
	// A gap has the times of its neighbours. One that begins the old object still names it.
	gap := *old
	gap.Lost = true
	giveUp := func(end uint64, newest core.Ms, lastTimestamp uint64) {
		if gap.First < end {
			gap.Count, gap.Newest, gap.LastTimestamp = end-gap.First, max(gap.Oldest, newest), lastTimestamp
			gap.LiveFrom = min(max(gap.First, old.LiveFrom), end)
			entries = append(entries, gap)
		}
	}
	for _, e := range kept {
		giveUp(e.First, e.Oldest, e.FirstTimestamp)
		entries = append(entries, e)
		gap = format.Entry{Epoch: old.Epoch, First: e.End(), Class: old.Class, Oldest: e.Newest, FirstTimestamp: e.LastTimestamp, Lost: true}
	}
	giveUp(old.End(), old.Newest, old.LastTimestamp)
	return entries
}

var errDamagedChunk = errors.New("a slot that a settled object is rebuilt from is damaged in every bucket: give --accept-loss")

// keep writes an object for each run of intact chunks that touch, and returns their entries.
func (r *rebuild) keep(ctx context.Context, s *stream, old *format.Entry, chunks []copyInSlot) ([]format.Entry, error) {
	if len(chunks) == 0 {
		return nil, nil
	}
	n := 1
	for n < len(chunks) && chunks[n].First == chunks[n-1].End() {
		n++
	}
	if n == len(chunks) {
		e, err := r.writeObject(ctx, s, old, chunks)
		switch {
		case !errors.Is(err, errDamagedChunk) || !r.accept:
			return []format.Entry{e}, err
		case n == 1:
			return nil, nil
		}
		n /= 2
	}
	before, err := r.keep(ctx, s, old, chunks[:n])
	if err != nil {
		return nil, err
	}
	after, err := r.keep(ctx, s, old, chunks[n:])
	return append(before, after...), err
}

// writeObject writes chunks that touch into the home, as the next revision of an old object.
func (r *rebuild) writeObject(ctx context.Context, s *stream, old *format.Entry, run []copyInSlot) (format.Entry, error) {
	first, last := &run[0], &run[len(run)-1]
	e := *old
	e.First, e.Count, e.LiveFrom, e.Revision = first.First, last.End()-first.First, max(first.First, old.LiveFrom), old.Revision+1
	e.Oldest, e.Newest, e.FirstTimestamp, e.LastTimestamp = first.Oldest, first.Newest, first.FirstTimestamp, last.LastTimestamp
	var body []core.Piece
	var chunks []format.Chunk
	var size int64
	for _, c := range run {
		var replicas []core.Obj
		for _, store := range r.slots[c.slot] {
			replicas = append(replicas, core.Obj{Store: store, Key: c.slot})
		}
		if !c.Lost() {
			body = append(body, core.Piece{Kind: core.Range, From: replicas[0], Also: replicas[1:], Off: c.Off, Len: c.Len, CRC: c.CRC})
		}
		c.Off, size = size, size+c.Len
		chunks, e.Oldest, e.Newest = append(chunks, c.Chunk), min(e.Oldest, c.Oldest), max(e.Newest, c.Newest)
	}
	tail, window := format.EncodeTail(format.SettledObject, size, chunks)
	if e.Footer, e.Bytes = window, size+int64(len(tail)); !r.write {
		return e, nil
	}
	object := core.Obj{Store: r.Env.Stores.Home(core.Standard), Key: plan.ObjectOf(s.Bucket, s.id, &e).Key()}
	created := r.Driver.Do(ctx, core.Create(object, append(body, core.LiteralBody(tail)...), r.Env.Dials.NotAfter(r.Now())))
	if created.Outcome == core.Damaged || created.Outcome == core.OutOfRange {
		return e, r.blame(ctx, object, run)
	}
	switch stands := r.Driver.Do(ctx, core.ReadTail(object, int64(len(tail)))); {
	case stands.Outcome != core.OK:
		return e, fmt.Errorf("write %s to bucket %s: %s, and then %s: try again", object.Key, object.Store, created.Outcome, stands.Outcome)
	case stands.Val != tail:
		return e, fmt.Errorf("bucket %s has other records under %s, from an earlier try: delete that object, and try again", object.Store, object.Key)
	}
	return e, nil
}

// blame says why an object has arrived damaged, which it also does if its bytes change on their way.
func (r *rebuild) blame(ctx context.Context, object core.Obj, run []copyInSlot) error {
	for i := range run {
		if intact, err := r.isIntact(ctx, run[i].slot, &run[i].Chunk); !intact {
			return cmp.Or(err, errDamagedChunk)
		}
	}
	return fmt.Errorf("write %s to bucket %s: it was damaged on its way: try again", object.Key, object.Store)
}
