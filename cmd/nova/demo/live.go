package demo

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/core/format"
	"nova/internal/retry"
	"nova/prod/star"
	"nova/prod/star/records"
)

// smallBucket is the namespace of small streams. They are created and deleted while the
// auditors work, so that every duty has something to do.
const smallBucket = "demo-lives"

// waitAtMost bounds each wait for the auditors, beyond the read graces that they may have to let pass.
const waitAtMost = 90 * time.Second

// runSmallStreams runs small streams through their lives: the star of one is killed, the
// address of another is used again, the records of a third become too old, and a fourth is trimmed.
func (d *demo) runSmallStreams(ctx context.Context) error {
	// Streams that an earlier run has left are deleted first.
	err := d.untilAnswered(ctx, func() error {
		return d.session.Streams(ctx, smallBucket, func(in star.Info) error { return d.session.Delete(ctx, in.ID) })
	})
	if err != nil {
		return err
	}
	if err := d.surviveStar(ctx); err != nil {
		return fmt.Errorf("a stream outlives its server: %w", err)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := d.reuseAddress(ctx); err != nil {
			return fmt.Errorf("a stream is deleted and its address taken again: %w", err)
		}
		return nil
	})
	g.Go(func() error {
		if err := d.ageRecords(ctx); err != nil {
			return fmt.Errorf("a stream ages: %w", err)
		}
		return nil
	})
	g.Go(func() error {
		if err := d.trimRecords(ctx); err != nil {
			return fmt.Errorf("a stream is trimmed: %w", err)
		}
		return nil
	})
	return g.Wait()
}

// text makes a text of so many lines, each of about 100 bytes.
func text(of string, lines int) string {
	var b strings.Builder
	for i := range lines {
		fmt.Fprintf(&b, "%s, line %d %s\n", of, i, strings.Repeat(".", 80))
	}
	return b.String()
}

// smallInput makes an input of a text.
func (d *demo) smallInput(name string, class core.Class, body string) *input {
	return &input{bucket: smallBucket, name: name, class: class, size: int64(len(body)), open: func() (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(body)), nil
	}}
}

// checkSmall compares a small stream with what it should hold, and notes a failure.
func (d *demo) checkSmall(ctx context.Context, in *input, when string) error {
	if err := d.compare(ctx, in); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		d.addFailure("%s, %s: %v", in.address(), when, err)
	}
	return nil
}

// surviveStar kills a star right after its last acknowledgement. The records that it had not
// absorbed are found on its chain by the star that opens the stream next.
func (d *demo) surviveStar(ctx context.Context) error {
	in := d.smallInput("outlives its server", core.Standard, text("acknowledged by a server that dies", 300))
	if err := d.take(ctx, in); err != nil {
		return err
	}
	d.stars[core.Standard].kill()
	d.progress.say("The demo has killed one server right after it acknowledged an append. Its successor must find those records.")
	more := d.smallInput(in.name, in.class, text("acknowledged by a server that dies", 300)+text("and by the next", 100))
	if err := d.take(ctx, more); err != nil {
		return err
	}
	if err := d.checkSmall(ctx, more, "after its server was killed"); err != nil {
		return err
	}
	return d.session.Delete(ctx, more.id)
}

// reuseAddress deletes a settled stream, and creates another one at the same address at once. The
// new stream has none of the old records, and neither waits for the other.
func (d *demo) reuseAddress(ctx context.Context) error {
	old := d.smallInput("taken again", core.Standard, text("of the first who had this address", 500))
	if err := d.take(ctx, old); err != nil {
		return err
	}
	if err := d.waitSettled(ctx, old); err != nil {
		return err
	}
	if err := d.session.Delete(ctx, old.id); err != nil {
		return err
	}
	next := d.smallInput(old.name, core.Express, text("of the second", 200))
	if err := d.take(ctx, next); err != nil {
		return err
	}
	if next.id == old.id || next.report.Already != 0 {
		d.addFailure("%s: the new stream is %d with %d records, the old one was %d", next.address(), next.id, next.report.Already, old.id)
	}
	if err := d.checkSmall(ctx, next, "taken again"); err != nil {
		return err
	}
	return d.session.Delete(ctx, next.id)
}

// trimRecords trims the older part of a stream's one object, and GC moves the rest into a new one.
func (d *demo) trimRecords(ctx context.Context) error {
	const trimmed = 400
	old := text("this line is trimmed", trimmed)
	var in *input
	for _, lines := range []string{old, old + text("this line stays", 100)} {
		in = d.smallInput("trimmed", core.Standard, lines)
		if err := d.take(ctx, in); err != nil {
			return err
		}
		if err := d.waitSettled(ctx, in); err != nil {
			return err
		}
	}
	_, err := d.session.Trim(ctx, in.id, trimmed)
	return err
}

// ageRecords gives a stream an age policy for a while. The older part of its one object dies by
// that, and GC moves the rest into a new object.
func (d *demo) ageRecords(ctx context.Context) error {
	old := text("this line is too old", 400)
	in := d.smallInput("ages", core.Standard, old)
	if err := d.take(ctx, in); err != nil {
		return err
	}
	if err := d.waitSettled(ctx, in); err != nil {
		return err
	}
	// The age is long enough for the young lines to be settled into the same object first.
	maxAge := 2*d.cfg.Dials.AgeCap[core.Standard] + 4000 + 2*d.link.slack()
	if err := d.session.SetPolicy(ctx, in.id, maxAge, format.Timestamps{}); err != nil {
		return err
	}
	if err := retry.Sleep(ctx, time.Duration(maxAge/4)*time.Millisecond); err != nil {
		return err
	}
	young := d.smallInput(in.name, in.class, old+text("this line is young", 100))
	if err := d.take(ctx, young); err != nil {
		return err
	}
	// Retention looks when the policy has been set for as long as its age. Then the policy is
	// lifted, before the young lines are too old as well.
	err := d.waitFor(ctx, "retention to trim the old lines", func() (bool, error) {
		at, err := d.session.Info(ctx, in.id)
		return at.First > 0, err
	})
	if err != nil {
		return err
	}
	if err := d.session.SetPolicy(ctx, in.id, 0, format.Timestamps{}); err != nil {
		return err
	}
	return d.checkYoung(ctx, young)
}

// checkYoung notes a failure unless every record above a stream's watermark is read, and is a young one.
func (d *demo) checkYoung(ctx context.Context, in *input) error {
	var first uint64
	err := d.waitFor(ctx, "the young lines to be indexed", func() (bool, error) {
		at, err := d.session.Info(ctx, in.id)
		first = at.First
		return at.End >= in.report.Records, err
	})
	if err != nil {
		return err
	}
	old := 0
	next, err := readPatiently(ctx, first, func(from uint64) (uint64, error) {
		return d.session.Read(ctx, in.id, from, 0, func(r *records.Record) error {
			if !strings.HasPrefix(string(r.Body), "this line is young") {
				old++
			}
			return nil
		})
	})
	if err != nil || old > 0 || next != in.report.Records {
		d.addFailure("%s: read from record %d to %d of %d, and %d are not young: %v", in.address(), first, next, in.report.Records, old, err)
	}
	return nil
}

// waitSettled waits until all of a stream's records are in settled objects.
func (d *demo) waitSettled(ctx context.Context, in *input) error {
	if err := d.waitAbsorbed(ctx, in); err != nil {
		return err
	}
	return d.waitFor(ctx, in.address()+" to be compacted", func() (bool, error) {
		n, err := d.session.Unsettled(ctx, in.id)
		return n == 0, err
	})
}

// untilAnswered repeats a request that gets no definite answer.
func (d *demo) untilAnswered(ctx context.Context, request func() error) error {
	return d.waitFor(ctx, "an answer", func() (bool, error) { return true, request() })
}

// waitFor waits until holds says that something is so. It asks again if holds got no definite answer.
func (d *demo) waitFor(ctx context.Context, what string, holds func() (bool, error)) error {
	patience := waitAtMost + 2*duration(d.cfg.Dials.ReadGrace)
	deadline := time.Now().Add(patience)
	for {
		ok, err := holds()
		late := time.Now().After(deadline)
		switch {
		case err == nil && ok, err != nil && (late || !isUnanswered(err)):
			return err
		case late:
			all, _ := d.cluster.Markers(ctx)
			return fmt.Errorf("waited %v for %s; remaining tasks: %s", patience, what, listMarkers(all))
		}
		if err := retry.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}
