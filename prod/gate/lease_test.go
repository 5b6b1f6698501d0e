package gate

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
)

var (
	readHead  = core.Get(keys.ChainHead("s", 1))
	listSlots = core.List("a", keys.StarPrefix("s"), "", 1)
)

func (r *rig) loseBuckets() { r.setAll(func(b *bucket) *atomic.Bool { return &b.unavailable }, true) }

func (r *rig) expectAnswers(want bool) {
	r.Helper()
	if got := r.MayAnswer(r.Context()); got != want {
		r.Errorf("the process may answer: %t", got)
	}
}

func (r *rig) leases() []string {
	synctest.Wait()
	r.buckets[0].mu.Lock()
	defer r.buckets[0].mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.buckets[0].objects)), func(key string) bool { return !strings.HasPrefix(key, keys.ReadLeasesPrefix) })
}

func TestAHeadIsTrustedOnlyWithinTheUsualLease(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.loseBuckets()
		time.Sleep(80 * time.Second)
		r.expect(readHead, core.Absent)
		time.Sleep(time.Millisecond)
		r.expect(readHead, core.Unknown)
		r.expectAnswers(true)
	})
}

func TestTheShortLeaseIsRenewedOnDemand(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.ShortenLease()
		time.Sleep(10 * time.Second)
		r.expect(readHead, core.Absent)
		time.Sleep(10 * time.Second)
		r.expectAnswers(true)
		r.loseBuckets()
		time.Sleep(2 * time.Second)
		r.expectAnswers(true)
		time.Sleep(time.Millisecond)
		r.expectAnswers(false)
		r.expect(readHead, core.Unknown)
	})
}

func TestTheShortLeaseEndsWithTheGeneration(t *testing.T) {
	for name, ask := range map[string]func(*rig){
		"a request":       func(r *rig) { r.expectAnswers(false) },
		"a head":          func(r *rig) { r.expect(readHead, core.Unknown) },
		"a list of slots": func(r *rig) { r.expect(listSlots, core.Unknown) },
	} {
		t.Run(name, func(t *testing.T) {
			withGate(t, nil, func(r *rig) {
				r.ShortenLease()
				for _, b := range r.buckets {
					b.put(keys.GenerationObject(2), "")
				}
				time.Sleep(2*time.Second + time.Millisecond)
				ask(r)
				r.expectErr(ErrSuperseded)
			})
		})
	}
}

func TestLeasesAreAnnouncedPrunedAndGivenUp(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		const replaceable = backup.ReplaceableName + "-standard"
		r.AnnounceLease(replaceable, 1)
		var want []string
		for epoch := range uint64(20) {
			r.AnnounceLease("s", 1+epoch)
			time.Sleep(time.Second)
			want = append(want, keys.ReadLease("s", 1, 1+epoch, 80_000))
		}
		want = append(want[20-keptLeases:], keys.ReadLease("s", 1, 19, 0), keys.ReadLease("s", 1, 20, 0))
		want = append(want, keys.ReadLease(replaceable, 1, 1, 80_000)) // It only names the star, so it is not given up.
		slices.Sort(want)
		if r.endLease(); !slices.Equal(r.leases(), want) {
			r.Errorf("the leases are %q, want %q", r.leases(), want)
		}
	})
}

func TestTheNewestLeaseIsAnnouncedAfterAnOutage(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		refuseWrites := func(refuse bool) {
			for _, b := range r.buckets {
				b.refusesWrites.Store(refuse)
			}
		}
		refuseWrites(true)
		r.AnnounceLease("s", 1)
		r.AnnounceLease("s", 2)
		time.Sleep(10 * time.Minute)
		refuseWrites(false)
		time.Sleep(time.Minute)
		if want := []string{keys.ReadLease("s", 1, 2, 80_000)}; !slices.Equal(r.leases(), want) {
			r.Errorf("the leases are %q, want %q", r.leases(), want)
		}
	})
}

func (r *rig) delayListings(by time.Duration) {
	for _, b := range r.buckets {
		b.listDelay.Store(int64(by))
	}
}

func TestSlowListingsOverlapToKeepTheShortLease(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.ShortenLease()
		r.delayListings(2500 * time.Millisecond)
		var refused atomic.Int64
		for i := range 400 {
			go func() {
				if !r.MayAnswer(r.Context()) && i > 100 { // The first listings begin too late.
					refused.Add(1)
				}
			}()
			time.Sleep(50 * time.Millisecond)
		}
		if time.Sleep(2 * time.Second); refused.Load() > 0 {
			r.Errorf("%d requests are refused", refused.Load())
		}
	})
}

func TestReadinessFollowsTheShortLeaseAndCostsNoListing(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.ShortenLease()
		expect := func(want bool) {
			r.Helper()
			if got := r.ExpectsToAnswer(r.Context()); got != want {
				r.Errorf("the process is ready: %t", got)
			}
		}
		time.Sleep(10 * time.Second)
		before := r.buckets[0].listings.Load() + r.buckets[1].listings.Load()
		if expect(true); r.buckets[0].listings.Load()+r.buckets[1].listings.Load() != before {
			r.Error("a probe of an idle process lists a bucket")
		}
		r.delayListings(time.Hour)
		r.expectAnswers(false)
		expect(false)
		r.delayListings(0)
		expect(true)
		r.loseBuckets() // No request comes.
		time.Sleep(2 * CheckEvery(&r.Env.Dials))
		expect(false)
	})
}
