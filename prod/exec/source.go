package exec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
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

// cachedRange returns bytes of an object by way of the cache, like wholeObject.
func (d *Driver) cachedRange(ctx context.Context, o core.Obj, off, n int64) ([]byte, bool) {
	if b, ok := d.options.Cache.lookUpRange(o, off, n); ok {
		return b, true
	}
	if b, ok := d.wholeObject(ctx, o); ok {
		return cut(b, off, n)
	}
	return d.options.Cache.lookUpRange(o, off, n) // It may have reached the staging file meanwhile.
}

func isSettled(o core.Obj) bool { return strings.HasPrefix(o.Key, "data/") }

func isSlot(o core.Obj) bool {
	_, _, _, err := keys.ParseSlot(o.Key)
	return err == nil
}

// wholeObject returns the bytes of an object by way of the cache. It returns false if
// the object must be read directly.
func (d *Driver) wholeObject(ctx context.Context, o core.Obj) ([]byte, bool) {
	if b, ok := d.options.Cache.lookUp(o); ok {
		return b, true
	}
	if !d.options.Cache.mayFit(o) {
		return nil, false
	}
	return d.options.Cache.loadObject(ctx, o, func(f func()) { d.background.Go(f) }, func(reserve func(int64) bool) ([]byte, bool) {
		return d.fetchWholeObject(o, reserve)
	})
}

// fetchWholeObject reads an object for the cache, in one request that is not retried.
// When the request fails, the caller reads the bytes directly.
func (d *Driver) fetchWholeObject(o core.Obj, reserve func(int64) bool) ([]byte, bool) {
	store, ok := d.stores[o.Store]
	if !ok || d.options.Retired(o.Store) || store.fetches.enter(d.ctx) != nil {
		return nil, false
	}
	defer store.fetches.leave()
	if d.pause(d.ctx); store.requests.Wait(d.ctx, 1) != nil {
		return nil, false
	}
	// The answer tells the object's length. Until then the time of a small request holds.
	ctx, cancel := context.WithCancel(d.ctx)
	defer cancel()
	deadline := time.AfterFunc(d.serviceTime(), cancel)
	defer deadline.Stop()
	r, reply, err := store.Open(ctx, o.Key, 0, -1)
	store.requests.noteAnswer(reply.Outcome != core.Unknown, err)
	if reply.Outcome != core.OK {
		return nil, false
	}
	defer func() { _ = r.Close() }()
	if !reserve(reply.Size) {
		return nil, false
	}
	deadline.Reset(d.fetchTimeout(reply.Size))
	b := make([]byte, reply.Size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, false
	}
	return b, true
}

// stageObject begins to read an object into the cache, if the object fits.
func (d *Driver) stageObject(op *core.Op) {
	c, o := d.options.Cache, op.Obj()
	if c == nil || op.Len > c.maxObject || !c.mayFit(o) {
		return
	}
	if _, ok := c.lookUp(o); ok || c.staging.holds(o) {
		return
	}
	d.background.Go(func() { d.wholeObject(d.ctx, o) })
}

// stageSources begins to read the slots of a body of many small pieces, which no machine has staged:
// see plan.Output.TrustSpans. The body's reader would fetch one after the other.
func (d *Driver) stageSources(body []core.Piece) {
	c, dials := d.options.Cache, &d.options.Dials
	if c == nil || dials.ManySlots == 0 || len(body) < dials.ManySlots {
		return
	}
	runs := bodyReader{pieces: body}
	for i := 0; i < len(body); {
		p, run := &body[i], runs.runFrom(i)
		if p.Kind == core.Range && run.longest < plan.LargeChunk(dials) && !isSettled(p.From) && c.touch(p.From) == nil {
			op := core.Stage(p.From, 0)
			d.stageObject(&op)
		}
		i = max(run.end, i+1)
	}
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
	o := op.Obj()
	if b, ok := d.options.Cache.lookUp(o); ok && op.Off+op.Len <= int64(len(b)) {
		if b = b[op.Off : op.Off+op.Len : op.Off+op.Len]; checksum(b) == op.CRC {
			return append([]byte(nil), b...), nil
		}
		d.options.Cache.forget(o)
	}
	connection, err := store.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer connection.Return()
	if err := d.options.Bytes.Wait(ctx, op.Len); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, d.fetchTimeout(op.Len))
	defer cancel()
	s := d.readReplicas(ctx, []core.Obj{o}, op.Off, op.Len)
	defer func() { _ = s.Close() }()
	b := make([]byte, op.Len)
	if _, err := io.ReadFull(s, b); err != nil {
		return nil, err
	}
	if sum := checksum(b); sum != op.CRC {
		return nil, &sourceError{outcome: core.Damaged, place: o, err: fmt.Errorf("checksum %08x, not %08x", sum, op.CRC)}
	}
	return b, nil
}
