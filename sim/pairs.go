package sim

import (
	"nova/core"
	"nova/core/keys"
	"nova/faults"
)

// What a machine does about one trouble is seldom hit by another. So runs aim second faults there,
// and count each pair that has met.

// The troubles that come first, and those that follow.
const (
	lostObject = iota
	damagedObject
	retiredStore
)

const (
	storeFails = iota
	metastoreFails
	raceIsLost
)

var (
	firstTroubles  = [...]string{lostObject: "lost", damagedObject: "damaged", retiredStore: "retired"}
	secondTroubles = [...]string{storeFails: "store-fails", metastoreFails: "metastore-fails", raceIsLost: "conflict"}
)

type pairCounts [len(firstTroubles)][len(secondTroubles)]int64

func (c *pairCounts) add(o *pairCounts) {
	for i := range c {
		for k := range c[i] {
			c[i][k] += o[i][k]
		}
	}
}

func (c *pairCounts) each(do func(name string, n int64)) {
	for i, first := range firstTroubles {
		for k, second := range secondTroubles {
			do(first+"+"+second, c[i][k])
		}
	}
}

// trouble is the last one that a process has met.
type trouble struct {
	kind   int
	branch core.Branch
	left   int // replies to the branch for which it still counts
}

const (
	troubleLasts     = 8 // replies
	mostSecondFaults = 64
)

func (t *trouble) concerns(e *Effect) bool { return t.left > 0 && t.branch == e.Path.Branch(0) }

// noteTrouble is called as a reply is delivered.
func (s *Sim) noteTrouble(e *Effect) {
	t, r := &e.Proc.trouble, &e.reply
	if t.concerns(e) {
		t.left--
		switch pairs := &s.Count.pairs[t.kind]; {
		case r.Outcome == core.Conflict:
			pairs[raceIsLost]++
		case r.Outcome != core.Unknown && r.Outcome != core.Refused || r.Retired():
		case e.Op.IsStore():
			pairs[storeFails]++
		default:
			pairs[metastoreFails]++
		}
	}
	if !e.Op.IsStore() {
		return
	}
	switch b := s.World.Bucket(e.Op.Store); {
	case r.Retired():
		*t = trouble{retiredStore, e.Path.Branch(0), troubleLasts}
	case b == nil || !b.IsHarmed(e.Op.Key):
	case r.Outcome == core.Absent:
		*t = trouble{lostObject, e.Path.Branch(0), troubleLasts}
	case b.Served(e.Op.Key) != nil:
		*t = trouble{damagedObject, e.Path.Branch(0), troubleLasts}
	}
}

// secondFault draws a fault for an effect that follows a trouble, checks bytes, or is the theme's aim.
// It also fills the metastore under a reap-check, which must go on without it.
func (s *Sim) secondFault(e *Effect) faults.Kind {
	if !s.Options.SecondFaults || s.secondFaults == mostSecondFaults {
		return faults.None
	}
	reaps := e.Op.Kind == core.KTxn && s.Plan.Has(faults.NoSpace) && e.Proc.Role(e.Path) == keys.Reap.String()
	if reaps && !s.hasOutage(faults.NoSpace) && s.tape.Chance(1, 8) {
		s.secondFaults++
		return faults.NoSpace
	}
	checks := e.Op.Kind == core.KFetch && e.Op.Num == core.NoSink
	odds := 16
	if s.Options.Theme.aimsAt(e) {
		odds = 5
	} else if !checks && !e.Proc.trouble.concerns(e) {
		return faults.None
	}
	if !s.tape.Chance(1, odds) {
		return faults.None
	}
	s.secondFaults++
	if s.Options.Theme == LateSlots && e.Op.Mutates() {
		return faults.Late
	}
	// Only kinds that the plan has.
	kinds := [...]faults.Kind{faults.Dropped, faults.LostReply, faults.Slow, faults.Late, faults.Refusal, faults.DamagedRow}
	first := s.tape.Choose(len(kinds))
	for i := range kinds {
		if k := faultThatFits(kinds[(first+i)%len(kinds)], e); s.Plan.Has(k) {
			return k
		}
	}
	return faults.None
}

// rarePartFault leaves many parts unanswered that save the intact records of a damaged object. Few runs send
// one while faults are drawn, and its further tries have crash points of their own.
func (s *Sim) rarePartFault(e *Effect) faults.Kind {
	if e.Op.Kind != core.KUploadPart || !s.Options.SecondFaults || e.Proc.Role(e.Path) != "auditor" {
		return faults.None
	}
	for _, k := range [...]faults.Kind{faults.LostReply, faults.Dropped, faults.Late} {
		if s.Plan.Has(k) && s.tape.Chance(1, 3) {
			return k
		}
	}
	return faults.None
}
