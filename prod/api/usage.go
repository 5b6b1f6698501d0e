package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"nova/prod/access"
	"nova/prod/api/unfinished"
	"nova/prod/s2"
)

// Usage counts what clients do, and knows what each basin uses. Only the star that serves a request
// counts it, so a forwarded request counts once.
type Usage interface {
	Count(basin string, t s2.Traffic)
	// CountAppend counts an acknowledged batch.
	CountAppend(basin string, bytes int64, took time.Duration)
	// CountFailure counts a request that has failed through no fault of its client.
	CountFailure()
	// ByBasin returns the usage of any basin, in the whole cluster.
	ByBasin(ctx context.Context) (func(basin string) s2.BasinUsage, error)
}

// countAppends returns an appender that counts its acknowledged batches.
func (h *handler) countAppends(at Address, a Appender) Appender {
	if h.Usage == nil {
		return a
	}
	return &countedAppender{a, h.Usage, at.Basin}
}

type countedAppender struct {
	to    Appender
	usage Usage
	basin string
}

// Add implements Appender.
func (a *countedAppender) Add(ctx context.Context, batch *s2.AppendInput) (Promise, error) {
	began, bytes := time.Now(), meteredSize(batch)+int(batch.Skip)*s2.SkippedSize
	promise, err := a.to.Add(ctx, batch)
	if err != nil {
		return nil, err
	}
	size := int64(bytes)
	return func(ctx context.Context) (s2.AppendAck, error) {
		ack, err := promise(ctx)
		if err == nil {
			a.usage.CountAppend(a.basin, size, time.Since(began))
		}
		return ack, err
	}, nil
}

// countRead counts a read, and returns an output that counts its records.
func (h *handler) countRead(at Address, out output) output {
	if h.Usage == nil {
		return out
	}
	h.Usage.Count(at.Basin, s2.Traffic{Reads: 1})
	return &countedOutput{out, h.Usage, at.Basin}
}

type countedOutput struct {
	output
	usage Usage
	basin string
}

func (o *countedOutput) encode(room []byte, b *s2.RawBatch, last s2.EventID) ([]byte, error) {
	bytes := 0
	for i := range b.Records {
		bytes += b.Records[i].MeteredSize()
	}
	o.usage.Count(o.basin, s2.Traffic{ReadBytes: int64(bytes)})
	return o.output.encode(room, b, last)
}

// countFailure counts an error, unless the client has caused it or has gone.
func (h *handler) countFailure(r *http.Request, status int, err error) {
	limit, limited := errors.AsType[*access.LimitError](err)
	if limited && limit.Relayed {
		return
	}
	failed := status == http.StatusTooManyRequests || status >= 500 && status != http.StatusNotImplemented
	if failed && h.Usage != nil && r.Context().Err() == nil {
		h.Usage.CountFailure()
	}
	ofClient := errors.As(err, new(recalled)) || limited
	if failed && !ofClient && r.Context().Err() == nil {
		h.Roster.CountFailure(err)
	}
	_, isIssued := access.IDOf(bearer(r))
	unfinished.Count(err, isIssued)
}

// addUsage adds their usage to the basins whose metrics the token may see, if the request asks for it.
func (h *handler) addUsage(r *http.Request, rights Rights, basins []s2.BasinInfo) error {
	wanted, err := s2.ParseUsage(r.URL.Query())
	if !wanted || h.Usage == nil {
		return err
	}
	var of func(string) s2.BasinUsage
	for i := range basins {
		if rights.Check(basins[i].Name, "", s2.OpBasinMetrics) != nil {
			continue
		}
		if of == nil {
			if of, err = h.Usage.ByBasin(r.Context()); err != nil {
				return s2.Errorf(s2.CodeUnavailable, "the usage of basins cannot be read: try again: %v", err)
			}
		}
		basins[i].Usage = new(of(basins[i].Name))
	}
	return nil
}
