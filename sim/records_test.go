package sim

import (
	"math"
	"testing"

	"nova/core"
)

func TestAChunkWithTheLargestCountIsOneRecord(t *testing.T) {
	for numbers, want := range map[int64]int64{6: 6, math.MaxUint32: 1, 2*math.MaxUint32 + 5: 7, math.MaxUint32 - 9: 1} {
		s := New(Config{Seed: 1})
		for _, kind := range []core.NoteKind{core.NoteAcked, core.NoteLost} {
			s.countNote(&Proc{Sim: s}, &core.Note{Kind: kind, N: numbers, Key: "stream/1"})
		}
		if acked, lost := s.Count.Records(); acked != want || lost != want {
			t.Errorf("%d sequence numbers count as %d acknowledged and %d lost records, want %d", numbers, acked, lost, want)
		}
	}
}
