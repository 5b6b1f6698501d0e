package admin

import (
	"fmt"
	"strings"
	"testing"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
	"nova/sim/world"
)

// rig is a cluster with the dials of these tests.
type rig struct {
	*machinetest.Cluster
	starts int
	lists  int // listings of the star's prefix that were answered
}

func rigDials() core.Dials {
	d := core.SpecDials()
	d.ReadGrace, d.PlanTTL, d.FooterLife = 4000, 2000, 1700
	d.RequestLife, d.Admission, d.Service, d.Skew, d.Confirm = 1800, 700, 500, 250, 300
	d.OrphanGrace, d.ReapBucket = 2500, 250
	d.Linger, d.AgeCap = [core.Classes]core.Ms{700, 500}, [core.Classes]core.Ms{60_000, 40_000}
	d.PartMin, d.PartMax, d.PartCount, d.OutputCap, d.SizeTrigger = 120, 500, 12, 4000, 1<<20
	d.ScanPage, d.DeleteBatch, d.Shards, d.DrainWidth = 2, 3, 2, 3
	d.SettleBatch, d.Pipeline, d.AbsorbEvery = 2, 2, 100
	d.LiveHeadProbe, d.PollEvery, d.BackoffFirst, d.BackoffMax = 1500, 1000, 150, 2400
	d.SessionTTL, d.JobDeadline = 1000, 2500
	return d
}

func newRig(t *testing.T) *rig {
	stores := core.Stores{ByClass: [core.Classes][]core.Store{{"std-a", "std-b"}, {"exp-a"}}}
	r := &rig{Cluster: machinetest.New(t, rigDials(), stores)}
	r.Landed = func(op *core.Op, _ world.When, _ core.Outcome) {
		if op.Kind == core.KList && op.Key == keys.StarPrefix("s1") {
			r.lists++
		}
	}
	return r
}

// cloneWorld copies the world, without its processes.
func (r *rig) cloneWorld() *rig { return &rig{Cluster: r.Clone(), starts: r.starts} }

// object puts an object, which must violate no invariant.
func (r *rig) object(o core.Obj, body string) { r.Land(core.Create(o, core.LiteralBody(body), r.Now)) }

func (r *rig) row(key string) (string, bool) {
	x, ok := r.Meta.Lookup(key)
	return x.Val, ok
}

// start starts a process whose session ends when its machine does.
func (r *rig) start(name string, step machinetest.Step) *machinetest.Process {
	r.starts++
	return r.Start(fmt.Sprintf("%s#%d", name, r.starts), func(t core.Turn, e *core.Env) bool {
		done := step(t, e)
		if done {
			r.Revoke(e.Process)
		}
		return done
	})
}

// passTime lets so much time go by.
func (r *rig) passTime(long core.Ms) {
	r.T.Helper()
	end := r.Now + long
	var c core.Call
	r.start("rest", func(t core.Turn, _ *core.Env) bool { _, ok := c.Await(t, core.Wait(end)); return ok })
	r.Until("a rest", func() bool { return r.Now >= end })
}

func (r *rig) auditor() *machinetest.Process { return r.start("auditor", new(duty.Auditor).Step) }

// operator runs a decommission.
func (r *rig) operator(o Order) (*machinetest.Process, *Decommission, *core.Verdict) {
	d, v := &Decommission{}, new(core.Verdict)
	p := r.start("operator", func(t core.Turn, e *core.Env) bool {
		*v = d.Step(t, e, &o)
		return *v != core.Working
	})
	return p, d, v
}

// decommission runs a decommission to its end.
func (r *rig) decommission(o Order) (*Decommission, core.Verdict) {
	r.T.Helper()
	p, d, v := r.operator(o)
	r.Until("the end of the decommission", func() bool { return p.Done })
	return d, *v
}

// keysOf is every key of the metastore that names a star, and every object under
// its prefix.
func (r *rig) keysOf(star string) (all []string) {
	for i := range r.Meta.Len() {
		key := r.Meta.Row(i).Key
		if strings.Contains(key, "/"+star+"/") || strings.Contains(key, "~"+star+"~") || strings.HasSuffix(key, "/"+star) || strings.Contains(key, "/"+star+"~") {
			all = append(all, key)
		}
	}
	for _, b := range r.Buckets() {
		for i := range b.Len() {
			if k := b.Object(i).Key; strings.HasPrefix(k, keys.StarPrefix(star)) {
				all = append(all, string(b.Name)+":"+k)
			}
		}
	}
	return all
}
