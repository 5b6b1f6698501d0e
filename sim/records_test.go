package sim

import (
	"math"
	"testing"
)

func TestAChunkWithTheLargestCountIsOneRecord(t *testing.T) {
	for numbers, want := range map[int64]int64{6: 6, math.MaxUint32: 1, 2*math.MaxUint32 + 5: 7, math.MaxUint32 - 9: 1} {
		if got := writtenRecords(numbers); got != want {
			t.Errorf("%d sequence numbers count as %d records, want %d", numbers, got, want)
		}
	}
}
