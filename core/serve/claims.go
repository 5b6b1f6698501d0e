package serve

import (
	"slices"

	"nova/core"
	"nova/core/protocol"
)

const (
	maxBatches  = 16     // of claims, abreast
	maxClaims   = 16_384 // opens that wait
	maxSettlers = 4      // chains that are settled abreast
)

// claims schedules the claims of a star: batches, and the settlements that
// some claims need first.
type claims struct {
	waiting  core.Results[claim]
	changed  bool // something has happened that may let a batch begin
	batches  core.Results[core.Lane[claimBatch]]
	busy     core.Results[uint64] // the streams of the batches, ascending
	settlers core.Results[core.Lane[settler]]
	released int64 // the newest writer record, by its revision, over which the star has sent a deletion
}

func (q *claims) noteRelease(writer int64) { q.released = max(q.released, writer) }

// settler settles a chain for the claims that wait for it.
type settler struct {
	star       string
	epoch      uint64
	claims     core.Results[claim]
	settlement protocol.Settlement
}

func (q *claims) add(c claim) {
	push(&q.waiting, c)
	q.changed = true
}

// claiming reports whether a batch has a stream.
func (q *claims) claiming(stream uint64) bool {
	_, found := slices.BinarySearch(q.busy.All(), stream)
	return found
}

func (q *claims) full() bool {
	n := q.waiting.Len()
	for i := range q.settlers.Len() {
		n += q.settlers.At(i).Machine.claims.Len()
	}
	return n >= maxClaims
}

func (q *claims) idle() bool { return q.batches.Len() == 0 && q.settlers.Len() == 0 }

// addLane gives a machine the lowest free index, and returns that, which is also its position.
func addLane[M any](lanes *core.Results[core.Lane[M]], m M) (k int) {
	for k < lanes.Len() && lanes.At(k).Index == k {
		k++
	}
	lanes.Insert(k, core.Lane[M]{Index: k, Machine: m})
	return k
}

func claimOf(r *Request) claim {
	return claim{verb: VerbOpen, request: r.ID, stream: r.Stream, takeOver: r.Epoch}
}

// runClaims steps the batches and the settlers, and reports progress. During a roll no batch begins.
func (s *Star) runClaims(root core.Turn, e *core.Env) (moved bool) {
	q, t := &s.claims, root.Branch(branchClaims)
	s.evictIdle(t.Now, e)
	if branch, ok := t.Addressed(); ok {
		k := slices.IndexFunc(q.batches.All(), func(l core.Lane[claimBatch]) bool { return l.Index == int(branch) })
		moved = s.stepBatch(t, e, k)
	}
	for k := q.settlers.Len() - 1; k >= 0; k-- {
		moved = s.stepSettler(root, e, k) || moved
	}
	for q.changed && !s.rolling && s.mayBeginBatch(e) {
		batch := s.nextBatch(t.Now, e)
		if moved, q.changed = true, len(batch) > 0; q.changed {
			s.stepBatch(t, e, addLane(&q.batches, claimBatch{claims: resultsOf(batch), released: q.released}))
		}
	}
	return moved
}

// mayBeginBatch lets batches grow with the load: the more are running, the more claims must wait.
func (s *Star) mayBeginBatch(e *core.Env) bool {
	running, waiting := s.claims.batches.Len(), s.claims.waiting.Len()
	if s.right.passed == 0 && s.right.notices.last.Rev == 0 { // A claim would get no version, and its descriptor be read again.
		return false
	}
	return running < e.Dials.Limit(maxBatches) && waiting > 0 && (s.intake.claims > 0 || waiting >= min(running*running/2, e.Dials.StreamsPerTxn))
}

// nextBatch takes the first claims whose streams no batch has. On its way it answers those that need
// no row any more.
func (s *Star) nextBatch(now core.Ms, e *core.Env) (batch []claim) {
	q, notices := &s.claims, &s.right.notices.last
	var left []claim
	for i, c := range q.waiting.All() {
		if len(batch) == e.Dials.StreamsPerTxn {
			left = append(left, q.waiting.All()[i:]...)
			break
		}
		k, busy := slices.BinarySearch(q.busy.All(), c.stream)
		switch stream := s.streams.led(c.stream); {
		case s.closing && c.verb == VerbOpen:
			s.refuseClaim(&c, Closing)
		case stream != nil && (c.verb != VerbTail || notices.Unchanged(c.stream, stream.version)):
			s.grantClaim(&c, stream, now)
		case busy:
			left = append(left, c)
		default:
			c.outcome, c.inMemory, c.version = claimPending, stream != nil, notices.Version(c.stream)
			q.busy.Insert(k, c.stream)
			batch = append(batch, c)
		}
	}
	q.waiting = resultsOf(left)
	return batch
}

// stepBatch steps the batch at a position, and reports whether it has ended.
func (s *Star) stepBatch(t core.Turn, e *core.Env, k int) bool {
	q := &s.claims
	lane := q.batches.At(k)
	if !lane.Machine.advance(t.Branch(core.Branch(lane.Index)), e, s.Name, s.chain.Epoch) {
		return false
	}
	for _, c := range lane.Machine.claims.All() {
		i, _ := slices.BinarySearch(q.busy.All(), c.stream)
		q.busy.Delete(i)
		s.endClaim(&c, t.Now)
	}
	q.batches.Delete(k)
	q.changed = true
	return true
}

// endClaim acts on the outcome of a claim.
func (s *Star) endClaim(c *claim, now core.Ms) {
	if c.outcome == claimWritten {
		w := &c.writer.Val
		stream := openStream{
			id: c.stream, tail: Tail{Next: w.End, Timestamp: w.Timestamp},
			next: w.End, newest: w.Newest, timestamp: w.Timestamp, token: w.Token,
		}
		if before := s.streams.find(c.stream); before != nil {
			stream.resume(before)
		}
		s.streams.set(stream)
	}
	switch stream := s.streams.led(c.stream); {
	case c.outcome == claimRefused:
		if stream == nil || c.reason == Deleted || c.reason == NoStream {
			s.streams.drop(c.stream) // No session may go on behind a chunk that is refused now.
		}
		s.refuseClaim(c, c.reason)
	case c.outcome == claimUnsettled:
		s.awaitSettlement(c)
	case stream == nil: // It has left memory while its descriptor was read.
		s.claims.add(*c)
	default:
		stream.version = c.version
		s.grantClaim(c, stream, now)
	}
}

// grantClaim answers the request of a claim. A tail has had its confirmation before it came here.
func (s *Star) grantClaim(c *claim, stream *openStream, now core.Ms) {
	stream.used = now
	switch c.verb {
	case VerbAppend:
		s.intake.claims--
	case VerbTail:
		s.outbox.add(Answer{Outcome: Tailed, ID: c.request, Tail: stream.tail})
	default:
		s.outbox.add(Answer{Outcome: Opened, ID: c.request, Tail: Tail{Next: stream.next, Timestamp: stream.timestamp}})
	}
}

func (s *Star) refuseClaim(c *claim, reason Reason) {
	if c.verb == VerbAppend { // Its chunks are refused as NotOpen.
		s.intake.claims--
		return
	}
	s.outbox.refuse(Request{ID: c.request}, reason)
}

// refuseOpens answers every claim that waits.
func (s *Star) refuseOpens(reason Reason) {
	for _, c := range s.claims.waiting.All() {
		s.refuseClaim(&c, reason)
	}
	s.claims = claims{}
}

// awaitSettlement hands a claim to the settler of the chain that its writer record names.
func (s *Star) awaitSettlement(c *claim) {
	settlers, w := &s.claims.settlers, &c.writer.Val
	k := 0
	for k < settlers.Len() && settlers.At(k).Machine.epoch != w.Epoch {
		k++
	}
	switch k {
	case maxSettlers:
		s.refuseClaim(c, Busy)
		return
	case settlers.Len():
		k = addLane(settlers, settler{star: w.Star, epoch: w.Epoch})
	}
	push(&settlers.At(k).Machine.claims, *c)
}

// stepSettler steps the settler at a position, and reports whether it has ended.
func (s *Star) stepSettler(root core.Turn, e *core.Env, k int) bool {
	lane := s.claims.settlers.At(k)
	m := &lane.Machine
	v := m.settlement.Step(root.Branch(branchSettlers+core.Branch(lane.Index)), e, m.star, m.epoch, false)
	if v == core.Working {
		return false
	}
	for _, c := range m.claims.All() {
		switch v {
		case core.Done:
			c.settled = m.epoch
			s.claims.add(c)
		case core.Broken:
			s.refuseClaim(&c, Damaged)
		default:
			s.refuseClaim(&c, Undecided)
		}
	}
	s.claims.settlers.Delete(k)
	return true
}

// claimForAppend claims the streams of an append that the star led before a roll, or dropped as
// idle. It reports whether the append may be submitted.
func (s *Star) claimForAppend(chunks []AppendChunk) bool {
	in, q := &s.intake, &s.claims
	if !in.claimed {
		var missing []claim
		for i := range chunks {
			if id := chunks[i].Stream; s.streams.led(id) == nil && (i == 0 || chunks[i-1].Stream != id) {
				missing = append(missing, claim{verb: VerbAppend, stream: id})
			}
		}
		if in.claims = len(missing); in.claims > 0 {
			q.waiting, q.changed = resultsOf(append(missing, q.waiting.All()...)), true
		}
	}
	in.claimed = in.claims > 0
	return !in.claimed
}

// forgetAppendClaims is for an epoch that ends while an append waits for claims. No batch is running.
func (s *Star) forgetAppendClaims() {
	if s.intake.claimed {
		s.intake.claimed, s.intake.claims = false, 0
		s.claims.waiting = resultsOf(slices.DeleteFunc(slices.Clone(s.claims.waiting.All()), func(c claim) bool { return c.verb == VerbAppend }))
	}
}
