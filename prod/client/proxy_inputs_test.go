package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
)

// behind runs a test with a proxy. Each call of stream makes a new client of it.
func behind(t *testing.T, h habits, test func(t *testing.T, p *proxy, stream func() *client.Stream)) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		t.Cleanup(func() { time.Sleep(time.Hour) })
		p := startProxy(t.Context(), h, r.dial)
		test(t, p, func() *client.Stream {
			return connect(t, "server.invalid", client.Over(p.transport())).Stream(basin, "s")
		})
	})
}

func behindEachProxy(t *testing.T, test func(t *testing.T, p *proxy, stream func() *client.Stream)) {
	for name, h := range map[string]habits{
		"like Traefik": {namesClient: true}, "anonymous": {}, "second hop": {secondHop: true},
		"wrongly declared": {secondHop: true, declares: true}, "buffering": {holds: holdsRequest}, "holding acknowledgements": {holds: holdsAcks},
	} {
		t.Run(name, func(t *testing.T) { behind(t, h, test) })
	}
}

// upload appends records with a pause after each, and returns how long that has taken beyond the pauses.
func upload(t *testing.T, s *client.Stream, records []string, pause time.Duration) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	w, began := s.Writer(ctx), time.Now()
	for _, body := range records {
		_ = w.Add(client.Text(body)) // Flush has the error.
		time.Sleep(pause)
	}
	if err := errors.Join(w.Flush(), w.Close()); err != nil {
		t.Error(err)
	}
	return time.Since(began) - time.Duration(len(records))*pause
}

func TestAnUploadPassesEveryProxy(t *testing.T) {
	var lines []string
	for n := range 20_000 {
		lines = append(lines, fmt.Sprintf("%0100d", n))
	}
	behindEachProxy(t, func(t *testing.T, _ *proxy, stream func() *client.Stream) {
		if took, got := upload(t, stream(), lines, 0), bodies(t, stream()); took > 20*time.Second || !slices.Equal(got, lines) {
			t.Errorf("after %v, the stream has %d other lines", took, len(got))
		}
	})
}

func TestASlowPipeStallsBehindNoProxy(t *testing.T) {
	behindEachProxy(t, func(t *testing.T, _ *proxy, stream func() *client.Stream) {
		lines := numbers(0, 100)
		if late, got := upload(t, stream(), lines, time.Second/4), bodies(t, stream()); late > time.Second || !slices.Equal(got, lines) {
			t.Errorf("%v after the last line, the stream has %q", late, got)
		}
	})
}

func TestNoProxySplicesTheLargeRecordsOfTwoWriters(t *testing.T) {
	tier.Long(t)
	var records []string
	for _, letter := range "abcdefghijkl" {
		records = append(records, strings.Repeat(string(letter), 600_000))
	}
	behindEachProxy(t, func(t *testing.T, _ *proxy, stream func() *client.Stream) {
		var writers sync.WaitGroup
		for half := range slices.Chunk(records, len(records)/2) {
			writers.Go(func() { upload(t, stream(), half, 0) })
		}
		writers.Wait()
		if got := slices.Sorted(slices.Values(bodies(t, stream()))); !slices.Equal(got, records) {
			t.Errorf("the stream has other records: %.3q", got)
		}
	})
}

func TestAWriterUsesSessionsWhereTheyPass(t *testing.T) {
	for h, want := range map[habits]struct{ sessions, singles int64 }{
		{}:                  {1, 0},
		{namesClient: true}: {20, 0}, // Each is too old for the next record.
		{namesItself: true}: {0, 20},
		{namesClient: true, declares: true, holds: holdsHeader}: {20, 0},
		{secondHop: true}: {3 + 1, 20}, // It tries again after ten minutes.
	} {
		behind(t, h, func(t *testing.T, p *proxy, stream func() *client.Stream) {
			upload(t, stream(), numbers(0, 20), time.Minute)
			if p.sessions.Load() != want.sessions || p.singles.Load() != want.singles {
				t.Errorf("%+v: %d sessions and %d single batches, want %+v", h, p.sessions.Load(), p.singles.Load(), want)
			}
		})
	}
}

func TestOccasionalStallsDoNotEndSessions(t *testing.T) {
	behind(t, habits{}, func(t *testing.T, p *proxy, _ func() *client.Stream) {
		over, sessions := p.transport(), 0
		s := connect(t, "server.invalid", client.Over(transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Close {
				if sessions++; sessions%3 != 0 {
					return frozenServer{}.RoundTrip(r)
				}
			}
			return over.RoundTrip(r)
		}))).Stream(basin, "s")
		for range 9 {
			upload(t, s, []string{"a"}, 0)
		}
		if p.sessions.Load() != 3 || p.singles.Load() != 6 {
			t.Errorf("%d sessions and %d single batches have passed", p.sessions.Load(), p.singles.Load())
		}
	})
}

func TestAProxysAnswerIsAnOutageOnceAStarHasAnswered(t *testing.T) {
	for status, isOutage := range map[int]bool{404: true, 401: true, 200: true, 413: false} {
		behind(t, habits{}, func(t *testing.T, p *proxy, stream func() *client.Stream) {
			known := stream()
			bodies(t, known)
			p.own.Store(&ownAnswer{status: status, body: errorPage})
			time.AfterFunc(10*time.Second, func() { p.own.Store(nil) })
			if _, err := stream().Tail(t.Context()); err == nil {
				t.Errorf("a new client waits out %d", status)
			}
			if _, err := known.Tail(t.Context()); (err == nil) != isOutage {
				t.Errorf("after %d: %v", status, err)
			}
		})
	}
}

// Between a pipe's lines "ok", others append or trim. Then a proxy answers 502 to one more "ok".
func TestAWriterTakesNoRivalsRecordForItsOwn(t *testing.T) {
	for _, c := range []struct {
		others string // one after each line
		stored bool   // the last line is, although its answer is 502
	}{
		{"ok ok", false}, {"ok -", true}, {"a - - ok", false}, {"- ok", false}, {"a b c", false}, {"trim trim trim -", true},
	} {
		behind(t, habits{namesItself: true}, func(t *testing.T, p *proxy, stream func() *client.Stream) {
			over, fails := p.transport(), false
			w := connect(t, "server.invalid", client.Over(transportFunc(func(r *http.Request) (*http.Response, error) {
				if !fails {
					return over.RoundTrip(r)
				}
				if fails = false; c.stored {
					if answer, err := over.RoundTrip(r); err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusOK {
						t.Errorf("%+v: %+v, %v", c, answer, err)
					}
				}
				return &http.Response{StatusCode: http.StatusBadGateway, Body: http.NoBody}, nil
			}))).Stream(basin, "s").Writer(t.Context())
			records := uint64(0)
			for other := range strings.FieldsSeq(c.others) {
				err := errors.Join(w.Add(client.Text("ok")), w.Flush())
				switch records += 2; other {
				case "-":
					records--
				case "trim":
					err = errors.Join(err, stream().Trim(t.Context(), 1))
				default:
					upload(t, stream(), []string{other}, 0)
				}
				if time.Sleep(time.Minute); err != nil {
					t.Error(err)
				}
			}
			fails, records = true, records+1
			err := errors.Join(w.Add(client.Text("ok")), w.Close())
			if tail, _ := stream().Tail(t.Context()); err != nil || tail.SeqNum != records {
				t.Errorf("%+v: %d records for %d, and the error %v", c, tail.SeqNum, records, err)
			}
		})
	}
}

func TestASessionWithoutAHeaderMakesAWriterAskTheNextServer(t *testing.T) {
	behind(t, habits{}, func(t *testing.T, p *proxy, _ func() *client.Stream) {
		over := p.transport()
		s := connect(t, "frozen.invalid,sound.invalid", client.Over(transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost && r.URL.Host == "frozen.invalid" {
				return frozenServer{}.RoundTrip(r)
			}
			return over.RoundTrip(r)
		}))).Stream(basin, "s")
		if took := upload(t, s, []string{"a"}, 0); took > 3*time.Second {
			t.Errorf("the append takes %v", took)
		}
	})
}
