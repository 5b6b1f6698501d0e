package ingest

import "slices"

// line is one stream's batches.
//
// Once a batch of a session is not acknowledged, no later batch of the session may be appended,
// even if it is in flight already. The star enforces that for one session of a stream at a time
// (serve.Terms.Follows). So the writers of a stream share one session number while it has slots in
// flight. A batch that the star refuses only because it followed another writer's is sent again.
//
// Writers with conditions do not share a slot in this way: each failed condition would cost all
// others a round trip. They go under their own numbers, with one slot in flight for each writer.
type line struct {
	id      uint64
	batches []*Pending // that wait, in order
	bytes   int64      // of batches and again
	again   []*Pending // go before batches once no slot is in flight
	flying  int        // slots in flight with batches of the line
	shared  uint64     // the session number of all chunks in flight; 0: they have several
}

// isReady reports whether the line's first batch may go now.
func (l *line) isReady() bool {
	return len(l.batches) > 0 && len(l.again) == 0 && (l.shared != 0 || l.batches[0].session.flying == 0)
}

// launch takes at least one and at most n batches out of a ready line, and makes chunks of them.
// unused is a session number that no chunk has had.
func (l *line) launch(n int, unused uint64) []*chunk {
	follows := l.flying > 0
	if !follows {
		l.shared = unused
	}
	sharing := leading(l.batches[:n], func(s *session) bool {
		first := l.batches[0].session
		return s == first || !s.alone && !first.alone
	})
	if n = leading(l.batches[:n], func(s *session) bool { return s.flying == 0 }); l.shared != 0 && sharing >= n {
		n = sharing
	} else {
		l.shared = 0
	}
	batches := l.batches[:n:n]
	l.batches = slices.Clone(l.batches[n:])
	l.flying++
	for _, p := range batches {
		l.bytes -= p.room
		p.session.flying++
	}
	chunks := chunksOf(l, batches)
	for _, c := range chunks {
		if l.shared != 0 {
			c.session, c.follows = l.shared, follows
		} else if c.alone {
			c.session = c.batches[0].session.number
		}
	}
	return chunks
}

// leading counts the batches before the first whose session fails a test.
func leading(batches []*Pending, test func(*session) bool) (n int) {
	for n < len(batches) && test(batches[n].session) {
		n++
	}
	return n
}

// land takes the answered chunks of one slot. Waiting batches of broken sessions fail.
func (l *line) land(chunks []*chunk, tell func(*Pending, error)) {
	for _, c := range chunks {
		for _, p := range c.batches {
			if p.session.flying--; c.behind && p.session.broken == nil {
				l.again, l.bytes = append(l.again, p), l.bytes+p.room
			} else {
				tell(p, c.err)
			}
		}
	}
	if l.flying--; l.flying == 0 && l.again != nil {
		l.batches, l.again = append(l.again, l.batches...), nil
	}
	l.batches = slices.DeleteFunc(l.batches, func(p *Pending) bool {
		if p.session.broken == nil {
			return false
		}
		l.bytes -= p.room
		tell(p, behind(p.session.broken))
		return true
	})
}
