package checks

import (
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
	"nova/sim"
)

// TestWidths: each group of a process has its own dial. One lane more than it allows
// is a breach, whatever the process could have in flight in all.
//
// Spec L7.
func TestWidths(t *testing.T) {
	d := sim.DrawDials(sim.ReplayTape(nil))
	d.DrainWidth, d.MemberWidth, d.ProbeWidth, d.PartWidth, d.FootersAbreast, d.DeleteBatch, d.TeardownWidth, d.StreamsPerTxn, d.Pipeline = 2, 3, 4, 2, 3, 2, 1, 1, 1
	at := func(slots ...core.Branch) (p core.Path) {
		for _, x := range slots {
			p = p.Then(x)
		}
		return p
	}
	q := func(q keys.Queue) core.Branch { return core.Branch(q) }
	get, obj := core.Get("ref/x"), core.Obj{Store: "std-a", Key: "k"}
	audit := actor(func(at core.Path) string { return keys.Queue(at.Branch(0)).String() })
	star := actor(func(core.Path) string { return "star" })
	reader := actor(func(core.Path) string { return "read" })
	for _, c := range []struct {
		name  string
		actor actor
		most  int
		lane  func(i int) core.Path
		op    core.Op
	}{
		{"lookups of a probe", audit, d.ProbeWidth, func(i int) core.Path { return at(q(keys.Reap), 0, core.Branch(i)) }, get},
		{"members of an era", audit, d.MemberWidth, func(i int) core.Path { return at(q(keys.Denorm), 0, 1, core.Branch(i), 0) }, core.ReadRange(obj, 0, 1)},
		{"what is staged", audit, d.MemberWidth, func(i int) core.Path { return at(q(keys.Denorm), 0, 0, core.Branch(i)) }, core.Stage(obj, 1)},
		{"parts of a member's output", audit, d.PartWidth, func(i int) core.Path { return at(q(keys.Denorm), 0, 1, 0, core.Branch(i)) }, core.Op{Kind: core.KUploadPart}},
		{"rights of the parts of an output", audit, d.PartWidth, func(i int) core.Path { return at(q(keys.GC), 0, core.Branch(i)) }, core.Get("due/orphan/0000/x")},
		{"footers of a batch", audit, d.FootersAbreast, func(i int) core.Path { return at(q(keys.Denorm), 0, core.Branch(i)) }, core.ReadTail(obj, 9)},
		{"deletes of a trim-check", audit, d.DeleteBatch, func(i int) core.Path { return at(q(keys.TrimCheck), 0, core.Branch(i)) }, core.Delete(obj)},
		{"lanes of a drain", audit, d.DrainWidth, func(i int) core.Path { return at(q(keys.Orphan), core.Branch(i), 7) }, get},
		{"lanes of teardown", audit, 16 * d.DrainWidth, func(i int) core.Path { return at(q(keys.Teardown), core.Branch(i)) }, get},
		{"lanes of retention", audit, 16 * d.DrainWidth, func(i int) core.Path { return at(q(keys.Retention), core.Branch(i)) }, get},
		{"reap-checks", audit, 8 * d.DrainWidth, func(i int) core.Path { return at(q(keys.Reap), core.Branch(i)) }, get},
		{"garbage of a settlement", audit, d.FootersAbreast, func(i int) core.Path { return at(q(keys.Settle), 0, core.Branch(i)) }, core.Delete(obj)},
		{"fences", audit, 3 * d.Pipeline, func(i int) core.Path { return at(q(keys.Settle), 0, core.Branch(i)) }, core.Create(obj, core.LiteralBody("x"), 1)},
		{"replicas of a slot", star, 3, func(i int) core.Path { return at(starLanes, core.Branch(1+i)) }, core.Create(obj, core.LiteralBody("x"), 1)},
		{"rows of an absorb", star, max(3*d.StreamsPerTxn, absorbLanes), func(i int) core.Path { return at(starAbsorb, core.Branch(i)) }, get},
		{"fetches of a reader", reader, d.FootersAbreast, func(i int) core.Path { return at(core.Branch(i)) }, core.Op{Kind: core.KFetch}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, n := range []int{c.most, c.most + 1} {
				s := sends(&d, c.actor, n, c.lane, c.op)
				if b := s.FoundBreach(); (b != nil) != (n > c.most) || b != nil && b.Law != law.Budget {
					t.Errorf("%d lanes: breach %v", n, b)
				}
			}
		})
	}
}

// actor is what a process does at a path; it boots nothing.
type actor func(core.Path) string

func (a actor) Name() string                      { return "p" }
func (a actor) NewMachine(*sim.Proc) core.Machine { return nil }
func (a actor) Role(at core.Path) string          { return a(at) }

// judged is a run that is held to law 7 alone.
type judged struct {
	sim.Lawless
	budget Budget
}

func (j *judged) EffectSent(s *sim.Sim, e *sim.Effect) { j.budget.Sent(s, e) }

// sends is a run in which a process has sent an operation in each of n lanes.
func sends(d *core.Dials, a actor, n int, lane func(i int) core.Path, op core.Op) *sim.Sim {
	s := sim.New(sim.Config{Dials: d, Plan: &faults.Plan{}})
	s.Laws = &judged{}
	var flying []core.Effect
	for i := range n {
		flying = append(flying, core.Effect{Path: lane(i), Op: op})
	}
	s.ResumeProcess(a, "p#1", nil, flying)
	return s
}

// TestWidthsCountLanes: what one lane has in flight is one lane.
//
// Spec L7.
func TestWidthsCountLanes(t *testing.T) {
	d := sim.DrawDials(sim.ReplayTape(nil))
	d.MemberWidth, d.PartWidth, d.DrainWidth = 1, 5, 1
	part := func(i int) core.Path {
		return core.Path{}.Then(core.Branch(keys.Denorm)).Then(0).Then(1).Then(0).Then(core.Branch(i))
	}
	s := sends(&d, func(core.Path) string { return keys.Denorm.String() }, 5, part, core.Op{Kind: core.KUploadPart})
	if s.FoundBreach() != nil {
		t.Fatal(s.FoundBreach())
	}
	if s.Count.LawChecks[law.Budget] == 0 {
		t.Error("nothing was held to law 7")
	}
}
