package driver

import (
	"bytes"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
	"nova/internal/shipped"
	"nova/prod/meta"
)

// testSlot is a slot whose chunks consist of one text, which has its number.
type testSlot struct {
	smallRange
	chunks []format.Chunk
}

func textOfSlot(slot int) []byte { return []byte{0xfe, 0xfd, 0x80 + byte(slot%100), 0xfc} }

// newTestSlot has a chunk of so many texts for each stream. Some of the first chunks are busy.
func newTestSlot(slot, busy, texts int, streams ...uint64) testSlot {
	const start = 7
	s := testSlot{smallRange: smallRange{slot: slotObj(slot), start: start}}
	for _, stream := range streams {
		b := bytes.Repeat(textOfSlot(slot), texts)
		s.chunks = append(s.chunks, format.Chunk{Stream: stream, Count: 1, Off: start + int64(len(s.bytes)), Len: int64(len(b))})
		s.bytes = append(s.bytes, b...)
	}
	tail, w := format.EncodeSlotTail(start+int64(len(s.bytes)), s.chunks, format.Links{}, busy)
	s.footerOff, s.bytes = w.Off, append(s.bytes, tail[:w.Len]...)
	return s
}

func drawTestSlot(t *rapid.T, slot int) testSlot {
	streams := rapid.SliceOfN(rapid.Uint64Range(1, 5), 1, 6).Draw(t, "streams")
	return newTestSlot(slot, rapid.IntRange(0, len(streams)).Draw(t, "busy"), rapid.IntRange(1, 300).Draw(t, "texts"), streams...)
}

// readBack requires that the file returns the slot's own bytes or none. It reports whether it has them all.
func (x testSlot) readBack(t rapid.TB, s *Staging) (isWhole bool) {
	isWhole = true
	for _, c := range append(slices.Clip(x.chunks), format.Chunk{Off: x.footerOff, Len: x.start + int64(len(x.bytes)) - x.footerOff}) {
		got, ok := s.read(x.slot, c.Stream, c.Off, c.Len)
		byFooter, found := s.read(x.slot, unknownStream, c.Off, c.Len)
		want := x.bytes[c.Off-x.start:][:c.Len]
		if ok != s.holds(x.slot, c.Off, c.Len) || (ok && !bytes.Equal(got, want)) || (found && !bytes.Equal(byFooter, want)) {
			t.Fatalf("%s has %x and %x at %d, want %x", x.slot.Key, got, byFooter, c.Off, want)
		}
		isWhole = isWhole && ok && found
	}
	return isWhole
}

// The file returns a slot's own bytes or none, keeps the newest, and stays within its size.
func TestStagingIsARing(t *testing.T) {
	const size = 130_000
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		s, err := NewStaging(dir, size, func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		var slots []testSlot
		for i := range rapid.IntRange(1, 60).Draw(t, "slots") {
			slots = append(slots, drawTestSlot(t, i))
			if s.add(slots[i].smallRange); !slots[i].readBack(t, s) {
				t.Fatalf("the file lacks slot %d, which is the newest", i)
			}
			slots[i/2].readBack(t, s)
		}
		info, err := s.file.(*os.File).Stat()
		if files, _ := os.ReadDir(dir); err != nil || info.Size() > size || len(files) > 0 {
			t.Fatalf("the file: %v, %v; in the directory: %v", info, err, files)
		}
	})
}

// failingFile is a staging file whose writes can fail half way. It notes the pages that are read.
type failingFile struct {
	bytes []byte
	fails bool
	pages []int64
}

func (f *failingFile) Close() error { return nil }

func (f *failingFile) ReadAt(b []byte, off int64) (int, error) {
	for page := off >> 12; page<<12 < off+int64(len(b)); page++ {
		f.pages = append(f.pages, page)
	}
	return copy(b, f.bytes[off:]), nil
}

func (f *failingFile) WriteAt(b []byte, off int64) (int, error) {
	if f.fails {
		return copy(f.bytes[off:off+int64(len(b))], b[:len(b)/2]), os.ErrInvalid
	}
	return copy(f.bytes[off:off+int64(len(b))], b), nil
}

func stagingInMemory(size int64) (*Staging, *failingFile) {
	file := &failingFile{bytes: make([]byte, size)}
	return NewStagingIn(file, size, func(error) {}), file
}

func TestStagingKeepsNoByteOfAnErasedSlot(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, file := stagingInMemory(int64(rapid.IntRange(20_000, 200_000).Draw(t, "size")))
		added := 0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			file.fails = rapid.IntRange(0, 5).Draw(t, "failure") == 5
			slot := rapid.IntRange(max(added-2, 0), added).Draw(t, "slot")
			r := drawTestSlot(t, slot).smallRange
			added = max(added, slot+1)
			switch rapid.IntRange(0, 5).Draw(t, "verb") {
			case 0, 1:
				s.add(r)
			case 2:
				s.addSpare(r, time.Hour)
			case 3:
				s.forget(r.slot)
			case 4:
				file.bytes[rapid.IntRange(0, runHead).Draw(t, "damage")]++
			case 5:
				file.fails = false
				dead := rapid.IntRange(0, added).Draw(t, "dead")
				s.Erase(t.Context(), 0, func(_ Chain, slot uint64) bool { return slot < uint64(dead) })
				for slot := range dead {
					if i := bytes.Index(file.bytes, textOfSlot(slot)); i >= 0 {
						t.Fatalf("slot %d is erased, and still has byte %d of the file", slot, i)
					}
				}
			}
		}
	})
}

func TestErasingASlotSparesTheOthersOfItsSegment(t *testing.T) {
	s, _ := stagingInMemory(1 << 20)
	var slots []testSlot
	for i := range 20 {
		slots = append(slots, newTestSlot(i, 1, 10, 3, 1, 2))
		s.add(slots[i].smallRange)
	}
	s.Erase(t.Context(), 0, func(_ Chain, slot uint64) bool { return slot%2 == 0 })
	for i, slot := range slots {
		if isHeld := slot.readBack(t, s); isHeld != (i%2 == 1) {
			t.Errorf("the file has slot %d: %v", i, isHeld)
		}
	}
}

// A segment that stayed in the ring would later pass for its oldest one, and stop the local copy.
func TestErasingLeavesNoEmptySegment(t *testing.T) {
	for _, fails := range []bool{false, true} {
		s, file := stagingInMemory(1 << 20)
		s.add(newTestSlot(0, 1, 10, 1, 2).smallRange)
		file.fails = fails
		s.Erase(t.Context(), 0, func(Chain, uint64) bool { return true })
		if fails {
			file.fails = false
			s.Erase(t.Context(), 0, func(Chain, uint64) bool { return false })
		}
		if n := len(s.quiet.segments) + len(s.busy.segments); n > 0 || slices.Max(file.bytes) > 0 {
			t.Errorf("%d segments are left, or the file is not empty; its first writes have failed: %v", n, fails)
		}
	}
}

func TestALocalCopyDisplacesOnlyOldChunksOfBusyStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := stagingInMemory(128 << 10)
		copyAndCount := func(from int) (quiet, busy int) {
			for i := from; i < from+100; i++ {
				s.addSpare(newTestSlot(i, 1, 500, 1, 2).smallRange, time.Minute)
			}
			for i := from; i < from+100; i++ {
				if s.holds(slotObj(i), 7, 2000) {
					busy++
				}
				if s.holds(slotObj(i), 2007, 2000) {
					quiet++
				}
			}
			return quiet, busy
		}
		require := func(from, wantQuiet, wantBusy int) {
			t.Helper()
			if quiet, busy := copyAndCount(from); quiet != wantQuiet || busy != wantBusy {
				t.Errorf("from slot %d on, the file takes %d quiet and %d busy chunks, want %d and %d", from, quiet, busy, wantQuiet, wantBusy)
			}
		}
		require(0, 45, 7) // Seven eighths of each ring.
		require(100, 0, 0)
		time.Sleep(2 * time.Minute)
		require(200, 0, 8)
		s.Erase(t.Context(), 0, func(_ Chain, slot uint64) bool { return slot < 8 })
		require(300, 8, 0)
	})
}

// A round takes the streams in order. Without a page cache to speak of, the disk must still read each page about once.
func TestARoundReadsTheStagingFileInOrder(t *testing.T) {
	const streams, perSlot, turns, cachedPages = 10_000, 100, 8, 128
	s, file := stagingInMemory(64 << 20)
	places := make([][]core.Piece, streams+1)
	for slot := range turns * streams / perSlot {
		var ids []uint64
		for i := range perSlot {
			ids = append(ids, 1+uint64((slot*perSlot+i)*7919%streams))
		}
		x := newTestSlot(slot, 0, 25, ids...)
		s.add(x.smallRange)
		for _, c := range x.chunks {
			places[c.Stream] = append(places[c.Stream], core.Piece{From: x.slot, Off: c.Off, Len: c.Len, Stream: c.Stream})
		}
	}
	for _, p := range slices.Concat(places...) {
		if _, ok := s.read(p.From, p.Stream, p.Off, p.Len); !ok {
			t.Fatalf("the file lacks %+v", p)
		}
	}
	misses, readAt := 0, map[int64]int{}
	for i, page := range file.pages {
		if last, wasRead := readAt[page]; !wasRead || i-last > cachedPages {
			misses++
		}
		readAt[page] = i
	}
	if misses == 0 || misses > turns*streams/30 {
		t.Errorf("%d chunks take %d reads of the disk", turns*streams, misses)
	}
}

func TestStagingYieldsToAFullDisk(t *testing.T) {
	s, _ := stagingInMemory(1 << 20)
	disk := meta.Disk{Bytes: 100, ReserveBytes: 10}
	s.YieldTo(func() error { return disk.Admit() })
	for i, free := range []int64{10, 9, 10} {
		disk.FreeBytes = free
		slot := newTestSlot(i, 0, 1, 1)
		if s.add(slot.smallRange); slot.readBack(t, s) != (free == 10) {
			t.Errorf("with %d bytes free, the file has the slot: %v", free, free != 10)
		}
	}
}

func TestStagingHoldsAsManySlotsAsARewritePlans(t *testing.T) {
	const size = 4 << 20
	s, _ := stagingInMemory(size)
	streams, dials := slices.Repeat([]uint64{1, 2}, 50), core.SpecDials()
	first := newTestSlot(0, 0, 4, streams...)
	footer := format.Footer(first.bytes[first.footerOff-first.start:])
	planned, _ := shipped.StagedBytes(0, size)
	slots := int(planned / plan.StagedSize(&dials, footer, format.FooterWindow{Off: first.footerOff, Len: int64(len(footer))}))
	for i := range slots {
		s.add(newTestSlot(i*1237%slots, 0, 4, streams...).smallRange) // Each stream has slots all over the chain.
	}
	for i := range slots {
		if s.lacks(slotObj(i), first.start) {
			t.Fatalf("slot %d of %d would be fetched again", i, slots)
		}
	}
}

func TestASlotIsFetchedAgainForABusyChunkThatWasDisplaced(t *testing.T) {
	s, _ := stagingInMemory(128 << 10)
	for i := range 20 {
		s.add(newTestSlot(i, 1, 500, 1, 2).smallRange)
	}
	if large, busy, quiet := s.lacks(slotObj(0), 0), s.lacks(slotObj(0), 7), s.lacks(slotObj(0), 2007); large || !busy || quiet {
		t.Errorf("the slot is fetched for a large chunk: %v; for a busy one: %v; for a quiet one: %v", large, busy, quiet)
	}
}

func TestAStagedSlotIsFetchedAgainOnlyIfTheFileFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures atomic.Int64
		staging, err := NewStaging(t.TempDir(), 128<<10, func(error) { failures.Add(1) })
		if err != nil {
			t.Fatal(err)
		}
		f := newFixture(t, func(o *Options) { o.Cache = NewCache(20_000) })
		f.options.Cache.StageIn(staging)
		body := f.a.addSlots(0, 80, 1000)[0]
		fetches := func(key string) (n int) {
			clear(f.a.opens)
			f.do(t, core.Create(core.Obj{Store: "a", Key: key}, body, soonEnough()), core.OK)
			return len(f.a.opens)
		}
		if first, second := fetches("1"), fetches("2"); first != 80 || second != 0 {
			t.Errorf("%d slots are fetched, and then %d", first, second)
		}
		f.forgetSources(body[:10])
		if n := fetches("3"); n != 10 {
			t.Errorf("%d slots are fetched after ten were found damaged", n)
		}
		staging.Erase(t.Context(), 0, func(Chain, uint64) bool { return false }) // No slot is in an open segment.
		if err := staging.file.Close(); err != nil {
			t.Fatal(err)
		}
		if fetches("4") < 60 || fetches("5") < 60 || failures.Load() == 0 {
			t.Errorf("a file that fails gives slots, or %d failures are reported", failures.Load())
		}
	})
}
