package api

import (
	"context"
	"log/slog"
	"net/http"

	"nova/prod/s2"
)

// audit logs who has changed a stream, or a basin if the address has no stream.
func (h *handler) audit(r *http.Request, by Rights, op s2.Op, at Address, err error, details ...slog.Attr) {
	what := []slog.Attr{slog.String("basin", at.Basin)}
	if at.Stream != "" {
		what = append(what, slog.String("stream", at.Stream))
	}
	by.Audit(h.Log, r, op, err, append(what, details...)...)
}

// auditedAppender logs a trim when the stream takes it, since its client need not wait for the outcome.
type auditedAppender struct {
	to Appender
	h  *handler
	r  *http.Request
	by Rights
	at Address
}

// Add implements Appender.
func (a *auditedAppender) Add(ctx context.Context, batch *s2.AppendInput) (Promise, error) {
	before, _ := trimPoint(batch)
	conditional := batch.MatchSeqNum != nil || batch.FencingToken != nil
	promise, err := a.to.Add(ctx, batch)
	if before > 0 { // A trim to 0 deletes nothing. nova copy asks its source for the fencing token by one.
		a.h.audit(a.r, a.by, s2.OpTrim, a.at, err, slog.Uint64("before", before), slog.Bool("conditional", conditional))
	}
	return promise, err
}

// trimPoint returns the highest point of a batch's trims.
func trimPoint(batch *s2.AppendInput) (before uint64, trims bool) {
	for i := range batch.Records {
		if c, ok := batch.Records[i].Command(); ok && c.Name == s2.Trim {
			before, trims = max(before, c.First), true
		}
	}
	return before, trims
}
