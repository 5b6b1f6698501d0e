package admin

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/prod/admin/verify"
	"nova/prod/driver"
)

// countedStore counts the requests to a store.
type countedStore struct {
	vastObjectStore
	requests *atomic.Int64
}

func (s countedStore) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	s.requests.Add(1)
	return s.vastObjectStore.Do(ctx, op, body)
}

// counted returns a check of the vast cluster that judges each part alone.
func (v *vast) counted() (*verify.Cluster, *atomic.Int64) {
	check, requests := v.cluster(), new(atomic.Int64)
	check.Together, check.Objects[vastStore] = 1, countedStore{vastObjectStore{v: v}, requests}
	return check, requests
}

// Wherever a check is stopped, the next finds the violation, and reads no object that has passed.
func TestVerifyResumes(t *testing.T) {
	const streams, objects = 8, 8 * (vastObjects + 1)
	v := newVast(streams)
	v.missing = vastObject(3, 30)
	stopped := errors.New("stopped")
	for stopAt := 1; stopAt < streams; stopAt++ {
		var saved []byte
		passed, position := 0, &verify.Position{}
		position.Advanced = func() (err error) {
			if passed++; passed == stopAt {
				saved, err = json.Marshal(position)
				return errors.Join(err, stopped)
			}
			return nil
		}
		check, requests := v.counted()
		if _, err := check.Verify(t.Context(), verify.Options{Quick: true, Position: position}); !errors.Is(err, stopped) {
			t.Fatal(err)
		}
		position = &verify.Position{}
		if err := json.Unmarshal(saved, position); err != nil {
			t.Fatal(err)
		}
		got, err := check.Verify(t.Context(), verify.Options{Quick: true, Position: position, Again: time.Nanosecond})
		if err != nil || len(got.Breaches) != 1 || got.Breaches[0].Law != law.Bytes {
			t.Fatalf("stopped after %d parts: %+v, %v", stopAt, got, err)
		}
		// The stream with the violation is read in up to four looks, and each look lists twice.
		if n := requests.Load(); n > objects+3*vastObjects+8 {
			t.Errorf("stopped after %d parts: %d requests for %d objects", stopAt, n, objects)
		}
	}
}

func TestVerifyKeepsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check, requests := newVast(8).counted()
		got, err := check.Verify(t.Context(), verify.Options{Quick: true, BytesPerSecond: 1 << 20})
		if rate := float64(requests.Load()) / got.Seconds; err != nil || !got.OK || rate < 60 || rate > 66 {
			t.Errorf("%.1f requests a second, and 1 MiB allows 64: %+v, %v", rate, got, err)
		}
	})
}

// Every leak is counted and offered to a reclaim, also beyond those that are listed.
func TestVerifyListsSomeOfManyLeaks(t *testing.T) {
	v := newVast(1)
	v.objects[1].n = 102 * vastObjects // Only the first stream has rows.
	check, _ := v.counted()
	var offered int64
	check.Unwatched = func(objects []core.Obj) error { offered += int64(len(objects)); return nil }
	got, err := check.Verify(t.Context(), verify.Options{Quick: true, Again: time.Nanosecond})
	if err != nil || got.OK || len(got.Breaches) != 10_000 || got.Unlisted != 100 || got.Unwatched != 10_100 || offered != got.Unwatched {
		t.Errorf("%d are listed, %d unlisted, %d unwatched, %d offered: %v", len(got.Breaches), got.Unlisted, got.Unwatched, offered, err)
	}
}
