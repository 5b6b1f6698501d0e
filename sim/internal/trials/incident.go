package trials

import (
	"fmt"

	"nova/core"
	"nova/core/guard"
	"nova/core/incident"
)

// incidents holds that incident files stay within their number whatever request fails, and that only
// the oldest of them make room.
func (t *trial) incidents() {
	others, files := t.home().Len(), []string{}
	for n := range incident.Kept + 4 {
		name := incident.Name(&guard.Objection{Job: "reap", At: core.Ms(n)})
		key := incident.Object(&t.env, name).Key
		if t.oneIn(4) {
			t.failAt = 1 + t.random.IntN(3)
		}
		var m incident.Keep
		v := t.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &t.env, name, "evidence") })
		if t.home().Lookup(key) != nil {
			files = append(files, key)
		} else if v == core.Done {
			t.wrong(name + " is not written")
		}
		for len(files) >= incident.Kept && t.home().Lookup(files[0]) == nil {
			files = files[1:]
		}
		if len(files) > incident.Kept || t.home().Len() != others+len(files) {
			t.wrong(fmt.Sprintf("the home has %d objects beside the %d others, and should have %v", t.home().Len()-others, others, files))
		}
	}
}
