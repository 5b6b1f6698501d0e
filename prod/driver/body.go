package driver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/internal/sizes"
)

// bodyReader reads the pieces of a body one after the other. Each piece is checked
// against its checksum before its last byte is handed on. So a body with a wrong piece
// ends early, and the store drops the body, because the announced length is missing.
//
// An HTTP transport may go on reading for a moment after its request has ended, hence
// the lock.
type bodyReader struct {
	driver   *Driver
	ctx      context.Context
	cancel   context.CancelFunc
	deadline *time.Timer // calls cancel
	body     *preparedBody
	pieces   []core.Piece
	damage   bodyDamage

	mu      sync.Mutex
	readErr *sourceError

	current    int       // index of the piece that is read
	reader     io.Reader // the bytes of that piece
	remaining  int64     // how many of them are not read yet
	sum        uint32
	sumKnown   bool           // sum already covers all bytes of the piece
	place      core.Obj       // of a Range piece: the object that is read
	directRead *replicaReader // reads the pieces up to directEnd with one request, or nil
	directEnd  int

	directReads int         // so far
	ahead       []aheadRead // of pieces behind the current one, ascending
	nextAhead   int         // the first piece that readAhead has not passed
}

// bodyDamage has, for each place that gave wrong bytes, the indices of those pieces. Its other
// pieces may be the only intact ones, so it is still read, but last.
type bodyDamage map[core.Obj][]int

// Read fails with a *sourceError; failure returns the same error.
func (a *bodyReader) Read(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	for a.readErr == nil {
		if a.reader == nil {
			if a.current == len(a.pieces) {
				return 0, io.EOF
			}
			a.beginPiece()
			continue
		}
		if a.remaining == 0 {
			a.endPiece()
			continue
		}
		n, err := a.reader.Read(p[:min(int64(len(p)), a.remaining)])
		if !a.sumKnown {
			a.sum = crc32.Update(a.sum, castagnoli, p[:n])
		}
		if a.remaining -= int64(n); a.remaining == 0 {
			a.endPiece() // checks the piece before its last byte is handed on
			err = nil
		}
		if err != nil {
			a.noteFailure(err)
		}
		if a.readErr == nil && n > 0 {
			return n, nil
		}
	}
	return 0, a.readErr
}

// beginPiece opens the next piece.
func (a *bodyReader) beginPiece() {
	p := &a.pieces[a.current]
	a.remaining, a.sum, a.sumKnown = p.Size(), 0, false
	switch p.Kind {
	case core.Literal:
		a.reader = strings.NewReader(p.Bytes)
	case core.Blob:
		b, ok := []byte(nil), false
		if a.driver.options.Blobs != nil {
			b, ok = a.driver.options.Blobs.Blob(p.Blob)
		}
		if !ok || p.Off < 0 || p.Len < 0 || p.Off+p.Len > int64(len(b)) {
			a.readErr = &sourceError{outcome: core.Refused, err: fmt.Errorf("blob %d has no bytes %d+%d: the blob is shorter, or the process has dropped it", p.Blob, p.Off, p.Len)}
			return
		}
		a.reader = bytes.NewReader(b[p.Off : p.Off+p.Len])
	case core.Range:
		a.openRange(p)
	default:
		a.readErr = &sourceError{outcome: core.Refused, err: fmt.Errorf("piece %d is of unknown kind %d", a.current, p.Kind)}
	}
}

// openRange finds the bytes of a Range piece: in a direct read that has begun already,
// in the cache, or by a new direct read of this piece and the pieces that touch it.
func (a *bodyReader) openRange(p *core.Piece) {
	if a.directRead != nil && a.current < a.directEnd {
		a.reader, a.place = a.directRead, a.directRead.places[a.directRead.current]
		return
	}
	if len(a.ahead) > 0 && a.ahead[0].run.first == a.current {
		if r, err := a.takeAhead(); err != nil {
			a.noteFailure(err)
		} else {
			a.beginDirectRead(r.run, r.reader)
		}
		return
	}
	places := a.undamagedPlaces(a.current)
	if len(places) == 0 {
		a.readErr = &sourceError{outcome: core.Damaged, place: p.From, err: fmt.Errorf("every place of %s/%s is damaged", p.From.Store, p.From.Key)}
		return
	}
	for _, o := range places {
		if b, ok := a.driver.options.Cache.read(o, p.Stream, p.Off, p.Len); ok && !p.NoCRC {
			if checksum(b) == p.CRC {
				a.reader, a.place, a.sum, a.sumKnown = bytes.NewReader(b), o, p.CRC, true
				return
			}
			a.driver.options.Cache.forget(o) // only a fresh read may call the object damaged
		}
	}
	run := a.runFrom(a.current)
	a.beginDirectRead(run, a.readRun(run, places))
}

// undamagedPlaces returns the places of a Range piece whose bytes were not found damaged.
func (a *bodyReader) undamagedPlaces(piece int) []core.Obj {
	p := &a.pieces[piece]
	places := slices.DeleteFunc(append([]core.Obj{p.From}, p.Also...), func(o core.Obj) bool { return slices.Contains(a.damage[o], piece) })
	slices.SortStableFunc(places, func(x, y core.Obj) int { return len(a.damage[x]) - len(a.damage[y]) })
	return places
}

// endPiece checks the current piece and turns to the next.
func (a *bodyReader) endPiece() {
	p := &a.pieces[a.current]
	if p.Kind == core.Range && a.directRead != nil && a.reader == a.directRead {
		a.place = a.directRead.places[a.directRead.current] // the read may have gone on at another place
	}
	if p.Kind != core.Literal && !p.NoCRC && p.CRC != a.sum {
		a.readErr = &sourceError{outcome: core.Damaged, place: a.place,
			err: fmt.Errorf("bytes %d+%d of %s/%s have checksum %08x, not %08x", p.Off, p.Len, a.place.Store, a.place.Key, a.sum, p.CRC)}
		return
	}
	a.current, a.reader = a.current+1, nil
	if a.directRead != nil && a.current >= a.directEnd {
		_ = a.directRead.Close()
		a.directRead = nil
	}
}

// noteFailure notes why the body cannot be read.
func (a *bodyReader) noteFailure(err error) {
	if !errors.As(err, &a.readErr) {
		a.readErr = &sourceError{outcome: core.Unknown, err: err}
	}
	if a.readErr.outcome == core.OutOfRange { // the object is not what its footer says
		a.readErr.outcome = core.Damaged
	}
	if p := &a.pieces[a.current]; a.readErr.outcome == core.Absent && len(a.undamagedPlaces(a.current)) <= len(p.Also) {
		a.readErr.outcome = core.Damaged // at some places, and absent at the others
	}
}

// failure returns why the body could not be read, or nil.
func (a *bodyReader) failure() *sourceError {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.readErr != nil {
		a.readErr.piece = a.current
	}
	return a.readErr
}

// Close ends the direct reads that have begun.
func (a *bodyReader) Close() error {
	a.cancel()
	a.deadline.Stop()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.directRead != nil {
		_ = a.directRead.Close()
	}
	for len(a.ahead) > 0 {
		r, _ := a.takeAhead() // Nobody needs its bytes.
		_ = r.reader.Close()
	}
	return nil
}

// bodySum returns the checksum of a body, if the checksum of every piece is known.
func bodySum(body []core.Piece) (sum uint32, ok bool) {
	for i := range body {
		p := &body[i]
		switch {
		case p.Kind == core.Literal:
			sum = combineChecksums(sum, checksum([]byte(p.Bytes)), p.Size())
		case !p.NoCRC || p.Len == 0:
			sum = combineChecksums(sum, p.CRC, p.Len)
		default:
			return 0, false
		}
	}
	return sum, true
}

// sendBody performs a Create or an UploadPart: it reads the pieces of the body and sends
// them once. When a piece is damaged at one place and stands at others too, sendBody
// begins again without the damaged place; the store has dropped the incomplete body.
func (d *Driver) sendBody(ctx context.Context, op *core.Op) core.Reply {
	s, ok := d.stores[op.Store]
	if !ok {
		return d.refuseMissingStore(op)
	}
	if isRewrite(op) {
		return d.sendRewrite(ctx, s, op)
	}
	if s.writes.enter(ctx) != nil {
		return unknown
	}
	defer s.writes.leave()
	body := &preparedBody{buffered: d.isBuffered(op, 0), bytes: d.intactBlobs(op.Body)}
	reply := d.sendIntact(ctx, s, op, body)
	if reply.Outcome == core.OK {
		d.copyLocally(op, body.bytes)
	}
	return reply
}

// intactBlobs returns the pieces of a slot of long chunks, which need no further copy. It leaves any other body,
// and every failure, to bodyReader. A transport may read them after it has returned, so blobs are never reused.
func (d *Driver) intactBlobs(body []core.Piece) (parts net.Buffers) {
	if d.options.Blobs == nil || core.BodySize(body) <= int64(len(body))*sizes.Limit[int64](32<<10, 4) {
		return nil
	}
	for i := range body {
		p := &body[i]
		b, _ := d.options.Blobs.Blob(p.Blob)
		if p.Kind == core.Literal {
			b = []byte(p.Bytes)
		} else if p.Kind != core.Blob || p.Off != 0 || int64(len(b)) != p.Len || checksum(b) != p.CRC {
			return nil
		}
		parts = append(parts, b)
	}
	return parts
}

// sendIntact sends a body, from the places at which its pieces are intact.
func (d *Driver) sendIntact(ctx context.Context, s *boundedStore, op *core.Op, prepared *preparedBody) core.Reply {
	damaged := bodyDamage{}
	for {
		reply, failed := d.trySendBody(ctx, s, op, prepared, damaged)
		if failed == nil {
			return reply
		}
		if failed.outcome == core.Damaged && !slices.Contains(damaged[failed.place], failed.piece) && hasReplica(op.Body, failed.place) {
			damaged[failed.place] = append(damaged[failed.place], failed.piece)
			continue
		}
		// After a timeout, the retry needs what has been fetched. But a cached footer would keep it from
		// turning to another replica.
		d.forgetSources(slices.DeleteFunc(slices.Clone(op.Body), func(p core.Piece) bool {
			return failed.outcome == core.Unknown && (len(p.Also) == 0 || d.options.Cache.holds(&p))
		}))
		switch failed.outcome {
		case core.Absent:
			reply = core.Reply{Outcome: core.Refused, Val: SourceAbsent}
		case core.Unknown:
			reply = core.Reply{Outcome: core.Refused, Val: SourceUnavailable}
		default:
			reply = core.Reply{Outcome: failed.outcome}
		}
		d.log.logReply(op, reply, failed)
		return reply
	}
}

// hasReplica reports whether a piece that stands at o stands at another place too.
func hasReplica(body []core.Piece, o core.Obj) bool {
	return slices.ContainsFunc(body, func(p core.Piece) bool { return len(p.Also) > 0 && (p.From == o || slices.Contains(p.Also, o)) })
}

// trySendBody sends a body without the damaged places. It fails if the body could not
// be read; then the store has no object.
func (d *Driver) trySendBody(ctx context.Context, s *boundedStore, op *core.Op, prepared *preparedBody, damaged bodyDamage) (core.Reply, *sourceError) {
	var last *bodyReader
	body := &Body{N: core.BodySize(op.Body), Open: func() io.ReadCloser {
		last = &bodyReader{driver: d, body: prepared, pieces: op.Body, damage: maps.Clone(damaged)}
		last.ctx, last.cancel = context.WithCancel(ctx)
		last.deadline = time.AfterFunc(d.serviceTime(), last.cancel)
		return last
	}}
	if prepared.buffered && prepared.bytes == nil {
		b := make([]byte, body.N)
		_, err := io.ReadFull(body.Open(), b)
		_ = last.Close()
		if err != nil {
			return core.Reply{}, last.failure()
		}
		prepared.bytes = net.Buffers{b}
	}
	// Announce the checksum that the pieces must have, not the one of the buffer: the
	// store then refuses bytes that have changed in memory.
	body.CRC, body.HasCRC = bodySum(op.Body)
	if parts := prepared.bytes; len(parts) == 1 {
		body.Open = func() io.ReadCloser { return io.NopCloser(bytes.NewReader(parts[0])) }
		if !body.HasCRC {
			body.CRC, body.HasCRC = checksum(parts[0]), true
		}
	} else if parts != nil {
		body.Open = func() io.ReadCloser { return io.NopCloser(new(slices.Clone(parts))) }
	}
	prepared.sentAt = time.Now()
	reply := d.sendOnce(ctx, s, op, body)
	if last != nil && reply.Outcome == core.Unknown {
		return reply, last.failure()
	}
	return reply, nil
}
