package law

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Stream 9 has records [5, 7) in slot 2 of s1/3, and [7, 9) in slot 3. A row may say that
// records are lost only if a person accepted the loss of the slot that held them.
//
// Spec L14: No row says that records are lost unless a person accepted their loss
// Spec L10.
func TestAPersonAcceptsALoss(t *testing.T) {
	accept := func(m *model, epoch, slot uint64) {
		m.judge.Apply(Change{Kind: LossAccepted, Loss: Loss{"s1", epoch, slot}})
	}
	lost := func(first, count uint64) string {
		e := format.Entry{Epoch: 3, First: first, Count: count, LiveFrom: first, Class: core.Standard, Lost: true}
		return format.Ref{Kind: format.CatalogRow, First: first, End: first + count, Entries: []format.Entry{e}}.Encode()
	}
	split := func(m *model) { // [5, 7) is lost, [7, 9) stands
		row, err := format.DecodeRef(m.w.rows[keys.Ref(9, 8)].Val)
		if err != nil {
			t.Fatal(err)
		}
		row.First, row.Spans = 7, row.Spans[1:]
		m.put(keys.Ref(9, 6), lost(5, 2))
		m.put(keys.Ref(9, 8), row.Encode())
	}
	for _, c := range []struct {
		name, what string
		do         func(m *model)
	}{
		{"by a machine", "records [5, 7) are written off as lost, and no person accepted the loss of slot 2 of s1/3", split},
		{"by a person", "", func(m *model) { accept(m, 3, 2); split(m) }},
		{"of another slot", "slot 2 of s1/3", func(m *model) { accept(m, 3, 3); accept(m, 2, 2); split(m) }},
		{"of one slot of two", "records [7, 9)", func(m *model) { accept(m, 3, 2); m.put(keys.Ref(9, 8), lost(5, 4)) }},
		{"and said again by another row", "", func(m *model) {
			accept(m, 3, 2)
			accept(m, 3, 3)
			m.put(keys.Ref(9, 8), lost(5, 4))
			m.put(keys.Ref(9, 6), lost(5, 2))
			m.put(keys.Ref(9, 8), lost(7, 2))
		}},
		{"of a settled object", "records [2, 5) are written off as lost, and a settled object holds them", func(m *model) { m.put(keys.Ref(9, 4), lost(0, 5)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			var found []Breach
			for _, b := range passing(t, 1, 3, c.do) {
				if b.Key == keys.Ref(9, 6) || b.Key == keys.Ref(9, 8) || b.Key == keys.Ref(9, 4) {
					found = append(found, b)
				}
			}
			checkBreaches(t, found, c.what)
		})
	}
}
