package auditor

import (
	"slices"
	"testing"

	"nova/core/format"
)

func TestTheStagingFileKeepsOnlySlotsThatNoAuditorIsAboutToDelete(t *testing.T) {
	open, cut := format.ChainHead{State: format.ChainOpen}, format.ChainHead{State: format.ChainCut, Cut: 4}
	for name, c := range map[string]struct {
		cursors
		kept []uint64
	}{
		"a chain that was not read": {cursors{}, []uint64{0, 1, 2, 3, 4, 5}},
		"some are rewritten":        {cursors{head: open, trim: format.ChainTrim{Rewritten: 2}}, []uint64{2, 3, 4, 5}},
		"a missing slot holds it":   {cursors{head: open, trim: format.ChainTrim{Rewritten: 1, Ahead: format.TrimRange{Trimmed: 3, Rewritten: 5}}}, []uint64{1, 2, 5}},
		"it is cut":                 {cursors{head: cut}, []uint64{0, 1, 2, 3}},
		"it is gone":                {cursors{gone: true}, nil},
	} {
		if kept := slices.DeleteFunc([]uint64{0, 1, 2, 3, 4, 5}, c.isDead); !slices.Equal(kept, c.kept) {
			t.Errorf("%s: the file keeps the slots %v, want %v", name, kept, c.kept)
		}
	}
}
