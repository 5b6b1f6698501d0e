package host

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

var retries = flag.Int("retries", 400, "how many appends are sent again, at least, since their answer was lost")

// counted carries a client's requests, and counts those that append.
type counted struct {
	*http.Transport
	appends atomic.Int64 // requests or sessions
}

// RoundTrip carries one request.
func (c *counted) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost {
		c.appends.Add(1)
	}
	return c.Transport.RoundTrip(r)
}

// Connections break all the time, stars are killed, frozen and cut off. Each stream has one client
// that appends.
//
// Spec W8: Nova's Go client sends an append that expects its sequence number again after a lost
// answer, and its records are in once: none is lost, and none is doubled
func TestAnAppendIsSentAgain(t *testing.T) {
	tier.Computing(t)
	again, found := int64(0), int64(0)
	for seed := *first; again < int64(*retries); seed++ {
		bubble(t, seed, func(l Life) Report {
			r := l.begin()
			a, f := r.appendAlone(t)
			again, found = again+a, found+f
			return r.end(nil)
		})
		if t.Failed() {
			return
		}
	}
	t.Logf("%d appends were sent again, and %d times the records were in already", again, found)
	if found == 0 {
		t.Error("no append was in whose answer was lost: the test proves nothing")
	}
}

// appendAlone has clients append to a stream each. It returns how many appends were sent again, and
// how many were found to be in.
func (r *run) appendAlone(t *testing.T) (again, found int64) {
	var repeated, stood atomic.Int64
	r.net.odds[clientCut] = 50
	r.net.faulty.Store(true)
	until := time.Now().Add(20 * time.Second)
	var users sync.WaitGroup
	for i := range 10 {
		users.Go(func() {
			over := &counted{Transport: r.toStars(false)}
			defer over.CloseIdleConnections()
			c, err := client.New("a,b", client.Over(over), client.Patience(time.Minute))
			if err != nil {
				t.Error(err)
				return
			}
			s := c.Stream(basin, fmt.Sprint("s", i))
			if err := s.Create(context.Background(), s2.StreamConfig{}); err != nil {
				t.Error(err)
				return
			}
			over.appends.Store(0)
			appendUntil := appendBatches
			if i%2 == 1 {
				appendUntil = appendSessions
			}
			sent, asked, in, err := appendUntil(s, until)
			repeated.Add(over.appends.Load() - asked)
			stood.Add(in)
			var got []string
			for rec, failed := range s.Read(context.Background()) {
				err = errors.Join(err, failed)
				got = append(got, string(rec.Body))
			}
			if err != nil || !slices.Equal(got, sent) {
				t.Errorf("stream s%d: %d records were appended, and %d stand: %v\n%q\n%q", i, len(sent), len(got), err, sent, got)
			}
		})
	}
	users.Go(func() { r.besetStars(until) })
	users.Wait()
	r.net.faulty.Store(false)
	return repeated.Load(), stood.Load()
}

// appendBatches appends one batch after the other, each at the number where the last one has ended.
// It returns the records, how many appends it asked for, and how many of them were in when they were
// sent again.
func appendBatches(s *client.Stream, until time.Time) (sent []string, asked, in int64, err error) {
	for ; time.Now().Before(until); asked++ {
		next := uint64(len(sent))
		texts := []string{fmt.Sprint("record ", next), fmt.Sprint("record ", next+1)}
		b := batch(texts...)
		b.Match = client.At(next)
		_, err := s.Append(context.Background(), b)
		var moved *client.Moved
		switch {
		case errors.Is(err, client.ErrUndecided) && errors.As(err, &moved): // The same records stand there, and nobody else appends.
			in++
		case err != nil:
			return sent, asked, in, err
		}
		sent = append(sent, texts...)
		time.Sleep(5 * time.Millisecond)
	}
	return sent, asked, in, nil
}

// appendSessions is appendBatches with a Writer, which does not tell what was in.
func appendSessions(s *client.Stream, until time.Time) (sent []string, asked, in int64, err error) {
	w := s.Writer(context.Background())
	for time.Now().Before(until) && err == nil {
		sent = append(sent, fmt.Sprint("record ", len(sent)))
		err = w.Add(client.Text(sent[len(sent)-1]))
		time.Sleep(20 * time.Millisecond)
	}
	return sent, 1, 0, errors.Join(err, w.Close())
}
