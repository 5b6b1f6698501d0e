package host

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/model"
	"nova/prod/s2"
)

// reading is a read, and what it has brought.
type reading struct {
	stream  uint64 // its id, once it has answered
	ask     s2.Read
	media   s2.Media
	began   time.Time
	ended   time.Time
	records []s2.SequencedRecord // of text: only bodies
	arrived []time.Time          // of each record
	tags    []uint64             // of each record
	tails   []s2.Position
	err     error

	mayBeLate func() bool // whether a fault excuses that a follower does not get each record soon
	metStop   func() bool // whether the star that the client has reached was stopping; set for single reads

	raw       bool       // bytes that are not UTF-8 are replaced
	resumed   bool       // by Last-Event-ID
	event     s2.EventID // that follows from the records
	oversized bool       // a batch was beyond the limits
	reached   uint64     // the furthest that its records and tails have shown the stream to be
	fell      error      // a tail was below that
}

// promptly is how soon a follower gets an acknowledged record while nothing is wrong.
const promptly = 2 * time.Second

func (d *reading) answer() answer {
	a := answer{what: fmt.Sprintf("a read of %s as %s", d.ask.Query().Encode(), d.media.ContentType()), judge: d.judge}
	a.shows = d.describe()
	if d.err == nil && d.needsARecord() { // It may show none, and lines do not show the tail.
		if a.implies = 1; d.ask.From == s2.FromSeqNum {
			a.implies += d.ask.Start
		}
	}
	for _, r := range d.records {
		if d.media != s2.Text {
			a.reaches = max(a.reaches, r.SeqNum+1)
			continue
		}
		var id int
		if _, err := fmt.Sscanf(string(r.Body), mark+"%d>", &id); err == nil {
			a.batches = append(a.batches, id)
		}
	}
	for _, tail := range d.tails {
		a.reaches = max(a.reaches, tail.SeqNum)
	}
	return a
}

// needsARecord reports whether the read is out of range if it begins at the tail.
func (d *reading) needsARecord() bool {
	bounded := d.isUnary() || d.ask.Count != nil || d.ask.Bytes != nil || d.ask.Until != nil
	return bounded && !d.resumed && (d.ask.Wait == nil || *d.ask.Wait == 0)
}

func (d *reading) isUnary() bool { return d.media == s2.JSON || d.media == s2.Protobuf }

// judgeTags requires that a read which asks for tags gets that of each batch with its first record, and that no read gets another.
func (d *reading) judgeTags(ref *reference) error {
	for i, tag := range d.tags {
		n, want := d.records[i].SeqNum, uint64(0)
		isKnown := d.ask.Tags && n < uint64(len(ref.sources))
		if isKnown && (n == 0 || ref.sources[n-1] != ref.sources[n]) {
			want = ref.sources[n].Tag
		}
		if tag != want && (!isKnown || !ref.sources[n].ofClient) {
			return fmt.Errorf("record %d has the tag %d instead of %d", n, tag, want)
		}
	}
	return nil
}

// judge requires a state of the model in which the read, begun there, brings what it has brought.
func (d *reading) judge(ref *reference, a answer) error {
	if d.oversized {
		return errors.New("a batch has over 1000 records, or over 1 MiB")
	}
	if err := cmp.Or(d.fell, d.judgeWait(), d.judgeTags(ref)); err != nil {
		return err
	}
	for _, tail := range d.tails {
		if err := ref.judgeTail(a.window, tail); err != nil {
			return err
		}
	}
	states, err := ref.states(a.window), errors.New("the model has no state for it")
	if len(states) == 0 {
		return err
	}
	gone, mayBeGone := ref.l.watermarks(ref.id, a.window)
	overdue, expired := d.expiry(ref, a.window)
	gone, mayBeGone = max(gone, overdue), max(mayBeGone, expired, states[len(states)-1].Trim)
	for _, state := range slices.Backward(states) {
		err = d.judgeFrom(ref, state, gone, mayBeGone)
		// Text has no sequence numbers, so an empty line also fits an earlier record that was trimmed.
		for trimmed := gone + 1; err != nil && d.media == s2.Text && trimmed <= mayBeGone; trimmed++ {
			err = d.judgeFrom(ref, state, trimmed, mayBeGone)
		}
		if err == nil {
			break
		}
	}
	return err
}

// judgeWait requires that a read which no bound has ended waits as long as it was asked to.
func (d *reading) judgeWait() error {
	full := d.ask.Count != nil && uint64(len(d.records)) == *d.ask.Count || d.isUnary() && len(d.records) > 0
	if d.err != nil || full || d.ask.Wait == nil || d.ask.Bytes != nil || d.ask.Until != nil {
		return nil
	}
	quiet := d.ended.Sub(d.began)
	early := quiet < *d.ask.Wait-10*time.Millisecond
	if early && d.isUnary() && quiet >= time.Second && d.metStop() { // That star waits only one more second.
		return nil
	}
	if len(d.arrived) > 0 {
		quiet = d.ended.Sub(d.arrived[len(d.arrived)-1])
	}
	if early || (quiet < *d.ask.Wait-10*time.Millisecond || quiet > *d.ask.Wait+promptly) && !d.mayBeLate() {
		return fmt.Errorf("it ends after %v without a record", quiet)
	}
	return nil
}

// expiry returns the end of the records that are too old for the read, and of those that it may
// hide. Too old is older than the policy, plus a twentieth and a second.
func (d *reading) expiry(ref *reference, w window) (overdue, expired uint64) {
	shortest, longest := ref.policies(w)
	for seq, b := range ref.sources {
		if !b.ackedAt.IsZero() && core.Ms(d.began.Sub(b.ackedAt).Milliseconds()) > longest+longest/20+1000 {
			overdue = uint64(seq) + 1
		}
		if expired == uint64(seq) && b.mayHaveExpired(shortest, d.ended) {
			expired++
		}
	}
	ref.l.faults.allows(blurredExpiry, overdue < expired)
	return overdue, expired
}

// policies returns the least and the greatest retention age that the stream has had in a window.
func (ref *reference) policies(w window) (shortest, longest core.Ms) {
	var ages []core.Ms
	for _, v := range ref.l.during(keys.Stream(ref.id), w) {
		if stream, err := format.DecodeStream(v.val); err == nil {
			ages = append(ages, cmp.Or(stream.MaxAge, forever))
		}
	}
	if len(ages) == 0 {
		return forever, forever
	}
	return slices.Min(ages), slices.Max(ages)
}

func (b *sentBatch) mayHaveExpired(age core.Ms, by time.Time) bool {
	return b.sentAt+age <= core.Ms(by.UnixMilli())+maxSkew
}

// forever is the policy of a stream that has none.
const forever core.Ms = 1 << 60

// shows reports whether a record is part of an answer in the read's form.
func (d *reading) shows(r *s2.SequencedRecord) bool {
	_, isCommand := r.Command()
	return !isCommand || d.media != s2.Text
}

// start returns where the read begins in a state, and whether that is beyond the tail.
func (d *reading) start(ref *reference, state model.State) (seq uint64, beyond bool) {
	switch d.ask.From {
	case s2.FromSeqNum:
		return min(d.ask.Start, state.Next), d.ask.Start > state.Next
	case s2.FromTimestamp:
		for seq < state.Next && ref.records[seq].Timestamp < d.ask.Start {
			seq++
		}
		return seq, d.ask.Start > state.Timestamp
	case s2.FromTail:
		seq = state.Next
		for left := d.ask.Start; left > 0 && seq > 0; {
			if seq--; d.shows(&ref.records[seq]) {
				left--
			}
		}
	}
	return seq, false
}

// judgeFrom compares the read with one that begins in a state. The records below gone were trimmed
// before it, and those below mayBeGone may have been trimmed by its end.
func (d *reading) judgeFrom(ref *reference, state model.State, gone, mayBeGone uint64) error {
	next, beyond := d.start(ref, state)
	if _, outOfRange := errors.AsType[*s2.OutOfRange](d.err); outOfRange {
		if beyond && !d.ask.Clamp || d.needsARecord() && (next == state.Next || mayBeGone >= state.Next) {
			return nil
		}
		return fmt.Errorf("it is out of range, and the model begins it at %d of %d", next, state.Next)
	}
	if d.err == nil && (beyond && !d.ask.Clamp || d.needsARecord() && next == state.Next) {
		return fmt.Errorf("it is served, and the model has it out of range at %d", state.Next)
	}
	var size uint64
	fits := func(count int, r *s2.SequencedRecord) bool {
		return (d.ask.Count == nil || uint64(count) < *d.ask.Count) &&
			(d.ask.Bytes == nil || size+uint64(meteredSize(r.Record)) <= *d.ask.Bytes) &&
			(d.ask.Until == nil || r.Timestamp < *d.ask.Until)
	}
	next = max(next, gone)
	for i := range d.records {
		got, end := &d.records[i], uint64(len(ref.records))
		for next < end && !d.same(got, &ref.records[next]) && (next < mayBeGone || !d.shows(&ref.records[next])) {
			next++
		}
		if next >= end || !d.same(got, &ref.records[next]) {
			return fmt.Errorf("its record %d is %v %.30q, which is not the model's at %d", i, got.Position, got.Body, next)
		}
		if !fits(i, &ref.records[next]) {
			return fmt.Errorf("record %d is beyond its bounds", next)
		}
		acked := ref.sources[next].ackedAt
		if !acked.IsZero() && d.arrived[i].Sub(acked) > promptly && d.arrived[i].Sub(d.began) > promptly && !d.mayBeLate() {
			return fmt.Errorf("record %d came %v after its acknowledgement", next, d.arrived[i].Sub(acked))
		}
		size += uint64(meteredSize(ref.records[next].Record))
		next++
	}
	if d.err != nil {
		return nil
	}
	owed := state.Next
	for _, tail := range d.tails {
		owed = max(owed, tail.SeqNum)
	}
	for ; next < owed; next++ {
		switch r := &ref.records[next]; {
		case !d.shows(r):
		case !fits(len(d.records), r):
			return nil
		case next < mayBeGone:
		case ref.l.faults.allows(shortRead, d.isUnary() && len(d.records) > 0 && len(d.tails) == 0):
			return nil
		default:
			return fmt.Errorf("it ends at %d as if that were all, and there are records to %d", next, owed)
		}
	}
	return nil
}

func (d *reading) same(got, want *s2.SequencedRecord) bool {
	if d.media == s2.Text {
		return d.shows(want) && bytes.Equal(got.Body, want.Body)
	}
	equal := func(got, want []byte) bool {
		return bytes.Equal(got, want) || d.raw && bytes.Equal(bytes.ReplaceAll(got, []byte("\ufffd"), nil), bytes.ToValidUTF8(want, nil))
	}
	sameHeader := func(a, b s2.Header) bool { return equal(a.Name, b.Name) && equal(a.Value, b.Value) }
	return got.Position == want.Position && equal(got.Body, want.Body) && slices.EqualFunc(got.Headers, want.Headers, sameHeader)
}
