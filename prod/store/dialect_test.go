package store_test

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/driver"
	"nova/prod/store"
)

func bodyFrom(b string, wrap func(io.Reader) io.Reader) *driver.Body {
	return &driver.Body{N: int64(len(b)), Open: func() io.ReadCloser {
		var r io.Reader = strings.NewReader(b)
		if wrap != nil {
			r = wrap(r)
		}
		return io.NopCloser(r)
	}}
}

// dialect is gofakes3 behind a handler that answers first where it wants to.
func dialect(t *testing.T, first func(w http.ResponseWriter, r *http.Request) (done bool)) *store.Store {
	t.Helper()
	b := s3mem.New()
	if err := b.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	real := gofakes3.New(b, gofakes3.WithLogger(gofakes3.DiscardLog())).Server()
	return fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		if first == nil || !first(w, r) {
			real.ServeHTTP(w, r)
		}
	})
}

func put(t *testing.T, s *store.Store, key, val string) {
	t.Helper()
	if r, err := s.Do(t.Context(), core.Create(core.Obj{Store: s.Name(), Key: key}, nil, soon()), body(val)); r.Outcome != core.OK {
		t.Fatal(r.Outcome, err)
	}
}

// Stores that the probe must refuse, and what it must name (G12, C40).
//
// Spec G12: A store that does not honour conditions on a PUT is refused at the start, naming what is
// missing. If only its multipart uploads fail the probe at the start, Nova does without them, up to an
// output cap of 1 GiB
// Spec C40: A server that ignores If-None-Match on a PUT; one that answers 501: refused at the start,
// naming what is missing. One that does not answer then counts as down until it passes.
func TestProbeRefuses(t *testing.T) {
	tier.Long(t)
	isComplete := func(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Query().Has("uploadId") }
	isPut := func(r *http.Request) bool { return r.Method == http.MethodPut && !r.URL.Query().Has("uploadId") }
	cases := []struct {
		name, names string
		first       func(w http.ResponseWriter, r *http.Request) bool
	}{
		{"gofakes3", "expiry of signed requests", nil},
		{"conditions ignored", "create-once on put", func(w http.ResponseWriter, r *http.Request) bool {
			r.Header.Del("If-None-Match")
			return false
		}},
		{"conditions unknown", "create-once on put", func(w http.ResponseWriter, r *http.Request) bool {
			if r.Header.Get("If-None-Match") != "" && isPut(r) {
				problem(w, r, 501, "NotImplemented")
				return true
			}
			return false
		}},
		{"complete unconditional", "create-once on complete", expiring(t, func(w http.ResponseWriter, r *http.Request) bool {
			if isComplete(r) {
				r.Header.Del("If-None-Match")
			}
			return false
		})},
		{"no ranges", "suffix reads", func(w http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.Header.Get("Range"), "bytes=-") {
				problem(w, r, 501, "NotImplemented")
				return true
			}
			return false
		}},
		{"no bucket", "no such bucket", func(w http.ResponseWriter, r *http.Request) bool {
			problem(w, r, 404, "NoSuchBucket")
			return true
		}},
		{"versions", "versioning is on", func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Has("versioning") {
				fmt.Fprint(w, `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`)
				return true
			}
			return false
		}},
		{"absence without a code", "absent", func(w http.ResponseWriter, r *http.Request) bool {
			if strings.HasSuffix(r.URL.Path, "/absent") && r.Method != http.MethodDelete {
				w.WriteHeader(404)
				return true
			}
			return false
		}},
		{"down", "no definite answer", func(w http.ResponseWriter, r *http.Request) bool {
			w.WriteHeader(500)
			return true
		}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			_, err := dialect(t, c.first).Probe(t.Context())
			if err == nil || !strings.Contains(err.Error(), c.names) || !strings.Contains(err.Error(), "bucket") {
				t.Errorf("%v", err)
			}
			if lacks := errors.Is(err, store.ErrAbility); lacks == (c.name == "down" || c.name == "absence without a code") {
				t.Errorf("%v: wraps ErrAbility: %v", err, lacks)
			}
		})
	}
}

// expiring refuses requests whose signature has expired, as S3 does.
func expiring(t *testing.T, then func(w http.ResponseWriter, r *http.Request) bool) func(w http.ResponseWriter, r *http.Request) bool {
	return func(w http.ResponseWriter, r *http.Request) bool {
		if q := r.URL.Query(); q.Has("X-Amz-Expires") {
			at, err := time.Parse("20060102T150405Z", q.Get("X-Amz-Date"))
			if err != nil {
				t.Error(err)
			}
			life, err := time.ParseDuration(q.Get("X-Amz-Expires") + "s")
			if err != nil {
				t.Error(err)
			}
			if time.Now().After(at.Add(life)) {
				problem(w, r, 403, "AccessDenied")
				return true
			}
		}
		return then != nil && then(w, r)
	}
}

// C38: a server that demands Content-MD5, one without multi-delete.
//
// Spec C38: A server that wants Content-MD5 on multi-delete; one that has no multi-delete (501).
// Both work.
func TestDeleteDialects(t *testing.T) {
	var multi, single atomic.Int32
	demand := func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("delete"):
			multi.Add(1)
			b, _ := io.ReadAll(r.Body)
			sum := md5.Sum(b)
			if r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
				problem(w, r, 400, "MissingContentMD5")
				return true
			}
			r.Body = io.NopCloser(bytes.NewReader(b))
		case r.Method == http.MethodDelete:
			single.Add(1)
		}
		return false
	}
	lack := func(status int, code string) func(w http.ResponseWriter, r *http.Request) bool {
		return func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Has("delete") {
				multi.Add(1)
				problem(w, r, status, code)
				return true
			}
			if r.Method == http.MethodDelete {
				single.Add(1)
			}
			return false
		}
	}
	for name, c := range map[string]struct {
		first         func(w http.ResponseWriter, r *http.Request) bool
		multi, single int32
	}{"md5": {demand, 2, 0}, "501": {lack(501, "NotImplemented"), 1, 240}, "405": {lack(405, "MethodNotAllowed"), 1, 240}} {
		t.Run(name, func(t *testing.T) {
			multi.Store(0)
			single.Store(0)
			s := dialect(t, c.first)
			put(t, s, "k7", "x")
			keys := make([]string, 1200)
			for i := range keys {
				keys[i] = fmt.Sprint("k", i)
			}
			times := 1
			if name != "md5" {
				keys, times = keys[:120], 2
			}
			for range times {
				rs, err := s.Delete(t.Context(), keys)
				for i, r := range rs {
					if r.Outcome != core.OK {
						t.Fatal(keys[i], r.Outcome, err)
					}
				}
			}
			if r, _ := s.Do(t.Context(), core.Stat(core.Obj{Store: "st", Key: "k7"}), nil); r.Outcome != core.Absent {
				t.Error("k7 still stands:", r.Outcome)
			}
			if multi.Load() != c.multi || single.Load() != c.single {
				t.Errorf("%d multi-deletes, %d deletes", multi.Load(), single.Load())
			}
		})
	}
}

// C39: ten keys, three per-key errors inside a 200: eight are gone; and what the
// answer leaves out was not answered.
//
// Spec C39: Ten keys, three per-key errors inside a 200 (AccessDenied, InternalError, NoSuchKey):
// eight markers resolve, two stay.
// Spec RC7, G10.
func TestPerKeyErrors(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		if !r.URL.Query().Has("delete") || strings.Contains(string(b), "<Quiet>true") {
			t.Errorf("%s %s", r.URL, b)
		}
		fmt.Fprint(w, `<DeleteResult>`)
		for _, k := range []string{"a", "b", "c", "d", "e", "f", "&amp;"} {
			fmt.Fprintf(w, `<Deleted><Key>%s</Key></Deleted>`, k)
		}
		for k, code := range map[string]string{"denied": "AccessDenied", "error": "InternalError", "gone": "NoSuchKey"} {
			fmt.Fprintf(w, `<Error><Key>%s</Key><Code>%s</Code><Message>m</Message></Error>`, k, code)
		}
		fmt.Fprint(w, `</DeleteResult>`)
	})
	keys := []string{"a", "b", "c", "d", "e", "f", "&", "denied", "error", "gone", "forgotten", "a"}
	rs, err := s.Delete(t.Context(), keys)
	var got []core.Outcome
	for _, r := range rs {
		got = append(got, r.Outcome)
	}
	if d := cmp.Diff([]core.Outcome{ok, ok, ok, ok, ok, ok, ok, ref, unk, ok, unk, ok}, got); d != "" || err == nil {
		t.Error(d, err)
	}
}

// Bodies that end early, or are longer than they may be; servers that ignore
// ranges.
func TestShortBodies(t *testing.T) {
	send := func(header map[string]string, status int, body string, announce int) *store.Store {
		return fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
			for k, v := range header {
				w.Header().Set(k, v)
			}
			w.Header().Set("Content-Length", fmt.Sprint(announce))
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		})
	}
	for name, c := range map[string]struct {
		s    *store.Store
		op   core.Op
		want core.Reply
	}{
		"range":             {send(map[string]string{"Content-Range": "bytes 2-5/10"}, 206, "cdef", 4), core.ReadRange(obj, 2, 4), core.Reply{Val: "cdef", Size: 10}},
		"range at the end":  {send(map[string]string{"Content-Range": "bytes 8-9/10"}, 206, "ij", 2), core.ReadRange(obj, 8, 4), core.Reply{Val: "ij", Size: 10}},
		"range, short":      {send(map[string]string{"Content-Range": "bytes 2-5/10"}, 206, "cd", 4), core.ReadRange(obj, 2, 4), core.Reply{Outcome: unk}},
		"range, fewer":      {send(map[string]string{"Content-Range": "bytes 2-3/10"}, 206, "cd", 2), core.ReadRange(obj, 2, 4), core.Reply{Outcome: unk}},
		"another range":     {send(map[string]string{"Content-Range": "bytes 3-6/10"}, 206, "defg", 4), core.ReadRange(obj, 2, 4), core.Reply{Outcome: unk}},
		"range ignored":     {send(nil, 200, "abcdefghij", 10), core.ReadRange(obj, 2, 4), core.Reply{Val: "cdef", Size: 10}},
		"range past it all": {send(nil, 200, "abcdefghij", 10), core.ReadRange(obj, 10, 4), core.Reply{Outcome: rng}},
		"no total":          {send(map[string]string{"Content-Range": "bytes 2-5/*"}, 206, "cdef", 4), core.ReadRange(obj, 2, 4), core.Reply{Outcome: unk}},
		"nonsense":          {send(map[string]string{"Content-Range": "bytes x"}, 206, "cdef", 4), core.ReadRange(obj, 2, 4), core.Reply{Outcome: unk}},
		"tail":              {send(map[string]string{"Content-Range": "bytes 7-9/10"}, 206, "hij", 3), core.ReadTail(obj, 3), core.Reply{Val: "hij", Size: 10}},
		"tail, whole":       {send(map[string]string{"Content-Range": "bytes 0-2/3"}, 206, "hij", 3), core.ReadTail(obj, 5), core.Reply{Val: "hij", Size: 3}},
		"tail, short":       {send(map[string]string{"Content-Range": "bytes 7-9/10"}, 206, "hi", 3), core.ReadTail(obj, 3), core.Reply{Outcome: unk}},
		"tail ignored":      {send(nil, 200, "abcdefghij", 10), core.ReadTail(obj, 3), core.Reply{Val: "hij", Size: 10}},
		"tail of another":   {send(map[string]string{"Content-Range": "bytes 6-8/10"}, 206, "ghi", 3), core.ReadTail(obj, 3), core.Reply{Outcome: unk}},
	} {
		r, err := c.s.Do(t.Context(), c.op, nil)
		if d := cmp.Diff(c.want, r); d != "" {
			t.Errorf("%s: %s%v", name, d, err)
		}
	}
}

// A body that cannot be read to its end is no object.
func TestBodyThatFails(t *testing.T) {
	s := dialect(t, nil)
	broken := bodyFrom(strings.Repeat("x", 100_000), func(r io.Reader) io.Reader { return io.MultiReader(io.LimitReader(r, 70_000), failing{}) })
	if r, err := s.Do(t.Context(), core.Create(obj, nil, soon()), broken); r.Outcome != core.Unknown {
		t.Error(r.Outcome, err)
	}
	if r, err := s.Do(t.Context(), core.Stat(obj), nil); r.Outcome != core.Absent {
		t.Error("something was published:", r, err)
	}
}

type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, errors.New("the source broke off") }

// A server that says of every page that there is more, without a way to get it:
// that is not "none" (G10).
func TestListThatNeverEnds(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("uploads") {
			fmt.Fprint(w, `<ListMultipartUploadsResult><IsTruncated>true</IsTruncated></ListMultipartUploadsResult>`)
			return
		}
		fmt.Fprint(w, `<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>`)
	})
	if r, err := s.Do(t.Context(), core.List("st", "a", "", 1), nil); r.Outcome != core.Unknown || err == nil {
		t.Error(r, err)
	}
	if r, err := s.Do(t.Context(), core.ListUploads(obj), nil); r.Outcome != core.Unknown || err == nil {
		t.Error(r, err)
	}
}
