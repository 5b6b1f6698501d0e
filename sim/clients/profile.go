package clients

import (
	"math"

	"nova/core"
	"nova/sim"
)

// profile is what the clients of one run are like. Runs differ in it as widely as in their
// faults: what many small streams bring about is not what few large ones do.
type profile struct {
	weights  [actionKinds]int // of actions; zero: drawn
	streams  int              // that live at a time, at most; 0: one to six
	names    int              // that streams have in a bucket
	bundle   int              // chunks of one append, at most
	size     int              // bytes of a chunk, at most, but for one in twelve that is as long as a part
	fat      bool             // half of the chunks are as long as a part
	aging    bool             // every stream has an age policy that is longer than a read grace
	bursts   bool             // clients write for a while, and then nothing for a while
	sessions bool             // most chunks belong to a session, and follow each other
	keeps    bool             // trims take only a part of the oldest object, so that streams grow long
	imports  bool             // records come late: each stream begins with old ones
}

// crumbs is the profile of many tiny chunks in few streams.
var crumbs = profile{weights: [...]int{60, 12, 5, 10, 12, 2, 4, 1, 3, 2, 2}, streams: 2, names: 4, bundle: 48, size: 6}

// profiles lists what clients can be like. The first is the ordinary run: its weights and the
// number of its streams are drawn.
var profiles = [...]profile{
	{names: 4, bundle: 3, size: 30},
	// Streams come to be, are filled with old records, and expire bit by bit: most objects are
	// dead in part for a while, and worth a GC.
	{weights: [...]int{160, 40, 40, 6, 6, 1, 2, 2, 12, 1, 2}, streams: 10, names: 16, bundle: 6, size: 30, aging: true, imports: true, bursts: true},
	// Streams with long policies, trimmed into their newest objects.
	{weights: [...]int{120, 20, 5, 10, 10, 2, 8, 0, 3, 2, 4}, streams: 5, names: 4, bundle: 8, size: 30, aging: true, bursts: true},
	crumbs,
	// Many small streams.
	{weights: [...]int{90, 60, 30, 10, 10, 2, 3, 2, 2, 2, 8}, streams: 32, names: 16, bundle: 12, size: 12},
	// Few large ones.
	{weights: [...]int{60, 12, 4, 10, 12, 2, 4, 1, 2, 2, 4}, streams: 2, names: 4, bundle: 3, size: 30, fat: true},
	// Storms of deletions, of trims, and of reads.
	{weights: [...]int{60, 40, 30, 10, 10, 2, 2, 20, 2, 2, 4}, streams: 8, names: 4, bundle: 4, size: 30},
	{weights: [...]int{90, 15, 5, 10, 10, 2, 40, 0, 4, 2, 2}, streams: 3, names: 4, bundle: 3, size: 30},
	{weights: [...]int{20, 8, 4, 40, 60, 12, 2, 1, 2, 1, 20}, streams: 4, names: 4, bundle: 3, size: 30},
}

// drawProfile draws the profile of a run, and what the profile leaves open. It goes by the
// dials: objects expire in part only where records are settled before they expire, and crumbs
// fill a transaction only where each has a row of its own.
func (w *Workload) drawProfile(s *sim.Sim) {
	t := s.Tape()
	w.profile = profiles[0]
	d := &s.Dials
	switch {
	case d.SpansPerRow == 1 && d.SettleBatch > 8 && t.Choose(3) == 2:
		w.profile = crumbs
	case d.AgeCap[core.Standard] <= soonSettled && t.Choose(2) == 1:
		w.profile = profiles[1+t.Choose(4)/3]
	case t.Choose(2) == 1:
		w.profile = profiles[1+t.Choose(len(profiles)-1)]
	}
	p := &w.profile
	if p.streams == 0 {
		p.streams = 1 + t.Choose(6)
	}
	w.hasBasin = t.Chance(1, 8)
	w.deletesMuch = t.Choose(4) == 3
	if every := [...]int{0, 0, 0, 0, 40, 10}[t.Choose(6)]; !s.Plan.Quiet() && !s.NoLaws {
		w.mishapEvery = every
	}
	p.sessions, p.keeps = t.Choose(6) == 5, t.Choose(5) >= 3
	w.fitProfile(s)
	if p.weights == ([actionKinds]int{}) {
		for i := range actions {
			p.weights[i] = actions[i].weight << t.Choose(4)
			if i > 2 && t.Choose(4) == 3 {
				p.weights[i] = 0
			}
		}
	}
	for _, n := range p.weights {
		w.totalWeight += n
	}
}

// soonSettled is an age cap with which records stand in settled objects soon, in ms.
const soonSettled = 400

// recordTimes draws the record times that a client gives a chunk. Mostly the records are of this
// moment. Some clients bring records that are old, far apart, out of order, or from the future.
func (w *Workload) recordTimes(s *sim.Sim, st *streamState) (oldest, newest core.Ms) {
	t := s.Tape()
	oldest = s.Now() - core.Ms(t.Choose(100))
	newest = oldest + core.Ms(t.Choose(20))
	if w.profile.imports && st.imported < importSpan {
		oldest = s.Now() - importSpan + st.imported
		st.imported += core.Ms(t.Choose(500))
		newest = min(s.Now(), oldest+core.Ms(t.Choose(400)))
	} else {
		switch t.Choose(32) {
		case 31: // a record from the future
			newest = s.Now() + core.Ms(t.Choose(1<<30))
			if t.Choose(2) == 0 {
				oldest = newest
			}
		case 28, 29, 30: // old ones, perhaps with a new one
			oldest = s.Now() - core.Ms(t.Choose(8000))
			newest = oldest + core.Ms(t.Choose(int(s.Now()-oldest)+1))
		case 26:
			oldest, newest = orEdge(s, 4, oldest, 0), orEdge(s, 4, newest, 0, math.MaxInt64)
		case 27: // a client whose clock went back
			newest = oldest - core.Ms(t.Choose(4000))
		}
	}
	if newest-oldest > s.Dials.Skew {
		s.CountSituation(sim.TimesApart)
	}
	if newest < st.newest-s.Dials.Skew {
		s.CountSituation(sim.TimesFall)
	}
	st.newest = newest
	return oldest, newest
}

// importSpan is the age of an imported stream's first records.
const importSpan = core.Ms(16_000)

// restAfterBurst stops the appends to a stream for a while, now and then. An object that expires
// in part meanwhile is still there when it is probed: no tail-fill has replaced it.
func (w *Workload) restAfterBurst(s *sim.Sim, st *streamState) {
	if w.profile.bursts && s.Tape().Choose(24) == 23 {
		st.restsUntil = s.Now() + 3*s.Dials.ReadGrace
	}
}
