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
	l.Edit(core.Put(keys.Trim(1), format.EncodeNumber(2)), plan.ArmTrim(&l.Dials, 1, 2, l.Now))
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
