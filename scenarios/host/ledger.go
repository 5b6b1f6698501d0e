package host

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/s2"
	"nova/sim/world"
)

// ledger holds what clients sent and were told, and where their batches were written. It judges at
// once what must be true when a reply is released. The reference model judges the rest when the
// order of each stream is known (oracle.go). The lock of the stores guards it.
type ledger struct {
	s *stores
	catalog
	batches []*sentBatch        // by id, from 1
	streams map[uint64]*journey // by id
	judged  []law.Change        // what the judge was told, for that of the next metastore

	backups      []landedBackup
	lastInstant  core.Ms // the time of the latest recovery
	slots        int     // replicas that were written with records
	doomedBasins map[string]bool
	encrypted    bool               // see shape
	edits        map[string][]*edit // by the key of a name or a basin
	nonces       map[string][]byte  // the record that each has encrypted
	drawn        map[string]bool    // see noteDrawn
	kinds        chunkKinds
	misplaced    map[uint64]misplacement // by stream; nil: no stream of the run is handed over to another class
}

// sentBatch is a batch that a client has sent once. A line is a batch of one record.
type sentBatch struct {
	s2.AppendInput
	id       uint64
	previous *sentBatch // of the same session
	sent     window
	sentAt   core.Ms
	fate     fate
	told     error     // why it is refused
	ackedAt  time.Time // or zero
	places   []place
	epochOf  uint64 // the stream whose epoch it names, if it names one
	ofClient bool   // the Go client sends it, with a tag of its own choice
}

// fate is what the sender of a batch was told.
type fate int

const (
	undecided fate = iota // the batch may be in, or come in later
	acknowledged
	refused // it is not in, and never will be
)

// chain names the slots of one epoch of a star.
type chain struct {
	star  string
	epoch uint64
}

// place is where a slot has a batch. The slot may never be committed.
type place struct {
	batch  *sentBatch
	chain  chain
	chunk  law.Ack
	first  uint64
	stamps []uint64 // as stored: a reader raises them to that of the record before
	at     core.Ms  // when the slot was written
}

// journey is what is known of one stream.
type journey struct {
	epoch    uint64             // that its writer record names
	places   map[uint64][]place // by sequence number
	absorbed []format.Writer    // each value of the writer record that has moved its end
	answers  []answer
	trim     uint64 // that was acknowledged

	deleted bool // as acknowledged
	doomed  bool // its deletion was asked for
}

func newLedger(s *stores) *ledger {
	return &ledger{
		s: s, catalog: catalog{faults: s.faults, rows: map[string][]version{}, toldOf: map[string]moment{}},
		streams: map[uint64]*journey{}, doomedBasins: map[string]bool{},
		edits: map[string][]*edit{}, nonces: map[string][]byte{}, drawn: map[string]bool{}, kinds: newChunkKinds(),
	}
}

func (l *ledger) stream(id uint64) *journey {
	if l.streams[id] == nil {
		l.streams[id] = &journey{places: map[uint64][]place{}}
	}
	return l.streams[id]
}

func (l *ledger) sayf(format string, args ...any) { l.s.say(fmt.Sprintf(format, args...)) }

// mark begins the first record of every batch: no chunk has these bytes anywhere else.
const mark = "<batch "

// sends notes a batch that is about to be sent, and writes its id into its first record.
func (l *ledger) sends(in s2.AppendInput, previous *sentBatch) *sentBatch {
	b := &sentBatch{AppendInput: in, id: uint64(len(l.batches) + 1), previous: previous, sent: l.begin(), sentAt: now()}
	for i := range in.Records {
		r := &in.Records[i]
		if i == 0 {
			r.Body = fmt.Appendf(nil, "%s%d>%s", mark, b.id, r.Body)
		} else if _, isCommand := r.Command(); !isCommand && r.Body != nil {
			r.Body = fmt.Appendf(nil, "%d.%d %s", b.id, i, r.Body)
		}
	}
	l.batches = append(l.batches, b)
	return b
}

// changed takes a change of the world.
func (l *ledger) changed(c *world.Change) {
	l.catalog.changed(c)
	if c.Kind == world.RowPut {
		l.noteStreamRow(c)
		l.noteMisplaced(c)
		l.noteWatermark(c)
	}
	if l.encrypted {
		l.judgeSecrecy(c)
	}
	switch {
	case c.Kind == world.RowPut && strings.HasPrefix(c.Key, "stream/"):
		l.judgeDescriptor(c)
	case c.Kind == world.RowPut && strings.HasPrefix(c.Key, "basin/"):
		l.judgeBasin(c)
	case c.Kind == world.RowPut && strings.HasPrefix(c.Key, "name/"):
		if in, _, err := keys.ParseName(c.Key); err == nil && l.doomedBasins[in] {
			l.asks(law.Ask{Stream: version{val: c.Val}.streamID(), Delete: true})
		}
	case c.Kind == world.RowDel && strings.HasPrefix(c.Key, "name/"):
		l.faults.noteForAll(streamDeleted, c.Key, followsWithin*time.Millisecond)
	case c.Kind == world.RowPut:
		l.noteAbsorb(c.Key, c.Val)
	case c.Kind == world.ObjectPut && strings.HasPrefix(c.Key, "chain/"):
		l.noteSlot(c)
	case c.Kind == world.ObjectPut && strings.HasPrefix(c.Key, "data/"):
		l.noteSettled(c)
	}
}

func (l *ledger) noteAbsorb(key, val string) {
	if !strings.HasPrefix(key, "writer/") {
		return
	}
	id, badKey := keys.ParseWriter(key)
	if w, err := format.DecodeWriter(val); err == nil && badKey == nil {
		l.stream(id).epoch = w.Epoch
	}
	if w, err := format.DecodeWriter(val); err == nil && badKey == nil && w.End > l.stream(id).absorbedEnd() {
		l.stream(id).absorbed = append(l.stream(id).absorbed, w)
	}
}

func (j *journey) absorbedEnd() uint64 {
	if len(j.absorbed) == 0 {
		return 0
	}
	return j.absorbed[len(j.absorbed)-1].End
}

// noteSlot finds the batches in a slot.
func (l *ledger) noteSlot(c *world.Change) {
	star, epoch, _, badKey := keys.ParseSlot(c.Key)
	tail, err := format.ParseTail(c.Object.Tail(c.Object.Size()), c.Object.Size())
	if err != nil || badKey != nil {
		return
	}
	l.slots += min(tail.Footer.Len(), 1)
	for _, f := range tail.Footer.Chunks() {
		l.noteKind(f)
		plain := l.plainChunk(f, c.Object.Body.Read(f.Off, f.Len))
		if l.noteRecovered(f, plain) {
			continue
		}
		p := place{chain: chain{star, epoch}, first: f.First, at: now()}
		p.chunk = law.Ack{Stream: f.Stream, First: f.First, Count: f.Count, CRC: f.CRC}
		stamps, bodies := l.decodeChunk(f.Stream, plain)
		for i, body := range bodies {
			_, text, marked := bytes.Cut(body, []byte(mark))
			if !marked {
				continue
			}
			number, _, _ := bytes.Cut(text, []byte(">"))
			id, err := strconv.Atoi(string(number))
			if err != nil || id < 1 || id > len(l.batches) || i+len(l.batches[id-1].Records) > len(bodies) {
				l.sayf("slot %s has a record that nobody sent, or part of a batch: %.40q", c.Key, text)
				return
			}
			p.batch = l.batches[id-1]
			if only := p.batch.Epoch; only != 0 && only != epoch {
				l.sayf("slot %s has batch %d, which only epoch %d may take", c.Key, id, only)
			}
			p.stamps = stamps[i : i+len(p.batch.Records)]
			p.batch.places = append(p.batch.places, p)
			l.stream(f.Stream).places[p.first] = append(l.stream(f.Stream).places[p.first], p)
			p.first += uint64(len(p.batch.Records))
			l.noteTrims(p.batch, f.Stream, p.first)
		}
	}
}

// noteTrims tells the judge of a batch's trims. Only its slot shows which stream of the name it has met.
func (l *ledger) noteTrims(b *sentBatch, stream, end uint64) {
	for _, r := range b.Records {
		if c, ok := r.Command(); ok && c.Name == s2.Trim {
			l.asks(law.Ask{Stream: stream, Trim: min(c.First, end)})
		}
	}
}

// acknowledges judges the release of an acknowledgement: the batch is in a store, and its stream was
// not deleted before the batch was sent.
func (l *ledger) acknowledges(b *sentBatch, stream uint64) {
	b.fate, b.ackedAt = acknowledged, time.Now()
	l.noteFields("batch ", reflect.ValueOf(b.AppendInput))
	l.noteFields("record ", reflect.ValueOf(b.Records[0]))
	if len(b.places) == 0 {
		l.sayf("batch %d is acknowledged, and is in no store", b.id)
		return
	}
	if !l.had(keys.Stream(stream), l.end(b.sent), isLive) {
		l.sayf("batch %d is acknowledged, and its stream %d was deleted before it was sent", b.id, stream)
	}
	// A slot that nobody adopted may have the batch in another chunk.
	chunk := b.places[0].chunk
	if !slices.ContainsFunc(b.places, func(p place) bool { return p.chunk != chunk }) {
		l.s.judge.SetTime(now())
		l.tell(law.Change{Kind: law.Acknowledged, Ack: chunk})
		l.s.check()
	}
}

// isLive reports whether a descriptor is that of a stream that is not deleted.
func isLive(v version) bool {
	d, err := format.DecodeStream(v.val)
	return err == nil && !d.Deleted
}

// id is that of the stream with a name; 0: there is none.
func (l *ledger) id(name string) uint64 { return l.idOf(&topic{name: name}) }

func (l *ledger) idOf(t *topic) uint64 {
	r, _ := l.s.world.Meta.Lookup(keys.Name(t.in(), t.name))
	return version{val: r.Val}.streamID()
}

// descriptor is the last that a stream has had.
func (l *ledger) descriptor(stream uint64) (d format.Stream) {
	for _, v := range l.versions(keys.Stream(stream)) {
		if v.exists {
			d, _ = format.DecodeStream(v.val) // The laws judge the encoding.
		}
	}
	return d
}

// lives reports whether a stream exists, and is not deleted.
func (l *ledger) lives(stream uint64) bool {
	r, _ := l.s.world.Meta.Lookup(keys.Stream(stream))
	return isLive(version{val: r.Val})
}

// asks notes what a client is about to ask for.
func (l *ledger) asks(a law.Ask) {
	l.tell(law.Change{Kind: law.Asked, Ask: a})
	l.stream(a.Stream).doomed = l.stream(a.Stream).doomed || a.Delete
}

// doomBasin notes that a client is about to delete a basin. Streams that are created in it from now
// on may go with it too.
func (l *ledger) doomBasin(name string) {
	l.doomedBasins[name] = true
	from, end := keys.BucketNamesRange(name)
	l.s.world.Meta.Range(from, end, func(r core.Row) bool {
		l.asks(law.Ask{Stream: version{val: r.Val}.streamID(), Delete: true})
		return true
	})
}

func (l *ledger) tell(c law.Change) {
	l.judged = append(l.judged, c)
	l.s.judge.Apply(c)
}

// follow judges a metastore that replaces the last: it has every change that clients may have seen.
func (l *ledger) follow(meta *world.Meta) {
	for id, j := range l.streams {
		l.reaches(restoreCompressed, l.kinds.compressed[id] != nil && l.lives(id))
		seen := len(j.answers) > 0 && id != 0 // Stream 0 has the refusals that created no stream.
		if lives := l.lives(id); j.deleted && lives || seen && !j.doomed && !lives {
			l.sayf("stream %d exists: %v; its client was told otherwise", id, lives)
		}
	}
	for key, versions := range l.rows {
		row, _ := meta.Lookup(key)
		same := func(v version) bool {
			return v.val == row.Val || strings.HasPrefix(key, "stream/") && !isLive(v) && !isLive(version{val: row.Val})
		}
		if n, told := l.toldOf[key]; told && !slices.ContainsFunc(versions, func(v version) bool { return v.from >= n && same(v) }) {
			l.sayf("row %s is %q again, and a client was told of a later value", key, row.Val)
		}
	}
	l.catalog.follow(meta)
	from, end := keys.WritersRange()
	meta.Range(from, end, func(r core.Row) bool {
		l.noteAbsorb(r.Key, r.Val)
		return true
	})
}

// checkTrims judges the watermarks, once every stream is absorbed.
func (l *ledger) checkTrims() {
	for id, j := range l.streams {
		if mark, _ := l.watermarks(id, l.end(l.begin())); mark < j.trim && l.lives(id) {
			l.sayf("stream %d was trimmed to %d, its client was told, and its watermark stays at %d", id, j.trim, mark)
		}
	}
}
