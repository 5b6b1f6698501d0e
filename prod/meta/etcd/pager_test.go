package etcd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

// index counts the rows that etcd would visit for a pager.
type index struct {
	pager
	keys                       []string
	requests, visited, longest int
}

func newIndex(n int, key func(i int) string) *index {
	x := &index{}
	for i := range n {
		x.keys = append(x.keys, key(i))
	}
	slices.Sort(x.keys)
	x.keys = slices.Compact(x.keys)
	return x
}

func (x *index) reset() { x.requests, x.visited, x.longest = 0, 0, 0 }

func (x *index) between(from, end string) []string {
	first, _ := slices.BinarySearch(x.keys, from)
	if end == "" {
		return x.keys[first:]
	}
	last, _ := slices.BinarySearch(x.keys, end)
	return x.keys[first:last]
}

// check reads a page, compares it with the keys, and returns where the next begins, or "".
func (x *index) check(t *testing.T, from, end string, limit int) (next string) {
	t.Helper()
	const revision = 7
	before := x.requests
	page, err := x.page(func(rev int64, from, end string, limit int) (core.Reply, int, error) {
		if x.requests > before && rev != revision || end != "" && end <= from {
			t.Fatalf("a request for [%q, %q) at revision %d", from, end, rev)
		}
		all := x.between(from, end)
		x.requests, x.visited, x.longest = x.requests+1, x.visited+len(all), max(x.longest, len(all))
		page := core.Reply{Rows: make([]core.Row, min(limit, len(all))), More: len(all) > limit, Rev: revision}
		for i := range page.Rows {
			page.Rows[i].Key = all[i]
		}
		return page, len(all), nil
	}, rangeName(end), 0, from, end, limit)
	all := x.between(from, end)
	same := slices.EqualFunc(page.Rows, all[:min(limit, len(all))], func(r core.Row, key string) bool { return r.Key == key })
	if err != nil || !same || page.More != (len(all) > limit) || page.Rev != revision {
		t.Fatalf("[%q, %q) has %d rows, and a page of %d has %d, more: %v, %v", from, end, len(all), limit, len(page.Rows), page.More, err)
	}
	if page.More {
		return all[limit-1] + "\x00"
	}
	return ""
}

func (x *index) wantAtMost(t *testing.T, what string, requests, visited int) {
	t.Helper()
	t.Logf("%s: %d requests visited %d rows", what, x.requests, x.visited)
	if x.requests > requests || x.visited > visited {
		t.Errorf("%s: want at most %d requests and %d rows", what, requests, visited)
	}
	x.reset()
}

func TestLandmarksDoNotChangeAPage(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	key := func(int) string {
		b := make([]byte, 1+random.IntN(6))
		for i := range b {
			b[i] = "\x00\x01ab\xfe\xff"[random.IntN(6)]
		}
		return string(b)
	}
	x := newIndex(3000, key)
	for range 5000 {
		from, end := key(0), key(0)
		if end <= from {
			end = ""
		}
		x.update(end, nil, []core.Row{{Version: core.Version{Key: key(0)}}})
		x.check(t, from, end, 1+random.IntN(200))
	}
}

func TestAPageOfAListVisitsFewRows(t *testing.T) {
	tier.Long(t)
	const streams, pages = 200_000, 100
	random := rand.New(rand.NewPCG(1, 1))
	from, end := keys.BucketNamesRange("basin")
	for _, name := range []func(int) string{
		func(i int) string { return fmt.Sprint("s", i) },
		func(i int) string { return fmt.Sprintf("device-%012d", i) },
		func(int) string { return fmt.Sprintf("runs/run_%016x/chat", random.Uint64()) },
	} {
		x := newIndex(streams, func(i int) string { return keys.Name("basin", name(i)) })
		x.check(t, from, end, 1000)
		x.reset()
		for _, limit := range []int{1, 1000} {
			for range pages {
				x.check(t, x.keys[random.IntN(len(x.keys))], end, limit)
			}
			x.wantAtMost(t, "any page of "+name(0), 6*pages, pages*streams/20)
			for range pages {
				x.keys = x.keys[100:]
				x.check(t, from, end, limit)
			}
			x.wantAtMost(t, "the first page of "+name(0), 8*pages, pages*streams/20)
		}
	}
}

func TestAScanOfAllRowsVisitsEachAFewTimes(t *testing.T) {
	tier.Long(t)
	const rows, limit = 400_000, 2048
	x := newIndex(rows, func(i int) string {
		id := uint64(i / 4)
		return [...]string{keys.Stream(id), keys.Writer(id), keys.Name("basin", fmt.Sprint("s", id)), keys.Ref(id%50, id)}[i%4]
	})
	for scan := range 3 {
		for from := "\x00"; from != ""; {
			from = x.check(t, from, "\xff", limit)
		}
		if scan == 2 && x.longest > longWalk+limit {
			t.Errorf("a repeated scan visited %d rows at once", x.longest)
		}
		x.wantAtMost(t, "a scan", 8*rows/limit, 12*rows)
	}
}

func TestABacklogIsNotWalkedForEachPage(t *testing.T) {
	const markers, limit, start = 100_000, 64, core.Ms(1_800_000_000_000)
	x := newIndex(markers, func(i int) string { return keys.DueTeardown(3, start+core.Ms(7*i), uint64(i), false) })
	now := start + 7*markers
	drain := func() {
		now++
		from, end := keys.DrainRange(keys.Teardown, 3, now)
		x.check(t, from, end, limit)
		x.keys = x.keys[min(limit, len(x.keys)):]
	}
	for len(x.keys) > 0 {
		drain()
	}
	drain()
	x.wantAtMost(t, "the backlog", 6*markers/limit, 30*markers)
	drain()
	x.wantAtMost(t, "an empty queue", 1, 0)
}

func TestLandmarksAreBounded(t *testing.T) {
	var p pager
	for i := range 2 * maxLandmarks {
		p.update(fmt.Sprint(i), nil, make([]core.Row, 1))
	}
	if len(p.ranges) > maxLandmarks {
		t.Errorf("%d ranges have landmarks", len(p.ranges))
	}
}
