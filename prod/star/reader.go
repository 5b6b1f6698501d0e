package star

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/internal/retry"
	"nova/internal/sizes"
	"nova/prod/budget"
	"nova/prod/meta"
	"nova/prod/star/ingest"
	"nova/prod/star/readahead"
	"nova/prod/star/records"
)

// planChunks is for how many chunks a plan is made, about.
func planChunks() uint64 { return sizes.Limit[uint64](4096, 12) }

// Read calls f for the records of a stream from a sequence number on, in order,
// at most limit of them (0: all), and returns the sequence number after the last.
// It ends with what is absorbed: records that were acknowledged a moment ago may
// not be among them. A record's data is shared with other readers: it does not change after the
// call, and f must not change it.
func (s *Session) Read(ctx context.Context, id, from, limit uint64, f func(*records.Record) error) (next uint64, err error) {
	return s.ReadPage(ctx, id, from, limit, Page{}, f)
}

// Page is how much a reader expects to take before it stops; 0 is no bound. It decides what is
// fetched when, and never what a read returns.
type Page struct{ Records, Bytes uint64 }

func (p Page) records() uint64 { return cmp.Or(p.Records, math.MaxUint64) }
func (p Page) bytes() uint64   { return cmp.Or(p.Bytes, math.MaxUint64) }

// ReadPage is Read for a reader who stops after a page, by an error of f. Little more than the page
// is fetched, unless pages follow each other: then the next ones are read ahead.
func (s *Session) ReadPage(ctx context.Context, id, from, limit uint64, page Page, f func(*records.Record) error) (next uint64, err error) {
	var stopped error
	next, err = s.readPlanned(ctx, id, from, limit, page, func(r *records.Record) error {
		stopped = f(r)
		return stopped
	})
	s.suspectRecord(id, next, err)
	if stopped != nil && page.Records > 1 && page.Records <= planChunks() {
		s.reader.PageRead(s.life, id, from, next)
	}
	return next, err
}

// readPlanned reads plan after plan.
func (s *Session) readPlanned(ctx context.Context, id, from, limit uint64, page Page, f func(*records.Record) error) (next uint64, err error) {
	end := from + cmp.Or(limit, 1<<62)
	planned := planChunks() // records: each may be a chunk of its own
	plan := func(planning context.Context, next uint64) (readahead.Part, error) {
		if taken := next - from; taken < page.Records {
			planned = min(planned, page.Records-taken)
		}
		p, err := s.PlanRead(planning, id, next, min(end-next, planned))
		if err != nil || p.Next <= next {
			return readahead.Part{}, err
		}
		planned = max(planChunks(), planChunks()*((p.Next-next)/uint64(max(1, len(p.Extents)))))
		return readahead.Part{Extents: p.Extents, Until: p.Until, Take: s.unlessExpired(ctx, id, p.MaxAge, p.Extents, f)}, nil
	}
	ahead := func(ctx context.Context, next uint64) (part readahead.Part) {
		if next-from < page.records() {
			part, _ = plan(ctx, next) // The loop below meets an error again, once the reader has come so far.
		}
		return part
	}
	tries := 0
	for next = from; next < end; {
		part, err := plan(ctx, next)
		if len(part.Extents) == 0 {
			return next, err
		}
		at, err := s.reader.FollowParts(ctx, part, ahead, next, end, page.bytes())
		if tries++; at > next {
			tries = 0
		}
		next = at
		switch r := records.Reason(err); {
		case err == nil || r == serve.Expired: // a new plan
		case r == serve.Undecided && tries < meta.ScanTries:
			s.Pause(ctx)
		case errors.As(err, new(*RecordsError)): // Clients read this error, and know the stream only by its name.
			return next, err
		default:
			return next, fmt.Errorf("read stream %d: %w", id, err)
		}
	}
	return next, nil
}

// Seek returns where a read by time begins: every record below is trimmed, or older than the
// timestamp. The first records from there on may be older too; see serve.Seek.
func (s *Session) Seek(ctx context.Context, id, timestamp uint64) (uint64, error) {
	var m serve.Seek
	err := s.runUntilDefinite(ctx, fmt.Sprintf("seek in stream %d", id), transcript.Begin{Role: transcript.Seek, Stream: id, From: timestamp}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.Seek{}
		return func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, id, timestamp) }
	})
	return m.SeqNum, cmp.Or(err, records.ReasonError(m.Reason))
}

// Trimmed is the error of a read that begins below the first record, or meets expired ones.
type Trimmed struct{ First uint64 }

func (t *Trimmed) Error() string { return fmt.Sprintf("the stream begins at %d", t.First) }

// Unwrap is the machine's reason.
func (t *Trimmed) Unwrap() error { return records.ReasonError(serve.Trimmed) }

// FirstInMemory is the record of a stream from which on ReadRecent needs no store; 0 if there is none.
func (s *Star) FirstInMemory(id uint64) uint64 { return s.recent.FirstInMemory(id) }

func (s *Session) readRecent(ctx context.Context, u Unabsorbed, from, end uint64, f func(*records.Record) error) (next uint64, err error) {
	for next = from; next < end; {
		chunks := u.Star.recent.Find(u.Stream, next)
		if len(chunks) == 0 {
			return next, nil
		}
		extents := make([]serve.Extent, 0, len(chunks))
		for i := 0; i < len(chunks) && chunks[i].Extent.First < end; i++ {
			extents = append(extents, chunks[i].Extent)
		}
		give := s.unlessExpired(ctx, u.Stream, u.MaxAge, extents, f)
		if chunks[0].Bytes == nil {
			before := next
			if next, err = s.readEvicted(ctx, extents, next, end, u.Page, give); err != nil || next == before {
				return next, err
			}
			continue
		}
		if err := readKept(ctx, chunks, &next, end, give); err != nil {
			return next, err
		}
	}
	return next, nil
}

// readKept reads chunks that the star has in memory. The star may drop them meanwhile, so the reader
// must not keep them while its client is slow.
func readKept(ctx context.Context, chunks []ingest.RecentChunk, next *uint64, end uint64, f func(*records.Record) error) error {
	defer budget.Unreserved(ctx)()
	for i := range chunks {
		if err := records.ReadChunk(&chunks[i].Extent, chunks[i].Bytes, next, end, f); err != nil {
			return err
		}
	}
	return nil
}

// readEvicted reads recent chunks from their slots. It returns only errors of f and of waits: a slot
// may be gone, and then the refs know better.
func (s *Session) readEvicted(ctx context.Context, extents []serve.Extent, from, end uint64, page Page, f func(*records.Record) error) (next uint64, stopped error) {
	n := 1
	for n < len(extents) && extents[n].First-from < page.records() {
		n++
	}
	next, err := s.reader.Follow(ctx, serve.ReadPlan{Extents: extents[:n], Until: s.Cluster.Now() + s.Cluster.Dials.PlanTTL}, from, end, page.bytes(), func(r *records.Record) error {
		stopped = f(r)
		return stopped
	})
	if errors.Is(err, budget.ErrBusy) {
		return next, err
	}
	return next, stopped
}

// Pause is the pause before something that was not answered is tried again.
func (s *Session) Pause(ctx context.Context) {
	_ = retry.Sleep(ctx, time.Duration(s.Cluster.Dials.BackoffFirst)*time.Millisecond) // The next try notices the end of ctx.
}

// PlanRead plans a read.
func (s *Session) PlanRead(ctx context.Context, id, from, limit uint64) (serve.ReadPlan, error) {
	var m serve.ReadPlan
	doing := fmt.Sprintf("plan a read of stream %d from %d", id, from)
	err := s.runUntilDefinite(ctx, doing, transcript.Begin{Role: transcript.ReadPlan, Stream: id, From: from, Limit: limit}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.ReadPlan{}
		return func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, id, from, limit) }
	})
	if err != nil {
		return m, err
	}
	if m.ByAge {
		err = s.confirmExpired(ctx, &m, id, from, limit)
	}
	switch {
	case err != nil:
		return m, fmt.Errorf("%s: %w", doing, err)
	case m.Reason == serve.Trimmed:
		return m, fmt.Errorf("%s: %w", doing, &Trimmed{First: m.Watermark})
	case m.Reason != serve.None:
		return m, fmt.Errorf("%s: %w", doing, records.ReasonError(m.Reason))
	}
	return m, nil
}
