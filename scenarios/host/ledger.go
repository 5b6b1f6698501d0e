package host

import (
	"fmt"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/s2"
	"nova/sim/world"
)

// ledger holds what clients were told, and holds all of it to the world: an
// acknowledged record stands in a store as its client hears of it, and reads back at
// its number for ever, unless it was trimmed, is too old, or went with its stream; a
// record that is said not to be in never comes; nothing comes twice, and nothing that
// nobody sent; and a read that ends in good order has left nothing out.
//
// It knows the client's interface, and nothing of what is behind it. Its methods are
// called under the lock of the stores.
type ledger struct {
	s       *stores
	records map[string]*record   // by name: each is sent once
	streams map[uint64]*appended // by id
	judged  []law.Change         // what the judge was told, for that of the next metastore
}

// record is one record that a client has sent.
type record struct {
	name   string
	stream uint64
	size   int // of its text: the name, and what fills it up
	word   word
	told   string // in the server's words, where the record is said not to be in
	seq    uint64 // where it is, once that is known
	known  bool
	seen   []place
}

// word is what the sender was told.
type word int

const (
	nothing word = iota // the record may be in, or come in later
	isIn
	isNot // and never will be
)

// place is a chunk of a slot that holds a record.
type place struct {
	chunk law.Ack
	seq   uint64
}

// appended is what is known of one stream.
type appended struct {
	at    map[uint64]*record // by number: what was acknowledged or read there
	end   uint64             // of what was acknowledged, by whichever star
	asked map[uint64]bool    // trims to these numbers
	trim  uint64             // that was acknowledged

	created, deleted bool // as acknowledged
	doomed           bool // its deletion was asked for
}

func newLedger(s *stores) *ledger {
	return &ledger{s: s, records: map[string]*record{}, streams: map[uint64]*appended{}}
}

func (l *ledger) stream(id uint64) *appended {
	if l.streams[id] == nil {
		l.streams[id] = &appended{at: map[uint64]*record{}, asked: map[uint64]bool{}}
	}
	return l.streams[id]
}

// last is after the last number that anybody was told of.
func (s *appended) last() (end uint64) {
	for seq := range s.at {
		end = max(end, seq+1)
	}
	return end
}

// mark begins the text of every record: no chunk has these bytes anywhere else.
const mark = "<record "

// text is a record of this name: its name, filled up to a size.
func text(name string, size int) string {
	name = mark + name + ">"
	return name + strings.Repeat(".", max(0, size-len(name)))
}

// nameOf is the name in a record's text.
func nameOf(text string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(text, mark), ">")
	return name
}

// sends notes records that are about to be sent.
func (l *ledger) sends(stream uint64, texts []string) {
	for _, t := range texts {
		l.records[nameOf(t)] = &record{name: nameOf(t), stream: stream, size: len(t)}
	}
}

// changed learns where records stand, from the slots that come to stand.
func (l *ledger) changed(c *world.Change) {
	if c.Kind != world.ObjectPut || !strings.HasPrefix(c.Key, "chain/") {
		return
	}
	tail, err := format.ParseTail(c.Object.Tail(c.Object.Size()), c.Object.Size())
	if err != nil || tail.Kind != format.SlotObject {
		return
	}
	for _, f := range tail.Footer.Chunks() {
		all := strings.Split(c.Object.Body.Read(f.Off, f.Len), mark)
		for i, t := range all[1:] {
			name, _, _ := strings.Cut(t, ">")
			if r := l.records[name]; r != nil {
				r.seen = append(r.seen, place{law.Ack{Stream: f.Stream, First: f.First, Count: f.Count, CRC: f.CRC}, f.First + uint64(i)})
			}
		}
	}
}

// appendAnswer is what a client knows of the records that it has sent.
type appendAnswer struct {
	records    uint64 // so many are in, from the first on
	unsure     uint64 // so many of the next ones may be in; no others are
	first, end uint64 // the number of the first one, and the one after the last
}

// appended holds the answer to an append to the world.
func (l *ledger) appended(stream uint64, texts []string, a appendAnswer, err error) {
	if a.records+a.unsure > uint64(len(texts)) || err == nil && a.records != uint64(len(texts)) {
		l.s.say(fmt.Sprintf("an append of %d records to stream %d was answered with %+v (%v)", len(texts), stream, a, err))
		return
	}
	told := fmt.Sprintf("%+v of %d records (%v)", a, len(texts), err)
	for i, t := range texts {
		r := l.records[nameOf(t)]
		switch {
		case uint64(i) < a.records:
			l.isIn(r, told)
		case uint64(i) >= a.records+a.unsure:
			r.word, r.told = isNot, told
		}
	}
	if a.records == 0 {
		return
	}
	s := l.stream(stream)
	s.end = max(s.end, a.end)
	l.numbered(l.records[nameOf(texts[0])], a.first)
	l.numbered(l.records[nameOf(texts[a.records-1])], a.end-1)
}

// isIn holds to the world that a record is in.
func (l *ledger) isIn(r *record, told string) {
	r.word = isIn
	if len(r.seen) == 0 {
		l.s.say(fmt.Sprintf("a client was told: %s. Record %s of stream %d is in no store", told, r.name, r.stream))
		return
	}
	// A slot that nobody adopted may hold the record at another number.
	last := r.seen[len(r.seen)-1]
	for _, p := range r.seen {
		if p != last {
			return
		}
	}
	l.numbered(r, last.seq)
	l.s.judge.SetTime(now())
	l.tell(law.Change{Kind: law.Acknowledged, Ack: last.chunk})
	l.s.check()
}

// numbered notes the number of a record: it has only one, and shares it with none.
func (l *ledger) numbered(r *record, seq uint64) {
	s := l.stream(r.stream)
	if other := s.at[seq]; other != nil && other != r {
		l.s.say(fmt.Sprintf("stream %d: number %d is that of record %s, and of record %s", r.stream, seq, other.name, r.name))
	}
	if r.known && r.seq != seq {
		l.s.say(fmt.Sprintf("stream %d: record %s is at %d, and was at %d", r.stream, r.name, seq, r.seq))
	}
	r.known, r.seq, s.at[seq] = true, seq, r
}

// read is one read of a stream, from before it was sent.
type read struct {
	stream      uint64
	from, limit uint64
	floor       uint64 // the stream had come as far as this before
	next        uint64
}

// reads begins a read.
func (l *ledger) reads(stream, from, limit uint64) *read {
	end, _ := l.bounds(stream)
	return &read{stream: stream, from: from, limit: limit, next: from, floor: max(end, l.stream(stream).end)}
}

// bounds is how far a stream is absorbed, and its watermark.
func (l *ledger) bounds(stream uint64) (end, trimmed uint64) {
	if r, ok := l.s.world.Meta.Lookup(keys.Writer(stream)); ok {
		w, _ := format.DecodeWriter(r.Val)
		end = w.End
	}
	if r, ok := l.s.world.Meta.Lookup(keys.Trim(stream)); ok {
		trimmed, _ = format.DecodeNumber(r.Val)
	}
	return end, trimmed
}

// got holds one record that was read to what its sender did, and was told.
func (l *ledger) got(d *read, rec *s2.SequencedRecord) {
	seq, text := rec.SeqNum, string(rec.Body)
	if _, trimmed := l.bounds(d.stream); seq < d.next || seq > d.next && seq > trimmed {
		l.s.say(fmt.Sprintf("stream %d: a read came from %d to %d, and the records are trimmed below %d", d.stream, d.next, seq, trimmed))
	}
	d.next = seq + 1
	if c, ok := rec.Command(); ok {
		if c.Name != s2.Trim || !l.stream(d.stream).asked[c.First] {
			l.s.say(fmt.Sprintf("stream %d: at %d stands the command %+v, which nobody sent", d.stream, seq, c))
		}
		return
	}
	r := l.records[nameOf(text)]
	switch {
	case r == nil || r.stream != d.stream || r.size != len(text):
		l.s.say(fmt.Sprintf("stream %d: at %d stands %.60q, which nobody sent", d.stream, seq, text))
	case r.word == isNot:
		l.s.say(fmt.Sprintf("stream %d: at %d stands record %s, and its client was told that it is not in: %s", d.stream, seq, r.name, r.told))
	default:
		l.numbered(r, seq)
	}
}

// ended holds the end of a read to what there was to be read.
func (l *ledger) ended(d *read, err error) {
	want := d.floor
	if d.limit > 0 {
		want = min(want, d.from+d.limit)
	}
	end, trimmed := l.bounds(d.stream)
	switch {
	case err == nil && max(d.next, trimmed) < want && l.lives(d.stream): // what went meanwhile is owed to nobody
		l.s.say(fmt.Sprintf("stream %d: a read from %d, at most %d, ended at %d as if that were all, and there are records to %d (%d absorbed)", d.stream, d.from, d.limit, d.next, want, end))
	case isCode(err, s2.CodeLost):
		l.s.say(fmt.Sprintf("stream %d: a read at %d said that records are lost: %v", d.stream, d.next, err))
	case isCode(err, s2.CodeStreamNotFound) && l.lives(d.stream):
		l.s.say(fmt.Sprintf("stream %d: a read said that there is no such stream: %v", d.stream, err))
	}
}

// id is that of the stream with a name; 0: there is none.
func (l *ledger) id(name string) uint64 {
	r, ok := l.s.world.Meta.Lookup(keys.Name(basin, name))
	if !ok {
		return 0
	}
	n, _ := format.DecodeName(r.Val)
	return n.ID
}

// lives says whether a stream stands, and is not deleted.
func (l *ledger) lives(stream uint64) bool {
	r, ok := l.s.world.Meta.Lookup(keys.Stream(stream))
	x, err := format.DecodeStream(r.Val)
	return ok && err == nil && !x.Deleted
}

// asks notes what a client is about to ask for.
func (l *ledger) asks(a law.Ask) {
	l.tell(law.Change{Kind: law.Asked, Ask: a})
	l.stream(a.Stream).doomed = l.stream(a.Stream).doomed || a.Delete
	l.stream(a.Stream).asked[a.Trim] = true
}

func (l *ledger) tell(c law.Change) {
	l.judged = append(l.judged, c)
	l.s.judge.Apply(c)
}

// checkLives holds the metastore to the acknowledged creates and deletes.
func (l *ledger) checkLives() {
	for id, s := range l.streams {
		if lives := l.lives(id); s.deleted && lives || s.created && !s.doomed && !lives {
			l.s.say(fmt.Sprintf("stream %d exists: %v; its client was told otherwise", id, lives))
		}
	}
}

// trimmed notes that a trim was acknowledged. Its records go soon, and not at once.
func (l *ledger) trimmed(stream, to uint64) {
	s := l.stream(stream)
	s.trim = max(s.trim, to)
}

// checkTrims holds all trims to the world, once nothing is left to do.
func (l *ledger) checkTrims() {
	for id, s := range l.streams {
		if _, mark := l.bounds(id); mark < s.trim && l.lives(id) {
			l.s.say(fmt.Sprintf("stream %d was trimmed to %d, its client was told, and its watermark stays at %d", id, s.trim, mark))
		}
	}
}

// closes holds everything to what a last read of a stream brought, from its
// watermark to its end.
func (l *ledger) closes(d *read) {
	for _, r := range l.records {
		if r.stream != d.stream || r.word != isIn || r.known && (r.seq < d.from || r.seq < d.next) {
			continue // what was read was compared as it came
		}
		if r.known || d.from == 0 {
			l.s.say(fmt.Sprintf("stream %d: record %s (at %d: %v) was acknowledged, and a read from %d to %d has not found it", d.stream, r.name, r.seq, r.known, d.from, d.next))
		}
	}
}
