package demo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/auditor"
)

// auditCache bounds the fetch cache of one auditor.
const auditCache = 64 << 20

// audit lets two auditors work until nothing is due any more.
func (d *demo) audit(ctx context.Context) error {
	d.progress.enter("Two auditors now compact the records: they copy them into compacted objects, each of one stream. Meanwhile a reader keeps reading, and small streams are created, trimmed, expired and deleted.")
	var auditors []*auditor.Auditor
	start := func(id string) error {
		a, err := auditor.Start(d.cluster, auditor.Config{ID: id, Cache: auditCache, Counters: d.tally})
		if err == nil {
			auditors = append(auditors, a)
		}
		return err
	}
	defer func() {
		for _, a := range auditors {
			a.Kill()
		}
	}()
	for _, id := range []string{"auditor-a", "auditor-b"} {
		if err := start(id); err != nil {
			return err
		}
	}

	reading, stop := context.WithCancel(ctx)
	var reader errgroup.Group
	reader.Go(func() error { return d.keepReading(reading) })
	defer func() { stop(); _ = reader.Wait() }()

	var lives errgroup.Group
	lives.Go(func() error { return d.runSmallStreams(ctx) })
	// As soon as there is work to interrupt, one auditor is killed, and another started.
	for begun := time.Now(); time.Since(begun) < 5*time.Second+duration(d.link.slack()) && d.tally.Of(core.NoteAnnounced) < 2; {
		if err := retry.Sleep(ctx, 5*time.Millisecond); err != nil {
			return errors.Join(err, lives.Wait())
		}
	}
	auditors[1].Kill()
	auditors = auditors[:1]
	if err := start("auditor-c"); err != nil {
		return errors.Join(err, lives.Wait())
	}
	d.progress.say("The demo has killed one auditor at work, and started another.")
	if err := lives.Wait(); err != nil {
		return err
	}

	// The stars are closed, so that their chains can be settled and trimmed to the end.
	for _, k := range d.stars {
		if err := k.close(ctx); err != nil {
			return err
		}
	}
	d.progress.enter("Waiting for the auditors to delete the dead objects. They keep each for at least %v, in case a reader still needs it.", duration(d.cfg.Dials.ReadGrace).Round(time.Second))
	if err := d.waitDrained(ctx, auditors); err != nil {
		return err
	}
	stop()
	if err := reader.Wait(); err != nil {
		return err
	}
	for _, a := range auditors {
		if err := a.Close(ctx); err != nil {
			return err
		}
	}
	auditors = nil
	return nil
}

// keepReading reads the streams of the inputs again and again, at most half of the time. Whatever
// the auditors do, no reader may meet a missing object.
func (d *demo) keepReading(ctx context.Context) error {
	for {
		for _, in := range d.inputs {
			began := time.Now()
			err := d.compare(ctx, in)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				d.addFailure("%s: while the auditors worked: %v", in.address(), err)
				return nil
			}
			d.passes.Add(1)
			if retry.Sleep(ctx, max(time.Since(began), 50*time.Millisecond)) != nil {
				return nil
			}
		}
	}
}

// waitDrained waits until no marker is left, as long as there is progress.
func (d *demo) waitDrained(ctx context.Context, auditors []*auditor.Auditor) error {
	var seen string
	moved, patience := time.Now(), d.cfg.Drain
	if patience <= 0 {
		patience = max(30*time.Second, 4*duration(d.cfg.Dials.ReadGrace))
	}
	for {
		for _, a := range auditors {
			select {
			case <-a.Done():
				return fmt.Errorf("an auditor has ended: %w", a.Err())
			default:
			}
		}
		var all map[string]int64
		err := d.untilAnswered(ctx, func() (err error) {
			all, err = d.cluster.Markers(ctx)
			return err
		})
		if err != nil {
			return err
		}
		left := listMarkers(all)
		if left == "" {
			return nil
		}
		d.progress.detail("tasks: " + left)
		if now := left + d.state(); now != seen {
			seen, moved = now, time.Now()
		}
		if time.Since(moved) > patience {
			d.addFailure("no progress for %v, and tasks remain: %s", patience, left)
			return nil
		}
		if err := retry.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// listMarkers names the queues that have markers, and how many.
func listMarkers(all map[string]int64) string {
	var parts []string
	for _, q := range slices.Sorted(maps.Keys(all)) {
		if n := all[q]; n > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", q, n))
		}
	}
	return strings.Join(parts, ", ")
}
