package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// claim is one request's need to have a stream on the running epoch.
type claim struct {
	// verb is VerbOpen, VerbTail or VerbAppend. Only an open takes a stream from another star.
	verb     Verb
	request  uint64
	stream   uint64
	takeOver uint64 // an epoch that may be settled although its star is registered
	settled  uint64 // an epoch that was settled for this claim
	version  int64  // of the stream's notice, before the descriptor was read
	inMemory bool   // the star leads the stream: only the descriptor is in question

	outcome    claimOutcome
	reason     Reason // claimRefused: why
	descriptor core.Version
	writer     row[format.Writer]
}

type claimOutcome uint8

const (
	claimPending   claimOutcome = iota
	claimWritten                // the writer record names the running epoch
	claimLive                   // the stream that is in memory is not deleted
	claimUnsettled              // the epoch of the writer record must be settled first
	claimRefused
)

func (c *claim) refuse(r Reason) { c.outcome, c.reason = claimRefused, r }

// isFromCreate reports whether the writer record was written with the descriptor. It is in the change
// log then, because the host holds the read of a descriptor until that is.
func (c *claim) isFromCreate() bool { return c.writer.Rev == c.descriptor.Rev }

// claimBatch makes the star the leader of several streams in one transaction
// (docs/internals/protocols.md, section 2). A stream may be claimed once the chain that its writer record
// names is swept: all its records are absorbed then, and that chain takes no more. Whether a star is
// registered decides only whether its chain is settled now.
//
// A writer record that names the running epoch is put again. That voids every earlier transaction
// over the record whose outcome is unknown. Only the record that the create has written needs no
// such put, unless the star may have sent the stream's deletion.
type claimBatch struct {
	step    claimsStep
	call    core.Call
	tries   uint8
	claims  core.Results[claim] // of distinct streams
	reads   core.Group[core.Call]
	chains  core.Results[formerChain]
	unknown bool // a read had no definite answer

	released int64 // claims.released when the batch began
}

// formerChain is another chain that a writer record names.
type formerChain struct {
	star    string
	epoch   uint64
	state   format.ChainState // 0: it has no head
	damaged bool
	served  bool // another process is registered under the star's name
}

type claimsStep uint8

const (
	claimsReadStreams claimsStep = iota
	claimsReadChains
	claimsWriteRecords
	claimsDone
)

// advance reports whether every claim has an outcome.
func (b *claimBatch) advance(t core.Turn, e *core.Env, star string, epoch uint64) bool {
	for {
		switch core.AtStep(&t, b.step) {
		case claimsReadStreams:
			if !b.readStreams(t) {
				return false
			}
			b.listChains(epoch)
			b.step = b.afterReads(claimsReadChains)
		case claimsReadChains:
			if !b.readChains(t, e) {
				return false
			}
			if b.step = b.afterReads(claimsWriteRecords); b.step == claimsWriteRecords && !b.judge(star, epoch) {
				b.step = claimsDone
			}
		case claimsWriteRecords:
			reply, answered := b.call.AwaitFunc(t, func() core.Op { return core.Txn(b.writes(star, epoch)...) })
			switch {
			case !answered:
				return false
			case reply.Outcome == core.OK:
				t.Note(core.NoteOpened, b.end(claimWritten))
			case retriable(reply.Outcome):
				b.step = b.startOver()
			default:
				b.end(claimRefused)
			}
		case claimsDone:
			return true
		}
	}
}

// readStreams reads the descriptor and the writer record of each pending claim.
func (b *claimBatch) readStreams(t core.Turn) bool {
	n := 2 * b.claims.Len()
	return b.reads.Run(t, n, n, func(i int, call *core.Call, t core.Turn) bool {
		c, reason, v := b.claims.At(i/2), None, core.Done
		switch {
		case c.outcome != claimPending && !call.Sent():
		case i%2 == 0:
			var stream row[format.Stream]
			stream, reason, v = readStream(call, t, c.stream)
			c.descriptor = stream.Version
		case !c.inMemory:
			c.writer, reason, v = lookup(call, t, keys.Writer(c.stream), format.DecodeWriter)
		}
		if v == core.Done && reason != None && (i%2 == 0 || c.outcome == claimPending) { // The descriptor's reason wins.
			c.refuse(reason)
		}
		b.unknown = b.unknown || v == core.Again
		return v != core.Working
	})
}

func (b *claimBatch) listChains(own uint64) {
	b.chains.Make(0)
	for _, c := range b.claims.All() {
		if w := &c.writer.Val; c.outcome == claimPending && c.writer.Rev != 0 && w.Epoch != own && b.chain(w.Epoch) == nil {
			push(&b.chains, formerChain{star: w.Star, epoch: w.Epoch})
		}
	}
}

// chain finds a former chain. Epochs come from one counter: the number alone names it.
func (b *claimBatch) chain(epoch uint64) *formerChain {
	if i := slices.IndexFunc(b.chains.All(), func(c formerChain) bool { return c.epoch == epoch }); i >= 0 {
		return b.chains.At(i)
	}
	return nil
}

// readChains reads the head of each former chain, and the registration of its star.
func (b *claimBatch) readChains(t core.Turn, e *core.Env) bool {
	n := 2 * b.chains.Len()
	return b.reads.Run(t, n, max(n, 1), func(i int, call *core.Call, t core.Turn) bool {
		c := b.chains.At(i / 2)
		if i%2 == 0 {
			head, reason, v := lookup(call, t, keys.ChainHead(c.star, c.epoch), format.DecodeChainHead)
			c.state, c.damaged, b.unknown = head.Val.State, reason == Damaged, b.unknown || v == core.Again
			return v != core.Working
		}
		star, _, v := lookup(call, t, keys.Star(c.star), format.DecodeStar)
		c.served, b.unknown = star.Rev != 0 && star.Val.Process != e.Process, b.unknown || v == core.Again
		return v != core.Working
	})
}

// judge decides the claims that need no write or allow none, and reports whether others are left.
func (b *claimBatch) judge(star string, epoch uint64) (pending bool) {
	for i := range b.claims.Len() {
		c := b.claims.At(i)
		switch former := b.chain(c.writer.Val.Epoch); {
		case c.outcome != claimPending:
		case c.inMemory:
			c.outcome = claimLive
		case c.writer.Val.Epoch == epoch && c.isFromCreate() && c.writer.Rev > b.released:
			c.outcome = claimWritten
		case c.verb != VerbOpen && c.writer.Val.Star != star:
			c.refuse(NotOpen)
		case former != nil && former.damaged:
			c.refuse(Damaged)
		case former == nil || former.state >= format.ChainSwept || former.epoch == c.settled:
			pending = true
		case c.verb != VerbOpen: // An append that waits holds up all others: it must not wait for a settlement.
			c.refuse(NotOpen)
		case former.state == format.ChainOpen && former.served && former.epoch != c.takeOver:
			c.refuse(Held)
		default:
			c.outcome = claimUnsettled
		}
	}
	return pending
}

// writes claims the pending streams. The writer records were read before the heads: if a
// settlement has absorbed more in between, a compare fails.
func (b *claimBatch) writes(star string, epoch uint64) (ws []core.Write) {
	for _, c := range b.claims.All() {
		if next := c.writer.Val; c.outcome == claimPending {
			next.Star, next.Epoch = star, epoch
			ws = append(ws, core.If(c.descriptor), core.If(c.writer.Version), core.Put(c.writer.Key, next.Encode()))
		}
	}
	return ws
}

// afterReads is next, if every read had a definite answer.
func (b *claimBatch) afterReads(next claimsStep) claimsStep {
	if b.reads = (core.Group[core.Call]{}); b.unknown {
		return b.startOver()
	}
	return next
}

func (b *claimBatch) startOver() claimsStep {
	if b.unknown, b.tries = false, b.tries+1; b.tries < verbTries {
		return claimsReadStreams
	}
	b.end(claimRefused)
	return claimsDone
}

// end gives the pending claims an outcome, and counts them.
func (b *claimBatch) end(outcome claimOutcome) (n int64) {
	for i := range b.claims.Len() {
		if c := b.claims.At(i); c.outcome == claimPending {
			c.outcome, c.reason = outcome, Undecided
			n++
		}
	}
	b.step = claimsDone
	return n
}
