package exec

import (
	"slices"

	"nova/core"
	"nova/core/plan"
)

const (
	// runsAhead is how many ranged reads a body has open beside the one that it is reading.
	runsAhead = 8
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

// usesCache reports whether the first piece of a run is read from one of its places by way of the cache.
// A settled object has one reader, and would only push slots out of the cache. Cached bytes must have a
// checksum: otherwise damage would stay in the cache, and spoil every try.
func (a *bodyReader) usesCache(run pieceRun, o core.Obj) bool {
	options := &a.driver.options
	small := run.longest < plan.LargeChunk(&options.Dials) && !isSettled(o)
	return !a.pieces[run.first].NoCRC && options.Cache.mayFit(o) && (small || options.Cache.hasWhole(o))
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
	options := &a.driver.options
	a.nextAhead = max(a.nextAhead, from)
	for len(a.ahead) < runsAhead && a.nextAhead < len(a.pieces) && a.ctx.Err() == nil {
		p := &a.pieces[a.nextAhead]
		if p.Kind != core.Range || p.Len == 0 {
			a.nextAhead++
			continue
		}
		run, places := a.runFrom(a.nextAhead), a.undamagedPlaces(a.nextAhead)
		if len(places) > 0 && !slices.ContainsFunc(places, func(o core.Obj) bool { return a.usesCache(run, o) }) {
			n := min(run.bytes, connectionBuffer)
			if !options.Cache.reserveAhead(n) {
				return
			}
			r := aheadRead{run, n, a.driver.readReplicas(a.ctx, places, p.Off, run.bytes), make(chan error, 1)}
			go func() { r.opened <- r.reader.openAnyReplica() }()
			a.ahead = append(a.ahead, r)
		}
		a.nextAhead = run.end
	}
}

// takeAhead waits for the answer to the first read that was sent ahead. The caller closes its reader.
func (a *bodyReader) takeAhead() (aheadRead, error) {
	r := a.ahead[0]
	a.ahead = a.ahead[1:]
	defer a.driver.options.Cache.releaseAhead(r.reserved)
	return r, <-r.opened
}

// beginDirectRead makes a ranged read the source of a run. The body yields to appends once for every
// runsAhead of them: with a pause for each, a long upload would run out of time.
func (a *bodyReader) beginDirectRead(run pieceRun, r *replicaReader) {
	a.directRead, a.directEnd, a.reader = r, run.end, r
	a.directReads++
	if a.directReads%runsAhead == 0 {
		a.driver.pause(a.ctx)
	}
	a.readAhead(run.end)
}

// reserveAhead takes memory for a read that is sent ahead, or reports false. All of them together get a
// quarter of the cache.
func (c *Cache) reserveAhead(n int64) bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.aheadBytes+n > c.maxBytes/4 || !c.makeRoomFor(n) {
		return false
	}
	c.aheadBytes, c.usedBytes = c.aheadBytes+n, c.usedBytes+n
	return true
}

func (c *Cache) releaseAhead(n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.aheadBytes, c.usedBytes = c.aheadBytes-n, c.usedBytes-n
}
