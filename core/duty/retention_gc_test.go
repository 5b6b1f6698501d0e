package duty

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// newTrimLab has a stream whose first object has many small chunks, and is never worth a GC for its dead bytes.
func newTrimLab(t *testing.T, maxAge core.Ms, times ...core.Ms) (*lab, format.Entry) {
	l := newLab(t)
	l.Dials.GCMinDead = 64 << 20
	l.create(1, maxAge)
	first := l.settled(1, slices.Repeat([]int{2}, 200), times...)
	l.catalog(1, first, l.settled(1, []int{2}))
	return l, first
}

func (l *lab) trimTo(record uint64) {
	l.Edit(core.Put(keys.Trim(1), format.EncodeNumber(record)), plan.ArmTrim(&l.Dials, 1, l.Now))
}

// passHours runs all duties once an hour.
func (l *lab) passHours(hours int) {
	for range hours {
		l.Now += 3_600_000
		l.retention().RunUntilWait()
		l.gc().RunUntilWait()
		l.startProcess(startPass(keys.Reap, runReap)).RunUntilWait()
	}
}

// firstStored returns the first record that any object has, and the first object's revision.
func (l *lab) firstStored() (record uint64, revision uint32) {
	l.T.Helper()
	object := l.Objects("")[0]
	body := l.Object(object)
	tail, err := format.ParseTail(body, int64(len(body)))
	name, badKey := keys.ParseSettled(object.Key)
	if err != nil || badKey != nil {
		l.T.Fatal(err, badKey)
	}
	return tail.Footer.Chunk(0).First, name.Revision
}

// Spec RT12, RC6, GC1.
func TestTrimmedChunksGoWithinADay(t *testing.T) {
	l, _ := newTrimLab(t, 0)
	l.trimTo(5)
	l.passHours(28)
	if first, _ := l.firstStored(); first != 4 {
		t.Errorf("the bucket begins at record %d, want the chunk of record 5", first)
	}
	l.settleDown()
	l.settledCheck("end")
	if left := l.Keys("due/"); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}

func TestAStreamThatIsTrimmedEveryHourIsRewrittenOnceADay(t *testing.T) {
	l, _ := newTrimLab(t, 0)
	for hour := range uint64(4 * 24) {
		l.trimTo(2 * (hour + 1))
		l.passHours(1)
	}
	l.passHours(28)
	if first, rewrites := l.firstStored(); first != 2*4*24 || rewrites < 4 || rewrites > 5 {
		t.Errorf("after four days of trims, the bucket begins at record %d after %d rewrites", first, rewrites)
	}
}

// Release 0.13 has shed the records, and left no marker. An upgrade arms that of a trim for each watermark.
func TestChunksThatAnEarlierReleaseHasTrimmedGo(t *testing.T) {
	l, first := newTrimLab(t, 0)
	key := l.Keys("ref/")[0]
	ref, err := format.DecodeRef(l.Row(key).Val)
	if err != nil {
		t.Fatal(err)
	}
	ref.Entries[0].LiveFrom = first.First + 4
	l.PutRow(key, ref.Encode())
	l.trimTo(4)
	l.passHours(28)
	if first, _ := l.firstStored(); first != 4 {
		t.Errorf("the bucket begins at record %d, want 4", first)
	}
}

func TestTrimmedChunksGoOnceTheirObjectIsBack(t *testing.T) {
	l, first := newTrimLab(t, 0)
	l.trimTo(4)
	l.Now += l.Dials.TrimBucket
	l.retention().RunUntilWait()
	l.DeleteRow(l.Keys("due/reap")[0]) // The reap-check finds the object intact.
	object := core.Obj{Store: "std", Key: objectKey(1, &first)}
	body := l.Object(object)
	l.DeleteObject(object)
	l.passHours(28)
	l.PutObject(object, body)
	l.passHours(28)
	if first, _ := l.firstStored(); first != 4 {
		t.Errorf("the bucket begins at record %d, want 4", first)
	}
}

func TestExpiryAloneCausesNoDailyGC(t *testing.T) {
	l, _ := newTrimLab(t, 100*24*3_600_000, 1)
	l.Now += 100*24*3_600_000 - l.Now/2
	l.armRetention(1)
	l.retention().RunUntilWait()
	if marker := plan.ArmDailyGC(&l.Dials, 1, l.Now).Version.Key; l.mark(1) != 2 || l.HasRow(marker) {
		t.Errorf("the watermark is %d, want 2, and the markers are %v", l.mark(1), l.Keys("due/"))
	}
}
