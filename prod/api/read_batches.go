package api

import (
	"cmp"
	"context"
	"sync"
	"time"

	"nova/internal/sizes"
	"nova/prod/budget"
	"nova/prod/s2"
)

// A read catches up in passes, each of which is one Stream.Read. A pass holds fetched chunks, so it
// never waits for memory of answers, and waits for its client only while nobody wants the chunks.
// Otherwise the pass ends, and the next one fetches them again.

const (
	// gatherFor is after how long a read sends a batch that is not full. Clients take a long silence
	// for a star that has stopped, and would begin the read again and again.
	gatherFor = 2 * time.Second
	// slowWrite is how long a write may take before its pass ends for others.
	slowWrite = 50 * time.Millisecond
	// gatheredSize is what a record takes in a batch and in its answer, beside its headers and body.
	gatheredSize = 384
)

// catchUp sends records until the tail, which it returns, or until the read is complete.
func (d *reading) catchUp(ctx context.Context) (tail *s2.Position, err error) {
	need := int64(0)
	d.sentAt = time.Now()
	waits := d.ask.Follows() && (d.ask.Wait == nil || *d.ask.Wait > 0)
	for !d.complete() && !d.bounds.Done() {
		records, _ := d.bounds.Left()
		if d.perPass == 0 {
			records = min(records, d.tail-min(d.next, d.tail))
		}
		if err := d.memory.borrow(ctx, records, need); err != nil {
			return nil, err
		}
		tail, need, err = d.pass(ctx)
		if err != nil || tail != nil {
			d.perPass = 0
			return tail, err
		}
		if !waits && d.perPass > 0 && d.next >= d.tail { // A slow client might never reach a tail that moves.
			break
		}
	}
	return nil, nil
}

// pass reads on, and gives all memory back. If it has ended for lack of memory, it returns how much
// the next record needs.
func (d *reading) pass(ctx context.Context) (tail *s2.Position, need int64, err error) {
	defer d.memory.giveBack()
	records, bytes := d.bounds.Left()
	d.stream.Expect(min(records, cmp.Or(d.perPass, records)), bytes)
	var end passEnd
	var taken uint64
	next, tail, readErr := d.stream.Read(ctx, d.next, func(r s2.RawRecord) (ok bool) {
		if d.dataOnly {
			if _, isCommand := r.Command(); isCommand {
				d.next = r.SeqNum + 1
				return true
			}
		}
		if ok, end = d.gather(ctx, r); !ok {
			return false
		}
		taken++
		return taken != d.perPass && !d.bounds.Done()
	})
	need, keyErr, sendErr := end.need, end.keyErr, end.sendErr
	if taken == d.perPass {
		d.perPass *= 2
	} else if taken > 0 && tail == nil { // The pass was cut short.
		d.perPass = taken
	}
	if d.writing != nil {
		sendErr = d.sent(ctx, <-d.writing)
	}
	if d.single && keyErr != nil { // As in S2, the whole batch fails.
		return nil, 0, keyErr
	}
	readErr = cmp.Or(readErr, keyErr)
	if tail != nil && readErr == nil {
		d.next = max(d.next, next) // The last ones may have been trimmed.
	}
	if sendErr == nil && d.gathered > 0 { // The records before an error go out all the same.
		sendErr = d.sendLast(ctx, tail)
	}
	if sendErr != nil || d.complete() { // After a single batch, the client's next read meets the error.
		return tail, need, sendErr
	}
	return tail, need, readErr
}

// passEnd is why a pass has not taken a record.
type passEnd struct {
	need            int64 // the record's memory
	keyErr, sendErr error
}

// gather adds a record to the batch, after sending that if it is full or old. If the record is not
// added, the pass ends. Until the record has its memory, nothing is allocated for it.
func (d *reading) gather(ctx context.Context, r s2.RawRecord) (added bool, end passEnd) {
	end.need = int64(d.cost*r.MeteredSize() + gatheredSize) // Its plaintext is shorter.
	encrypted := d.encryption != nil
	for end.sendErr == nil && d.writing == nil {
		old := d.gathered > 0 && !d.single && time.Since(d.sentAt) >= gatherFor
		hasMemory := !old && d.memory.take(ctx, end.need)
		if hasMemory && encrypted {
			if ok, err := d.decrypt(&r); !ok {
				return false, passEnd{keyErr: err}
			}
			encrypted = false
		}
		switch {
		case hasMemory && d.bounds.Add(r):
			d.next, d.gathered = r.SeqNum+1, d.gathered+1
			return true, passEnd{}
		case d.gathered == 0 || d.single || d.bounds.Done():
			return false, end
		}
		end.sendErr = d.sendDuringPass(ctx)
	}
	return false, end
}

// sendDuringPass sends what is gathered. If the client is slow and others want the pass's chunks,
// it returns while d.writing goes on.
func (d *reading) sendDuringPass(ctx context.Context) error {
	batch, err := d.encode(ctx, nil)
	if err != nil {
		return err
	}
	written := make(chan error, 1)
	go func() { written <- d.send(batch) }()
	slow := time.After(slowWrite)
	var wanted <-chan struct{}
	for {
		select {
		case err := <-written:
			return d.sent(ctx, err)
		case <-slow:
			wanted = budget.Wanted(ctx)
		case <-wanted:
			d.writing = written
			return nil
		}
	}
}

// sendLast sends what is gathered at the end of a pass.
func (d *reading) sendLast(ctx context.Context, tail *s2.Position) error {
	batch, err := d.encode(ctx, tail)
	if err != nil {
		return err
	}
	return d.sent(ctx, d.send(batch))
}

// encode encodes what is gathered. The read keeps only the memory of the result while it waits for its client.
func (d *reading) encode(ctx context.Context, tail *s2.Position) ([]byte, error) {
	if err := lapsed(ctx); err != nil {
		return nil, err
	}
	b, last := d.bounds.Batch()
	b.Tail, d.gathered = tail, 0
	var room []byte
	if d.memory.used/int64(d.cost) >= int64(fullBatch()/2) {
		room = *fullBatches.Get().(*[]byte)
	}
	batch, err := d.out.encode(room, &b, last)
	if cap(batch) != fullBatch() { // It is compressed, or too long.
		returnRoom(room)
	}
	d.memory.loan.Resize(int64(cap(batch)))
	budget.AwaitsStore(ctx, false)
	return batch, err
}

// fullBatch is room for the largest batch in most encodings.
func fullBatch() int { return sizes.Limit(3<<19, 6<<10) }

// fullBatches spares a long read the first touch of new memory, which costs more than its encoding.
var fullBatches = sync.Pool{New: func() any { return new(make([]byte, 0, fullBatch())) }}

// send sends a batch, and gives its room back. After an error HTTP/2 may still be reading that.
func (d *reading) send(batch []byte) error {
	err := d.out.send(batch)
	if err == nil {
		returnRoom(batch)
	}
	return err
}

func returnRoom(room []byte) {
	if cap(room) == fullBatch() {
		fullBatches.Put(new(room[:0]))
	}
}

// sent takes the result of a batch's write.
func (d *reading) sent(ctx context.Context, err error) error {
	budget.AwaitsStore(ctx, true)
	d.memory.giveBack()
	d.writing, d.sentAt = nil, time.Now()
	if err == nil && !d.complete() && d.h.Ending.Err() != nil {
		err = errClosing
	}
	return err
}
