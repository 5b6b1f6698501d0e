package protocol

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/machinetest"
)

func TestDuplicateNeedsIntactBytesElsewhere(t *testing.T) {
	tail, window := format.EncodeTail(format.SettledObject, 6, []format.Chunk{
		{Stream: 1, Count: 1, Len: 3, CRC: format.CRC([]byte("one"))},
		{Stream: 1, First: 1, Count: 2, Off: 3, Len: 3, CRC: format.CRC([]byte("two"))},
	})
	for _, c := range []struct {
		other     string // the records of the object that the ref names
		watermark uint64
		absent    bool // the judged object
		want      core.Verdict
		why       string
	}{
		{"onetwo", 0, false, core.Done, ""},
		{"onxtwo", 0, false, core.Broken, "only copy of at least records 0 to 0"},
		{"onetwx", 0, false, core.Broken, "only copy of at least records 1 to 2"},
		{"onxtwo", 1, false, core.Done, ""},
		{"onetwo", 2, false, core.Done, ""}, // The entry is live from the middle of a chunk.
		{"onxtwo", 0, true, core.Again, ""},
	} {
		m := machinetest.New(t, core.SpecDials(), core.Stores{ByClass: [core.Classes][]core.Store{{"home"}, {"home"}}})
		entry := format.Entry{Epoch: 1, Count: 3, LiveFrom: c.watermark, Generation: 2, CreatedRev: 5, Footer: window}
		named := plan.ObjectOf("b", 1, &entry)
		old := named.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 5})
		object := core.Obj{Store: "home", Key: old.Key()}
		m.PutRow(keys.Stream(1), format.Stream{Bucket: "b", Name: "s"}.Encode())
		m.PutRow(keys.Trim(1), format.EncodeNumber(c.watermark))
		m.PutRow(keys.Ref(1, 2), format.Ref{Kind: format.CatalogRow, End: 3, Entries: []format.Entry{entry}}.Encode())
		m.PutObject(core.Obj{Store: "home", Key: named.Key()}, c.other+tail)
		if !c.absent {
			m.PutObject(object, "onetwo"+tail)
		}
		var d Duplicate
		var v core.Verdict
		p := m.Start("sweep", func(t core.Turn, e *core.Env) bool {
			v = d.Step(t, e, object, &old)
			return v != core.Working
		})
		if m.Until("the verdict", p.Over); v != c.want || !strings.Contains(d.Why, c.why) {
			t.Errorf("%+v: %v, %q", c, v, d.Why)
		}
	}
}
