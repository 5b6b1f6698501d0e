package driver

import (
	"bytes"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/plan"
	"nova/prod/meta"
)

// The file returns a slot's own bytes or none, keeps the newest, and stays within its size.
func TestStagingIsARing(t *testing.T) {
	const size = 10*pageBytes + 100
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		s, err := NewStaging(dir, size, func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		var slots [][]byte
		for i, n := range rapid.SliceOfN(rapid.IntRange(1, 3*pageBytes), 1, 40).Draw(t, "lengths") {
			slots = append(slots, bytes.Repeat([]byte{byte(i)}, n))
			s.add(smallRange{slotObj(i), 7, slots[i]})
			for k, want := range slots {
				if got, ok := s.read(slotObj(k), 7, int64(len(want))); (ok && !bytes.Equal(got, want)) || (!ok && k >= i-1) {
					t.Fatalf("after slot %d, slot %d is held: %v, with %d bytes", i, k, ok, len(got))
				}
			}
		}
		info, err := s.file.(*os.File).Stat()
		if files, _ := os.ReadDir(dir); err != nil || info.Size() > size || len(files) > 0 {
			t.Fatalf("the file: %v, %v; in the directory: %v", info, err, files)
		}
	})
}

// failingFile is a staging file whose writes can fail half way.
type failingFile struct {
	bytes []byte
	fails bool
}

func (f *failingFile) ReadAt(b []byte, off int64) (int, error) { return copy(b, f.bytes[off:]), nil }
func (f *failingFile) Close() error                            { return nil }

func (f *failingFile) WriteAt(b []byte, off int64) (int, error) {
	if f.fails {
		return copy(f.bytes[off:off+int64(len(b))], b[:len(b)/2]), os.ErrInvalid
	}
	return copy(f.bytes[off:off+int64(len(b))], b), nil
}

// Each slot consists of one value, which no other has.
func TestStagingKeepsNoByteOfAnErasedSlot(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		file := &failingFile{bytes: make([]byte, 6*pageBytes+100)}
		s, added := NewStagingIn(file, int64(len(file.bytes)), func(error) {}), 0
		const spacing = 11 // Some slots share a page of the index.
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			file.fails = rapid.IntRange(0, 5).Draw(t, "failure") == 5
			slot := rapid.IntRange(max(added-2, 0), added).Draw(t, "slot")
			r := smallRange{slotObj(slot * spacing), 7, bytes.Repeat([]byte{byte(slot + 1)}, rapid.IntRange(1, 2*pageBytes).Draw(t, "length"))}
			added = max(added, slot+1)
			switch rapid.IntRange(0, 4).Draw(t, "verb") {
			case 0, 1:
				s.add(r)
			case 2:
				s.addSpare(r)
			case 3:
				s.forget(r.slot)
			case 4:
				file.fails = false
				dead := rapid.IntRange(0, added).Draw(t, "dead")
				s.Erase(t.Context(), 0, func(_ Chain, slot uint64) bool { return slot < uint64(dead*spacing) })
				if i := slices.IndexFunc(file.bytes, func(b byte) bool { return b != 0 && int(b) <= dead }); i >= 0 {
					t.Fatalf("slot %d is erased, and still has byte %d of the file", file.bytes[i]-1, i)
				}
			}
		}
	})
}

func TestALocalCopyDisplacesNothing(t *testing.T) {
	const slotBytes, slots = pageBytes, 16
	s := NewStagingIn(&failingFile{bytes: make([]byte, slots*slotBytes)}, slots*slotBytes, func(err error) { t.Error(err) })
	copyAndCount := func(from int) (held int) {
		for i := from; i < from+2*slots; i++ {
			s.addSpare(smallRange{slotObj(i), 0, make([]byte, slotBytes)})
		}
		for s.holds(slotObj(from+held), 0, slotBytes) {
			held++
		}
		return held
	}
	if first, second := copyAndCount(0), copyAndCount(100); first != slots*7/8 || second != 0 {
		t.Errorf("the file takes the first %d slots, and then %d more", first, second)
	}
	s.Erase(t.Context(), 0, func(_ Chain, slot uint64) bool { return slot < 5 })
	if held := copyAndCount(200); held != 5 || !s.holds(slotObj(5), 0, slotBytes) {
		t.Errorf("the file takes %d slots in place of five", held)
	}
}

func TestStagingYieldsToAFullDisk(t *testing.T) {
	s, err := NewStaging(t.TempDir(), 1<<20, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	disk := meta.Disk{Bytes: 100, ReserveBytes: 10}
	s.YieldTo(func() error { return disk.Admit() })
	for i, free := range []int64{10, 9, 10} {
		disk.FreeBytes = free
		s.add(smallRange{slotObj(i), 0, []byte("x")})
		if held := s.holds(slotObj(i), 0, 1); held != (free == 10) {
			t.Errorf("with %d bytes free, the file has the slot: %v", free, held)
		}
	}
}

func TestStagingHoldsAsManySmallSlotsAsARewritePlans(t *testing.T) {
	const slots, slotBytes = 100 * pageSlots, 300
	s, err := NewStaging(t.TempDir(), slots*(slotBytes+plan.StagedOverhead), func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range slots {
		s.add(smallRange{slotObj(i * 1237 % slots), 7, make([]byte, slotBytes)}) // Each stream has slots all over the chain.
	}
	for i := range slots {
		if !s.holds(slotObj(i), 7, slotBytes) {
			t.Fatalf("slot %d would be fetched again", i)
		}
	}
	for i := range slots {
		s.add(smallRange{slotObj(slots + i*pageSlots), 7, make([]byte, slotBytes)})
	}
	if most := s.size / pageBytes * 5 / 4; int64(len(s.pages)) > most {
		t.Errorf("the index of scattered slots has %d pages, want at most %d", len(s.pages), most)
	}
}

func TestAStagedSlotIsFetchedAgainOnlyIfTheFileFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures atomic.Int64
		staging, err := NewStaging(t.TempDir(), 1<<20, func(error) { failures.Add(1) })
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
		if err := staging.file.Close(); err != nil {
			t.Fatal(err)
		}
		if fetches("4") < 60 || fetches("5") < 60 || failures.Load() == 0 {
			t.Errorf("a file that fails gives slots, or %d failures are reported", failures.Load())
		}
	})
}
