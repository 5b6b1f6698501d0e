package plan

import (
	"reflect"
	"testing"

	"nova/core"
	"nova/core/format"
)

func TestCopiesThatDisagreeAreNoCopies(t *testing.T) {
	in := func(object string, first uint64, count, crc uint32) ChunkCopy {
		return ChunkCopy{Chunk: format.Chunk{First: first, Count: count, CRC: crc}, Object: object}
	}
	found := []ChunkCopy{
		in("a", 0, 2, 1), in("b", 0, 2, 1),
		in("a", 2, 1, 2), in("b", 2, 1, 3),
		in("a", 3, 3, 4), in("own", 3, 1, 5), in("b", 5, 1, 6),
		in("a", 6, 1, 7),
	}
	want := [][]ChunkCopy{{found[0], found[1]}, {found[5]}, {found[7]}}
	if got := GroupCopies(&format.Entry{Count: 7}, 0, "own", found); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// However far apart the tries are, the hold ends within an hour of tries, and not much sooner.
func TestAHoldLastsForUpToAnHourOfTries(t *testing.T) {
	d := core.SpecDials()
	for _, every := range []core.Ms{5000, 5 * minute, 5*minute + 5000, 10 * minute} {
		var hold format.Hold
		now := core.Ms(1)
		for hold = AfterFailedRebuild(&d, hold, now); !hold.Released; hold = AfterFailedRebuild(&d, hold, now) {
			now += every
		}
		if now < 50*minute || now > 60*minute {
			t.Errorf("with a try every %d ms, the hold ends after %d ms", every, now)
		}
	}
	if hold := AfterFailedRebuild(&d, format.Hold{TriedAt: 1}, 24*60*minute); hold.Released {
		t.Error("a day without an auditor ends the hold")
	}
}
