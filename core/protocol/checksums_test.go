package protocol

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

func TestOnlyDamagedReadsCondemnAFooter(t *testing.T) {
	body, window := slotBytes()
	place := plan.Place{Records: format.Records{First: 3, End: 5}, Replicas: []core.Obj{{Store: "a", Key: "data/k"}}, Footer: window}
	for _, c := range []struct {
		first []core.Outcome // later answers are right
		want  core.Verdict
		bad   bool
	}{
		{[]core.Outcome{core.Damaged, core.Damaged, core.Damaged}, core.Done, false},
		{[]core.Outcome{core.Damaged, core.Damaged, core.Damaged, core.Damaged}, core.Done, true},
		{[]core.Outcome{core.Unknown, core.Damaged, core.Damaged, core.Damaged}, core.Again, false},
	} {
		var m Inspect
		var x core.Exchange
		v := m.Step(x.Start(), &place, AllRecords())
		for n := 0; v == core.Working; n++ {
			effect := x.Effects[0]
			reply := objectReply(&effect.Op, body)
			if n < len(c.first) {
				reply = core.Reply{Outcome: c.first[n]}
			}
			v = m.Step(x.Deliver(effect.Path, reply), &place, AllRecords())
		}
		if v != c.want || (m.Bad != nil) != c.bad {
			t.Errorf("after %v: %v, and the damaged records are %v", c.first, v, m.Bad)
		}
	}
}
