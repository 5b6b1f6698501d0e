package sim

import (
	"testing"

	"nova/core"
	"nova/faults"
	"nova/faults/boundaries"
	"nova/sim/world"
)

// An aim without a side cuts on the next side with each strike. It strikes as a process passes the
// crash point the first time, the second, the fourth, the eighth and so on.
//
// Spec I18.
func TestAnAimTakesEverySide(t *testing.T) {
	const crashPoint = 0
	here := boundaries.CrashPoints()[crashPoint]
	s := &Sim{faulty: true}
	s.Count.CrashPoints = make([]CrashPointCount, len(boundaries.CrashPoints()))
	s.Plan.Aims[0] = faults.Aim{Boundary: here.Boundary + 1, Role: here.Role}
	var got []faults.Kind
	for range 1 << 6 {
		if k := s.faultOfAims(&Effect{Proc: &Proc{}, Op: core.Txn(), crashPoint: crashPoint}); k != faults.None {
			got = append(got, k)
		}
	}
	want := []faults.Kind{faults.CutBefore, faults.CutAfter, faults.CutSilent, faults.CutBefore, faults.CutAfter, faults.CutSilent, faults.CutBefore}
	if len(got) != len(want) {
		t.Fatalf("the crash point was passed 64 times, and struck by %v", got)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("struck by %v, want %v", got, want)
		}
	}
}

// A wait ends when the process's clock says so, and at the latest when it would have ended without
// a jump.
//
// Spec F14.
func TestAJumpEndsAWait(t *testing.T) {
	for name, c := range map[string]struct {
		jump core.Ms
		ends bool
	}{"ahead, beyond the end of the wait": {5000, true}, "ahead, not so far": {50, false}, "behind": {-tenMinutes, false}} {
		s := New(Config{Seed: 1})
		p := &Proc{Sim: s}
		e := &Effect{Proc: p, Op: core.Wait(s.now + 1000), movableIndex: -1}
		p.inFlight = append(p.inFlight, e)
		s.beginWait(e)
		first := len(s.timers)
		s.setClock(p, c.jump)
		if e.HasLanded() != c.ends || first != 1 {
			t.Errorf("%s: the wait has ended: %v", name, e.HasLanded())
		}
		s.PassTimeTo(s.now + 1000)
		if s.RunTimers(); !e.HasLanded() || len(s.movable) != 1 {
			t.Errorf("%s: the wait has ended in its time: %v, and can be answered %d times", name, e.HasLanded(), len(s.movable))
		}
	}
}

// A wait that began by a clock that was far behind ends soon after its time, once the clock is right:
// the host looks at it now and then.
func TestAWaitThatBeganBehindEndsInTime(t *testing.T) {
	s := New(Config{Seed: 1})
	p := &Proc{Sim: s, Skew: -tenMinutes}
	e := &Effect{Proc: p, Op: core.Wait(s.now + 1000), movableIndex: -1}
	p.inFlight = append(p.inFlight, e)
	s.beginWait(e)
	s.setClock(p, 0)
	for _, c := range []struct {
		after core.Ms
		ends  bool
	}{{1000, false}, {hostLooks, true}} {
		s.PassTimeTo(s.now + c.after)
		if s.RunTimers(); e.HasLanded() != c.ends {
			t.Errorf("%d ms later the wait has ended: %v", c.after, e.HasLanded())
		}
	}
}

// A host that checks its clock refuses every write while the clock is off by more than the skew.
// Reads go on. Other hosts refuse nothing.
func TestAWrongClockSendsNoWrite(t *testing.T) {
	s := &Sim{Dials: DrawDials(ReplayTape(nil))}
	audit, star := checkedActor{"auditor-0"}, namedActor("star-0")
	for _, c := range []struct {
		a       Actor
		skew    core.Ms
		op      core.Op
		refused bool
	}{
		{audit, tenYears, core.Delete(core.Obj{}), true}, {audit, tenYears, core.Txn(core.Put("k", "")), true},
		{audit, -s.Dials.Skew - 1, core.Delete(core.Obj{}), true}, {audit, s.Dials.Skew, core.Delete(core.Obj{}), false},
		{audit, tenYears, core.Get("k"), false}, {star, tenYears, core.Txn(core.Put("k", "")), false},
	} {
		if refused := s.isRefusedForClock(&Effect{Proc: &Proc{Sim: s, Actor: c.a, Skew: c.skew}, Op: c.op}); refused != c.refused {
			t.Errorf("%s, %d ms off, %s: refused is %v", c.a.Name(), c.skew, &c.op, refused)
		}
	}
}

// namedActor is an actor that never starts.
type namedActor string

func (a namedActor) Name() string                { return string(a) }
func (namedActor) NewMachine(*Proc) core.Machine { return nil }

// checkedActor has a host that checks its clock.
type checkedActor struct{ namedActor }

func (checkedActor) Timekeeping() Timekeeping { return Timekeeping{HostChecksClock: true} }

// A damaged row does not decode for anybody who reads it, alone or with others, until the damage is
// over. Only rows that an operator could restore are damaged.
func TestADamagedRowIsRestored(t *testing.T) {
	s := New(Config{Seed: 1})
	s.faulty = true
	p := &Proc{Sim: s, Name: "p"}
	apply := func(op core.Op) core.Reply { return s.applyEffect(&Effect{Proc: p, Op: op}, s.now) }
	apply(core.Txn(core.Put("due/reap/0000/x", "marker"), core.Put("stream/1", "one")))
	all := core.Scan("a", "z", 10)
	s.beginRowDamage(&Effect{Proc: p, Op: core.Get("due/reap/0000/x")})
	if len(s.damagedRows) != 0 {
		t.Errorf("damaged: %v", s.damagedRows)
	}
	s.beginRowDamage(&Effect{Proc: p, Op: all})
	got, rows := apply(core.Get("stream/1")), apply(all).Rows
	if got.Val != undecodable || len(rows) != 2 || rows[0].Val != "marker" || rows[1].Val != undecodable || s.Count.Faults[faults.DamagedRow] != 2 {
		t.Errorf("while it is damaged: %+v, %+v, struck %d times", got, rows, s.Count.Faults[faults.DamagedRow])
	}
	if r, _ := s.World.Meta.Lookup("stream/1"); r.Val != "one" {
		t.Errorf("the row itself is %q", r.Val)
	}
	s.PassTimeTo(s.now + 3*s.Dials.ReadGrace)
	s.RunTimers()
	if got := apply(core.Get("stream/1")); got.Val != "one" {
		t.Errorf("once it is restored: %+v", got)
	}
}

// A time that is drawn below a bound is often just below, and never at the bound.
//
// Spec I18: Delays, pauses and clocks are drawn at the edge of their contract, faults also where a
// process is at one boundary; a client's clock may be years ahead
func TestTimesAreDrawnNearTheBound(t *testing.T) {
	s := &Sim{tape: NewTape(1)}
	for _, bound := range []int{1, 2, 100, 1100} {
		edge, low := 0, 0
		for range 3000 {
			x := int(s.drawTimeBelow(bound))
			if x < 0 || x >= bound {
				t.Fatalf("%d within %d", x, bound)
			}
			if x >= bound-1-bound/16 {
				edge++
			}
			if x < bound/2 {
				low++
			}
		}
		if bound >= 100 && (edge < 900 || low < 700) {
			t.Errorf("of 3000 within %d, %d are at its edge and %d in its lower half", bound, edge, low)
		}
	}
	s.tape = ReplayTape(nil) // The choice 0 is no time at all.
	if x := s.drawTimeBelow(1100); x != 0 {
		t.Errorf("nothing drawn is %d", x)
	}
}

// An outage lasts until the last of those with its name ends: a short one does not end a long one.
func TestALongOutageOutlastsAShortOne(t *testing.T) {
	for _, c := range []struct{ first, second, over core.Ms }{{100, 20, 100}, {20, 100, 110}, {100, 90, 100}} {
		s := &Sim{now: Epoch}
		over := core.Ms(0)
		s.endOutageAfter("w", c.first, func() { over = s.now })
		s.now += 10
		s.endOutageAfter("w", c.second, func() { over = s.now })
		for len(s.timers) > 0 {
			s.now = s.timers[0].at
			s.timers.pop().call()
		}
		if over != Epoch+c.over {
			t.Errorf("of %d ms, and %d ms from 10 on: over after %d, want %d", c.first, c.second, over-Epoch, c.over)
		}
	}
}

// A fault counts only if it changes something: law 9 asks for such faults.
//
// Spec L9.
func TestOnlyFaultsThatChangeSomethingCount(t *testing.T) {
	s := &Sim{Dials: DrawDials(ReplayTape(nil)), now: Epoch + 10_000_000}
	asleep, alone, well := &Proc{Sim: s, paused: true}, &Proc{Sim: s}, &Proc{Sim: s, session: "p/0"}
	put := core.Txn(core.Put("k", ""))
	for _, c := range []struct {
		k       faults.Kind
		p       *Proc
		sent    core.Ms
		changes bool
	}{
		{faults.Pause, asleep, s.now, false}, {faults.Pause, well, s.now, true},
		{faults.LeaseLost, alone, s.now, false}, {faults.LeaseLost, well, s.now, true},
		{faults.Slow, well, s.now - s.Dials.RequestLife, false}, {faults.Slow, well, s.now, true},
		{faults.StoreDown, well, s.now, false}, {faults.NoSpace, well, s.now, false}, {faults.MetaDown, well, s.now, false}, {faults.Jump, well, s.now, false},
		{faults.Dropped, alone, s.now, true}, {faults.CutBefore, alone, s.now, true},
	} {
		if got := s.changesSomething(c.k, &Effect{Proc: c.p, Op: put, sentAt: c.sent}); got != c.changes {
			t.Errorf("%s of a process that is paused %v, with the session %q: changes something at once: %v", c.k, c.p.paused, c.p.session, got)
		}
	}

	// An outage counts for each effect that meets it, and for no other.
	s = &Sim{World: world.New(world.LimitsOf(&s.Dials), world.Dialect{}, "a", "b"), now: Epoch}
	s.World.Bucket("a").Down = true
	p := &Proc{Sim: s, Name: "p"}
	s.applyEffect(&Effect{Proc: p, Op: core.ReadTail(core.Obj{Store: "b", Key: "x"}, 10)}, s.now)
	if s.Count.Faults[faults.StoreDown] != 0 {
		t.Error("a store that is down has struck a read of another")
	}
	s.applyEffect(&Effect{Proc: p, Op: core.ReadTail(core.Obj{Store: "a", Key: "x"}, 10)}, s.now)
	if s.Count.Faults[faults.StoreDown] != 1 {
		t.Error("a store that is down has not struck a read of it")
	}
	s.metaDown = true
	s.applyEffect(&Effect{Proc: p, Op: core.Get("k")}, s.now)
	if s.Count.Faults[faults.MetaDown] != 1 || s.Count.Faults[faults.NoSpace] != 0 {
		t.Errorf("struck: %v", s.Count.Faults)
	}

	s = New(Config{Tape: []uint32{}})
	s.Choices = &tapeChoices{Sim: s}
	s.applyFault(faults.LeaseLost, &Effect{Proc: &Proc{Sim: s}, Op: put, crashPoint: -1})
	if s.Count.Faults[faults.LeaseLost] != 0 {
		t.Error("a process without a session has lost its lease")
	}
}
