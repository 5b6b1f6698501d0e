package driver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"nova/core"
	"nova/core/keys"
)

// sourceError says why the bytes of an effect could not be read. The effect is answered
// with its outcome.
type sourceError struct {
	outcome core.Outcome // Absent: every place has answered that there is no such object
	place   core.Obj     // with OutOfRange and Damaged: the object
	piece   int          // of a body: the index of the piece
	err     error
}

func (e *sourceError) Error() string { return e.err.Error() }
func (e *sourceError) Unwrap() error { return e.err }

// replicaReader reads the bytes [offset, offset+remaining) of an object that stands at
// one or more places. When a place fails, or a connection breaks, the next place
// continues at the same offset: replicas are alike, and the caller checks the bytes.
type replicaReader struct {
	driver       *Driver
	ctx          context.Context
	places       []core.Obj
	current      int // index of the place that is read
	offset       int64
	remaining    int64
	reader       io.ReadCloser
	absentPlaces map[core.Obj]bool // have answered that there is no such object
	failures     int               // since the last byte that was read
	lastErr      error
}

func (d *Driver) readReplicas(ctx context.Context, places []core.Obj, offset, n int64) *replicaReader {
	return &replicaReader{driver: d, ctx: ctx, places: places, offset: offset, remaining: n}
}

// Read fails with a *sourceError.
func (r *replicaReader) Read(p []byte) (int, error) {
	for {
		if r.remaining == 0 {
			return 0, io.EOF
		}
		if r.reader == nil {
			if err := r.openAnyReplica(); err != nil {
				return 0, err
			}
		}
		n, err := r.reader.Read(p[:min(int64(len(p)), r.remaining)])
		if n > 0 {
			r.offset, r.remaining, r.failures = r.offset+int64(n), r.remaining-int64(n), 0
			return n, nil // the next read returns the error again
		}
		if err != nil {
			_ = r.Close()
			r.tryNextPlace(fmt.Errorf("read %s/%s at %d: %w", r.places[r.current].Store, r.places[r.current].Key, r.offset, err))
		}
	}
}

// Close drops the connection. The next Read opens another.
func (r *replicaReader) Close() error {
	if r.reader != nil {
		_ = r.reader.Close()
		r.reader = nil
	}
	return nil
}

// tryNextPlace notes a failure and turns to the next place.
func (r *replicaReader) tryNextPlace(err error) {
	r.lastErr = err
	r.failures++
	r.current = (r.current + 1) % len(r.places)
}

// openAnyReplica finds a place that has the bytes. Each place is tried Tries times, or once if it
// answers that it does not have the object.
func (r *replicaReader) openAnyReplica() error {
	for {
		if len(r.absentPlaces) == len(r.places) {
			return &sourceError{outcome: core.Absent, err: fmt.Errorf("%s/%s is in none of its %d places", r.places[0].Store, r.places[0].Key, len(r.places))}
		}
		if r.failures >= r.driver.options.Tries*len(r.places) {
			return &sourceError{outcome: core.Unknown, err: fmt.Errorf("give up after %d tries: %w", r.failures, r.lastErr)}
		}
		o := r.places[r.current]
		if r.absentPlaces[o] {
			r.current = (r.current + 1) % len(r.places)
			r.failures++
			continue
		}
		if n := r.failures / len(r.places); n > 0 && sleepAbout(r.ctx, r.driver.options.Backoff<<(n-1)) != nil {
			return &sourceError{outcome: core.Unknown, err: r.ctx.Err()}
		}
		done, err := r.openPlace(o)
		if done || err != nil {
			return err
		}
	}
}

// openPlace tries one place. An error ends the search for all places.
func (r *replicaReader) openPlace(o core.Obj) (opened bool, _ error) {
	store, ok := r.driver.stores[o.Store]
	if !ok || r.driver.options.Retired(o.Store) {
		r.tryNextPlace(fmt.Errorf("the process has no store %s", o.Store))
		return false, nil
	}
	if err := store.requests.Wait(r.ctx, 1); err != nil {
		return false, &sourceError{outcome: core.Unknown, err: err}
	}
	bytes, reply, err := store.Open(r.ctx, o.Key, r.offset, r.remaining)
	store.requests.noteAnswer(reply.Outcome != core.Unknown, err)
	switch {
	case reply.Outcome == core.OK && reply.Size >= r.offset+r.remaining:
		r.reader = bytes
		return true, nil
	case reply.Outcome == core.OK:
		_ = bytes.Close()
		return false, &sourceError{outcome: core.Damaged, place: o, err: fmt.Errorf("%s/%s ends at %d, before byte %d", o.Store, o.Key, reply.Size, r.offset+r.remaining)}
	case reply.Outcome == core.OutOfRange:
		return false, &sourceError{outcome: core.OutOfRange, place: o, err: fmt.Errorf("%s/%s ends before byte %d", o.Store, o.Key, r.offset)}
	case reply.Outcome == core.Absent:
		if r.absentPlaces == nil {
			r.absentPlaces = map[core.Obj]bool{}
		}
		r.absentPlaces[o] = true
	case err == nil:
		err = errors.New(reply.Outcome.String())
	}
	r.tryNextPlace(fmt.Errorf("open %s/%s: %w", o.Store, o.Key, err))
	return false, nil
}

// readFull reads bytes of one object, within the time of a fetch.
func (d *Driver) readFull(ctx context.Context, o core.Obj, off int64, into []byte) error {
	ctx, cancel := context.WithTimeout(ctx, d.fetchTimeout(int64(len(into))))
	defer cancel()
	r := d.readReplicas(ctx, []core.Obj{o}, off, int64(len(into)))
	defer func() { _ = r.Close() }()
	_, err := io.ReadFull(r, into)
	return err
}

func isSettled(o core.Obj) bool { return strings.HasPrefix(o.Key, "data/") }

func isSlot(o core.Obj) bool {
	_, _, _, err := keys.ParseSlot(o.Key)
	return err == nil
}

// fetchToSink reads bytes and hands them to a sink when all have come and their checksum is
// right.
func (d *Driver) fetchToSink(ctx context.Context, op *core.Op) core.Reply {
	if d.options.Sinks == nil {
		d.log.warn("the process serves no reads: it has no sinks", op, core.Reply{Outcome: core.Refused}, nil)
		return core.Reply{Outcome: core.Refused}
	}
	store, ok := d.stores[op.Store]
	if !ok {
		return d.refuseMissingStore(op)
	}
	b, err := d.fetchBytes(ctx, store, op)
	reply := core.Reply{Size: op.Len}
	var se *sourceError
	if errors.As(err, &se) {
		reply = core.Reply{Outcome: se.outcome}
	} else if err != nil {
		reply = unknown
	} else if err = d.options.Sinks.Put(int(op.Num), b); err != nil {
		reply = core.Reply{Outcome: core.Refused}
	}
	d.log.logReply(op, reply, err)
	return reply
}

// fetchBytes reads the bytes of a fetch, from the cache or from the store, and checks
// their checksum.
func (d *Driver) fetchBytes(ctx context.Context, store *boundedStore, op *core.Op) ([]byte, error) {
	if b, ok := d.readLocally(op); ok {
		return b, nil
	}
	o := op.Obj()
	if b, ok := d.options.Cache.read(o, unknownStream, op.Off, op.Len); ok {
		if checksum(b) == op.CRC {
			return append([]byte(nil), b...), nil
		}
		d.options.Cache.forget(o)
	}
	connection, err := store.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer connection.Return()
	if err := d.bytes.wait(ctx, op.Len); err != nil {
		return nil, err
	}
	b := make([]byte, op.Len)
	if err := d.readFull(ctx, o, op.Off, b); err != nil {
		return nil, err
	}
	if sum := checksum(b); sum != op.CRC {
		return nil, &sourceError{outcome: core.Damaged, place: o, err: fmt.Errorf("checksum %08x, not %08x", sum, op.CRC)}
	}
	return b, nil
}
