package serve_test

import (
	"testing"

	"nova/core"
	"nova/core/serve"
	"nova/sim/world"
)

// etcd applies the transaction that exceeds its quota and answers NoSpace. The creator must learn
// that the stream is its own.
func TestCreateReadsBackAfterNoSpace(t *testing.T) {
	for applied, want := range []core.Verdict{core.Again, core.Done} {
		env := core.Env{Dials: core.SpecDials()}
		w := world.New(world.LimitsOf(&env.Dials), world.Dialect{})
		w.Meta.ExceedQuota(applied)
		var m serve.Create
		var x core.Exchange
		spec := serve.Spec{Bucket: "b", Name: "n"}
		v := m.Step(x.Start(), &env, spec)
		for v == core.Working {
			e := x.Effects[0]
			v = m.Step(x.Deliver(e.Path, w.Apply(&e.Op, world.When{})), &env, spec)
		}
		if v != want || m.Reason != serve.None || m.ID != uint64(applied) {
			t.Errorf("%d applied: %v, %v, id %d", applied, v, m.Reason, m.ID)
		}
	}
}
