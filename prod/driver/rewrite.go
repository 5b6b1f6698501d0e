package driver

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// preparedBody is what has been done for a body before its request. Under a low budget that can outlast the
// write's NotAfter. The machine then renews its write lease, and sends the same body again. That try goes on
// from here: if it began anew, it could be late for ever.
type preparedBody struct {
	unpaid   int64        // bytes that the cache lacked
	credit   atomic.Int64 // bytes that are paid for, and not requested yet
	buffered bool         // it is read completely before it is sent
	bytes    net.Buffers  // once it has been
	sentAt   time.Time
	expiry   *time.Timer // forgets it, if it is not sent again
}

// bodyID identifies a body, whose pieces never change.
type bodyID struct {
	first  *core.Piece
	pieces int
}

func isRewrite(op *core.Op) bool {
	return slices.ContainsFunc(op.Body, func(p core.Piece) bool { return p.Kind == core.Range })
}

// sendRewrite sends a body that is read from stores. Its time in service begins only after all waits: for the
// small ranges of its slots, for the budget of its other bytes, and for the uplink.
func (d *Driver) sendRewrite(ctx context.Context, s *boundedStore, op *core.Op) (reply core.Reply) {
	id := bodyID{&op.Body[0], len(op.Body)}
	earlier, _ := d.lateBodies.LoadAndDelete(id)
	body, resumed := earlier.(*preparedBody)
	if !resumed {
		body = d.prepare(ctx, op)
	} else {
		body.expiry.Stop()
	}
	defer func() {
		isLate := d.options.Now() >= op.Until-1000 // Stores read the time to the second. No other refused body comes again.
		if reply.Outcome == core.Refused && reply.Val == "" && isLate {
			body.expiry = time.AfterFunc(d.serviceTime(), func() { d.lateBodies.CompareAndDelete(id, body) })
			d.lateBodies.Store(id, body)
		} else {
			d.options.Cache.dropSources(op.Body)
		}
	}()
	if body.buffered && core.BodySize(op.Body) > 2*d.options.Buffer { // Without multipart uploads, it is a whole object.
		if s.longBuffer.enter(ctx) != nil {
			return unknown
		}
		defer s.longBuffer.leave()
	}
	if s.rewrites.enter(ctx) != nil {
		return unknown
	}
	defer s.rewrites.leave()
	if resumed { // It now keeps its turn beyond its write lease, or it could starve behind fetches, which keep theirs.
		if d.bytes.wait(ctx, body.unpaid) != nil {
			return unknown
		}
	} else if refusal, paid := d.payForWrite(ctx, op, d.bytes.wait, body.unpaid); !paid {
		return refusal
	}
	body.credit.Add(body.unpaid)
	body.unpaid = 0
	return d.sendOverUplink(ctx, s, op, body)
}

// prepare awaits the small ranges that a body needs, and counts what is left to read directly.
func (d *Driver) prepare(ctx context.Context, op *core.Op) *preparedBody {
	var runs []pieceRun
	var small []*core.Piece
	for i, reader := 0, (&bodyReader{pieces: op.Body}); i < len(op.Body); i++ {
		if p, run := &op.Body[i], reader.runFrom(i); p.Kind == core.Range {
			runs, i = append(runs, run), run.end-1
			if run.longest < plan.LargeChunk(&d.options.Dials) && !p.NoCRC && !d.options.Cache.holds(p) {
				small = append(small, p)
			}
		}
	}
	for replica := 0; len(small) > 0 && ctx.Err() == nil; replica++ {
		small = d.awaitRanges(ctx, small, replica)
	}
	var reads, bytes int64
	for _, run := range runs {
		if !d.options.Cache.holds(&op.Body[run.first]) {
			reads, bytes = reads+1, bytes+run.bytes
		}
	}
	return &preparedBody{unpaid: bytes, buffered: d.isBuffered(op, reads)}
}

// fetchesAhead is how many fetches a body has begun and not awaited. Each is a goroutine, and hundreds of bodies may
// need hundreds of slots each.
const fetchesAhead = 64

// awaitRanges fetches the small ranges of some pieces' slots from one replica. It returns the pieces that need the next.
func (d *Driver) awaitRanges(ctx context.Context, pieces []*core.Piece, replica int) (left []*core.Piece) {
	var fetched []func(context.Context) bool
	ahead := fetchesAhead
	for i, p := range pieces {
		for _, next := range pieces[len(fetched):min(i+ahead, len(pieces))] {
			from := append([]core.Obj{next.From}, next.Also...)[replica]
			fetched = append(fetched, d.stage(from, format.FooterWindow{Off: next.FooterOff, Len: next.FooterLen}, next.Off))
		}
		if fetched[i](ctx) {
			continue
		}
		ahead = len(pieces) // If the store hangs, all the others fail together.
		if replica < len(p.Also) {
			left = append(left, p)
		}
	}
	return left
}

// isBuffered reports whether a body that needs so many requests is read completely before it is sent. A long
// one is if its reads are so many and so short that their round trips could outlast its own request.
func (d *Driver) isBuffered(op *core.Op, reads int64) bool {
	const manyReads, shortRead = 256, 32 << 10
	n := core.BodySize(op.Body)
	return n <= d.options.Buffer || isRepeatable(op) || (reads > manyReads && n <= reads*shortRead)
}
