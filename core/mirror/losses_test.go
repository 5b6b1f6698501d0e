package mirror

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// The GC leaves an entry in its row when its last record has died, and the object is then deleted.
func TestAnEntryWithoutLiveRecordsNeedsNoObject(t *testing.T) {
	for liveFrom, want := range map[uint64]int{4: 1, 5: 0} {
		entry := format.Entry{Epoch: 1, Count: 5, LiveFrom: liveFrom, Generation: 1, CreatedRev: 1}
		ref := format.Ref{Kind: format.CatalogRow, End: 5, Entries: []format.Entry{entry}}
		stream := format.Stream{Bucket: "b", Name: "s"}
		losses := NewLosses(nil)
		losses.Take(core.Row{Key: keys.Ref(1, 4), Val: ref.Encode()})
		losses.Take(core.Row{Key: keys.Stream(1), Val: stream.Encode()})
		if len(losses.Keys) != want {
			t.Errorf("with live records from %d of 5, the source is said to lack %v", liveFrom, losses.Keys)
		}
	}
}
