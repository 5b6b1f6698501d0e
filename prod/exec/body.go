package exec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"nova/core"
)

// bodyReader reads the pieces of a body one after the other. Each piece is checked
// against its checksum before its last byte is handed on. So a body with a wrong piece
// ends early, and the store drops the body, because the announced length is missing.
//
// An HTTP transport may go on reading for a moment after its request has ended, hence
// the lock.
type bodyReader struct {
	driver *Driver
	ctx    context.Context
	cancel context.CancelFunc
	pieces []core.Piece
	damage bodyDamage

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
	run := a.runFrom(a.current)
	for _, o := range places {
		if !a.usesCache(run, o) {
			continue
		}
		if b, ok := a.driver.cachedRange(a.ctx, o, p.Off, p.Len); ok {
			if checksum(b) == p.CRC {
				a.reader, a.place, a.sum, a.sumKnown = bytes.NewReader(b), o, p.CRC, true
				return
			}
			a.driver.options.Cache.forget(o) // only a fresh read may call the object damaged
		}
	}
	a.beginDirectRead(run, a.driver.readReplicas(a.ctx, places, p.Off, run.bytes))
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

// transitBytes returns how many bytes of a body are read from a store.
func transitBytes(body []core.Piece) (n int64) {
	for i := range body {
		if body[i].Kind == core.Range {
			n += body[i].Len
		}
	}
	return n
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
	g, transit := s.writes, transitBytes(op.Body)
	if transit > 0 {
		g = s.rewrites
	}
	if g.enter(ctx) != nil {
		return unknown
	}
	defer g.leave()
	if transit > 0 {
		if refusal, paid := d.payForWrite(ctx, op, d.options.Bytes, transit); !paid {
			return refusal
		}
		d.stageSources(op.Body)
		return d.sendRewrite(ctx, s, op)
	}
	return d.sendIntact(ctx, s, op)
}

// sendIntact sends a body, from the places at which its pieces are intact.
func (d *Driver) sendIntact(ctx context.Context, s *boundedStore, op *core.Op) core.Reply {
	damaged := bodyDamage{}
	for {
		reply, failed := d.trySendBody(ctx, s, op, damaged)
		if failed == nil {
			return reply
		}
		if failed.outcome == core.Damaged && !slices.Contains(damaged[failed.place], failed.piece) && hasReplica(op.Body, failed.place) {
			damaged[failed.place] = append(damaged[failed.place], failed.piece)
			continue
		}
		d.forgetSources(op.Body)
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
	for i := range body {
		p := &body[i]
		if p.Kind != core.Range || len(p.Also) == 0 {
			continue
		}
		for _, q := range append([]core.Obj{p.From}, p.Also...) {
			if q == o {
				return true
			}
		}
	}
	return false
}

// trySendBody sends a body without the damaged places. It fails if the body could not
// be read; then the store has no object.
func (d *Driver) trySendBody(ctx context.Context, s *boundedStore, op *core.Op, damaged bodyDamage) (core.Reply, *sourceError) {
	n := core.BodySize(op.Body)
	var last *bodyReader
	open := func() *bodyReader {
		actx, cancel := context.WithTimeout(ctx, d.serviceTime())
		last = &bodyReader{driver: d, ctx: actx, cancel: cancel, pieces: op.Body, damage: maps.Clone(damaged)}
		return last
	}
	body := &Body{N: n}
	buffered := n <= d.options.Buffer || isRepeatable(op)
	if buffered {
		b := make([]byte, n)
		a := open()
		_, err := io.ReadFull(a, b)
		_ = a.Close()
		if err != nil {
			return core.Reply{}, a.failure()
		}
		// Announce the checksum that the pieces must have, not the one of the buffer: the
		// store then refuses bytes that have changed in memory.
		if body.CRC, body.HasCRC = bodySum(op.Body); !body.HasCRC {
			body.CRC, body.HasCRC = checksum(b), true
		}
		body.Open = func() io.ReadCloser { return io.NopCloser(bytes.NewReader(b)) }
	} else {
		body.CRC, body.HasCRC = bodySum(op.Body)
		body.Open = func() io.ReadCloser { return open() }
	}
	reply := d.sendOnce(ctx, s, op, body)
	if !buffered && last != nil && reply.Outcome == core.Unknown {
		return reply, last.failure()
	}
	return reply, nil
}
