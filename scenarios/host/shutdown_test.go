package host

import (
	"bytes"
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/star"
)

// writerFunc is an io.Writer.
type writerFunc func(line []byte)

func (f writerFunc) Write(line []byte) (int, error) {
	f(line)
	return len(line), nil
}

// A poll that began a read while the star's driver was being closed made the process panic.
func TestAStarEndsAfterItsPolls(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r := l.begin()
		time.Sleep(time.Second) // Until the stars are registered.
		polling := make(chan struct{})
		var polled atomic.Bool
		config := r.config(&process{name: "namesake"})
		config.Log = slog.New(slog.NewTextHandler(writerFunc(func(line []byte) {
			if bytes.Contains(line, []byte("another process has this server's name")) {
				close(polling)
				time.Sleep(time.Millisecond)
				polled.Store(true)
			}
		}), nil))
		c := must(cluster.Open(context.Background(), config))
		star := must(star.Start(c, star.Config{ID: "a-standard"}))
		<-polling
		if star.Kill(); !polled.Load() {
			t.Error("the star has ended, and one of its polls still runs")
		}
		c.Close()
		return r.end(nil)
	})
}
