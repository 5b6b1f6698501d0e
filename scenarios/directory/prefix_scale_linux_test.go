package directory

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// createStreams creates streams of which every tenth has a record, with 64 requests in flight.
func (e *erasing) createStreams(prefix string, n int) (creating time.Duration) {
	each := func(step int, do func(*client.Stream) error) {
		var calls errgroup.Group
		calls.SetLimit(64)
		for i := 0; i < n; i += step {
			calls.Go(func() error { return do(e.api.Stream(client.DefaultBasin, fmt.Sprint(prefix, i))) })
		}
		must(e.t, calls.Wait())
	}
	began := time.Now()
	each(1, func(s *client.Stream) error { return s.Create(e.t.Context(), s2.StreamConfig{}) })
	creating = time.Since(began)
	each(10, func(s *client.Stream) error {
		_, err := s.Append(e.t.Context(), client.Batch{Records: []client.Record{client.Text("record")}})
		return err
	})
	return creating
}

// measure runs a command, which must stay within 200 MiB.
func (e *erasing) measure(succeeds bool, line string) time.Duration {
	var errs bytes.Buffer
	cmd, began := e.command(e.admin, strings.Fields(line)...), time.Now()
	cmd.Stdout, cmd.Stderr = io.Discard, &errs
	if err := cmd.Run(); (err == nil) != succeeds {
		e.t.Fatalf("nova %s: %v: %s", line, err, &errs)
	}
	took, peakMiB := time.Since(began), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10
	e.t.Logf("nova %s: %v, %d MiB", line, took.Round(10*time.Millisecond), peakMiB)
	if peakMiB > 200 {
		e.t.Errorf("nova %s takes %d MiB", line, peakMiB)
	}
	return took
}

func TestAPrefixOfManyStreams(t *testing.T) {
	tier.Soak(t)
	const many, few = 100_000, 1000
	r := newRig(t)
	e := newErasing(r, func(flags ...string) *fleet.Process { return r.server("data", flags...) })
	e.createStreams("others/", many)
	e.createStreams("few/", few)
	creating := e.createStreams("many/", many)
	t.Logf("creating %d streams: %v", many, creating.Round(10*time.Millisecond))
	for _, line := range []string{"stream ls --usage ", "stream read --since 1h --prefix ", "stream set --max-age 30d --yes --prefix "} {
		if small, large := e.measure(true, line+"few/"), e.measure(true, line+"many/"); small > large/2 {
			t.Errorf("nova %s takes %v for %d streams, and %v for %d", line, small, few, large, many)
		}
	}
	e.measure(false, "why --prefix many/")
	e.measure(true, "stream delete --yes --prefix few/")
	if deleting := e.measure(true, "stream delete --yes --prefix many/"); deleting > 2*creating {
		t.Errorf("deleting takes %v, and creating took %v", deleting, creating)
	}
	e.measure(false, "why --prefix many/")
	e.measure(false, "why --prefix few/")
}
