package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/prod/client"
	"nova/prod/s2"
)

// churn creates, appends to, trims, configures and deletes streams, and remembers every answer.
type churn struct {
	client  *client.Client
	acked   atomic.Int64
	patient bool // stop waits for answers: a server that runs on could carry out a cancelled request later
	mu      sync.Mutex
	streams []*churned
}

// churned is one stream. It has one client, who leaves it at the first request without an answer.
// A record's body is the stream's name and the record's sequence number.
type churned struct {
	*client.Stream
	name         string
	acked, asked streamState // they differ by that request
}

type streamState struct {
	exists     bool
	first, end uint64
	maxAge     uint64
}

// start runs some clients until stop is called.
func (c *churn) start(ctx context.Context) (stop func()) {
	running, cancel := context.WithCancel(ctx)
	if !c.patient {
		ctx = running
	}
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			for running.Err() == nil {
				c.mu.Lock()
				s := &churned{name: fmt.Sprint("s", len(c.streams))}
				s.Stream, c.streams = c.client.Stream(client.DefaultBasin, s.name), append(c.streams, s)
				c.mu.Unlock()
				for left := 1 + rand.N(40); left > 0 && running.Err() == nil && s.change(ctx) == nil && s.acked.exists; left-- {
					c.acked.Add(1)
				}
			}
		})
	}
	return func() { cancel(); clients.Wait() }
}

func (s *churned) change(ctx context.Context) (err error) {
	switch draw := rand.N(30); {
	case !s.acked.exists:
		s.asked = streamState{exists: true, maxAge: 100_000}
		err = s.Create(ctx, s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: s.asked.maxAge}})
	case draw == 0:
		s.asked.exists = false
		err = s.Delete(ctx)
	case draw < 3:
		s.asked.maxAge++
		_, err = s.Configure(ctx, s2.StreamPatch{RetentionPolicy: s2.To(s2.RetentionPolicy{AgeSecs: s.asked.maxAge})})
	case draw < 6:
		s.asked.first, s.asked.end = (s.acked.first+s.acked.end)/2, s.acked.end+1 // A trim is a record too.
		err = s.Trim(ctx, s.asked.first)
	default:
		return s.append(ctx)
	}
	if err == nil {
		s.acked = s.asked
	}
	return err
}

func (s *churned) append(ctx context.Context) error {
	s.asked.end++
	_, err := s.Append(ctx, client.Batch{Records: []client.Record{client.Text(fmt.Sprint(s.name, "@", s.acked.end))}, Match: client.At(s.acked.end)})
	if err == nil {
		s.acked = s.asked
	}
	return err
}

// each runs a check on every stream.
func (c *churn) each(t testing.TB, check func(*churned, context.Context) error) {
	t.Helper()
	var all sync.WaitGroup
	for _, s := range c.streams {
		all.Go(func() {
			err := check(s, t.Context())
			// Short leases can run out on a busy machine. The next check reads what became of the append.
			for end := time.Now().Add(2 * time.Minute); errors.Is(err, client.ErrUndecided) && time.Now().Before(end); {
				err = check(s, t.Context())
			}
			if err != nil {
				t.Errorf("stream %s, acknowledged as %+v: %v", s.name, s.acked, err)
			}
		})
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
}

// check compares the stream with what was acknowledged, and appends at the next number.
func (s *churned) check(ctx context.Context) error {
	found, err := s.read(ctx)
	if err != nil {
		return err
	}
	// A trim without an answer is sent again, and so may be in the stream more than once.
	is := func(want streamState) bool {
		return found.exists == want.exists && (!want.exists || found.first == want.first && found.maxAge == want.maxAge && found.end >= want.end)
	}
	if !is(s.acked) && !is(s.asked) {
		return fmt.Errorf("it is %+v", found)
	}
	if s.acked, s.asked = found, found; !found.exists {
		return nil
	}
	return s.append(ctx)
}

func (s *churned) read(ctx context.Context) (found streamState, err error) {
	config, err := s.Config(ctx)
	if s2.HasCode(err, s2.CodeStreamNotFound) {
		return found, nil
	} else if err != nil {
		return found, err
	}
	found = streamState{exists: true, maxAge: config.RetentionPolicy.AgeSecs}
	for r, err := range s.Read(ctx, client.From(0)) {
		if err != nil {
			return found, err
		}
		if found.end == 0 {
			found.first, found.end = r.SeqNum, r.SeqNum
		}
		if _, isTrim := r.Command(); r.SeqNum != found.end || !isTrim && string(r.Body) != fmt.Sprint(s.name, "@", r.SeqNum) {
			return found, fmt.Errorf("record %d is %q, and has the number %d", found.end, r.Body, r.SeqNum)
		}
		found.end++
	}
	return found, nil
}

func (s *churned) remove(ctx context.Context) error {
	if err := s.Delete(ctx); !s2.HasCode(err, s2.CodeStreamNotFound) {
		return err
	}
	return nil
}

var await = poll.Within(6 * time.Minute).Until
