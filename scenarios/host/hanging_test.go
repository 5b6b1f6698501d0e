package host

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/budget"
	"nova/prod/s2"
)

// One standard bucket of two hangs for five minutes, while a deleted stream and the chains
// of twelve lives of a star must go. In the other buckets everything goes in its time, which
// is less than three minutes. Only fences wait, because the hanging bucket may have slots that their cut has dropped.
func TestAHangingBucketHoldsUpNoDeleteAtAnother(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.Dials = slowStores
		r := l.begin()
		ids := r.chainsOfManyLives(t)
		r.net.hang("std2")
		left := func() int {
			return r.standing("exp", ids["standard"]) + r.standing("std", ids["standard"]) - r.fences("std")
		}
		began := time.Now()
		for time.Since(began) < 5*time.Minute && left() > 0 {
			time.Sleep(time.Second)
		}
		took := time.Since(began)
		t.Logf("the other buckets are clean after %s", took)
		if took > 3*time.Minute {
			t.Errorf("a bucket hangs, and after %s %d objects are left in the healthy ones that must go", took, left())
		}
		r.net.hang("")
		return r.end(nil)
	})
}

// slowStores gives a request to a store much more time than a right needs to be confirmed,
// as the daemon's dials do.
func slowStores(d *core.Dials) {
	d.Service = 20_000
	d.RequestLife = d.Admission + d.Service + 2*d.Skew
	d.ReadGrace = 2*d.RequestLife + 20
	d.PlanTTL, d.FooterLife = d.ReadGrace/2, d.ReadGrace/2-20
	d.OrphanGrace = d.RequestLife + 100
	d.PollEvery = 500
}

// chainsOfManyLives appends to a standard and to an express stream in each of twelve lives
// of a star, and deletes the standard one. It returns the streams' ids by class.
func (r *run) chainsOfManyLives(t *testing.T) map[string]uint64 {
	ctx := context.Background()
	c, over := r.client(r.stars[1])
	defer over.CloseIdleConnections()
	insist := func(do func() error) { // until the star has come up
		for try := 0; ; try++ {
			err := do()
			if err == nil {
				return
			}
			if try == 100 {
				t.Error(err)
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	ids := map[string]uint64{}
	for _, class := range []s2.StorageClass{s2.Standard, s2.Express} {
		insist(func() error { return c.Stream(basin, string(class)).Create(ctx, s2.StreamConfig{StorageClass: &class}) })
		r.s.mu.Lock()
		ids[string(class)] = r.told.id(string(class))
		r.s.mu.Unlock()
	}
	for range 12 {
		for _, name := range []string{"standard", "express"} {
			insist(func() error {
				_, err := c.Stream(basin, name).Append(ctx, batch(bodies.Text(1000)))
				return err
			})
		}
		time.Sleep(2 * time.Second)
		r.die(r.stars[1], starKilled)
		time.Sleep(100 * time.Millisecond)
	}
	r.s.mu.Lock()
	r.told.asks(law.Ask{Stream: ids["standard"], Delete: true})
	r.s.mu.Unlock()
	insist(func() error { return c.Stream(basin, "standard").Delete(ctx) })
	// The star has settled its older chains by now. It leaves one more.
	insist(func() error { return c.Stream(basin, "last").Create(ctx, s2.StreamConfig{}) })
	insist(func() error {
		_, err := c.Stream(basin, "last").Append(ctx, batch("one"))
		return err
	})
	r.die(r.stars[1], starKilled)
	return ids
}

// standing counts the slots in a store, and the settled objects there of a stream.
func (r *run) standing(s core.Store, stream uint64) (n int) {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	for b, i := r.s.world.Bucket(s), 0; i < b.Len(); i++ {
		if k, err := keys.ParseSettled(b.Object(i).Key); err != nil || k.Stream == stream {
			n++
		}
	}
	return n
}

// fences counts the fences in a store.
func (r *run) fences(s core.Store) (n int) {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	for b, i := r.s.world.Bucket(s), 0; i < b.Len(); i++ {
		o := b.Object(i)
		if star, epoch, slot, err := keys.ParseSlot(o.Key); err == nil && o.Body.Size() == int64(len(format.EncodeFence(star, epoch, slot))) {
			n++
		}
	}
	return n
}

// The only bucket of a star's class hangs, so that the star cannot finish its roll.
//
// Spec W2.
func TestReadsEndWhileAStarCannotWrite(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r := l.begin()
		c, over := r.client(r.stars[1])
		defer over.CloseIdleConnections()
		s := c.Stream(basin, "s")
		if err := s.Create(context.Background(), s2.StreamConfig{StorageClass: new(s2.Express)}); err != nil {
			t.Error(err)
		}
		if _, err := s.Append(context.Background(), batch("one")); err != nil {
			t.Error(err)
		}
		r.net.hang("exp")
		ask := func(method, path, body string) (status int) {
			ctx, cancel := context.WithTimeout(context.Background(), 6*time.Second)
			defer cancel()
			q, _ := http.NewRequestWithContext(ctx, method, "http://"+r.stars[1].name+"/v1/streams/s/records"+path, strings.NewReader(body))
			q.Header.Set("S2-Basin", basin)
			answer, err := over.RoundTrip(q)
			if err != nil {
				return 0
			}
			_ = answer.Body.Close()
			return answer.StatusCode
		}
		ask("POST", "", `{"records":[{"body":"two"}]}`)
		for _, path := range []string{"/tail", "?seq_num=0", "/tail"} {
			if status := ask("GET", path, ""); status != http.StatusServiceUnavailable {
				t.Errorf("%s: status %d within six seconds, want 503", path, status)
			}
		}
		r.net.hang("")
		time.Sleep(10 * time.Second)
		if status := ask("GET", "/tail", ""); status != http.StatusOK {
			t.Errorf("the bucket is back: status %d", status)
		}
		return r.end(nil)
	})
}

// There is memory for one read. It waits for a bucket for longer than a silent client may stand still,
// and a second read waits for its memory.
func TestAReadThatWaitsForABucketIsNoSilentClient(t *testing.T) {
	tier.Computing(t)
	for _, start := range []string{"seq_num", "timestamp"} {
		t.Run(start, func(t *testing.T) { readBesideAStall(t, start) })
	}
}

func readBesideAStall(t *testing.T, start string) {
	bubble(t, 1, func(l Life) Report {
		l.Dials = func(d *core.Dials) { // The records stay in their slots: no footer is read before the chunks.
			slowStores(d)
			d.Linger[core.Standard], d.AgeCap[core.Standard] = 60_000, 60_000
		}
		l.shape = shape{reads: 1, recent: 1, readCache: 1, unprobed: true, hurried: true, buckets: [core.Classes][]string{{"std"}, {"exp"}}}
		r := l.begin()
		c, over := r.client(r.stars[1])
		defer over.CloseIdleConnections()
		names, from := []string{"first", "second"}, map[string]uint64{}
		for _, name := range names {
			s := c.Stream(basin, name)
			if err := s.Create(context.Background(), s2.StreamConfig{StorageClass: new(s2.Standard)}); err != nil {
				t.Error(err)
			}
			for range 2 {
				time.Sleep(time.Second)
				ack, err := s.Append(context.Background(), batch("one"))
				if err != nil {
					t.Error(err)
				}
				if start == "timestamp" && from[name] == 0 {
					from[name] = ack.Start.Timestamp + 1
				}
			}
		}
		time.Sleep(5 * time.Second)
		r.net.hang("std")
		const stall = (budget.Patience + budget.MaxWait) / 2
		began := time.Now()
		var readers sync.WaitGroup
		for _, name := range names {
			readers.Go(func() {
				url := fmt.Sprintf("http://%s/v1/streams/%s/records?%s=%d", r.stars[1].name, name, start, from[name])
				q, _ := http.NewRequestWithContext(context.Background(), http.MethodGet, url, nil)
				q.Header.Set("S2-Basin", basin)
				answer, err := over.RoundTrip(q)
				if err != nil {
					t.Error(err)
					return
				}
				body, _ := io.ReadAll(answer.Body) // Only for the message.
				_ = answer.Body.Close()
				// The bucket breaks its connections when it comes back, which may use up a read's tries.
				waited := answer.StatusCode == http.StatusOK || answer.StatusCode == http.StatusInternalServerError
				if took := time.Since(began); !waited || took < stall {
					t.Errorf("%s: status %d after %v, want an answer once the bucket is back: %s", name, answer.StatusCode, took, body)
				}
			})
		}
		time.Sleep(stall)
		r.net.hang("")
		readers.Wait()
		return r.end(nil)
	})
}
