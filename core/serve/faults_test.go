package serve

import (
	"testing"

	"nova/core"
	"nova/internal/testkit/machinetest"
	"nova/internal/testkit/tier"
)

// A star is cut at every effect, before it and after it; its streams go on
// elsewhere. Nothing that was acknowledged is lost or stands twice.
func TestCutAtEveryEffect(t *testing.T) {
	tier.Long(t)
	for _, how := range []machinetest.Fault{machinetest.CrashBefore, machinetest.CrashAfter} {
		cuts := 0
		for k := 0; ; k++ {
			w := newWorld(t, uint64(k), "a", "b")
			w.Dials.SettleBatch, w.Dials.StreamsPerTxn, w.Dials.SizeTrigger = 2, 1, 200
			c := newClient(w)
			x, y := w.create("x"), w.create("y")
			n := 0
			w.Fault = func(p *proc, op *core.Op) machinetest.Fault {
				if p.Env.Process != "p1" || op.Kind == core.KWait || op.Kind == core.KTake {
					return machinetest.NoFault
				}
				if n++; n == k+1 {
					return how
				}
				return machinetest.NoFault
			}
			p := w.star("p1", "s1")
			c.open(p, x)
			c.open(p, y)
			w.RunFor(100)
			for range 5 {
				c.append(p, x, y)
			}
			w.RunFor(2000)
			c.close(p)
			w.Until("done or cut", func() bool { return p.Done || p.Dead })
			w.expire("p1")
			q := w.star("p2", "s2")
			c.mustOpen(q, x) // Once s1 is registered again, its open chain keeps other stars out.
			r := w.star("p3", "s1")
			c.mustOpen(r, y)
			c.await(q, c.append(q, x, x))
			c.await(r, c.append(r, y))
			c.await(q, c.close(q))
			c.await(r, c.close(r))
			w.auditor("aud")
			w.settled()
			c.verify()
			if p.Done {
				cuts = k
				break
			}
		}
		if cuts < 60 {
			t.Errorf("the star was cut at %d effects only", cuts)
		}
		t.Logf("cut at %d effects", cuts)
	}
}
