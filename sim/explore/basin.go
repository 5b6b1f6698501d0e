package explore

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
)

func basinAgain() *SmallWorld {
	slow := newActor("slow", func(m *serve.ClearBasin, t core.Turn, e *core.Env) bool { return m.Step(t, e, "b") != core.Working })
	again := withViolation(newActor("client", (*basinSuccessor).step), func(m *basinSuccessor) string { return m.violation })
	again.NoRestart = true
	b := newBuilder("basin-again", "two processes delete a basin, and one of them creates it again with a stream", slow, again)
	b.createStream(1, 0)
	b.putRow(keys.Basin("b"), format.Basin{DeletedAt: startTime}.Encode())
	return b.finish(FaultBudget{Cuts: 1}, streamRows, teardownMarkers)
}

// basinSuccessor finishes the deletion of a basin, creates the basin again with one stream, and
// checks that both stay.
type basinSuccessor struct {
	clear     serve.ClearBasin
	basin     core.Version
	create    serve.Create
	call      core.Call
	violation string
}

func (m *basinSuccessor) step(t core.Turn, e *core.Env) bool {
	if v := m.clear.Step(t, e, "b"); v != core.Done {
		return v != core.Working
	}
	if key := keys.Basin("b"); m.basin.Key == "" {
		r, answered := m.call.Await(t, core.Txn(core.Put(key, format.Basin{}.Encode())))
		if !answered {
			return false
		}
		m.basin = core.Version{Key: key, Rev: r.Rev}
	}
	if m.create.Step(t, e, serve.Spec{Bucket: "b", Name: "new", Basin: m.basin}) == core.Working {
		return false
	}
	if m.create.ID == 0 {
		m.violation = "the new basin was deleted with the old one"
		return true
	}
	r, answered := m.call.Await(t, core.Get(keys.Name("b", "new")))
	if answered && r.Outcome == core.Absent {
		m.violation = "a stream of the new basin was deleted with the old one"
	}
	return answered
}
