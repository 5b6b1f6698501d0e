package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func TestAcceptingALossAgainDoesNotDelayIt(t *testing.T) {
	missing := format.BatchSlot{State: format.SlotMissing, Footer: format.FooterWindow{Off: 1, Len: 84}}
	row := core.Row{Version: core.Version{Key: keys.DueDenorm(0, "s", 1, 0)}}
	row.Val = format.BatchMarker{Ready: 9000, Missing: 1, Slots: []format.BatchSlot{missing}}.Encode()
	for _, now := range []core.Ms{1000, 2000} {
		row.Val = AcceptLoss(now, row, []uint64{0}).Txn[1].Val
		if marker, err := format.DecodeBatchMarker(row.Val); err != nil || marker.Ready != 1000 {
			t.Errorf("accepted at %d, the marker is ripe at %d, want 1000: %v", now, marker.Ready, err)
		}
	}
}
