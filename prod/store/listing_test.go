package store_test

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/memstores"
	"nova/prod/driver"
	"nova/prod/meta"
	"nova/prod/store"
)

// aged is a bucket in memory whose pages end after ten deleted keys.
type aged struct {
	*memstores.Stores
	t     *testing.T
	log   lines
	pages atomic.Int64
	// quirk sees the n-th request for a page first, and returns the status of a failure, or 0.
	quirk func(n int64, r *http.Request) int
}

const agedBucket = "nova-standard"

func withAged(t *testing.T, test func(*aged)) {
	synctest.Test(t, func(t *testing.T) {
		a := &aged{Stores: memstores.Start(t, core.SpecDials()), t: t}
		a.AllowDamage()
		a.ChargeDeleted(10)
		a.S3.Log = slog.New(slog.NewTextHandler(&a.log, nil))
		a.S3.URL, _ = a.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("list-type") && a.quirk != nil {
				if status := a.quirk(a.pages.Add(1), r); status != 0 {
					w.WriteHeader(status)
					return
				}
			}
			a.S3Handler.ServeHTTP(w, r)
		}))
		test(a)
	})
}

// cluster makes one whose id repeats a digit, and whose slots begin with some empty pages.
func (a *aged) cluster(digit string, emptyPages int) *store.Store {
	config := a.S3
	config.Cluster = format.Cluster{ID: strings.Repeat(digit, 32), Name: digit}
	e, err := store.Connect(config)
	must(a.t, err)
	a.t.Cleanup(e.Close)
	s, err := e.Store("st", store.Bucket{Name: agedBucket})
	must(a.t, err)
	must(a.t, s.WriteCluster(a.t.Context(), config.Cluster, format.Newest()))
	a.AddDeleted(agedBucket, config.Cluster.ID+"/chain/", 10*emptyPages)
	return s
}

func (a *aged) driver(s *store.Store) *driver.Driver {
	stores := map[core.Store]driver.ObjectStore{"st": s}
	d, err := driver.New(driver.Options{Dials: core.SpecDials(), Meta: struct{ meta.Metastore }{}, Stores: stores, Log: a.S3.Log})
	must(a.t, err)
	a.t.Cleanup(d.Close)
	return d
}

func TestALongListingKeepsItsProgressAndShowsIt(t *testing.T) {
	for _, driven := range []bool{false, true} {
		withAged(t, func(a *aged) {
			const empty = 200
			s := a.cluster("a", empty)
			put(a.t, s, "chain/live", "x")
			a.quirk = func(n int64, r *http.Request) int {
				if n == 100 {
					<-r.Context().Done()
				}
				time.Sleep(time.Second)
				if n >= 150 && n < 160 {
					return http.StatusInternalServerError
				}
				return 0
			}
			var reply core.Reply
			if list := core.List("st", "chain/", "", 5); driven {
				reply = a.driver(s).Do(a.t.Context(), list)
			} else {
				reply = do(a.t, s, list, nil, core.OK)
			}
			const failedAndHedged = 11 + 3*8
			if len(reply.Items) != 1 || a.pages.Load() > empty+1+failedAndHedged || a.log.saying("passing deleted keys") < 10 {
				a.t.Errorf("by a driver: %t: %v after %d pages", driven, reply, a.pages.Load())
			}
		})
	}
}

func TestAPageMayTakeTwoMinutes(t *testing.T) {
	withAged(t, func(a *aged) {
		s := a.cluster("a", 0)
		a.quirk = func(int64, *http.Request) int { time.Sleep(2 * time.Minute); return 0 }
		all, err := s.Clusters(a.t.Context())
		if reply := a.driver(s).Do(a.t.Context(), core.List("st", "data/", "", 1)); len(all) != 1 || reply.Outcome != core.OK {
			a.t.Error(all, err, reply)
		}
	})
}

func TestLabelledFoldersAreSkippedAndOthersFound(t *testing.T) {
	for _, slowPages := range []bool{false, true} {
		withAged(t, func(a *aged) {
			s := a.cluster("1", 0)
			a.cluster("3", 4)
			for _, digit := range []string{"2", "4"} {
				must(a.t, a.cluster(digit, 1000).LabelFolder(a.t.Context()))
			}
			a.quirk = func(_ int64, r *http.Request) int {
				if slowPages && r.URL.Query().Get("max-keys") != "1" { // S3 passes all delete markers within one page.
					<-r.Context().Done()
				}
				return 0
			}
			if all, err := s.Clusters(a.t.Context()); len(all) != 4 || a.pages.Load() > 10 {
				a.t.Errorf("slow pages: %t: %v after %d pages: %v", slowPages, all, a.pages.Load(), err)
			}
		})
	}
}

func TestAFolderInMemoryListsAllItsKeysAndNoOthers(t *testing.T) {
	withAged(t, func(a *aged) {
		used, bare := a.cluster("a", 0), a.cluster("b", 0)
		put(a.t, used, "data/x", "x")
		for s, want := range map[*store.Store][]string{used: {"data/x", "nova/cluster"}, bare: {"nova/cluster"}} {
			got := do(a.t, s, core.List("st", "", "", 5), nil, core.OK).Items
			if !slices.EqualFunc(got, want, func(item core.Item, key string) bool { return item.Key == key }) {
				a.t.Errorf("%v, want %q", got, want)
			}
		}
	})
}
