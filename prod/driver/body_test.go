package driver

import (
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
)

func TestCombine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "a")
		b := rapid.SliceOfN(rapid.Byte(), 0, 3000).Draw(t, "b")
		whole := append(append([]byte(nil), a...), b...)
		if got, want := combineChecksums(checksum(a), checksum(b), int64(len(b))), crc32.Checksum(whole, castagnoli); got != want {
			t.Fatalf("%08x, not %08x", got, want)
		}
	})
}

func random(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	return string(b)
}

func piece(o core.Obj, of string, off, n int, also ...core.Obj) core.Piece {
	return core.Piece{Kind: core.Range, From: o, Also: also, Off: int64(off), Len: int64(n), CRC: checksum([]byte(of[off : off+n]))}
}

var (
	objA = core.Obj{Store: "a", Key: "source"}
	out  = core.Obj{Store: "a", Key: "out"}
)

// bodies runs a test with a body that is buffered, and with one that is streamed.
func bodies(t *testing.T, test func(t *testing.T, f *fixture, src string)) {
	for _, how := range []struct {
		name   string
		buffer int64
	}{{"buffered", 0}, {"streamed", 1}} {
		t.Run(how.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // In real time, a read that stalls is hedged.
				f := newFixture(t, func(o *Options) { o.Buffer = how.buffer })
				src := random(100_000)
				f.a.objects["source"] = []byte(src)
				test(t, f, src)
			})
		})
	}
}

func TestAssemble(t *testing.T) {
	bodies(t, func(t *testing.T, f *fixture, src string) {
		f.blobs[7] = []byte("0123456789")
		body := []core.Piece{
			piece(objA, src, 10, 20_000), piece(objA, src, 20_010, 30_000), {Kind: core.Literal, Bytes: "footer"},
			{Kind: core.Blob, Blob: 7, Off: 2, Len: 5, CRC: checksum([]byte("23456"))},
			{Kind: core.Blob, Blob: 7, Off: 0, Len: 0}, piece(objA, src, 99_999, 1),
		}
		body[0].NoCRC, body[0].CRC = true, 0
		f.do(t, core.Create(out, body, soonEnough()), core.OK)
		if want := src[10:50_010] + "footer" + "23456" + src[99_999:]; string(f.a.objects["out"]) != want {
			t.Error("the object is not its pieces")
		}
		if f.a.opened("source") != 2 { // touching pieces are one read
			t.Errorf("%d reads", f.a.opened("source"))
		}
		f.do(t, core.Create(core.Obj{Store: "a", Key: "sum"}, body[1:], soonEnough()), core.OK)
		if n := len(f.a.sums); n == 0 {
			t.Error("no checksum was announced")
		}
	})
}

// Spec C8.
func TestAbsentSource(t *testing.T) {
	bodies(t, func(t *testing.T, f *fixture, src string) {
		gone := core.Obj{Store: "a", Key: "gone"}
		r := f.do(t, core.Create(out, []core.Piece{piece(objA, src, 0, 10), piece(gone, src, 0, 10, core.Obj{Store: "b", Key: "gone"})}, soonEnough()), core.Refused)
		if r.Val != SourceAbsent {
			t.Errorf("%q", r.Val)
		}
		// One place does not answer: whether the object exists is not known.
		f.b.before = func(core.Op) (core.Outcome, error) { return core.Unknown, errors.New("down") }
		if r := f.do(t, core.UploadPart(out, "u", 1, []core.Piece{piece(gone, src, 0, 10, core.Obj{Store: "b", Key: "gone"})}, soonEnough()), core.Refused); r.Val != SourceUnavailable {
			t.Errorf("%q", r.Val)
		}
		f.b.before = func(core.Op) (core.Outcome, error) { return core.Refused, errors.New("denied") }
		if r := f.do(t, core.UploadPart(out, "u", 1, []core.Piece{piece(gone, src, 0, 10, core.Obj{Store: "b", Key: "gone"})}, soonEnough()), core.Refused); r.Val != SourceUnavailable {
			t.Errorf("%q", r.Val)
		}
		f.b.before = nil
		// The object is absent at the first place, and stands at the second.
		f.b.objects["gone"] = []byte(src)
		f.do(t, core.Create(out, []core.Piece{piece(gone, src, 0, 10, core.Obj{Store: "b", Key: "gone"})}, soonEnough()), core.OK)
	})
}

// Where the server cannot copy parts, their bytes go through the process.
func TestCopyWithoutTheServer(t *testing.T) {
	bodies(t, func(t *testing.T, f *fixture, src string) {
		p := piece(objA, src, 5, 60_000)
		f.do(t, core.CopyPart(out, "u", 1, p, soonEnough()), core.OK)
		if _, ok := f.a.objects["out"]; ok || f.a.opened("source") > 0 {
			t.Fatal("the driver read what the server could copy")
		}
		f.a.copyless = true
		if r := f.do(t, core.CopyPart(out, "u", 1, p, soonEnough()), core.OK); r.Val != "tag" || string(f.a.objects["out"]) != src[5:60_005] {
			t.Errorf("%+v", r)
		}
		p.From.Key = "gone"
		if r := f.do(t, core.CopyPart(out, "u", 1, p, soonEnough()), core.Refused); r.Val != SourceAbsent {
			t.Errorf("%+v", r)
		}
	})
}

// breakingReader ends a read after some bytes.
type breakingReader struct {
	r    io.Reader
	left int
}

func (b *breakingReader) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := b.r.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

func TestReadsGoOnWhereTheyBroke(t *testing.T) {
	bodies(t, func(t *testing.T, f *fixture, src string) {
		f.a.reader = func(_ string, r io.Reader) io.Reader { return &breakingReader{r, 9000} }
		f.do(t, core.Create(out, []core.Piece{piece(objA, src, 1, 50_000), piece(objA, src, 50_001, 40_000)}, soonEnough()), core.OK)
		if string(f.a.objects["out"]) != src[1:90_001] {
			t.Error("the object is not its pieces")
		}
		f.a.reader = func(_ string, r io.Reader) io.Reader { return &breakingReader{r, 0} }
		f.do(t, core.Create(core.Obj{Store: "a", Key: "x"}, []core.Piece{piece(objA, src, 0, 50_000)}, soonEnough()), core.Refused)
	})
}

func TestFetch(t *testing.T) {
	f := newFixture(t, nil)
	src := random(5000)
	f.a.objects["source"] = []byte(src)
	f.do(t, core.Fetch(objA, 10, 100, checksum([]byte(src[10:110])), 3), core.OK)
	if string(f.sinks.by[3]) != src[10:110] {
		t.Error("other bytes")
	}
	f.do(t, core.Fetch(objA, 10, 100, 1, 4), core.Damaged)
	f.do(t, core.Fetch(objA, 4990, 100, 1, 4), core.Damaged)
	f.do(t, core.Fetch(objA, 5000, 100, 1, 4), core.OutOfRange)
	f.do(t, core.Fetch(core.Obj{Store: "a", Key: "gone"}, 10, 100, 1, 4), core.Absent)
	f.a.before = func(core.Op) (core.Outcome, error) { return core.Unknown, errors.New("down") }
	f.do(t, core.Fetch(objA, 10, 100, 1, 4), core.Unknown)
	if _, ok := f.sinks.by[4]; ok {
		t.Error("a sink got what it should not have")
	}
}

// Spec R11, R82.
func TestCacheSavesReads(t *testing.T) { synctest.Test(t, testCacheSavesReads) }

func testCacheSavesReads(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.Cache = NewCache(400_000) })
	chunks := f.a.addSlots(0, 1, 100, 90_000, 100)
	body := slices.Concat(chunks[0], chunks[2])
	for _, k := range []string{"o1", "o2", "o3"} {
		f.do(t, core.Create(core.Obj{Store: "a", Key: k}, body, soonEnough()), core.OK)
	}
	if n := f.a.opened(slotObj(0).Key); n != 1 {
		t.Errorf("%d reads", n)
	}
	// A slot that does not fit is read directly.
	large := f.a.addSlots(1, 2, 10, 100_000)[0]
	for range 3 {
		f.do(t, core.UploadPart(core.Obj{Store: "b", Key: random(8)}, "u", 1, large, soonEnough()), core.OK)
	}
	if n := f.a.opened(slotObj(1).Key); n != 3 {
		t.Errorf("%d reads of what does not fit", n)
	}
	// Wrong bytes in the cache are read from the store again.
	b, _ := f.options.Cache.read(slotObj(0), unknownStream, 0, 100)
	b[7] ^= 1
	f.do(t, core.Create(core.Obj{Store: "a", Key: "o4"}, body, soonEnough()), core.OK)
	if string(f.a.objects["o4"]) != string(f.a.objects["o1"]) {
		t.Error("damage was published")
	}
}

// slowDown is how a store asks for fewer requests.
type slowDown struct{}

func (slowDown) Error() string   { return "slow down" }
func (slowDown) Throttled() bool { return true }

// Above 100 requests a second the store answers 503. The driver settles near this rate,
// and few requests are wasted.
//
// Spec R14: Every write of a rewrite counts against the request budget, and so does every read of its
// sources that no cache served. Repeats after a 409 or 429 are not counted
// Spec C31: 503 for everything above 100 requests a second: the auditor settles near it, and nine
// appends in ten take at most twice their usual time.
// Spec L7.
func TestBudgetSettlesNearWhatTheStoreTakes(t *testing.T) {
	synctest.Test(t, budgetSettles) // with a clock of its own, so that the load of the machine does not matter
}

func budgetSettles(t *testing.T) {
	f := newFixture(t, func(o *Options) {
		o.Requests, o.Backoff = map[core.Store]*Budget{"a": NewBudget(0, 1000)}, 10*time.Millisecond
	})
	start := time.Now()
	var served, refused atomic.Int64
	f.a.before = func(core.Op) (core.Outcome, error) {
		if float64(served.Load()) > 20+100*time.Since(start).Seconds() {
			refused.Add(1)
			return core.Unknown, slowDown{}
		}
		served.Add(1)
		return core.OK, nil
	}
	m := newFan(400, func(int) core.Op { return core.Stat(core.Obj{Store: "a", Key: "k"}) })
	if err := f.Run(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	took := time.Since(start)
	for i, r := range m.replies {
		if r.Outcome != core.Absent {
			t.Fatalf("stat %d: %s", i, r.Outcome)
		}
	}
	t.Logf("%d served, %d refused in %s, rate %.0f/s", served.Load(), refused.Load(), took, f.options.Requests["a"].Rate())
	if took > 12*time.Second || refused.Load() > 300 {
		t.Errorf("%d refused, %s", refused.Load(), took)
	}
}

// Spec R13: With `--rewrite-mib-per-second`, the chunks that the auditor fetches count against that
// budget, and copies inside the store do not
// Spec L7.
func TestByteBudget(t *testing.T) { synctest.Test(t, testByteBudget) }

func testByteBudget(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.Bytes = NewBudget(1_000_000, 10_000) })
	src := random(100_000)
	f.a.objects["source"] = []byte(src)
	start := time.Now()
	for _, key := range []string{"first", "second"} { // the second waits until the first is paid off
		f.do(t, core.Create(core.Obj{Store: "a", Key: key}, []core.Piece{piece(objA, src, 0, 100_000)}, soonEnough()), core.OK)
		f.do(t, core.CopyPart(core.Obj{Store: "a", Key: "copy"}, "u", 1, piece(objA, src, 0, 100_000), soonEnough()), core.OK)
	}
	if took := time.Since(start).Round(time.Millisecond); took != 100*time.Millisecond {
		t.Errorf("took %s, want the time of the first body, and none for the copies inside the store", took)
	}
}

func TestStringsOfOptions(t *testing.T) {
	if _, err := New(Options{}); err == nil || !strings.Contains(err.Error(), "metastore") {
		t.Error(err)
	}
	o := Options{Meta: &fakeMeta{}, Stores: map[core.Store]ObjectStore{"a": newFakeStore()}, Dials: core.SpecDials()}
	o.Dials.Confirm = o.Dials.Admission
	if _, err := New(o); err == nil {
		t.Error("dials that break a contract were taken")
	}
}
