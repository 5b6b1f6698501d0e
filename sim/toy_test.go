package sim_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"nova/core"
	"nova/core/law"
	"nova/core/plain"
	"nova/faults"
	"nova/sim"
)

// toy is a small machine to test the simulator itself. For each request it makes an object, by one
// request or by a multipart upload, writes a row, and gives an answer.
type toy struct {
	step   toyStep
	call   core.Call
	item   string
	upload string
	tag    string
	store  core.Store
	ends   core.Ms
	group  core.Group[toyRead]
	bug    bool // it answers before the row is written
}

type toyRead struct{ call core.Call }

func (m *toy) obj() core.Obj { return core.Obj{Store: m.store, Key: "item/" + m.item} }

type toyStep uint8

const (
	toyRegister toyStep = iota
	toyTakeRequest
	toyCreateObject
	toyBeginUpload
	toyUpload
	toyWriteRow
	toyAnswer
	toyEnd
	toyWaitToRegister
)

func (m *toy) Step(t core.Turn) bool {
	for {
		switch m.step {
		case toyRegister: // Under the session.
			r, ok := m.call.Await(t, core.Txn(core.PutLeased("toy", "")))
			if !ok {
				return false
			}
			if r.Outcome != core.OK {
				m.step = toyWaitToRegister
				continue
			}
			m.step = toyTakeRequest
		case toyTakeRequest:
			r, ok := m.call.Await(t, core.Take("work"))
			if !ok {
				return false
			}
			m.item = r.Val
			m.step = toyCreateObject
			if r.Val == "end" {
				m.step = toyEnd
			} else if m.item[len(m.item)-1]%2 == 0 {
				m.step = toyBeginUpload
			}
		case toyCreateObject:
			r, ok := m.call.AwaitFunc(t, func() core.Op { return core.Create(m.obj(), core.LiteralBody(m.item), t.Now+500) })
			if !ok {
				return false
			}
			if r.Outcome == core.OK || r.Outcome == core.Exists {
				m.step = toyWriteRow
			}
		case toyBeginUpload:
			r, ok := m.call.AwaitFunc(t, func() core.Op { return core.CreateUpload(m.obj(), t.Now+500) })
			if !ok {
				return false
			}
			if r.Outcome == core.OK {
				m.upload, m.step = r.Val, toyUpload
			}
		case toyUpload:
			if m.tag == "" {
				r, ok := m.call.AwaitFunc(t, func() core.Op {
					return core.UploadPart(m.obj(), m.upload, 1, core.LiteralBody(m.item), t.Now+500)
				})
				if !ok {
					return false
				}
				if m.tag = r.Val; r.Outcome != core.OK {
					m.tag, m.step = "", toyCreateObject
				}
				continue
			}
			r, ok := m.call.AwaitFunc(t, func() core.Op { return core.Complete(m.obj(), m.upload, []string{m.tag}, t.Now+500) })
			if !ok {
				return false
			}
			m.tag, m.step = "", toyCreateObject
			if r.Outcome == core.OK || r.Outcome == core.Exists {
				m.step = toyWriteRow
			}
		case toyWriteRow:
			if m.bug {
				m.step = toyAnswer
				continue
			}
			r, ok := m.call.AwaitFunc(t, func() core.Op { return core.Txn(core.Put("item/"+m.item, "")) })
			if !ok {
				return false
			}
			if r.Outcome == core.OK {
				m.step = toyAnswer
			}
		case toyAnswer: // Three looks at the object, two at a time, come before the answer.
			if !m.group.Run(t, 3, 2, func(_ int, r *toyRead, t core.Turn) bool {
				_, ok := r.call.Await(t, core.Stat(m.obj()))
				return ok
			}) {
				return false
			}
			if _, ok := m.call.AwaitFunc(t, func() core.Op { return core.Give("done", m.item) }); !ok {
				return false
			}
			m.group, m.step = core.Group[toyRead]{}, toyTakeRequest
			t.Note(core.NoteAcked, 1)
		case toyEnd:
			return true
		case toyWaitToRegister:
			if m.ends == 0 {
				m.ends = t.Now + 100
			}
			if _, ok := m.call.Await(t, core.Wait(m.ends)); !ok {
				return false
			}
			m.ends, m.step = 0, toyRegister
		}
	}
}

// toyActor runs toys. When a toy gives an answer, the object and the row must be there.
type toyActor struct {
	scene *toyScene
	name  string
	bug   bool
}

func (a *toyActor) Name() string { return a.name }
func (a *toyActor) NewMachine(*sim.Proc) core.Machine {
	return &toy{store: "std-a", bug: a.bug}
}

func (a *toyActor) Gave(p *sim.Proc, queue, val string) {
	sc := a.scene
	if _, ok := p.Sim.World.Meta.Lookup("item/" + val); !ok || p.Sim.World.Bucket("std-a").Lookup("item/"+val) == nil {
		p.Sim.BreakLaw(law.Acked, "%s was answered, and is not there", val)
	}
	sc.acked++
}

func (a *toyActor) MayRestart() bool { return !a.scene.stopped }

// toyScene is the client of the toys.
type toyScene struct {
	stopped bool
	actors  []*toyActor
	asked   int
	acked   int
}

func (sc *toyScene) MakeRequest(s *sim.Sim) {
	if p := s.Running(sc.actors[s.Tape().Choose(len(sc.actors))]); p != nil {
		sc.asked++
		p.PushRequest("work", fmt.Sprintf("i%d", sc.asked))
	}
}

func (sc *toyScene) StopRequests(s *sim.Sim) {
	sc.stopped = true
	for _, a := range sc.actors {
		if p := s.Running(a); p != nil {
			p.PushRequest("work", "end")
		}
	}
}

func (sc *toyScene) UnfinishedWork(s *sim.Sim) string {
	if n := len(s.Processes()); n > 0 {
		return fmt.Sprintf("%d processes still run", n)
	}
	return ""
}

func (sc *toyScene) ReadEverything(s *sim.Sim) {}

func toyRun(seed uint64, log *bytes.Buffer, bug bool, plan *faults.Plan) (*sim.Report, *toyScene) {
	sc := &toyScene{}
	c := sim.Config{Seed: seed, Plan: plan, Effects: 600, Scene: func(s *sim.Sim) {
		for i := range 3 {
			a := &toyActor{sc, fmt.Sprintf("toy-%d", i), bug && i == 1}
			sc.actors = append(sc.actors, a)
			s.StartProcess(a)
		}
		s.SetClients(sc)
	}}
	if log != nil {
		c.Log = log
	}
	return sim.Run(c), sc
}

func TestToyIsPlain(t *testing.T) {
	plain.Append(nil, &toy{}) // panics where it is not
}

// A seed gives the same log each time, and the same fingerprint without a log.
func TestRunsRepeat(t *testing.T) {
	for seed := range uint64(40) {
		var a, b bytes.Buffer
		ra, _ := toyRun(seed, &a, false, nil)
		rb, _ := toyRun(seed, &b, false, nil)
		rc, _ := toyRun(seed, nil, false, nil)
		if a.String() != b.String() || ra.Sum != rb.Sum || ra.Sum != rc.Sum || ra.Lines != rc.Lines {
			t.Fatalf("seed %d: two runs differ (%d and %d and %d lines)", seed, ra.Lines, rb.Lines, rc.Lines)
		}
		if ra.Breach != nil {
			t.Fatalf("seed %d: %v\n%s", seed, ra.Breach, tail(a.String(), 30))
		}
	}
}

// The tape of a run gives the same run, whatever the seed.
func TestTapesReplay(t *testing.T) {
	for seed := range uint64(10) {
		var a, b bytes.Buffer
		ra, _ := toyRun(seed, &a, false, nil)
		sc := &toyScene{}
		plan := ra.Plan
		rb := sim.Run(sim.Config{Seed: 999, Plan: &plan, Tape: ra.Tape, Effects: 600, Log: &b, Scene: func(s *sim.Sim) {
			for i := range 3 {
				act := &toyActor{sc, fmt.Sprintf("toy-%d", i), false}
				sc.actors = append(sc.actors, act)
				s.StartProcess(act)
			}
			s.SetClients(sc)
		}})
		if a.String() != b.String() || ra.Sum != rb.Sum {
			t.Fatalf("seed %d: its tape gives another run", seed)
		}
	}
}

func tail(s string, n int) string {
	lines := strings.Split(strings.TrimRight(s, "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// Every kind of fault strikes toys, and work gets done all the same. A toy with a bug is found.
func TestToyUnderFaults(t *testing.T) {
	var sum sim.Count
	acked := 0
	for seed := range uint64(300) {
		r, sc := toyRun(seed, nil, false, nil)
		if r.Breach != nil {
			t.Fatalf("seed %d (%s): %v", seed, r.Plan, r.Breach)
		}
		sum.Add(&r.Count)
		acked += sc.acked
	}
	for _, k := range faults.AllKinds() {
		if sum.Faults[k] == 0 && k != faults.KeyNotDeleted && k != faults.DamagedTail && k != faults.DamagedRow && k != faults.Ahead {
			t.Errorf("no %s ever struck", k)
		}
	}
	if acked < 5000 || sum.LandedLate == 0 {
		t.Errorf("%d acknowledged, %d landed late", acked, sum.LandedLate)
	}
	found := 0
	for seed := range uint64(10) {
		if r, _ := toyRun(seed, nil, true, nil); r.Breach != nil && r.Breach.Law == law.Acked {
			found++
		}
	}
	if found < 8 {
		t.Errorf("the bug was found in %d of 10 runs", found)
	}
	if testing.Verbose() {
		t.Log(sum.String())
	}
}

// Three machines break the contract of the core: dropper drops a branch with an effect in flight,
// doubler sends two effects at one path, and quitter ends with an effect in flight.
type dropper struct {
	a, b core.Call
	step uint8
}

func (d *dropper) Step(t core.Turn) bool {
	if d.step == 0 {
		d.b.Await(t.Branch(1), core.Get("b"))
		if _, ok := d.a.Await(t.Branch(0), core.Get("a")); !ok {
			return false
		}
		d.step = 1
	}
	return false
}

type doubler struct{ a, b core.Call }

func (d *doubler) Step(t core.Turn) bool {
	d.a.Await(t, core.Get("a"))
	d.b.Await(t, core.Get("b"))
	return false
}

type quitter struct{ a core.Call }

func (d *quitter) Step(t core.Turn) bool {
	d.a.Await(t, core.Get("a"))
	return true
}

type anyActor struct{ m core.Machine }

func (anyActor) Name() string                        { return "any" }
func (a anyActor) NewMachine(*sim.Proc) core.Machine { return a.m }

// A machine that breaks the contract of the core ends the run.
func TestBrokenMachines(t *testing.T) {
	for _, c := range []struct {
		m    core.Machine
		want string
	}{
		{&dropper{}, "the machine did not take the reply"},
		{&doubler{}, "in flight at - already"},
		{&quitter{}, "ended with get a in flight"},
	} {
		plan := faults.Plan{}
		r := sim.Run(sim.Config{Seed: 1, Plan: &plan, Scene: func(s *sim.Sim) { s.StartProcess(anyActor{c.m}) }})
		if r.Breach == nil || r.Breach.Law != law.Contract || !strings.Contains(r.Breach.What, c.want) {
			t.Errorf("%T: %v, want %q", c.m, r.Breach, c.want)
		}
	}
}

// Whatever dials are drawn pass their own check.
func TestDials(t *testing.T) {
	for seed := range uint64(500) {
		d := sim.DrawDials(sim.NewTape(seed))
		if err := d.Check(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}
