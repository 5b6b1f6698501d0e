package law

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// stood and gone are the two ends of a write.
func stood(key, val string) core.Row {
	return core.Row{Version: core.Version{Key: key, Rev: 1}, Val: val}
}

func gone(key string) core.Row { return core.Row{Version: core.Version{Key: key}} }

func armed(key, val string) RowWrite { return RowWrite{Was: gone(key), Is: stood(key, val)} }

func resolved(key, val string) RowWrite { return RowWrite{Was: stood(key, val), Is: gone(key)} }

// markersOf is what a judge of the sound world says of one transaction's markers.
func markersOf(t *testing.T, sent core.Ms, writes ...RowWrite) []Breach {
	t.Helper()
	return passing(t, sent, Drains, func(m *model) { m.judge.JudgeMarkers(sent, writes) })
}

// TestMarkersAreDueAtARealDate: a marker that is armed, or arms itself anew, is due when its
// duty's page says, and neither in the past nor absurdly far ahead.
//
// Spec L12.
func TestMarkersAreDueAtARealDate(t *testing.T) {
	const now = core.Ms(1_000_000)
	d := core.SpecDials()
	teardown := func(at core.Ms, final bool) string { return keys.DueTeardown(0, at, 10, final) }
	retention := func(at core.Ms) string { return keys.DueRetention(0, at, 9) }
	settle := func(at core.Ms) string { return keys.DueSettle(0, at, "s1", 3) }
	trim := func(at core.Ms) string { return keys.DueTrimCheck(0, at, "s1", 3) }
	torn, kept := format.TeardownMarker{}.Encode(), format.RetentionMarker{}.Encode()
	chain, check := format.SettleMarker{}.Encode(), format.TrimCheckMarker{}.Encode()
	const wrong = "the marker was written at"
	for _, c := range []struct {
		name, what string
		writes     []RowWrite
	}{
		{"a deletion", "", []RowWrite{armed(teardown(now, false), torn)}},
		{"a deletion tomorrow", wrong, []RowWrite{armed(teardown(now+1, false), torn)}},
		{"a gated walk", "", []RowWrite{resolved(teardown(now-5, false), torn), armed(teardown(now+d.GateRetry, false), torn)}},
		{"a gated walk, at once", wrong, []RowWrite{resolved(teardown(now-5, false), torn), armed(teardown(now, false), torn)}},
		{"a gated walk that failed", "", []RowWrite{resolved(teardown(now-5, false), torn), armed(teardown(now+1, false), format.TeardownMarker{Attempts: 1}.Encode())}},
		{"the final walk", "", []RowWrite{resolved(teardown(now-5, false), torn), armed(teardown(now+d.Quiesce, true), torn)}},
		{"a marker from years ahead", "", []RowWrite{resolved(teardown(now*now, true), torn), armed(teardown(now+d.Quiesce, true), torn)}},
		{"retention in the past", wrong, []RowWrite{resolved(retention(now-5), kept), armed(retention(now), kept)}},
		{"retention by its policy", "", []RowWrite{resolved(retention(now-5), kept), armed(retention(now+1000), kept)}},
		{"retention twice by its policy", wrong, []RowWrite{resolved(retention(now-5), kept), armed(retention(now+2000+2*d.Skew), kept)}},
		{"the first retention, of an old record", "", []RowWrite{armed(retention(5), kept)}},
		{"a living star", "", []RowWrite{resolved(settle(now-5), chain), armed(settle(now+d.LiveHeadProbe), chain)}},
		{"a living star in a day", wrong, []RowWrite{resolved(settle(now-5), chain), armed(settle(now+100*d.LiveHeadProbe), chain)}},
		{"a settlement in the past", wrong, []RowWrite{resolved(settle(now-5), chain), armed(settle(now-1), chain)}},
		{"a trim-check without a grace", wrong, []RowWrite{armed(trim(now), check)}},
		{"a trim-check with the rest of its grace", "", []RowWrite{resolved(trim(now-5), check), armed(trim(now+7), check)}},
		{"a marker that an operator puts back", "", []RowWrite{resolved(keys.Park(keys.Settle, settle(7)), ""), armed(settle(7), chain), resolved(settle(8), chain), armed(settle(now), chain)}},
	} {
		t.Run(c.name, func(t *testing.T) { checkBreaches(t, markersOf(t, now, c.writes...), c.what) })
	}
}

// Each marker passes at its latest date, and violates invariant 8 a millisecond later.
func TestMarkersHaveALatestDate(t *testing.T) {
	const now = core.Ms(100_000_000)
	d := core.SpecDials()
	batchKey := keys.DueDenorm(0, "s1", 3, 2)
	batch := func(birth, ready, missing core.Ms) string {
		return format.BatchMarker{Birth: birth, Ready: ready, Missing: missing, Crossing: true, Slots: []format.BatchSlot{{Slot: 2}}}.Encode()
	}
	postponed := func(birth, missing core.Ms) func(core.Ms) RowWrite {
		return func(at core.Ms) RowWrite {
			return RowWrite{Was: stood(batchKey, batch(birth, now, 0)), Is: stood(batchKey, batch(birth, at, missing))}
		}
	}
	intent := func(object keys.Settled) func(core.Ms) RowWrite {
		return func(at core.Ms) RowWrite { return armed(keys.SchedOrphan(0, at-d.OrphanGrace, object.Key()), "") }
	}
	for name, c := range map[string]struct {
		wait  core.Ms
		write func(at core.Ms) RowWrite
	}{
		"a reap-check": {d.ReadGrace + d.ReapBucket, func(at core.Ms) RowWrite {
			return armed(keys.DueReap(0, at, oldAt.Key()), format.ReapMarker{}.Encode())
		}},
		"a GC marker": {0, func(at core.Ms) RowWrite {
			return armed(keys.DueGC(0, 1, oldAt.Key()), format.ReapMarker{NotBefore: at}.Encode())
		}},
		"a new batch":                     {d.AgeCap[0], func(at core.Ms) RowWrite { return armed(batchKey, batch(at-d.AgeCap[0], at, 0)) }},
		"the rest of a batch":             {d.AgeCap[0] - d.Linger[0], postponed(now-d.Linger[0], 0)},
		"an old batch with missing slots": {d.GateRetry, postponed(1, now)},
		"a new intent":                    {d.OrphanGrace, intent(condemnedAt.Derived())},
		"a condemned intent":              {d.ReadGrace, intent(condemnedAt)},
	} {
		t.Run(name, func(t *testing.T) {
			checkBreaches(t, markersOf(t, now, c.write(now+c.wait)), "")
			checkBreaches(t, markersOf(t, now, c.write(now+c.wait+1)), "it must be within")
		})
	}
}

// TestARipenedBatchStaysRipe: a batch marker that was made ripe for a teardown does not go
// back to its age cap.
func TestARipenedBatchStaysRipe(t *testing.T) {
	d := core.SpecDials()
	ageCap, linger := d.AgeCap[0], d.Linger[0]
	key := keys.DueDenorm(0, "s1", 3, 2)
	for _, c := range []struct {
		name, what string
		was, is    format.BatchMarker
	}{
		{"ripened, and back", "waits for its age cap again", format.BatchMarker{Ready: 7}, format.BatchMarker{Ready: ageCap}},
		{"ripened within its linger, and back", "waits for its age cap again", format.BatchMarker{Ready: linger - 1, Crossing: true}, format.BatchMarker{Ready: ageCap}},
		{"ripened for the large streams only", "only its large streams", format.BatchMarker{Ready: linger, Crossing: true}, format.BatchMarker{Ready: 7, Crossing: true}},
		{"what the linger left", "", format.BatchMarker{Ready: linger, Crossing: true}, format.BatchMarker{Ready: ageCap}},
		{"missing slots", "", format.BatchMarker{Ready: 7}, format.BatchMarker{Ready: 7 + d.GateRetry}},
		{"missing slots, tried again at the age cap", "", format.BatchMarker{Ready: 7}, format.BatchMarker{Ready: ageCap, Missing: 7}},
		{"a failure", "", format.BatchMarker{Ready: 7}, format.BatchMarker{Ready: ageCap, Attempts: 1}},
		{"born again", "", format.BatchMarker{Ready: 7}, format.BatchMarker{Birth: 5, Ready: ageCap + 5}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.was.Slots, c.is.Slots = []format.BatchSlot{{Slot: 2}}, []format.BatchSlot{{Slot: 2}}
			checkBreaches(t, markersOf(t, 9, RowWrite{Was: stood(key, c.was.Encode()), Is: stood(key, c.is.Encode())}), c.what)
		})
	}
}

// TestParkedAfterSomeFailures: a marker is parked with its last definite failure, and no
// sooner.
func TestParkedAfterSomeFailures(t *testing.T) {
	const early = "parked after 2 definite failures"
	failed := func(n int) format.Attempts { return format.Attempts(n<<12 | 40) }
	intent := keys.DueOrphan(0, freshAt.Key())
	sched := func(n int) RowWrite {
		return resolved(keys.SchedOrphan(0, 5, freshAt.Key()), format.SettleMarker{Attempts: failed(n)}.Encode())
	}
	for _, c := range []struct {
		name, what string
		q          keys.Queue
		key, val   string
		with       []RowWrite
	}{
		{"a settle marker, too soon", early, keys.Settle, keys.DueSettle(0, 5, "s1", 3), format.SettleMarker{Attempts: failed(1)}.Encode(), nil},
		{"a settle marker", "", keys.Settle, keys.DueSettle(0, 5, "s1", 3), format.SettleMarker{Attempts: failed(2)}.Encode(), nil},
		{"a reap-check, too soon", early, keys.Reap, keys.DueReap(0, 5, oldAt.Key()), format.ReapMarker{Attempts: failed(1)}.Encode(), nil},
		{"a batch marker, too soon", early, keys.Denorm, keys.DueDenorm(0, "s1", 3, 2), format.BatchMarker{Attempts: failed(1), Slots: []format.BatchSlot{{Slot: 2}}}.Encode(), nil},
		{"an intent, too soon", early, keys.Orphan, intent, format.Intent{Store: "a"}.Encode(), []RowWrite{sched(1)}},
		{"an intent", "", keys.Orphan, intent, format.Intent{Store: "a"}.Encode(), []RowWrite{sched(2)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			park := armed(keys.Park(c.q, c.key), format.Parked{Reason: "it fails", Value: c.val}.Encode())
			checkBreaches(t, markersOf(t, 9, append(c.with, park)...), c.what)
		})
	}
	damaged := armed(keys.Park(keys.Settle, keys.DueSettle(0, 5, "s1", 3)), format.Parked{Value: "?"}.Encode())
	m := newModel(soundWorld())
	if m.judge.JudgeMarkers(9, []RowWrite{damaged}); len(m.judge.Check()) > 0 {
		t.Error("a marker that does not decode may be parked at once")
	}
}

// TestAnIntentIsCondemnedAfterItsGrace: not before, unless a wrong clock dated it.
func TestAnIntentIsCondemnedAfterItsGrace(t *testing.T) {
	d := core.SpecDials()
	for _, c := range []struct {
		name, what string
		sent       core.Ms
	}{
		{"too soon", "the orphan grace is", 1000 + d.OrphanGrace - 1},
		{"when its grace is over", "", 1000 + d.OrphanGrace},
		{"dated by a wrong clock", "", 999 - 2*d.Skew},
	} {
		t.Run(c.name, func(t *testing.T) {
			x := format.Intent{Store: "a", Birth: 1000, Condemned: true, Generation: 1, CreatedRev: 53}
			checkBreaches(t, markersOf(t, c.sent, armed(keys.DueOrphan(0, condemnedAt.Key()), x.Encode())), c.what)
		})
	}
}
