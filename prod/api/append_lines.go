package api

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"

	"nova/prod/api/duplex"
	"nova/prod/budget"
	"nova/prod/s2"
)

// appendLines takes a body of lines, which may go on and on. What has arrived is appended while
// the client sends more.
func (h *handler) appendLines(w http.ResponseWriter, r *http.Request, q request, s Stream) error {
	appender, err := h.appender(r, &q, s)
	if err != nil {
		return err
	}
	from, err := h.receiveLines(w, r, linesSize)
	if err != nil {
		return err
	}
	defer from.Close()

	onTheirWay, counted := make(chan pending, maxPending), make(chan lineCount)
	draining, stop := duplex.UntilDrained(h.Ending, r)
	defer stop()
	pacing, stopPacing := context.WithCancel(from.ctx)
	defer stopPacing()
	defer context.AfterFunc(h.Ending, stopPacing)()
	go func() {
		var c lineCount
		for p := range onTheirWay {
			ack, err := p.wait(draining)
			if c.add(p.records, ack, err); c.err != nil {
				from.Interrupt()
				stopPacing()
			}
		}
		counted <- c
	}()
	warning, err := h.takeLines(pacing, r, q.At, q.media, from, appender, onTheirWay)
	close(onTheirWay)
	c := <-counted
	if c.err == nil {
		c.err = err
	}
	if c.err != nil {
		h.logRefusedLine(q.At, c.err)
		return &s2.LinesError{Err: c.err, Done: c.done, Undecided: c.undecided}
	}
	if c.done.Records == 0 {
		tail, err := s.Tail(r.Context())
		if err != nil {
			return err
		}
		c.done.AppendAck = s2.AppendAck{Start: tail, End: tail, Tail: tail}
		if hasOtherKey(r, q.At, s, tail.SeqNum) {
			w.Header().Add(s2.WarningHeader, otherKey)
		}
	}
	from.KeepConnection(w.Header())
	return h.answerJSON(w, r, http.StatusOK, struct {
		s2.LinesAck
		Warning string `json:"warning,omitempty"`
	}{c.done, cmp.Or(warning, w.Header().Get(s2.WarningHeader))})
}

// logRefusedLine reports a line that has ended its body, because log shippers seldom show the answer. It omits
// the error's message, which can quote the line.
func (h *handler) logRefusedLine(at Address, err error) {
	if line, ok := errors.AsType[*s2.RefusedLine](err); ok {
		h.badLines.Do(func() {
			h.Log.Warn("a line is too long or malformed, so it and the rest of its request were not appended",
				"basin", at.Basin, "stream", at.Stream, "line", line.Number, "too_long", line.TooLong)
		})
	}
}

// takeLines gives the lines to an appender, as many at a time as have arrived together. Its waits for
// a tenant's rate end with ctx.
func (h *handler) takeLines(ctx context.Context, r *http.Request, at Address, m s2.Media, from *sender, a Appender, onTheirWay chan<- pending) (warning string, err error) {
	body, err := s2.OpenBody(r)
	if err != nil {
		return "", err
	}
	defer body.Close()
	unread := bufio.NewReaderSize(body, 0) // It is only for Peek: long reads bypass it.
	lines := from.readLines(unread, r.Header, m)
	limited, _ := a.(*tenantAppender)
	for {
		in, end := lines.next()
		if len(in.Records) > 0 {
			if err := h.authorizeBatch(r, at, in); err != nil {
				return "", err
			}
			budget.AwaitsStore(from.ctx, true)
			promise, err := a.Add(r.Context(), in)
			if err != nil {
				return "", err
			}
			from.appended()
			onTheirWay <- pending{promise: promise, records: uint64(len(in.Records))}
		}
		if errors.Is(end, io.EOF) {
			return lines.from.Warning(), nil
		}
		if end != nil {
			return "", end
		}
		if limited != nil && limited.body.MustWait() && lines.canWait(unread) {
			if h.Tenants.Pace(ctx, *limited.id, limited.body) != nil {
				return "", from.interruption()
			}
		}
	}
}

// lineBatches makes batches of lines.
type lineBatches struct {
	from *s2.LineReader
	held *s2.AppendRecord // It was too long for the last batch.
}

// canWait waits until more of the body has come, and reports whether a pause is in order. It is not at the end,
// where it would only delay the answer, nor while a decoded line takes memory. An error of unread comes again in next.
func (l *lineBatches) canWait(unread *bufio.Reader) bool {
	if l.held != nil || l.from.Ready() {
		return l.held == nil
	}
	_, err := unread.Peek(1)
	return err == nil
}

// next waits for a line, and takes those that have arrived with it. The error says why no line
// comes after them.
func (l *lineBatches) next() (*s2.AppendInput, error) {
	in, size := &s2.AppendInput{}, 0
	if l.held != nil {
		in.Records, size, l.held = append(in.Records, *l.held), l.held.MeteredSize(), nil
	}
	for len(in.Records) == 0 || l.from.Ready() && len(in.Records) < s2.MaxBatchRecords && size < s2.SmallBody {
		record, err := l.from.Next()
		if err != nil {
			return in, err
		}
		if size += record.MeteredSize(); size > s2.MaxBatchSize {
			l.held = &record
			break
		}
		in.Records = append(in.Records, record)
	}
	return in, nil
}

// lineCount is what became of the lines so far.
type lineCount struct {
	done      s2.LinesAck
	undecided uint64
	err       error // the first one
	refused   bool  // a batch is surely not in, and so are all that were given later
}

// add counts a batch. The batches come in their order.
func (c *lineCount) add(records uint64, ack s2.AppendAck, err error) {
	switch {
	case c.err == nil && err == nil:
		if c.done.Records == 0 {
			c.done.Start = ack.Start
		}
		c.done.End, c.done.Tail = ack.End, ack.Tail
		c.done.Records += records
		return
	case c.err == nil:
		c.err = err
	}
	c.refused = c.refused || !s2.Undecided(err)
	if !c.refused {
		c.undecided += records
	}
}
