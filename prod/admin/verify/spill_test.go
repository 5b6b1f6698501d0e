package verify

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/internal/sizes"
)

// TestSpillKeepsWhatItIsGiven: in the order in which it was given, in the file and
// before it.
func TestSpillKeepsWhatItIsGiven(t *testing.T) {
	s := newSpill(3)
	defer s.close()
	want := make([][]finding, 3)
	for i := range 3000 {
		f := finding{kind: findingRow, unit: -uint64(i), footers: int64(i)}
		switch i % 4 {
		case 0:
			f.row = core.Row{Version: core.Version{Key: fmt.Sprint("k", i), Rev: int64(i)}, Val: strings.Repeat("v", i%50)}
		case 1:
			f.kind, f.row = findingSpan, core.Row{Version: core.Version{Key: fmt.Sprint("g", i), Rev: 1}}
		case 2:
			f.kind, f.object.Store, f.object.Key, f.object.Size = findingObject, "a", fmt.Sprint("o", i), int64(i)<<20
		default:
			f.kind, f.upload.Store, f.upload.Key, f.upload.ID = findingUpload, "b", "u", fmt.Sprint(i)
		}
		p := i % 2 * 2
		want[p] = append(want[p], f)
		if err := s.putFinding(p, &f); err != nil {
			t.Fatal(err)
		}
	}
	if s.file == nil || len(s.parts[0].blocks) < 2 {
		t.Fatal("nothing went to the file")
	}
	for p := range want {
		got, err := s.take(p)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.EqualFunc(want[p], got, func(a finding, b *finding) bool { return a == *b }) {
			t.Errorf("part %d: %d things were put, %d other ones came back", p, len(want[p]), len(got))
		}
	}
}

func TestManySmallPartsShareABoundOnMemory(t *testing.T) {
	defer sizes.Shrink()()
	s := newSpill(0)
	defer s.close()
	held := 0
	for range 100 {
		if err := s.putFinding(s.addPart(), &finding{kind: findingRow, row: core.Row{Val: strings.Repeat("v", 100)}}); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range s.parts {
		held += len(p.tail)
	}
	if held > 2<<10 {
		t.Errorf("%d bytes are in memory", held)
	}
}
