package scrub

import (
	"fmt"
	"reflect"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plain"
	"nova/internal/testkit/tier"
)

func TestTheMachineIsPlain(t *testing.T) {
	if err := plain.Check(reflect.TypeFor[Scrub]()); err != nil {
		t.Error(err)
	}
}

// The objects are tiny, so the budget of bytes allows the most requests. The prices are those of S3 Standard.
func TestAMillionObjectsCostUnderTwoDollarsAMonth(t *testing.T) {
	tier.Soak(t)
	const objects, listPrice, getPrice = 1_000_000, 0.005 / 1000, 0.0004 / 1000
	for _, basins := range []int{1000, objects} {
		c := newCluster(t, objects, basins, 1000)
		c.remove(c.name(777_777).Key())
		began, every := c.now, c.start("a", false).env.Dials.ScrubEvery
		c.runFor(every)
		s := c.summary()
		if damage := c.rowsIn(keys.DamageRange()); s.Ended == 0 || s.Objects != objects || len(damage) != 1 || s.Findings != nil {
			t.Fatalf("%d basins: after one interval the scrub has %+v, and %d rows of damage", basins, s, len(damage))
		}
		var took core.Ms
		for _, row := range c.rowsIn(keys.ScrubRange()) {
			progress, _ := format.DecodeScrubProgress(row.Val) // The summary has decoded it.
			took = max(took, progress.Last.Ended-began)
		}
		monthly := (float64(c.lists)*listPrice + float64(c.gets)*getPrice) * float64(30*day) / float64(every)
		t.Logf("%d basins: a pass takes %d hours, %d LISTs and %d GETs: $%.2f a month", basins, took/(60*minute), c.lists, c.gets, monthly)
		if monthly >= 2 {
			t.Errorf("%d basins: the scrub costs $%.2f a month", basins, monthly)
		}
	}
}

func TestABucketIsReadInRotation(t *testing.T) {
	const objects, size = 40, 256 << 20
	c := newCluster(t, objects, 3, size)
	for pass, want := range []int{16, 32, objects} {
		name := fmt.Sprint("a", pass)
		c.runFor(c.start(name, false).env.Dials.ScrubEvery)
		c.crash(name)
		if len(c.read) != want || c.summary().Bytes > 4<<30 {
			t.Fatalf("after pass %d, which has read %d bytes, %d objects were read, want %d", pass, c.summary().Bytes, len(c.read), want)
		}
	}
}

func TestAnotherAuditorGoesOnFromThePosition(t *testing.T) {
	const objects = 600
	c := newCluster(t, objects, 3, 1000)
	c.start("a", true)
	c.runFor(120 * minute)
	c.crash("a")
	if before := len(c.read); before < objects/4 || before == objects {
		t.Fatalf("%d objects were read before the crash", before)
	}
	c.start("b", true)
	c.runFor(day)
	again := 0
	for _, times := range c.read {
		again += times - 1
	}
	if s := c.summary(); len(c.read) != objects || again > objects/8 || s.Bytes != objects*1000 {
		t.Errorf("%d objects were read, %d of them twice, and the summary has %d bytes", len(c.read), again, s.Bytes)
	}
}

func TestAuditorsShareTheParts(t *testing.T) {
	c := newCluster(t, 10, 3, 1000)
	all := []*auditor{c.start("a", true), c.start("b", true), c.start("c", true)}
	c.runFor(day)
	for _, a := range all {
		if a.requests == 0 {
			t.Errorf("auditor %s has done nothing", a.env.Process)
		}
	}
	if c.summary().Ended == 0 || c.read[c.name(0).Key()] != 1 {
		t.Errorf("the scrub has %+v, and has read the objects so often: %v", c.summary(), c.read)
	}
}

func TestAPauseStopsAPassUntilItIsOverdue(t *testing.T) {
	c := newCluster(t, 600, 3, 1000)
	a := c.start("a", true)
	c.runFor(60 * minute)
	c.apply(core.Txn(core.Put(keys.Pause(keys.GC), "")))
	c.runFor(minute)
	before := a.requests
	c.runFor(7 * day)
	if s := c.summary(); a.requests != before || s.Ended != 0 || s.IsOverdue(&a.env.Dials, c.now) {
		t.Fatalf("after a week of a pause, %d requests were sent, and the scrub has %+v", a.requests-before, s)
	}
	c.runFor(day)
	if s := c.summary(); !s.IsStalled(&a.env.Dials, c.now) {
		t.Fatalf("after eight days the scrub is not stalled: %+v", s)
	}
	c.apply(core.Txn(core.Del(keys.Pause(keys.GC))))
	c.runFor(60 * minute)
	if s := c.summary(); s.Ended == 0 || s.IsOverdue(&a.env.Dials, c.now) {
		t.Errorf("an hour after the pause the scrub has %+v", s)
	}
}

func TestFindingsGoSoonAfterTheirObjects(t *testing.T) {
	const leaks = mostFindings + 5
	c := newCluster(t, leaks, 1, 1000)
	leak := func(id uint64) string {
		return c.name(id).WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 2}).Key()
	}
	for id := range uint64(leaks) {
		c.add(leak(id))
	}
	c.start("a", false)
	for _, want := range []struct{ listed, unlisted int }{{mostFindings, 5}, {5, 0}, {0, 0}} {
		c.runFor(45 * minute)
		s := c.summary()
		if len(s.Findings) != want.listed || int(s.Unlisted) != want.unlisted {
			t.Fatalf("%d findings are listed and %d are not, want %+v", len(s.Findings), s.Unlisted, want)
		}
		for _, f := range s.Findings {
			c.remove(f.Object)
		}
	}
}

func TestAPassRecordsBoundedDamage(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, MostDamaged+100, 1, 1000)
	c.objects = nil
	c.runFor(2 * c.start("a", true).env.Dials.ScrubEvery)
	if n := len(c.rowsIn(keys.DamageRange())); n != MostDamaged || c.summary().Ended == 0 {
		t.Errorf("two passes have recorded %d rows", n)
	}
}

func TestAPassThatAWrongClockHasDatedIsRepeated(t *testing.T) {
	c := newCluster(t, 1, 1, 1000)
	ahead := format.ScrubPass{Began: c.now + 1000*day, Ended: c.now + 1001*day}
	c.apply(core.Txn(core.Put(keys.Scrub(keys.ScrubBytes), format.ScrubProgress{Current: ahead, Last: ahead}.Encode())))
	c.start("a", false)
	c.runFor(60 * minute)
	if len(c.read) != 1 {
		t.Errorf("%d objects were read", len(c.read))
	}
}
