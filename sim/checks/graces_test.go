package checks

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

const reaped = "data/b/0000000000000007/0000000000000001/0000000000000000@1.5"

// TestGraces: who arms or confirms a reap-check dates it one read grace from when it
// asked, by its own clock; one that only moves keeps what it was armed for.
//
// Spec L11: A reap-check is dated at least one read grace from the clock of who arms it; a confirmed
// one moves earlier only by losing its confirmation; a reader that keeps a footer from its plan's end
// on is inside its contract
func TestGraces(t *testing.T) {
	d := sim.DrawDials(sim.ReplayTape(nil))
	sent := sim.Epoch + 7
	grace := sent + d.ReadGrace
	put := func(at core.Ms, confirmed bool) world.Change {
		return world.Change{Kind: world.RowPut, Key: keys.DueReap(0, at, reaped), Val: format.ReapMarker{Confirmed: confirmed}.Encode()}
	}
	gone := func(at core.Ms, confirmed bool) world.Change {
		return world.Change{Kind: world.RowDel, Key: keys.DueReap(0, at, reaped), Was: format.ReapMarker{Confirmed: confirmed}.Encode()}
	}
	unparked := func(at core.Ms, confirmed bool) world.Change {
		return world.Change{Kind: world.RowDel, Key: keys.Park(keys.Reap, keys.DueReap(0, at, reaped)),
			Was: format.Parked{Value: format.ReapMarker{Confirmed: confirmed}.Encode()}.Encode()}
	}
	over := func(c world.Change, confirmed bool) world.Change {
		c.Was = format.ReapMarker{Confirmed: confirmed}.Encode()
		return c
	}
	for _, c := range []struct {
		name  string
		skew  core.Ms
		cs    []world.Change
		wrong bool
	}{
		{"armed in time", 0, []world.Change{put(grace, false)}, false},
		{"armed too early", 0, []world.Change{put(grace-1, false)}, true},
		{"armed by a clock that is ahead", 40, []world.Change{put(grace, false)}, true},
		{"armed by a clock that is behind", -40, []world.Change{put(grace-40, false)}, false},
		{"confirmed in time", 0, []world.Change{gone(sent, false), put(grace, true)}, false},
		{"confirmed too early", 0, []world.Change{gone(sent, false), put(grace-1, true)}, true},
		{"failed, and comes back", 0, []world.Change{gone(sent, true), put(sent+100, true)}, false},
		{"failed, and comes back sooner", 0, []world.Change{gone(sent, true), put(sent-1, true)}, true},
		{"failed in place", 0, []world.Change{over(put(sent, true), true)}, false},
		{"confirmed in place", 0, []world.Change{over(put(sent, true), false)}, true},
		{"an unconfirmed one comes back", 0, []world.Change{gone(sent, false), put(sent+100, false)}, false},
		{"put back by an operator", 0, []world.Change{unparked(sent, true), put(sent, true)}, false},
		{"put back as confirmed", 0, []world.Change{unparked(sent, false), put(sent, true)}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := sim.New(sim.Config{Tape: []uint32{}})
			s.PassTimeTo(sim.Epoch + 100)
			judgeGraces(s, &sim.Effect{Proc: &sim.Proc{Name: "a#1", Skew: c.skew}, SentByClock: sent + c.skew}, c.cs)
			if (s.FoundBreach() != nil) != c.wrong {
				t.Errorf("breach %v", s.FoundBreach())
			}
		})
	}
}

// TestDeathsAllowWhatTheClocksAreApart: and no more, however far apart they might be.
//
// Spec L4.
func TestDeathsAllowWhatTheClocksAreApart(t *testing.T) {
	entry := format.Entry{Epoch: 1, Count: 1}
	row := keys.Ref(7, 0)
	for _, c := range []struct {
		skews []core.Ms
		short core.Ms
		wrong bool
	}{
		{[]core.Ms{0, 0}, 1, true}, {[]core.Ms{0, 0}, 0, false}, {[]core.Ms{-30, -30}, 1, true},
		{[]core.Ms{-30, 20, 0}, 51, true}, {[]core.Ms{-30, 20, 0}, 50, false},
	} {
		s := sim.New(sim.Config{Tape: []uint32{}})
		for _, k := range c.skews {
			s.Clocks().AddProcess(k, &s.Dials)
		}
		at := EntryObject(&s.Stores, "b", 7, &entry)
		j := NewJudge(s, NewLedger())
		put := func(key, val string) {
			j.law.Apply(law.Change{Kind: law.RowPut, Row: core.Row{Version: core.Version{Key: key, Rev: 1}, Val: val}})
		}
		j.law.SetTime(sim.Epoch)
		j.law.Apply(law.Change{Kind: law.ObjectPut, Object: law.Object{Store: at.Store, Key: at.Key}})
		put(keys.Stream(7), format.Stream{Bucket: "b", Name: "n"}.Encode())
		put(row, format.Ref{Kind: format.CatalogRow, End: 1, Entries: []format.Entry{entry}}.Encode())
		j.law.Check()
		j.law.Apply(law.Change{Kind: law.RowGone, Row: core.Row{Version: core.Version{Key: row}}})
		j.law.Check()
		s.PassTimeTo(sim.Epoch + s.Dials.ReadGrace - c.short)
		j.WorldChanged(s, nil, []world.Change{{Kind: world.ObjectDel, Store: at.Store, Key: at.Key}})
		if early := s.FoundBreach() != nil && s.FoundBreach().Law == law.Reader; early != c.wrong {
			t.Errorf("skews %v, %d ms short of the grace: %v", c.skews, c.short, s.FoundBreach())
		}
	}
}
