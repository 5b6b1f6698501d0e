package admin

import (
	"testing"

	"nova/core/keys"
)

func TestASlotSetHoldsHoursOfSlots(t *testing.T) {
	const slots = 1 << 18
	set := slotSet{}
	set.add(keys.Log(1, 1, 1))
	for n := range uint64(slots) {
		if n%7 != 0 {
			set.add(keys.Slot("s", 1, n))
		}
	}
	for n := range uint64(slots) {
		if got := set.has(keys.Slot("s", 1, n)); got != (n%7 != 0) {
			t.Fatalf("slot %d is in the set: %t", n, got)
		}
	}
	if set.has(keys.Slot("s", 2, 1)) || set.has(keys.Slot("t", 1, 1)) || set.has(keys.Log(1, 1, 1)) {
		t.Error("the set has an object of another chain or kind")
	}
	if len(set) > slots/64+1 {
		t.Errorf("%d entries", len(set))
	}
}
