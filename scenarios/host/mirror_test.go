package host

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/mirror"
	"nova/prod/store"
	"nova/sim/world"
)

// withCopy gives a test a stopped cluster with records, and an empty bucket behind a handler, which
// reports whether it has answered a request itself.
func withCopy(t *testing.T, intercept func(http.ResponseWriter, *http.Request) bool, test func(*mirrored, *process)) {
	bubble(t, 1, func(l Life) Report {
		l.shape.buckets, l.shape.unprobed = [core.Classes][]string{{home}, {home}}, true
		r, records := l.begin(), &topic{name: "s"}
		u := r.newUser(1)
		u.createTopic(records, settings{})
		for range 40 {
			u.sendBatch(records, u.plainBatch(4, 600), nil)
		}
		u.over.CloseIdleConnections()
		r.auditing.end()
		r.serving.end()
		m := r.newMirror()
		ctx, server := m.serving.start(), m.server(true, 0)
		m.serving.all.Go(func() {
			serve(ctx, m.door, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				if !intercept(w, q) {
					server.ServeHTTP(w, q)
				}
			}))
		})
		test(m, &process{name: "copy"})
		m.serving.end()
		r.outside.end()
		r.net.landing.Wait()
		return Report{Breach: r.s.breach}
	})
}

func TestACopyWaitsForABusyBucket(t *testing.T) {
	tier.Computing(t)
	var busyFor time.Duration
	var busySince atomic.Pointer[time.Time]
	var refused atomic.Int64
	withCopy(t, func(w http.ResponseWriter, q *http.Request) bool {
		if isWriteToCopy(q) && strings.Contains(q.URL.Path, "/chain/") {
			busySince.CompareAndSwap(nil, new(time.Now()))
		}
		since := busySince.Load()
		if since == nil || time.Since(*since) > busyFor {
			return false
		}
		refused.Add(1)
		http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
		return true
	}, func(m *mirrored, p *process) {
		busyFor = time.Hour
		_, err := m.copy(context.Background(), p, false)
		if waited := time.Since(*busySince.Load()); err == nil || waited < time.Minute || waited > 2*time.Minute || len(m.history(p).Failures) != 1 {
			t.Errorf("after %v: %v, and the status has %+v", waited, err, m.history(p))
		}
		if n := refused.Load(); n > 250 { // 32 requests at a time would be refused about 800 times.
			t.Errorf("%d requests were refused", n)
		}
		busyFor = 50 * time.Second
		busySince.Store(nil)
		if _, err := m.copyAndJudge(context.Background(), p, false); err == nil {
			m.restore()
		}
	})
}

func TestACopyRefusesABucketThatExpiresObjects(t *testing.T) {
	tier.Computing(t)
	withCopy(t, func(w http.ResponseWriter, q *http.Request) bool {
		if q.URL.Query().Has("lifecycle") {
			_, _ = fmt.Fprint(w, "<Configuration><Rule><Status>Enabled</Status><Expiration><Days>30</Days></Expiration></Rule></Configuration>")
		}
		return q.URL.Query().Has("lifecycle")
	}, func(m *mirrored, p *process) {
		_, err := m.copy(context.Background(), p, false)
		if _, left := m.state(); !strings.Contains(fmt.Sprint(err), "expires objects") || left != nil {
			t.Errorf("%v, and the bucket has %v", err, left)
		}
		if failures := m.history(p).Failures; len(failures) != 1 || !failures[0].Unfit {
			t.Errorf("the status has the failures %+v", failures)
		}
	})
}

func TestALargeObjectIsCopiedInParts(t *testing.T) {
	tier.Computing(t)
	for _, hasUploads := range []bool{true, false} {
		var parts, largest atomic.Int64
		withCopy(t, func(_ http.ResponseWriter, q *http.Request) bool {
			if q.URL.Query().Has("partNumber") {
				parts.Add(1)
			} else if q.Method == http.MethodPut && !strings.Contains(q.URL.Path, "/nova/") && q.ContentLength > 2<<10 {
				largest.Store(q.ContentLength)
			}
			return false
		}, func(m *mirrored, p *process) {
			m.limits.PartBytes, m.singlePut = 2<<10, !hasUploads
			_, _ = m.copyAndJudge(context.Background(), p, false) // It judges the error.
			if (parts.Load() > 0) != hasUploads || (largest.Load() > 0) == hasUploads {
				t.Errorf("uploads: %v; %d parts were sent, and a whole object of %d bytes", hasUploads, parts.Load(), largest.Load())
			}
			m.restore()
		})
	}
}

func TestALargeCopyIsReadBackWholeOnlyAfterDamageWasFound(t *testing.T) {
	tier.Computing(t)
	withCopy(t, func(http.ResponseWriter, *http.Request) bool { return false }, func(m *mirrored, p *process) {
		m.limits.CheckBytes = 1
		run := func() mirror.Result {
			result, _ := m.copyAndJudge(context.Background(), p, false) // It judges the error.
			return result
		}
		damage := func() {
			m.s.locked(func() {
				o := m.objects()[0]
				m.s.world.Bucket(home).Remove(o.Key)
				m.s.world.PutObject(home, o.Key, world.Literal(strings.Repeat("x", int(o.Size()))), o.Born)
			})
			m.harms++
		}
		run()
		damage()
		if result := run(); result.Mended != 0 || result.Unchecked < result.Objects/2 {
			t.Errorf("a repeat has read most of a large copy: %+v", result)
		}
		if v, err := mirror.Verify(context.Background(), m.reach(p), home, mirror.VerifyOptions{Limits: m.limits, Log: m.r.log}); v.OK || err != nil {
			t.Errorf("nova verify finds %+v: %v", v, err)
		}
		if mending, next := run(), run(); mending.Mended != 1 || next.Unchecked == 0 {
			t.Errorf("after nova verify: %+v, and then %+v", mending, next)
		}
		m.restore()
	})
}

func TestALargeCopyIsReadBackWholeAfterItsClusterWasNamedAgain(t *testing.T) {
	tier.Computing(t)
	withCopy(t, func(http.ResponseWriter, *http.Request) bool { return false }, func(m *mirrored, p *process) {
		m.limits.CheckBytes = 1
		_, _ = m.copyAndJudge(context.Background(), p, false) // It judges the error.
		m.s.locked(func() {
			for _, o := range m.objects() {
				if o.key == store.Reserved+"cluster" {
					o.in.Bucket(home).Remove(o.Key)
				}
			}
		})
		m.harms++
		if result, err := m.copyAndJudge(context.Background(), p, false); err != nil || result.Unchecked != 0 {
			t.Errorf("the run has not read all of the copy back: %+v, %v", result, err)
		}
	})
}
