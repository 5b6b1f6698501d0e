package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Spec RT12: Trimmed objects are deleted even if their stream has no age policy
func TestTrimmedObjectsGoWithoutAnAgePolicy(t *testing.T) {
	l := newLab(t)
	l.create(1, 0)
	trimmed, kept := l.settled(1, []int{2}), l.settled(1, []int{2})
	l.catalog(1, trimmed, kept)
	l.Edit(core.Put(keys.Trim(1), format.EncodeNumber(2)), plan.ArmTrim(&l.Dials, 1, l.Now))
	l.Now += l.Dials.TrimBucket
	l.settleDown()
	l.settledCheck("end")
	if left := l.Objects(""); len(left) != 1 || left[0].Key != objectKey(1, &kept) {
		t.Errorf("the objects are %v, want only the second", left)
	}
}

// Spec RT4.
func TestRetentionTrimsOnlyRecordsWithRefs(t *testing.T) {
	l := newLab(t)
	l.create(1, testAge)
	l.mintChain("s", 1, core.Standard)
	l.addBatch("s", 1, false, []append1{{1, 2}})
	l.putUnabsorbedSlot("s", 1, 1, 1, append1{1, 3})
	l.Now += 2 * testAge
	l.armRetention(1)
	l.retention().RunUntilWait()
	if got := l.mark(1); got != 2 {
		t.Errorf("the watermark is %d: five records have expired, and two of them have a ref", got)
	}
}

// Spec RT4, RT10.
func TestARefToSlotsExpiresInPart(t *testing.T) {
	l := newLab(t)
	l.create(1, testAge)
	l.mintChain("s", 1, core.Standard)
	for range 3 {
		l.addBatch("s", 1, false, []append1{{1, 1}})
		l.Now += 10
	}
	var joined format.Ref
	var writes []core.Write
	for i, key := range l.Keys("ref/") {
		row, err := format.DecodeRef(l.Row(key).Val)
		if err != nil {
			t.Fatal(err)
		}
		row.First, row.Spans = 0, append(joined.Spans, row.Spans...)
		if joined = row; i < 2 {
			writes = append(writes, core.Del(key))
		}
	}
	l.Edit(append(writes, core.Put(keys.Ref(1, 2), joined.Encode()))...)
	l.Now = joined.Spans[0].Chunk.Newest + testAge
	l.armRetention(1)
	l.retention().RunUntilWait()
	want := keys.DueRetention(keys.ShardOfStream(1, l.Dials.Shards), l.Now+20, 1)
	if l.mark(1) != 1 || !l.HasRow(want) {
		t.Errorf("watermark %d and markers %v, want 1 and %s", l.mark(1), l.Keys("due/retention"), want)
	}
}

// Spec RT10.
func TestRetentionComesBackSoonAfterAnEmptyStreamGoes(t *testing.T) {
	l := newLab(t)
	l.create(1, 100*testAge)
	l.catalog(1, l.settled(1, []int{1}, l.Now-100*testAge))
	s, _, _ := l.stream(1)
	s.DeleteOnEmpty = 1000
	l.PutRow(keys.Stream(1), s.Encode())
	l.armRetention(1)
	l.retention().RunUntilWait()
	want := keys.DueRetention(keys.ShardOfStream(1, l.Dials.Shards), l.Now+1000+plan.BetweenEmptyChecks(&l.Dials), 1)
	if !l.HasRow(want) {
		t.Errorf("the markers are %v, want %s", l.Keys("due/retention"), want)
	}
}
