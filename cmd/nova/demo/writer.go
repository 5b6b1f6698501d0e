package demo

import (
	"bytes"
	"context"
	"fmt"

	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/ingest"
)

// writer appends an input's lines, many at a time. Each batch says where it has to stand: so none
// is in twice, and none of anybody else comes between.
type writer struct {
	to      *ingest.Appender
	next    uint64 // the sequence number of the next line
	lines   [][]byte
	size    int
	pending []*ingest.Pending
}

// add takes the next line, and keeps no reference to it.
func (w *writer) add(ctx context.Context, line []byte) error {
	if len(w.lines) == s2.MaxBatchRecords || w.size+len(line) > s2.MaxBatchSize/2 {
		if err := w.send(ctx); err != nil {
			return err
		}
	}
	w.lines, w.size = append(w.lines, bytes.Clone(line)), w.size+len(line)
	return nil
}

func (w *writer) send(ctx context.Context) error {
	if len(w.lines) == 0 {
		return nil
	}
	b := star.Bodies(w.lines...)
	b.Condition.HasNext, b.Condition.Next = true, w.next
	p, err := w.to.Add(ctx, b)
	if err != nil {
		return err
	}
	w.next, w.pending = w.next+uint64(len(w.lines)), append(w.pending, p)
	w.lines, w.size = nil, 0
	if len(w.pending) > 64 {
		return w.await(ctx, 32)
	}
	return nil
}

// await waits for acknowledgements until at most so many are missing.
func (w *writer) await(ctx context.Context, missing int) error {
	for len(w.pending) > missing {
		if _, err := w.pending[0].Wait(ctx); err != nil {
			return fmt.Errorf("append lines up to %d: %w", w.next, err)
		}
		w.pending = w.pending[1:]
	}
	return nil
}

// flush sends what is left, and waits for every acknowledgement.
func (w *writer) flush(ctx context.Context) error {
	if err := w.send(ctx); err != nil {
		return err
	}
	return w.await(ctx, 0)
}
