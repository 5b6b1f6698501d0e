package checks

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// trims holds the invariant that a trim frees storage. It lists the watermarks that age policies
// have set, and those of trim commands, which rise together with their stream's writer record.
type trims []floor

func (l *trims) changed(s *sim.Sim, cs []world.Change) {
	for i := range cs {
		if cs[i].Kind != world.RowPut || !strings.HasPrefix(cs[i].Key, "trim/") {
			continue
		}
		id, _ := keys.ParseTrim(cs[i].Key)
		watermark, _ := format.DecodeNumber(cs[i].Val)
		e := s.LandingEffect()
		expired := e != nil && e.Proc.Role(e.Path) == keys.Retention.String()
		if expired || slices.ContainsFunc(cs, func(c world.Change) bool { return c.Key == keys.Writer(id) }) {
			*l = append(*l, floor{id, watermark})
		}
	}
}

// judgeAtRest judges that no catalog entry lies wholly below such a watermark. An object without
// an entry breaks law.JudgeAtRest.
func (l *trims) judgeAtRest(s *sim.Sim) {
	for _, trim := range *l {
		s.Count.LawChecks[law.Drains]++
		from, end := keys.RefRange(trim.stream, 0)
		s.World.Meta.Range(from, end, func(r core.Row) bool {
			ref, _ := format.DecodeRef(r.Val)
			ref.Entries = slices.DeleteFunc(ref.Entries, func(e format.Entry) bool { return e.Lost }) // These have no object.
			if len(ref.Entries) > 0 && ref.Entries[0].End() <= trim.watermark {
				s.BreakLaw(law.Drains, "%s: at rest it keeps an object whose records end at %d, and the stream was trimmed to %d", r.Key, ref.Entries[0].End(), trim.watermark)
			}
			return len(ref.Entries) == 0 && ref.End < trim.watermark
		})
	}
}
