package driver

import (
	"slices"

	"nova/core"
)

const (
	// runsAhead is how many ranged reads a body has open beside the one that it is reading.
	runsAhead = 16
	// connectionBuffer is about the most that a connection receives of an answer that nobody reads.
	connectionBuffer = 4 << 20
)

// pieceRun is the Range pieces [first, end) of a body, which lie one after the other in one object.
type pieceRun struct {
	first, end int
	bytes      int64
	longest    int64 // of its pieces
}

// runFrom returns the longest run that begins with a Range piece.
func (a *bodyReader) runFrom(piece int) pieceRun {
	first, run := &a.pieces[piece], pieceRun{first: piece, end: piece}
	for ; run.end < len(a.pieces); run.end++ {
		p := &a.pieces[run.end]
		if p.Kind != core.Range || p.From != first.From || p.Off != first.Off+run.bytes || len(p.Also) != len(first.Also) {
			break
		}
		if len(a.damage) > 0 && !slices.Equal(a.undamagedPlaces(run.end), a.undamagedPlaces(piece)) {
			break
		}
		run.bytes, run.longest = run.bytes+p.Len, max(run.longest, p.Len)
	}
	return run
}

// aheadRead is a ranged read whose request is sent before the body has reached its run. The answer waits in
// its connection, so the bytes need no further copy. The cache gives up as much memory meanwhile.
type aheadRead struct {
	run      pieceRun
	reserved int64
	reader   *replicaReader
	opened   chan error
}

// readAhead sends the requests of the next ranged reads, from a piece on. Without room in the cache it sends
// none, and each is sent when the body reaches it.
func (a *bodyReader) readAhead(from int) {
	cache := a.driver.options.Cache
	a.nextAhead = max(a.nextAhead, from)
	for cache != nil && len(a.ahead) < runsAhead && a.nextAhead < len(a.pieces) && a.ctx.Err() == nil {
		p := &a.pieces[a.nextAhead]
		if p.Kind != core.Range || p.Len == 0 {
			a.nextAhead++
			continue
		}
		run, places := a.runFrom(a.nextAhead), a.undamagedPlaces(a.nextAhead)
		if len(places) > 0 && !cache.holds(p) {
			n := min(run.bytes, connectionBuffer)
			if !cache.aheadShare.TryAcquire(n) {
				return
			}
			cache.reserve(n)
			r := aheadRead{run, n, a.readRun(run, places), make(chan error, 1)}
			go func() { r.opened <- r.reader.openAnyReplica() }()
			a.ahead = append(a.ahead, r)
		}
		a.nextAhead = run.end
	}
}

// takeAhead waits for the answer to the first read that was sent ahead. The caller closes its reader.
func (a *bodyReader) takeAhead() (aheadRead, error) {
	r, cache := a.ahead[0], a.driver.options.Cache
	a.ahead = a.ahead[1:]
	defer cache.release(cache.aheadShare, r.reserved, smallRange{})
	return r, <-r.opened
}

// beginDirectRead makes a ranged read the source of a run. The body yields to appends once for every
// eight of them: with a pause for each, a long upload would run out of time.
func (a *bodyReader) beginDirectRead(run pieceRun, r *replicaReader) {
	a.directRead, a.directEnd, a.reader = r, run.end, r
	if a.body.buffered { // No request waits for it, so each read has its own time.
		a.deadline.Reset(a.driver.fetchTimeout(run.bytes))
	}
	a.directReads++
	if a.directReads%8 == 0 {
		a.driver.pause(a.ctx)
	}
	a.readAhead(run.end)
}

// readRun returns the reader of a run. If the body has not paid for so many bytes, because the cache has lost
// some or the body is read again, later fetches wait for them.
func (a *bodyReader) readRun(run pieceRun, places []core.Obj) *replicaReader {
	a.driver.bytes.takeAtOnce(min(run.bytes, -a.body.credit.Add(-run.bytes)))
	return a.driver.readReplicas(a.ctx, places, a.pieces[run.first].Off, run.bytes)
}
