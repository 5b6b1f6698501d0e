package oracle

import (
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/world"
)

// Read is a read of at most Limit records.
type Read struct {
	Call
	Stream, From, Limit uint64

	fetched map[int32]bool // by extent: its bytes have come
	asked   map[int32]int  // by extent: replicas that were asked
}

// longestPlan is the number of extents after which a plan may stop short.
const longestPlan = 1024

// Planned judges a read plan as it is finished.
func (r *Read) Planned(p *serve.ReadPlan) {
	r.sim.Count.LawChecks[law.Reader]++
	r.fetched, r.asked = map[int32]bool{}, map[int32]int{}
	made, d := r.judge.PlanRead(r.proc), &r.sim.Dials
	switch good := p.Until - made.Rows; {
	case p.Reason != serve.None && p.Reason != serve.Trimmed:
		// What a reader has read may be gone after it has stalled.
		harmed := (p.Reason == serve.Missing || p.Reason == serve.Damaged) && (made.StoodStill && r.wasPaused() || r.metHarmAt(r.Stream, r.From))
		if !harmed && !r.mayRefuse(r.Stream, p.Reason) {
			r.wrong(law.Reader, "a read of stream %d from %d fails without cause: %s", r.Stream, r.From, p.Reason)
		}
	case p.ByAge:
		r.checkHidden(p)
	case !r.wasLive(r.Stream) || !r.hadWatermark(r.Stream, p.Watermark) || (p.Reason == serve.Trimmed) != (r.From < p.Watermark):
		r.wrong(law.Acked, "a read of stream %d from %d gives the watermark %d (reason: %s), which does not fit its rows", r.Stream, r.From, p.Watermark, p.Reason)
	case p.Reason == serve.Trimmed:
	case made.Rows != 0 && (good > d.PlanTTL || good < d.PlanTTL-d.Skew):
		r.wrong(law.Reader, "a plan of stream %d is good until %d ms after its rows were read, not %d ms", r.Stream, good, d.PlanTTL)
	default:
		r.checkExtents(p)
		r.checkAges(p)
	}
}

// checkHidden requires that a read passes only over records that have expired.
func (r *Read) checkHidden(p *serve.ReadPlan) {
	st, now := r.stream(r.Stream), r.proc.Clock()+r.sim.Dials.Skew
	first, last := st.Index(r.From), st.Index(p.Watermark-1)
	haveExpired := func(val string) bool {
		maxAge := descriptor(val).MaxAge
		isLive := func(c *chunk) bool { return !c.writtenOff && c.stored.Newest > now-maxAge }
		return maxAge > 0 && !slices.ContainsFunc(st.chunks[first:last+1], isLive)
	}
	if p.Watermark <= r.From || last == len(st.chunks) || !r.ever(keys.Stream(r.Stream), haveExpired) {
		r.wrong(law.Acked, "a read of stream %d passes over [%d, %d), which has not expired", r.Stream, r.From, p.Watermark)
	}
}

// checkAges requires that no record of a plan is older than its policy, plus a twentieth and a second.
func (r *Read) checkAges(p *serve.ReadPlan) {
	if !r.ever(keys.Stream(r.Stream), func(val string) bool { return descriptor(val).MaxAge == p.MaxAge }) {
		r.wrong(law.Reader, "a plan of stream %d has a policy of %d ms, which the stream has not had", r.Stream, p.MaxAge)
	}
	for _, x := range p.Extents {
		age := p.Until - r.sim.Dials.PlanTTL - x.Newest
		if p.MaxAge > 0 && !x.Lost && age > p.MaxAge+p.MaxAge/20+1000 {
			r.wrong(law.Reader, "a read of stream %d returns record %d at the age of %d ms, and the policy is %d ms", r.Stream, x.First, age, p.MaxAge)
		}
	}
}

// checkExtents compares a plan with what the model reads.
func (r *Read) checkExtents(p *serve.ReadPlan) {
	st, next := r.stream(r.Stream), r.From
	wanted := r.From // the end of what the model reads
	if entries := st.Covering(r.From, r.Limit); len(entries) > 0 {
		wanted = entries[len(entries)-1].After.Next
	}
	for i := range p.Extents {
		x := &p.Extents[i]
		if next >= wanted || x.First > next || x.End() <= next || i > 0 && x.First != next || !r.describes(x, st.between(x.First, x.End())) {
			r.wrong(law.Acked, "a read of %d records of stream %d from %d has, at %d, the extent %s, which the model has not", r.Limit, r.Stream, r.From, next, sim.Describe(x))
		}
		next = x.End()
	}
	short := next < wanted && len(p.Extents) < r.sim.Dials.Limit(longestPlan) && !st.IsDeleted() && number(r.row(keys.Trim(r.Stream)).Val) <= next &&
		!r.ever(keys.Writer(r.Stream), func(val string) bool { return writer(val).End <= next })
	// A plan ends before an object whose footer it cannot read.
	short = short && (next == r.From || !r.metHarmAt(r.Stream, next) && !r.metDamage() && !r.wasPaused())
	if short || p.Next != next {
		r.wrong(law.Acked, "a read of stream %d from %d has records up to %d and ends at %d; the model reads up to %d", r.Stream, r.From, next, p.Next, wanted)
	}
}

// describes reports whether an extent is one chunk, or chunks that were written off.
func (r *Read) describes(x *serve.Extent, cs []*chunk) bool {
	if x.Lost {
		return cs != nil && !slices.ContainsFunc(cs, func(c *chunk) bool { return !c.writtenOff })
	}
	if len(cs) != 1 || len(x.At) == 0 {
		return false
	}
	c := cs[0]
	if slot := keys.Slot(c.slot.Star, c.slot.Epoch, c.slot.Slot); x.At[0].Key == slot {
		stores := r.chain(c.slot.Star, c.slot.Epoch).Stores
		if stores != nil && !slices.EqualFunc(x.At, stores, func(at core.Obj, s core.Store) bool { return at == core.Obj{Store: s, Key: slot} }) {
			return false
		}
	}
	return x.Len == c.Len && x.Saved == c.Saved && x.CRC == c.CRC && x.Timestamp == c.stored.FirstTimestamp && x.Newest == c.stored.Newest
}

// Fetched judges the bytes that one replica has given.
func (r *Read) Fetched(p *serve.ReadPlan, op *core.Op, out core.Outcome, body world.Body) {
	if r.asked[op.Num]++; out != core.OK {
		return
	}
	r.fetched[op.Num] = true
	x := &p.Extents[op.Num]
	if got, want := r.ledger.Whole(&body), r.stream(r.Stream).between(x.First, x.End()); got == nil || want == nil || got.Blob != want[0].Blob {
		r.wrong(law.Bytes, "a read of [%d, %d) of stream %d gets %v", x.First, x.End(), r.Stream, sim.Describe(got))
	}
}

// Ended judges the end of a fetch.
func (r *Read) Ended(p *serve.ReadPlan, f *serve.Fetch) {
	whole := len(p.Extents)
	if f.Reason != serve.None {
		whole = f.Failed
		x, ok := &p.Extents[f.Failed], false
		switch {
		case x.Lost:
			ok = f.Reason == serve.Lost
		case f.Reason == serve.Expired:
			ok = r.proc.Clock()+r.sim.Dials.Skew > p.Until
		case f.Reason == serve.Undecided:
			ok = r.metFailure()
		case f.Reason == serve.Missing || f.Reason == serve.Damaged:
			ok = r.asked[int32(f.Failed)] == len(x.At) && !r.fetched[int32(f.Failed)] && r.metHarm(x.At[0].Key)
		}
		if !ok {
			r.wrong(law.Reader, "a read of [%d, %d) of stream %d fails without cause: %s", x.First, x.End(), r.Stream, f.Reason)
		}
	}
	for i, x := range p.Extents[:whole] {
		if !r.fetched[int32(i)] {
			r.wrong(law.Acked, "a read of stream %d is said to have [%d, %d), whose bytes never came", r.Stream, x.First, x.End())
		}
	}
}
