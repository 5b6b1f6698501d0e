package pebble

import (
	"context"
	"fmt"

	"nova/core"
)

// A group takes no further request once it has so many requests, or bytes. Its first request waits for them all.
const groupRequests, groupBytes = 256, 1 << 20

// knownRows is how many rows the writer may know when a group begins. They take about a megabyte. Many rows are soon
// written again: the change log deletes its copies, and an absorb follows a claim.
const knownRows = 8192

// request is a transaction, or the end of a session's lease.
type request struct {
	ctx     context.Context
	txn     []core.Write
	session *Session // whose lease the leased puts get
	// endsLease replaces txn by the deletes of the session's rows.
	endsLease bool
	// beginsBackup ends the request's group, so that its revision gets a snapshot.
	beginsBackup bool
	answer       chan answer
}

type answer struct {
	reply core.Reply
	err   error
}

// submit waits until a request is committed. Once ctx has ended, the request may or may not take effect.
func (d *Database) submit(r *request) (core.Reply, error) {
	r.answer = make(chan answer, 1)
	select {
	case d.requests <- r:
	case <-r.ctx.Done():
		return unknown, r.ctx.Err()
	case <-d.closing:
		return unknown, errClosed
	}
	select {
	case a := <-r.answer:
		return a.reply, a.err
	case <-r.ctx.Done():
		return unknown, r.ctx.Err()
	}
}

// writer is the one goroutine that writes.
//
// For each group it
//  1. applies the waiting requests to a batch, each on top of those before it;
//  2. commits the batch with the new state, and waits for the sync;
//  3. publishes a snapshot, and the changed rows;
//  4. answers. A conflict waits as well, since it tells of the writes before it.
type writer struct {
	db      *Database
	state   state
	holders map[string]*Session // of the leased rows
	// known has the rows that were lately looked up or written, and always those of the present group. Nobody else
	// writes, and a failed commit ends the process, so an entry is never stale.
	known map[string]stored
}

func (d *Database) newWriter() (*writer, error) {
	s, err := d.readState()
	return &writer{db: d, state: s, holders: map[string]*Session{}}, err
}

func (w *writer) run() {
	for {
		select {
		case r := <-w.db.requests:
			w.commitGroup(r)
		case <-w.db.closing:
			return
		}
	}
}

func (w *writer) commitGroup(first *request) {
	d, g := w.db, w.newGroup()
	requests, answers := []*request{first}, []answer{g.apply(first)}
	for !requests[len(requests)-1].beginsBackup && len(requests) < groupRequests && g.batch.Len() < groupBytes {
		r := w.waiting()
		if r == nil {
			break
		}
		requests, answers = append(requests, r), append(answers, g.apply(r))
	}
	if g.seal() {
		d.commit(g.batch)
		d.views.publish(d.pebble.NewSnapshot(), w.state)
		d.feed.publish(g.changes)
	}
	_ = g.batch.Close() // It fails only if it is closed already.
	for i, r := range requests {
		if r.beginsBackup && answers[i].reply.Outcome == core.OK {
			d.views.keepForBackup()
		}
		r.answer <- answers[i]
	}
}

// waiting returns the next request, or nil if none waits.
func (w *writer) waiting() *request {
	select {
	case r := <-w.db.requests:
		return r
	default:
		return nil
	}
}

// must ends the process after an error that leaves a part of a transaction in the batch.
func (w *writer) must(err error) {
	if err != nil {
		w.db.exit(fmt.Errorf("add a write to a batch: %w", err))
	}
}
