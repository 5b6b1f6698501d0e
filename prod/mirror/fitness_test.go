package mirror

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/mirror"
	"nova/internal/retry"
	"nova/internal/testkit/memstores"
	"nova/prod/store"
)

func TestTheCheckOfAStartOutlastsFaults(t *testing.T) {
	listing, note := "list "+folder+mirror.Prefix, "open "+folder+mirror.DonePrefix
	for name, test := range map[string]struct {
		request string
		takes   time.Duration // each time, or only the first
		once    bool
		answer  error
		within  time.Duration // 0: the check fails
	}{
		"the notes are denied":            {request: note, answer: memstores.ErrForbidden, within: time.Second},
		"a listing hangs":                 {request: listing, takes: time.Hour, once: true, within: 16 * time.Second},
		"each listing takes four minutes": {request: listing, takes: 4*time.Minute + time.Second, within: time.Hour},
		"the listing is denied":           {request: listing, answer: memstores.ErrForbidden},
	} {
		for _, hasMoved := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				var hits int
				bucket := &memstores.Directory{Name: "std", Objects: map[string]string{folder + mirror.DonePrefix + "a": "a note"}}
				bucket.Call = func(ctx context.Context, request string, effect func() core.Reply) (core.Reply, error) {
					if !strings.Contains(request, test.request) || (test.once && hits > 0) {
						return effect(), nil
					}
					hits++
					return effect(), errors.Join(retry.Sleep(ctx, test.takes), test.answer)
				}
				putTerm(bucket, 1, "own")
				s, err := Connect(store.Config{Cloud: memstores.Bucket{Of: bucket}, Cluster: seedCluster, Log: quiet}, "std")
				if err != nil {
					t.Fatal(err)
				}
				defer s.Endpoint().Close()
				if err := s.WriteCluster(t.Context(), seedCluster, format.Newest()); err != nil {
					t.Fatal(err)
				}
				p, began := mirror.Progress{Generation: 1, Term: 1, Nonce: "own"}, time.Now()
				if hasMoved {
					p.Term++
				}
				_, err = CheckStart(t.Context(), s, func(context.Context) (mirror.Progress, error) { return p, nil }, quiet)
				switch took := time.Since(began); {
				case test.within == 0:
					if err == nil || errors.Is(err, ErrIncomplete) {
						t.Errorf("%s: that proves nothing, but the result is %v", name, err)
					}
				case hasMoved && !errors.Is(err, ErrIncomplete):
					t.Errorf("%s: the old bucket is not refused: %v", name, err)
				case !hasMoved && (err != nil || took > test.within):
					t.Errorf("%s: the right bucket takes %v: %v", name, took, err)
				}
			})
		}
	}
}
