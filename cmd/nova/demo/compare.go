package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/core/serve"
	"nova/internal/retry"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// absorbWithin is how long what is acknowledged may take to be readable.
const absorbWithin = 30 * time.Second

// compareAll reads every input's stream back, and tells say of each whether it is
// the input. An error is of the demo itself.
func (d *demo) compareAll(ctx context.Context, say func(r *InputReport, ok bool)) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(2)
	for _, in := range d.inputs {
		g.Go(func() error {
			err := d.compare(ctx, in)
			if cerr := ctx.Err(); cerr != nil {
				return cerr
			}
			say(in.report, err == nil)
			if err != nil {
				d.addFailure("%s: %v", in.address(), err)
			}
			return nil
		})
	}
	return g.Wait()
}

// compare reads a stream from its beginning to its end: as many records as the
// input has lines, with the same running hash.
func (d *demo) compare(ctx context.Context, in *input) error {
	if err := d.waitAbsorbed(ctx, in); err != nil {
		return err
	}
	sum := newDigest()
	next, err := readPatiently(ctx, 0, func(from uint64) (uint64, error) {
		return d.session.Read(ctx, in.id, from, 0, func(r *records.Record) error {
			sum.add(r.Body)
			return nil
		})
	})
	if err != nil {
		return fmt.Errorf("read back, to record %d of %d: %w", next, in.report.Records, err)
	}
	if sum.count == in.report.Records && sum.sum() == in.report.SHA256 {
		return nil
	}
	return d.differs(ctx, in, sum)
}

// readPatiently continues a read that a store has not answered, as a client would: a busy machine has
// lost nothing. It gives up after waitAtMost without a record.
func readPatiently(ctx context.Context, from uint64, read func(from uint64) (uint64, error)) (uint64, error) {
	for moved := time.Now(); ; {
		next, err := read(from)
		if next > from {
			from, moved = next, time.Now()
		}
		if !isUnanswered(err) || time.Since(moved) > waitAtMost || retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return from, err
		}
	}
}

// isUnanswered reports whether a request has failed without a definite answer.
func isUnanswered(err error) bool {
	reason := records.Reason(err)
	return err != nil && !errors.Is(err, records.ErrChunk) && (reason == serve.None || reason == serve.Undecided)
}

// waitAbsorbed waits until all acknowledged records of a stream can be read.
func (d *demo) waitAbsorbed(ctx context.Context, in *input) error {
	patience := absorbWithin + duration(d.link.slack())
	deadline := time.Now().Add(patience)
	for {
		at, err := d.session.Info(ctx, in.id)
		if err == nil && at.End >= in.report.Records {
			return nil
		}
		if err == nil && time.Now().After(deadline) {
			err = fmt.Errorf("%d of %d records can be read %v after the last was acknowledged", at.End, in.report.Records, patience)
		}
		if err != nil && (!isUnanswered(err) || time.Now().After(deadline)) {
			return err
		}
		if err := retry.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}

// differs finds the first record that is not its line.
func (d *demo) differs(ctx context.Context, in *input, sum *digest) error {
	r, err := in.open()
	if err != nil {
		return fmt.Errorf("open the input: %w", err)
	}
	defer func() { _ = r.Close() }()
	lines := s2.NewLineReader(r, s2.Text, nil)
	_, err = d.session.Read(ctx, in.id, 0, 0, func(r *records.Record) error {
		read, err := lines.Next()
		line := read.Body
		switch {
		case errors.Is(err, io.EOF):
			return fmt.Errorf("record %d is %.60q, and the input has no such line", r.SeqNum, r.Body)
		case err != nil:
			return err
		case !bytes.Equal(line, r.Body):
			return fmt.Errorf("record %d is %.60q (%d bytes), and the line %.60q (%d bytes): was the file changed?", r.SeqNum, r.Body, len(r.Body), line, len(line))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return fmt.Errorf("it held %d records with the hash %s, and the input has %d lines with %s", sum.count, sum.sum(), in.report.Records, in.report.SHA256)
}
