package host

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"nova/internal/model"
	"nova/prod/s2"
)

// answer is what a client was told of a stream.
type answer struct {
	window
	what    string
	shows   string // for the history
	came    time.Time
	reaches uint64 // the answer says that the stream has come so far
	implies uint64 // the answer is right only if the stream has come so far
	// batches are those of which the answer shows records without their sequence numbers.
	batches []int
	// judge compares the answer with the model.
	judge func(*reference, answer) error
}

// reference is one stream in the reference model, with its batches in the order that the stores show.
type reference struct {
	model.Stream
	id      uint64
	l       *ledger
	records []s2.SequencedRecord // by sequence number, trimmed or not
	sources []*sentBatch         // of each record
	entries map[*sentBatch]model.Entry
}

// judgeAnswers compares all answers with the reference model, and returns their number.
func (l *ledger) judgeAnswers() (judged int) {
	in := map[*sentBatch]bool{}
	for id, j := range l.streams {
		if len(j.answers) == 0 { // Only a directed test has used it.
			continue
		}
		ref := &reference{id: id, l: l, entries: map[*sentBatch]model.Entry{}}
		if err := ref.build(j); err != nil {
			l.s.sayOf(l.nameKeyOf(id), ref.shownAt(j), fmt.Sprintf("stream %d: %v", id, err))
			return judged
		}
		for b := range ref.entries {
			in[b] = true
		}
		for _, a := range j.answers {
			if err := a.judge(ref, a); err != nil {
				l.s.sayOf(l.nameKeyOf(id), cmp.Or(a.came, time.Now()), fmt.Sprintf("stream %d: %s: %v", id, a.what, err))
			}
		}
		judged += len(j.answers)
	}
	for _, b := range l.batches {
		if b.fate == acknowledged && !in[b] {
			l.sayf("batch %d was acknowledged, and is in no stream", b.id)
		}
	}
	return judged
}

// shownAt returns when a client was first shown more than the model has accepted.
func (ref *reference) shownAt(j *journey) time.Time {
	for _, a := range j.answers {
		if a.reaches > ref.Tail().Next && !a.came.IsZero() {
			return a.came
		}
	}
	return time.Now()
}

// placeAt returns the batch that begins at a sequence number, if any. If slots have several
// there, the chain that was absorbed decides, then an acknowledgement, then the later write.
func (j *journey) placeAt(seq uint64) place {
	if len(j.places[seq]) == 0 {
		return place{}
	}
	var absorbed chain
	for _, w := range slices.Backward(j.absorbed) {
		if w.End > seq {
			absorbed = chain{w.Star, w.Epoch}
		}
	}
	rank := func(p place) int {
		switch {
		case p.chain == absorbed:
			return 2
		case p.batch.fate == acknowledged:
			return 1
		}
		return 0
	}
	best := j.places[seq][0]
	for _, p := range j.places[seq] {
		if rank(p) >= rank(best) {
			best = p
		}
	}
	return best
}

// build appends the stream's batches to the model, which must accept each.
func (ref *reference) build(j *journey) error {
	told, shows := uint64(0), "an absorb"
	for _, a := range j.answers {
		if end := max(a.reaches, a.implies); end > told {
			told, shows = end, a.what
		}
		for _, id := range a.batches {
			if id < 1 || id > len(ref.l.batches) { // The read's own judge reports it.
				continue
			}
			for _, p := range ref.l.batches[id-1].places {
				if p.chunk.Stream == ref.id && j.placeAt(p.first).batch == p.batch && p.first >= told {
					told, shows = p.first+1, a.what
				}
			}
		}
	}
	end := max(told, j.absorbedEnd())
	for next := uint64(0); next < end; next = ref.Tail().Next {
		b := j.placeAt(next).batch
		if b == nil {
			return fmt.Errorf("it has come to %d, and no slot has a batch at %d", end, next)
		}
		_, twice := ref.entries[b]
		_, follows := ref.entries[b.previous]
		switch {
		case ref.l.faults.allows(refusedInDeleted, next >= told && !ref.l.lives(ref.id) && b.fate == refused):
			return nil // It came after the deletion, and no client has seen it.
		case twice:
			return fmt.Errorf("batch %d is in twice, the second time at %d", b.id, next)
		case b.fate == refused:
			return fmt.Errorf("batch %d is at %d, which %s shows, and its client was told that it is not in: %w", b.id, next, shows, b.told)
		case b.previous != nil && !follows:
			return fmt.Errorf("batch %d is at %d without batch %d of its session before it", b.id, next, b.previous.id)
		}
		if err := ref.append(j.placeAt(ref.Tail().Next)); err != nil {
			return fmt.Errorf("batch %d at %d: %w", b.id, next, err)
		}
	}
	if !ref.l.lives(ref.id) {
		ref.addUndecided(j)
	}
	return nil
}

// addUndecided appends the batches that may have been committed just before the stream's deletion.
// No absorb shows them, but a refusal may tell a fencing token that one of them has set.
func (ref *reference) addUndecided(j *journey) {
	for {
		b := j.placeAt(ref.Tail().Next).batch
		_, twice := ref.entries[b]
		if b == nil || twice || b.fate != undecided || ref.append(j.placeAt(ref.Tail().Next)) != nil {
			return
		}
	}
}

// append gives a batch to the model.
func (ref *reference) append(p place) error {
	b, first := p.batch, p.first
	if !ref.l.fitsTimestamps(p, ref.Tail().Timestamp) {
		return fmt.Errorf("it was sent at %d, and no setting of its stream gives it the timestamps %v", b.sentAt, p.stamps)
	}
	batch := b.conditions()
	batch.Timestamps = p.stamps
	for i, r := range b.Records {
		if c, ok := r.Command(); ok && c.Name == s2.Fence {
			batch.Commands = append(batch.Commands, model.Command{Record: uint64(i), Fence: &c.Token})
		} else if ok {
			batch.Commands = append(batch.Commands, model.Command{Record: uint64(i), Trim: c.First})
		}
	}
	entry, refusal := ref.Append(batch)
	if refusal != model.Accepted {
		return fmt.Errorf("the model refuses it: %s", refusal)
	}
	ref.entries[b] = entry
	for i, r := range b.Records {
		at := s2.Position{SeqNum: first + uint64(i), Timestamp: entry.Timestamps[i]}
		ref.records = append(ref.records, s2.SequencedRecord{Position: at, Record: r.Record})
		ref.sources = append(ref.sources, b)
	}
	if j := ref.l.stream(ref.id); b.fate == acknowledged {
		j.trim = max(j.trim, entry.After.Trim)
	}
	return nil
}

func (b *sentBatch) conditions() *model.Batch {
	return &model.Batch{ID: b.id, Count: uint64(len(b.Records)), Token: b.FencingToken, MatchSeqNum: b.MatchSeqNum}
}

// states returns those that a request may have met, oldest first: none from before an earlier
// answer, and none with a batch that was sent after its own answer.
func (ref *reference) states(w window) (states []model.State) {
	floor := uint64(0)
	for _, a := range ref.l.stream(ref.id).answers {
		if a.ret < w.call {
			floor = max(floor, a.reaches)
		}
	}
	for n := range len(ref.Entries()) + 1 {
		state := ref.StateAfter(n)
		if n > 0 && ref.l.batches[state.Last-1].sent.call > w.ret {
			break
		}
		if state.Next >= floor {
			states = append(states, state)
		}
	}
	return states
}

func endOf(s model.State) s2.Position { return s2.Position{SeqNum: s.Next, Timestamp: s.Timestamp} }

// judgeTail requires a tail that the stream has had during a request.
func (ref *reference) judgeTail(w window, tail s2.Position) error {
	states := ref.states(w)
	if !slices.ContainsFunc(states, func(s model.State) bool { return endOf(s) == tail }) {
		return fmt.Errorf("the tail is %v, and the model's was one of %v", tail, states)
	}
	return nil
}

func tailAnswer(tail s2.Position) answer {
	return answer{what: "a tail", shows: fmt.Sprint("tail ", tail), reaches: tail.SeqNum, judge: func(ref *reference, a answer) error {
		return ref.judgeTail(a.window, tail)
	}}
}

// ackAnswer is one acknowledgement of the batches from first to last.
func ackAnswer(first, last *sentBatch, ack s2.AppendAck) answer {
	return answer{
		what:    fmt.Sprintf("the acknowledgement of batches %d to %d", first.id, last.id),
		shows:   fmt.Sprintf("batches %d to %d are at [%d, %d)%s", first.id, last.id, ack.Start.SeqNum, ack.End.SeqNum, last.commands()),
		reaches: ack.Tail.SeqNum,
		judge: func(ref *reference, a answer) error {
			if _, in := ref.entries[last]; !in {
				return errors.New("they are not in the stream")
			}
			start, end := ref.records[ref.entries[first].Before.Next].Position, endOf(ref.entries[last].After)
			if ack.Start != start || ack.End != end || ack.Tail.SeqNum < end.SeqNum {
				return fmt.Errorf("it is %+v, and the model has them from %v to %v", ack, start, end)
			}
			if !slices.Contains(ref.states(a.window), ref.entries[first].Before) {
				return fmt.Errorf("they are at %d, before records that were told before they were sent", start.SeqNum)
			}
			return ref.judgeTail(a.window, ack.Tail)
		},
	}
}

// mismatchAnswer is the refusal of a batch for one of its conditions. It reports whether err is one.
func mismatchAnswer(b *sentBatch, err error) (_ answer, ok bool) {
	moved, _ := errors.AsType[*s2.SeqNumMismatch](err)
	fenced, _ := errors.AsType[*s2.FencingTokenMismatch](err)
	explains := func(s model.State) bool {
		refusal := s.Check(b.conditions())
		return refusal == model.WrongSeqNum && moved != nil && moved.Next == s.Next ||
			refusal == model.WrongToken && fenced != nil && fenced.Token == s.Token
	}
	return answer{
		what:    fmt.Sprint("the refusal of batch ", b.id),
		shows:   fmt.Sprintf("batch %d is refused: %v", b.id, err),
		reaches: cmp.Or(moved, &s2.SeqNumMismatch{}).Next,
		judge: func(ref *reference, a answer) error {
			epochHasEnded := b.Epoch != 0 && (ref.id != b.epochOf || ref.l.stream(ref.id).epoch != b.Epoch)
			endsAsTold := func(s model.State) bool { return moved != nil && moved.Next == s.Next }
			if epochHasEnded && slices.ContainsFunc(ref.states(a.window), endsAsTold) {
				return nil
			}
			if states := ref.states(a.window); !slices.ContainsFunc(states, explains) {
				return fmt.Errorf("%w: the model says so in none of %v", err, states)
			}
			return nil
		},
	}, moved != nil || fenced != nil
}
