package streams

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/s2"
)

// Spec RT5, RT6, C44.
func TestAReadOfRecentRecordsNeedsOnlyTheTail(t *testing.T) {
	synctest.Test(t, testAReadOfRecentRecordsNeedsOnlyTheTail)
}

func testAReadOfRecentRecordsNeedsOnlyTheTail(t *testing.T) {
	f := newFleet(t)
	a, star := f.service("a")
	b, _ := f.service("b")
	f.eventually("notices exist", func() bool { return a.recentNotices(t.Context()).Rev != 0 })
	f.create(a, "x", s2.StreamConfig{})
	f.mustAppend(f.open(a, "x", api.ToAppend), text("one"), text("two"))
	id := a.cached(atX).id
	read := func() (bodies []string, readsRows bool) {
		before := a.cached(atX)
		open, _, err := a.Resolve(t.Context(), resolve.Request{At: atX, Purpose: api.ToRead, Intent: resolve.Intent{Read: &s2.Read{}}})
		must(t, err)
		defer open.Close()
		return f.read(open, 0), a.cached(atX) != before
	}
	awaitShortcut := func() {
		f.eventually("a read skips the rows", func() bool { _, readsRows := read(); return !readsRows })
	}

	awaitShortcut()
	f.eventually("the records are absorbed, and trimmed elsewhere", func() bool { _, err := b.Session.Trim(t.Context(), id, 1); return err == nil })
	if got, _ := read(); len(got) != 1 {
		t.Errorf("after a trim a read gets %q", got)
	}

	awaitShortcut()
	_, _, err := b.EnsureStream(t.Context(), atX, s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 86_400}})
	must(t, err)
	if _, readsRows := read(); !readsRows {
		t.Error("a read goes by the old retention")
	}

	if star.MayHaveExpired(id, 86_400_000) || !star.MayHaveExpired(id, f.cluster.Dials.Skew) {
		t.Error("only a record within the clock skew of its expiry may have been trimmed by an auditor")
	}

	_, _, err = b.EnsureStream(t.Context(), atX, s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: uint64(f.cluster.Dials.Skew / 1000)}})
	must(t, err)
	for range 10 {
		if _, readsRows := read(); !readsRows {
			t.Fatal("a read skips the watermark, which retention may have raised")
		}
		time.Sleep(time.Second)
	}

	_, _, err = b.EnsureStream(t.Context(), atX, s2.StreamConfig{})
	must(t, err)
	awaitShortcut()
	must(t, b.DeleteStream(t.Context(), atX, ""))
	f.create(b, "x", s2.StreamConfig{})
	if w := f.serveHTTP(a, "GET", "/x/records?seq_num=1", ""); w.Code != http.StatusRequestedRangeNotSatisfiable {
		t.Errorf("a read of the empty successor: %d %s", w.Code, w.Body)
	}
}
