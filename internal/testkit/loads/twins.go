package loads

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"nova/core"
)

// Neighbour is what happens beside the quiet streams of a twin.
type Neighbour string

// The neighbours. A reader needs a whole server: see DrawReaderTwins.
const (
	Bulk        Neighbour = "bulk"
	Burst       Neighbour = "burst"
	Trims       Neighbour = "trims"
	ShortPolicy Neighbour = "short policy"
	Deletions   Neighbour = "deletions"
	Restarts    Neighbour = "restarts"
)

// Twins is a group of quiet streams that runs alone, and again beside one neighbour. The comparison needs none of
// the auditor's thresholds, so it cannot share their mistakes.
type Twins struct {
	Alone, Beside *Load
	// Longer is Beside with four times the wait between two rounds; nil: it is not run.
	Longer *Load

	wait core.Ms // between two rounds of Alone
}

// What the fetch cache holds beside the records, about.
const cachedPerSlot, cachedPerChunk = 400, 72

// DrawTwins returns a 500th of some 80,000 streams that get 1,000 small appends a second, for a time. Their staging
// file causes a round after each wait, unless their slots have paid for one before.
func DrawTwins(seed uint64, neighbour Neighbour, long, wait core.Ms) *Twins {
	r := rand.New(rand.NewPCG(seed, 1))
	tick := 3 * Second
	if neighbour == Deletions { // They share rounds only on a chain that holds 512 slots, also just after a round.
		tick = Second
	}
	quiet := Group{Streams: pick(r, 120, 160, 200), RecordBytes: pick[int64](r, 100, 100, 1000), Together: int(2 * tick / Second)}
	quiet.repeat(tick, 0, long)
	slot := cachedPerSlot + int64(quiet.Together)*(quiet.RecordBytes+cachedPerChunk)
	alone := Load{
		For: long, Stars: 1, Groups: []Group{quiet}, AgeCap: 24 * Hour, Quota: 16 << 30,
		SharedSlots: true, AbsorbRate: 1, Staging: slot * int64(wait/tick) * 3 / 2,
	}

	beside, other := alone, Group{Streams: 8, RecordBytes: 100, Together: 1}
	other.repeat(12*Second, 0, long)
	switch neighbour {
	case Bulk:
		other.Streams, other.RecordBytes = pick(r, 1, 3), pick[int64](r, 300_000, 1_000_000)
		other.repeat(pick(r, tick, 2*tick), 0, long)
	case Burst: // The first slots of the backlog are larger than the rest, and take a twentieth of the staging file.
		const slots = 5
		other.Together, other.RecordBytes = other.Streams, alone.Staging/20/slots/int64(other.Streams)
		other.repeat(tick, 0, slots*tick)
	case Trims:
		other.Trims = int(long / pick(r, Minute, 10*Minute))
	case ShortPolicy: // Its records expire in their slots only with the longer wait.
		other.MaxAge = wait * pick[core.Ms](r, 5, 6) / 4
	case Deletions:
		other.repeat(other.Every, 10*Minute, long)
		other.Deletions, beside.ErasureDelay = int(long/pick(r, 2*Minute, 7*Minute)), pick(r, wait/2, 0)
	case Restarts:
		for at := wait * pick[core.Ms](r, 2, 5) / 4; at < long-Minute; at += 3 * wait / 2 {
			beside.Restarts = append(beside.Restarts, at)
		}
	}
	beside.Groups = []Group{quiet, other}
	longer := beside
	longer.Staging *= 4
	paidFor := max(10*core.Ms(quiet.Streams)*tick, leastRoundAge)
	return &Twins{Alone: &alone, Beside: &beside, Longer: &longer, wait: min(wait, paidFor)}
}

// DrawReaderTwins returns twins that a whole server can afford, whose neighbour reads the quiet streams. After two
// thirds of the age cap each of these lies in over 64 slots.
func DrawReaderTwins(seed uint64) *Twins {
	r := rand.New(rand.NewPCG(seed, 1))
	const tick, wait = 10 * Second, 18 * Minute
	quiet := Group{Streams: pick(r, 16, 20), RecordBytes: 100}
	quiet.Together = quiet.Streams
	quiet.repeat(tick, 0, wait+3*Minute)
	alone := Load{For: wait + 4*Minute, Stars: 1, Groups: []Group{quiet}, AgeCap: wait, Quota: 2 << 30, Recent: 16 << 10, AbsorbRate: 1}
	beside := alone
	quiet.Reads = int(alone.For / Minute)
	beside.Groups = []Group{quiet}
	return &Twins{Alone: &alone, Beside: &beside, wait: wait}
}

func (g *Group) repeat(every, from, until core.Ms) {
	g.Every, g.From, g.Times = every, from, int((until-from)/every)
}

// Cost is what a run has cost.
type Cost struct {
	// Rewrites is how often a stream of the first group is rewritten, on average. Records that still wait at the end
	// count at the price of the others, so it does not matter just when the last round came.
	Rewrites float64

	others []otherStream // of the later groups

	// For each append; 0: not counted.
	RefsRead, Transactions float64
}

type otherStream struct{ appended, rewritten totals }

// judgeNeighbour allows each stream of the neighbour an output in each round of the quiet streams, for each half of the
// size trigger, and for each 512 appends.
func (c *Cost) judgeNeighbour(all *figures) {
	const spreadSlots = 512
	var outputs, allowed int64
	for _, s := range c.others {
		outputs += s.rewritten.objects
		allowed += int64(math.Ceil(c.Rewrites)) + 2*s.appended.bytes/sizeTrigger + s.appended.chunks/spreadSlots
	}
	all.atMost("outputs of the neighbour", float64(outputs), float64(allowed))
}

// cost returns what the run has cost.
func (j *Judge) cost(sent Requests) Cost {
	var outputs, appended, rewritten int64
	var others []otherStream
	for _, h := range j.streams {
		if h.group == 0 {
			outputs, appended, rewritten = outputs+h.rewritten.objects, appended+int64(h.Records), rewritten+int64(h.rewrittenEnd)
		} else {
			others = append(others, otherStream{h.appended, h.rewritten})
		}
	}
	streams, appends := float64(j.load.Groups[0].Streams*j.load.Stars), float64(j.slots.chunks)
	return Cost{
		others:   others,
		Rewrites: float64(outputs) / streams * float64(appended) / float64(max(rewritten, 1)),
		RefsRead: float64(sent.RefsRead) / appends, Transactions: float64(sent.Transactions) / appends,
	}
}

// Compare runs the twins, and fails the test if the neighbour raises the cost of the quiet streams, if it has too
// many outputs itself, or if a longer wait raises the metastore's work for an append.
func (w *Twins) Compare(t *testing.T, run func(*testing.T, *Load) Cost) {
	t.Helper()
	t.Logf("%+v", *w.Beside)
	var all figures
	alone, beside := run(t, w.Alone), run(t, w.Beside)
	if alone.Rewrites == 0 {
		t.Error("the quiet streams are never rewritten")
	}
	all.atMost("rewrites of a quiet stream alone", alone.Rewrites, 1.2*float64(w.Alone.For)/float64(w.wait))
	all.atMost("rewrites of a quiet stream beside its neighbour", beside.Rewrites, 1.1*alone.Rewrites+float64(w.Beside.orderedRounds()))
	beside.judgeNeighbour(&all)
	if w.Longer != nil {
		// Every 512th append has the waiting rows of its stream read, which are fewer than 512.
		const spreadChecks = 0.5
		longer := run(t, w.Longer)
		longer.judgeNeighbour(&all)
		all.atMost("refs read for an append, with four times the wait", longer.RefsRead, beside.RefsRead+spreadChecks)
		all.atMost("transactions for an append, with four times the wait", longer.Transactions, 1.05*beside.Transactions)
	}
	all.report(t)
}

// orderedRounds is how many rounds the load may cause: one for each restart, and for each erasure delay with a deletion.
func (l *Load) orderedRounds() int {
	if slices.ContainsFunc(l.Groups, func(g Group) bool { return g.Deletions > 0 }) {
		return len(l.Restarts) + int(l.For/l.erasureDelay())
	}
	return len(l.Restarts)
}

func (l *Load) erasureDelay() core.Ms { return cmp.Or(l.ErasureDelay, l.AgeCap) }
