package loads

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"testing"

	"nova/core"
	"nova/sim/world"
)

// The thresholds of docs/internals/protocols.md#vocabulary, and the times of docs/deleting.md.
const (
	largeChunk  = 256 << 10
	sizeTrigger = 8 << 20
	busyFrom    = 512 // slots

	leastRoundAge  = 30 * Minute
	untilSwept     = 5 * Minute // from the end of a chain
	betweenSurveys = 5 * Minute
	untilDeleted   = 36 * Minute // from a slot's rewrite
	deadAtMost     = 90 * Minute // if its stream is not deleted
	betweenLooks   = 30 * Minute // of a teardown that waits for a round
)

// The rates at which an auditor rewrites a chain, at least.
const (
	bytesPerMs = 100_000
	perStream  = 20 // ms, as are the following
	perBatch   = 70
	perSlot    = 2

	batchLasts = 5 * Second
)

// figure is the value of a quantity that came closest to its bound.
type figure struct {
	what       string
	got, bound float64
}

type figures []figure

func (all *figures) atMost(what string, got, bound float64) {
	i := slices.IndexFunc(*all, func(f figure) bool { return f.what == what })
	if i < 0 {
		*all = append(*all, figure{what, got, bound})
	} else if f := &(*all)[i]; got*f.bound > f.got*bound {
		f.got, f.bound = got, bound
	}
}

// report logs each figure, and fails the test if one exceeds its bound.
func (all *figures) report(t *testing.T) {
	t.Helper()
	for _, f := range *all {
		if f.got > f.bound {
			t.Errorf("%s: %.3f, want at most %.3f", f.what, f.got, f.bound)
		} else {
			t.Logf("%s: %.3f of %.3f", f.what, f.got, f.bound)
		}
	}
}

func (j *Judge) minutesAtMost(what string, got, bound core.Ms) {
	j.figures.atMost("minutes "+what, float64(got)/float64(Minute), float64(bound)/float64(Minute))
}

// allowedLateness is how long a batch may be ripe: it can wait for a poll and for another chain's round, and
// then takes its own. After a crash, the chain's lease must also expire.
func (j *Judge) allowedLateness() core.Ms {
	late := 2*j.dials.PollEvery + 2*j.largestRound
	if len(j.load.Restarts) > 0 {
		late += j.dials.SessionTTL + j.dials.PollEvery
	}
	return late
}

// judgeChain judges the stored slots of a chain, which are in their order.
func (j *Judge) judgeChain(slots []*object, now core.Ms) {
	var all totals
	var batches, streams int64
	for i, o := range slots {
		all.add(o.chunks, o.bytes)
		if i == 0 || o.born/batchLasts != slots[i-1].born/batchLasts {
			batches++
		}
	}
	for _, g := range j.load.Groups {
		streams += int64(g.Streams)
	}
	round := min(streams, all.chunks)*perStream + batches*perBatch + all.objects*perSlot + all.bytes/bytesPerMs
	j.largestRound = max(j.largestRound, core.Ms(round))

	afterRipe := untilDeleted + j.allowedLateness()
	j.minutesAtMost("that a slot stays", j.worked(slots[0].born, now), j.load.AgeCap+afterRipe)
	if worth := j.paidForARound(slots); worth != 0 {
		since := max(worth, slots[0].born+leastRoundAge)
		j.minutesAtMost("that slots stay once they have paid for a round", j.worked(since, now), betweenSurveys+afterRipe)
	}
	if i := slices.IndexFunc(j.restarts, func(at core.Ms) bool { return at > slots[len(slots)-1].born }); i >= 0 {
		since := max(j.restarts[i]+untilSwept, slots[len(slots)-1].born+leastRoundAge)
		j.minutesAtMost("that the slots of an ended chain stay", j.worked(since, now), betweenSurveys+afterRipe)
	}
}

// paidForARound returns since when there have been ten slots for each stream that they could have, or 0.
func (j *Judge) paidForARound(slots []*object) (since core.Ms) {
	var chunks int64
	for i, o := range slots {
		chunks += o.chunks
		if int64(i+1) < 10*min(chunks, int64(len(j.streams))) {
			since = 0
		} else if since == 0 {
			since = o.born
		}
	}
	return since
}

// judgeErasure judges a settled object of a deleted stream. On a busy chain it waits for a round, at most for the age cap.
func (j *Judge) judgeErasure(o *object, now core.Ms) {
	waited, afterRipe := j.worked(max(o.stream.deletedAt, o.born), now), untilDeleted+2*j.allowedLateness()
	if j.slots.objects < busyFrom*9/10 { // The judge has not seen the newest slots, nor any fence.
		j.minutesAtMost("that an erasure takes on a small server", waited, afterRipe)
	}
	j.minutesAtMost("that an erasure takes", waited, min(j.load.erasureDelay(), j.load.AgeCap)+betweenLooks+afterRipe)
}

// judgeSettled judges a stored settled object. If none stays long after its last record has died or was copied,
// the settled bytes are at most the live ones, those that have died lately, and one object of each stream.
func (j *Judge) judgeSettled(o *object, now core.Ms) {
	if o.stream.deletedAt != 0 && o.replacedAt == 0 {
		j.judgeErasure(o, now)
		return
	}
	died := cmp.Or(o.replacedAt, now)
	if o.stream.MaxAge > 0 {
		died = min(died, o.last.Newest+o.stream.MaxAge)
	}
	if i := slices.IndexFunc(o.stream.trims, func(t trim) bool { return t.below >= o.last.End() }); i >= 0 {
		died = min(died, o.stream.trims[i].at)
	}
	j.minutesAtMost("that a dead settled object stays", j.worked(max(died, o.born), now), deadAtMost)
}

// Requests is what a cluster has asked of its stores. Deletes are free, and a listing counts as a PUT.
type Requests struct {
	Puts, Gets int64
	SlotBytes  int64 // that were read

	// 0: not counted.
	SlotGets               int64
	RefsRead, Transactions int64 // of the metastore
}

// Report samples the stores a last time, logs each figure, and fails the test if one exceeds its bound. Idle is
// what the cluster requests in an hour without a load. It returns what Twins compares.
func (j *Judge) Report(t *testing.T, w *world.World, now core.Ms, sent, idle Requests) Cost {
	t.Helper()
	j.sampleObjects(w, now)
	j.minutesAtMost("that a batch is ripe", j.lateness, j.allowedLateness())
	j.judgeRewrites()
	j.judgeRequests(sent, idle)
	if j.err != nil || j.slots.objects == 0 {
		t.Errorf("the judge has seen %d slots: %v", j.slots.objects, j.err)
	}
	if j.load.Mixed && j.mixedSlots == 0 {
		t.Error("no slot has both large and small chunks")
	}
	t.Logf("slots: %+v, of which %d are mixed; outputs: %+v", j.slots, j.mixedSlots, j.outputs)
	j.figures.report(t)
	return j.cost(sent)
}

func (j *Judge) judgeRewrites() {
	const floor = 4 << 10 // So much is merged whatever is added.
	for _, id := range slices.Sorted(maps.Keys(j.streams)) {
		in, out := j.streams[id].appended, j.streams[id].rewritten
		if bytes := float64(in.bytes); bytes > 0 {
			merges := math.Log(max(1, bytes/floor)) / math.Log(4.0/3)
			j.figures.atMost("copies of a stream", float64(out.bytes)/bytes, 2+merges+float64(floor*out.objects)/bytes)
		}
	}
}

// judgeRequests allows each restart to fill the cache again, and each start the requests of half an idle hour.
func (j *Judge) judgeRequests(sent, idle Requests) {
	restarts, large := int64(len(j.load.Restarts)), j.large.bytes
	other := j.slots.bytes - large
	fetched := large*11/10 + 3*other + restarts*min(other, j.dials.StagedBytes)
	if j.mixedSlots > 0 { // An auditor fetches whole slots until it has seen a large chunk of their chain.
		fetched += (1 + restarts) * int64(j.load.Stars) * j.FetchCache / 4
	}
	if j.load.Mixed {
		j.figures.atMost("GETs of slots", float64(sent.SlotGets), float64(3*j.slots.objects*(1+restarts)+j.large.chunks))
	}
	j.figures.atMost("fetches of a slot's byte", float64(sent.SlotBytes)/float64(j.slots.bytes), float64(fetched)/float64(j.slots.bytes))

	hours := float64(j.load.For)/float64(Hour) + float64(1+restarts)/2
	slots, outputs := j.slots.objects, j.outputs.objects
	const leastPart = 5 << 20
	puts := slots + 5*outputs + j.outputs.bytes/leastPart + 3*j.changes
	gets := 3*slots + 2*j.slots.chunks + 6*outputs + 3*j.changes
	j.figures.atMost("PUTs", float64(sent.Puts), hours*float64(idle.Puts)+float64(puts))
	j.figures.atMost("GETs", float64(sent.Gets), hours*float64(idle.Gets)+float64(gets))
}
