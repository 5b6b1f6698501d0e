package sim

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
	"nova/internal/human"
)

// Count counts what happened in one run, or in many.
type Count struct {
	Runs       int64
	Turns      int64 // of machines
	Effects    int64 // whose reply was delivered
	Changes    int64 // of objects, uploads and rows
	LandedLate int64 // effects that landed after their answer, or after their process had ended

	Ops        [core.Kinds]int64                // effects sent, by kind of operation
	Outcomes   [core.Kinds][core.Outcomes]int64 // replies delivered, by kind of operation and outcome
	Notes      [core.NoteKinds]int64            // notes that machines counted
	Faults     [faults.Kinds]int64              // faults that changed something
	LawChecks  [law.Laws]int64                  // how often each law was evaluated
	Requests   [AskRenew]int64                  // of clients, of the kinds up to AskPause; RequestsOf has all
	Duties     [keys.Queues]int64               // markers that each duty worked on
	Situations [RequestAimed]int64
	Restores   RestoreCount

	CrashPoints []CrashPointCount  // by index of boundaries.CrashPoints
	TableRows   [faults.Rows]int64 // cuts that belong to each row of the crash table
	Unlisted    []string           // crash points that runs passed, and that faults/boundaries/list.txt does not have

	acked, lost       int64 // records
	injected, crashes int64 // lines FAULT and cut of the log

	pairs           pairCounts
	excused         [excuses]int64
	laterRequests   [requestKinds - AskRenew]int64   // the length of Requests is part of the API
	laterSituations [situations - RequestAimed]int64 // and so is that of Situations
}

// situation returns the counter of a situation.
func (c *Count) situation(x Situation) *int64 {
	if x < RequestAimed {
		return &c.Situations[x]
	}
	return &c.laterSituations[x-RequestAimed]
}

func (c *Count) requests(q RequestKind) *int64 {
	if q < AskRenew {
		return &c.Requests[q]
	}
	return &c.laterRequests[q-AskRenew]
}

// RequestsOf returns how many requests of a kind were made.
func (c *Count) RequestsOf(q RequestKind) int64 { return *c.requests(q) }

// Met returns how often a situation has occurred.
func (c *Count) Met(x Situation) int64 { return *c.situation(x) }

// Records returns how many records stars have acknowledged, and how many auditors have given up as lost.
func (c *Count) Records() (acknowledged, lost int64) { return c.acked, c.lost }

// Injected returns how many faults were injected, and how many processes have crashed. Faults counts
// more: an outage there counts once for each request that meets it.
func (c *Count) Injected() (faults, crashes int64) { return c.injected, c.crashes }

// CountRequest counts a request.
func (s *Sim) CountRequest(q RequestKind) { *s.Count.requests(q)++ }

// countNote counts a note of a machine.
func (s *Sim) countNote(p *Proc, n *core.Note) {
	s.Count.Notes[n.Kind]++
	if l, ok := s.Laws.(NoteListener); ok {
		l.NoteCounted(p, n)
	}
	switch {
	case n.Kind == core.NoteDutyRun:
		s.countDuty(n.Key)
	case n.Kind == core.NoteAcked:
		s.Count.acked += writtenRecords(n.N)
	case n.Kind == core.NoteLost && n.Key != "": // Without a key, a reader has met lost records.
		s.Count.lost += writtenRecords(n.N)
	}
	if s.beginLine("note") {
		s.endLine(p, "note", fmt.Sprintf("%s %d %s", n.Kind, n.N, n.Key))
	}
}

// writtenRecords returns how many records some sequence numbers stand for. To test overflows, clients let a rare
// chunk of a few bytes take 2³²-1 numbers. Such a chunk, or what a trim has left of it, counts as one record.
func writtenRecords(numbers int64) int64 {
	const mostOfARun = 1 << 20
	chunks, rest := numbers/math.MaxUint32, numbers%math.MaxUint32
	if rest > mostOfARun {
		rest = 1
	}
	return chunks + rest
}

// countDuty counts a marker that a duty works on. Queues have the names of their duties.
func (s *Sim) countDuty(queue string) {
	for q := range s.Count.Duties {
		if keys.Queue(q).String() == queue {
			s.Count.Duties[q]++
		}
	}
}

// noteUnlisted adds a crash point to Unlisted. Either the list is older than the source, or a
// planted bug sends an operation that the source does not send.
func (c *Count) noteUnlisted(point string) {
	if !slices.Contains(c.Unlisted, point) {
		c.Unlisted = append(c.Unlisted, point)
	}
}

// Add adds the counts of another run.
func (c *Count) Add(o *Count) {
	c.Runs += o.Runs
	c.Restores.add(&o.Restores)
	c.Effects += o.Effects
	c.Turns += o.Turns
	c.Changes += o.Changes
	c.LandedLate += o.LandedLate
	c.acked += o.acked
	c.lost += o.lost
	c.injected += o.injected
	c.crashes += o.crashes
	for i := range c.Ops {
		c.Ops[i] += o.Ops[i]
		for k := range c.Outcomes[i] {
			c.Outcomes[i][k] += o.Outcomes[i][k]
		}
	}
	for i := range c.Notes {
		c.Notes[i] += o.Notes[i]
	}
	for i := range c.Faults {
		c.Faults[i] += o.Faults[i]
	}
	for i := range c.LawChecks {
		c.LawChecks[i] += o.LawChecks[i]
	}
	for q := range requestKinds {
		*c.requests(q) += o.RequestsOf(q)
	}
	for x := range situations {
		*c.situation(x) += *o.situation(x)
	}
	for x := range c.excused {
		c.excused[x] += o.excused[x]
	}
	c.pairs.add(&o.pairs)
	c.addCuts(o)
}

func (c *Count) addCuts(o *Count) {
	for i := range c.Duties {
		c.Duties[i] += o.Duties[i]
	}
	for i := range c.TableRows {
		c.TableRows[i] += o.TableRows[i]
	}
	for _, point := range o.Unlisted {
		c.noteUnlisted(point)
	}
	if c.CrashPoints == nil {
		c.CrashPoints = make([]CrashPointCount, len(o.CrashPoints))
	}
	for i := range o.CrashPoints {
		p, q := &c.CrashPoints[i], &o.CrashPoints[i]
		p.Passed += q.Passed
		for s := range p.CutOn {
			p.CutOn[s] += q.CutOn[s]
		}
	}
}

// Missing lists what never happened: the kinds of operations, notes, faults,
// laws, requests and duties whose count is zero.
func (c *Count) Missing() []string {
	var out []string
	for k := core.KNone + 1; int(k) < core.Kinds; k++ {
		if c.Ops[k] == 0 {
			out = append(out, "op "+k.String())
		}
	}
	for k := core.NoteNone + 1; k < core.NoteKinds; k++ {
		if c.Notes[k] == 0 {
			out = append(out, "note "+k.String())
		}
	}
	for _, k := range faults.AllKinds() {
		if c.Faults[k] == 0 {
			out = append(out, "fault "+k.String())
		}
	}
	for l := range law.Laws {
		if c.LawChecks[l] == 0 {
			out = append(out, "invariant "+l.String())
		}
	}
	for q := range requestKinds {
		if c.RequestsOf(q) == 0 {
			out = append(out, "request "+q.String())
		}
	}
	for x := range situations {
		if *c.situation(x) == 0 {
			out = append(out, "situation "+x.String())
		}
	}
	c.pairs.each(func(name string, n int64) {
		if n == 0 {
			out = append(out, "pair "+name)
		}
	})
	for q := range c.Duties {
		if c.Duties[q] == 0 {
			out = append(out, "duty "+keys.Queue(q).String())
		}
	}
	return out
}

// String returns the counts that are not zero, for people.
func (c *Count) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, %d effects, %d turns, %d changes, %d landed late\n",
		human.Count(c.Runs, "run"), c.Effects, c.Turns, c.Changes, c.LandedLate)
	line := func(head string, each func(add func(name string, n int64))) {
		b.WriteString(head)
		each(func(name string, n int64) {
			if n > 0 {
				fmt.Fprintf(&b, " %s=%d", name, n)
			}
		})
		b.WriteByte('\n')
	}
	line("outcomes:", func(add func(string, int64)) {
		for k := range c.Outcomes {
			for o, n := range c.Outcomes[k] {
				add(core.Kind(k).String()+"/"+core.Outcome(o).String(), n)
			}
		}
	})
	line("notes:", func(add func(string, int64)) {
		for k, n := range c.Notes {
			add(core.NoteKind(k).String(), n)
		}
	})
	line("faults:", func(add func(string, int64)) {
		for k, n := range c.Faults {
			add(faults.Kind(k).String(), n)
		}
	})
	line("invariants:", func(add func(string, int64)) {
		for l, n := range c.LawChecks {
			add(law.Law(l).String(), n)
		}
	})
	line("requests:", func(add func(string, int64)) {
		for q := range requestKinds {
			add(q.String(), c.RequestsOf(q))
		}
	})
	line("situations:", func(add func(string, int64)) {
		for x := range situations {
			add(x.String(), *c.situation(x))
		}
	})
	line("pairs:", c.pairs.each)
	line("excuses:", func(add func(string, int64)) {
		for x, n := range c.excused {
			add(Excuse(x).String(), n)
		}
	})
	line("duties:", func(add func(string, int64)) {
		for q, n := range c.Duties {
			add(keys.Queue(q).String(), n)
		}
	})
	return b.String()
}

// Situation is something that should happen often in runs, and that no other field of Count counts.
// The set is closed.
type Situation uint8

const (
	TimesApart        Situation = iota // a client appends a chunk whose records are further apart than clocks may be
	TimesFall                          // a client appends a chunk that is older than the one before it in the stream
	FullTxn                            // a transaction has about as many writes as the metastore takes
	ClockBehind                        // a clock falls behind all others while its process lives
	TourStruck                         // a tour strikes an effect
	RequestAimed                       // a request is aimed at a passing state
	FaultAimed                         // a second fault is
	ReapUnderFaults                    // a reap deletes an object while clients make requests and faults are drawn
	RoundAwaited                       // a teardown finds it too early for a round of rewrites, by an erasure delay that is not the default
	ScrubPassed                        // a part of the scrub ends a pass
	ScrubFound                         // the scrub has reported a harmed object within one pass
	ObjectRebuilt                      // a damaged settled object whose records all had a copy is replaced by a whole one
	RebuildImpossible                  // a settled object is recorded as damaged, and some of its records have no copy
	ErasureProven                      // the erasure time passes the deletion of a stream that had records
	situations
)

var situationNames = [situations]string{"times-apart", "times-fall", "full-txn", "clock-behind", "tour-injected", "request-aimed", "fault-aimed", "reap-under-faults", "round-awaited", "scrub-passed", "scrub-found",
	"object-rebuilt", "rebuild-impossible", "erasure-proven"}

func (x Situation) String() string {
	if x < situations {
		return situationNames[x]
	}
	return "situation?"
}

// CountSituation counts a situation.
func (s *Sim) CountSituation(x Situation) { *s.Count.situation(x)++ }

// fullTxn is how many writes a full transaction has at least: as many as arm a reap-check for each
// object that one row can name.
const fullTxn = core.MaxEntriesPerRow

// countFullTxn counts an operation if it is a full transaction.
func (s *Sim) countFullTxn(op *core.Op) {
	if op.Kind != core.KTxn || len(op.Txn) < fullTxn {
		return
	}
	writes := 0
	for i := range op.Txn {
		if op.Txn[i].Verb != core.VIf {
			writes++
		}
	}
	if max(writes, len(op.Txn)-writes) >= fullTxn {
		s.CountSituation(FullTxn)
	}
}
