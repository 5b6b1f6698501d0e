package keys

import (
	"strings"
	"testing"

	"nova/core"

	"pgregory.net/rapid"
)

func within(key, from, end string) bool { return from <= key && key < end }

// TestOrder: markers sort by time whatever follows it, ranges hold what they say
// and nothing of another shard, queue, chain or stream.
//
// Spec SR3.
func TestOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawDue(t), drawDue(t)
		until := rapid.OneOf(rapid.Just(a.At), rapid.Map(rapid.Int64(), func(v int64) core.Ms { return core.Ms(v) })).Draw(t, "until")
		b.Queue = a.Queue
		b.Sched = a.Sched
		b.Shard = rapid.SampledFrom([]int{a.Shard, b.Shard}).Draw(t, "shard")
		if a.Queue == GC && a.Shard == b.Shard && a.Dead > b.Dead && a.Key() >= b.Key() {
			t.Fatalf("more dead bytes come later: %q, %q", a.Key(), b.Key())
		}
		if a.hasTime() && a.Shard == b.Shard && a.At < b.At && a.Key() >= b.Key() {
			t.Fatalf("an earlier marker sorts later: %q, %q", a.Key(), b.Key())
		}
		for _, d := range []Due{a, b} {
			ripe := RipeMarkersRange
			if d.Sched {
				ripe = RipeSchedulesRange
			}
			from, end := ripe(a.Queue, a.Shard, until)
			want := d.Shard == a.Shard && (!d.hasTime() || d.At <= max(until, 0))
			if within(d.Key(), from, end) != want {
				t.Fatalf("%q in [%q, %q) is %v", d.Key(), from, end, !want)
			}
			all := MarkersRange
			if d.Sched {
				all = SchedulesRange
			}
			if from, end := all(a.Queue, a.Shard); within(d.Key(), from, end) != (d.Shard == a.Shard) {
				t.Fatalf("%q in [%q, %q)", d.Key(), from, end)
			}
			if a.Queue == Denorm && !a.Sched {
				from, end := ChainBatchesRange(a.Shard, a.Star, a.Epoch)
				if within(d.Key(), from, end) != (d.Shard == a.Shard && d.Star == a.Star && d.Epoch == a.Epoch) {
					t.Fatalf("%q in the chain of %q", d.Key(), a.Key())
				}
			}
		}
	})
}

// Spec C43.
func TestRowRanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		id, other, from, last := drawNumber(t), drawNumber(t), drawNumber(t), drawNumber(t)
		start, end := RefRange(id, from)
		if within(Ref(other, last), start, end) != (other == id && last >= from) {
			t.Fatalf("%q in [%q, %q)", Ref(other, last), start, end)
		}
		star, star2 := drawName(t), drawName(t)
		check := func(key string, want bool, start, end string) {
			if within(key, start, end) != want {
				t.Fatalf("%q in [%q, %q) is %v", key, start, end, !want)
			}
		}
		start, end = StarChainsRange(star)
		check(ChainHead(star2, id), star == star2, start, end)
		start, end = ChainRows(star, id)
		check(ChainTrim(star2, other), star == star2 && id == other, start, end)
		start, end = BucketNamesRange(star)
		check(Name(star2, star), star == star2, start, end)
		check(Name(star+"x", "n"), false, start, end)
		check(Name(star+"/x", "n"), false, start, end)
		start, end = StarMintsRange(star)
		check(Mint(star2, core.Standard), star == star2, start, end)
		p := ChainPrefix(star, id)
		if strings.HasPrefix(Slot(star2, other, last), p) != (star == star2 && id == other) {
			t.Fatalf("%q has the prefix %q", Slot(star2, other, last), p)
		}
		check(Star(star), true, ranged(StarsRange()), rangeEnd(StarsRange()))
		check(Decommission(star), true, ranged(DecommissionsRange()), rangeEnd(DecommissionsRange()))
		check(Mint(star, core.Express), true, ranged(MintsRange()), rangeEnd(MintsRange()))
		start, end = StarBatchesRange(3, star)
		check(DueDenorm(3, star2, id, other), star == star2, start, end)
		check(DueDenorm(2, star, id, other), false, start, end)
		check(Auditor(star), true, ranged(AuditorsRange()), rangeEnd(AuditorsRange()))
		check(Pause(GC), true, ranged(AuditorsRange()), rangeEnd(AuditorsRange()))
		check(Pause(GC), true, ranged(PausesRange()), rangeEnd(PausesRange()))
		check(Auditor(star), false, ranged(PausesRange()), rangeEnd(PausesRange()))
		check(Diary(star2, 3), star == star2, ranged(DiaryRange(star)), rangeEnd(DiaryRange(star)))
		check(Diary(star, 3), true, ranged(DiariesRange()), rangeEnd(DiariesRange()))
		check(Stream(id), true, ranged(StreamsRange()), rangeEnd(StreamsRange()))
		check(ChainConst(star, id), true, ranged(ChainsRange()), rangeEnd(ChainsRange()))
		check(Park(GC, DueGC(3, 5, star)), true, ranged(ParkedRange(GC, 3)), rangeEnd(ParkedRange(GC, 3)))
		check(Park(GC, DueGC(4, 5, star)), false, ranged(ParkedRange(GC, 3)), rangeEnd(ParkedRange(GC, 3)))
		check(Park(GC, star+"x"), true, ranged(ParkRange()), rangeEnd(ParkRange()))
	})
}

func ranged(from, _ string) string { return from }

func rangeEnd(_, end string) string { return end }

func TestPrefixEnd(t *testing.T) {
	for _, c := range []struct{ in, want string }{{"a/", "a0"}, {"a\xff", "b"}, {"\xff\xff", ""}, {"", ""}} {
		if got := PrefixEnd(c.in); got != c.want {
			t.Errorf("PrefixEnd(%q) = %q, want %q", c.in, got, c.want)
		}
	}
}
