package store_test

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/store"
)

// directory is a directory bucket that lists in no order, ten entries a page.
func directory(t *testing.T, all []string) (_ *store.Store, pages *atomic.Int64) {
	pages = new(atomic.Int64)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pages.Add(1)
		q, found := r.URL.Query(), map[string]bool{}
		if q.Has("start-after") || !strings.HasSuffix(q.Get("prefix"), "/") {
			t.Errorf("a directory bucket refuses %s", r.URL)
		}
		for _, key := range all {
			rest, under := strings.CutPrefix(key, q.Get("prefix"))
			if folder, _, deeper := strings.Cut(rest, "/"); under && deeper && q.Has("delimiter") {
				found["<CommonPrefixes><Prefix>"+q.Get("prefix")+folder+"/</Prefix></CommonPrefixes>"] = true
			} else if under {
				found["<Contents><Key>"+key+"</Key></Contents>"] = true
			}
		}
		entries := slices.SortedFunc(maps.Keys(found), func(a, b string) int {
			return int(crc32.ChecksumIEEE([]byte(a))) - int(crc32.ChecksumIEEE([]byte(b)))
		})
		from, _ := strconv.Atoi(q.Get("continuation-token"))
		end := min(from+10, len(entries))
		_, _ = fmt.Fprintf(w, "<R><IsTruncated>%v</IsTruncated><NextContinuationToken>%d</NextContinuationToken>%s</R>", end < len(entries), end, strings.Join(entries[from:end], ""))
	}))
	t.Cleanup(srv.Close)
	return at(t, srv.URL, nil, true), pages
}

func TestChainsOfADirectoryBucketAreFoundWithoutAWalkForEach(t *testing.T) {
	const chains, slots = 6, 200
	var all []string
	for _, star := range []string{"a", "a-b", "b"} {
		for i := range uint64(2 * slots) {
			all = append(all, keys.Slot(star, 1+i/slots, 5+i%slots))
		}
	}
	slices.Sort(all)
	s, pages := directory(t, all)
	first := func(after string) core.Op { return core.List("st", keys.SlotsPrefix, after, 1) }
	some := func(after string) core.Op { return core.ListChain("st", keys.SlotsPrefix, after) }
	for name, c := range map[string]struct {
		list  func(after string) core.Op
		exact bool
		pages int64
	}{"the sweep": {first, true, chains*slots/10 + 4*chains}, "a restore": {some, false, 5 * chains}} {
		pages.Store(0)
		n := 0
		for after := ""; ; n++ {
			page := do(t, s, c.list(after), nil, core.OK)
			if len(page.Items) == 0 {
				break
			}
			star, epoch, _, err := keys.ParseSlot(page.Items[0].Key)
			if want := all[n*slots]; err != nil || !strings.HasPrefix(want, keys.ChainPrefix(star, epoch)) || c.exact && page.Items[0].Key != want {
				t.Fatalf("%s: after %q comes %q, want %q", name, after, page.Items[0].Key, want)
			}
			after = keys.Slot(star, epoch, math.MaxUint64)
		}
		if n != chains || pages.Load() > c.pages {
			t.Errorf("%s finds %d chains in %d pages, want %d in %d", name, n, pages.Load(), chains, c.pages)
		}
	}

	all = slices.Sorted(slices.Values(append(all[slots-2:slots+2:slots+2], "chain/a.txt", "chain/a/note", "chain/z/x/y/z")))
	s, _ = directory(t, all)
	for i, after := range append([]string{""}, all...) {
		page := do(t, s, first(after), nil, core.OK)
		if len(page.Items) != min(1, len(all)-i) || len(page.Items) == 1 && (page.Items[0].Key != all[i] || !page.More && i+1 < len(all)) {
			t.Errorf("after %q comes %+v", after, page)
		}
	}
}

func TestASessionIsRenewedBesideTheRequests(t *testing.T) {
	var sessions atomic.Int32
	hanging, release := make(chan struct{}), make(chan struct{})
	c := awsHosts(t, func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("session") {
			w.Header().Set("Etag", r.URL.Query().Get("X-Amz-S3session-Token"))
			return
		}
		life := 5 * time.Minute
		switch sessions.Add(1) {
		case 1:
			life = 55 * time.Second
		case 2:
			close(hanging)
			select {
			case <-release:
			case <-r.Context().Done():
			}
			problem(w, r, 500, "InternalError")
			return
		}
		_, _ = fmt.Fprintf(w, "<R><Credentials><AccessKeyId>a</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration></Credentials></R>",
			life, time.Now().Add(life).UTC().Format(time.RFC3339))
	}, "*.s3express-use1-az4.us-east-1.amazonaws.com")
	s := connect(t, c, store.Bucket{Name: "nova--use1-az4--x-s3", Express: true})
	token := func() string { return do(t, s, core.UploadPart(obj, "u", 1, nil, soon()), body("x"), core.OK).Val }
	for renewing := false; !renewing; {
		token()
		select {
		case <-hanging:
			renewing = true
		case <-time.After(50 * time.Millisecond):
		}
	}
	if got := token(); got != "55s" || sessions.Load() != 2 {
		t.Errorf("during the renewal a write has the session %q, of %d", got, sessions.Load())
	}
	close(release)
	for deadline := time.Now().Add(20 * time.Second); token() != "5m0s"; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("a renewal that failed is not repeated")
		}
	}
}
