package checks

import (
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

// Budget judges law 7: how much a process has in flight. Its zero value is ready.
type Budget struct {
	most     int           // effects that one process may have in flight
	branches []core.Branch // scratch: of the lanes that run abreast
}

// Sent judges a process as it sends an effect: everything it has in flight, and each group of
// machines that the effect belongs to. No group may run more lanes side by side than its dial
// allows. The dial of each group is listed here and not asked of the machines: a group that
// runs by the wrong dial must be found.
func (b *Budget) Sent(s *sim.Sim, e *sim.Effect) {
	p := e.Proc
	if b.most == 0 {
		b.most = mostInFlight(&s.Dials)
	}
	s.Count.LawChecks[law.Budget]++
	if len(p.InFlight()) > b.most && ofMachine(p) > b.most {
		s.BreakLaw(law.Budget, "%s has %d effects in flight, more than any of its widths allow (%d)", p.Name, len(p.InFlight()), b.most)
	}
	root := p.Role(e.Path)
	if pause := e.Op.Until - e.SentByClock; e.Op.Kind == core.KWait && root == "star" && e.Path.Branch(0) == starAbsorb && pause > s.Dials.AbsorbEvery {
		s.BreakLaw(law.Budget, "%s pauses an absorb for %d ms, and appends may wait for it: AbsorbEvery is %d ms", p.Name, pause, s.Dials.AbsorbEvery)
	}
	for level := 1; level <= e.Path.Len(); level++ {
		g := groupAt(s, root, e, level)
		if g.width == 0 {
			continue
		}
		if g.dial == "MemberWidth" && s.Dials.StagedBytes > 0 { // Its members may be quiet.
			g.width *= 8
		}
		s.Count.LawChecks[law.Budget]++
		if n := b.countLanes(e, level, g.leaf); n > g.width {
			s.BreakLaw(law.Budget, "%s: %d concurrent lanes at %s, level %d (%s of %s), and %s is %d", p.Name, n, e.Path, level, &e.Op, root, g.dial, g.width)
			return
		}
	}
}

// ofMachine returns how many effects a process has in flight beside those of its gate.
func ofMachine(p *sim.Proc) (n int) {
	for _, e := range p.InFlight() {
		if !e.OfGate() {
			n++
		}
	}
	return n
}

// mostInFlight returns how many effects a process may have in flight: for each queue, each
// lane's widest group; for a star, its pipeline, opens and absorbing. A slot goes to as many as
// three stores.
func mostInFlight(d *core.Dials) int {
	lane := max(d.ProbeWidth, d.MemberWidth*max(d.PartWidth, d.FootersAbreast, 2), 3*d.DeleteBatch, 3*d.Pipeline, 3*d.StreamsPerTxn, d.TeardownWidth*d.ProbeWidth)
	lane = max(lane, 3*d.SlotsAhead, absorbLanes*3*d.StreamsPerTxn)
	return 16 + 8*d.DrainWidth*lane + 8*d.Pipeline
}

// group is what bounds a group of machines that run side by side.
type group struct {
	dial  string
	width int  // 0: none that a dial bounds
	leaf  bool // its lanes are single calls, and only calls of one kind count together; false: they are machines
}

// countLanes returns how many lanes run in the group to which e belongs at a level of its path.
func (b *Budget) countLanes(e *sim.Effect, level int, leaf bool) int {
	b.branches = b.branches[:0]
next:
	for _, o := range e.Proc.InFlight() {
		switch {
		case o.OfGate() || o.Path.Len() < level || leaf && (o.Path.Len() != level || kindOfLane(&o.Op) != kindOfLane(&e.Op)):
			continue
		}
		for i := range level - 1 {
			if o.Path.Branch(i) != e.Path.Branch(i) {
				continue next
			}
		}
		slot := o.Path.Branch(level - 1)
		for _, x := range b.branches {
			if x == slot {
				continue next
			}
		}
		b.branches = append(b.branches, slot)
	}
	return len(b.branches)
}

// kindOfLane returns the kind by which the lanes of a group are told from other calls. Lanes of
// one group may send operations of several kinds.
func kindOfLane(op *core.Op) core.Kind {
	switch op.Kind {
	case core.KCopyPart:
		return core.KUploadPart
	case core.KReadTail:
		return core.KReadRange
	case core.KScan:
		return core.KGet
	case core.KGet:
		if strings.HasPrefix(op.Key, "due/orphan/") {
			return core.KUploadPart
		}
	}
	return op.Kind
}

// groupAt returns the group to which an effect belongs at a level of its path. The root says
// what the process does there (Proc.Role).
func groupAt(s *sim.Sim, root string, e *sim.Effect, level int) group {
	d := &s.Dials
	leaf := level == e.Path.Len()
	switch root {
	case "", "auditor", "create", "trim", "delete", "policy", "seek", "end", "pause", "accept", "scrub":
		return group{}
	case "star":
		return starGroup(s, e, level)
	case "read":
		return group{"FootersAbreast", d.FootersAbreast, false}
	case "basin", "unpark":
		return group{"DrainWidth", d.DrainWidth, false}
	case "decommission":
		switch {
		case level > 1 && leaf:
			return settleGroup(s, &e.Op)
		case level == 1 && e.Op.Kind == core.KDelete:
			return group{"DeleteBatch", d.DeleteBatch, true}
		case level == 1:
			return group{"DrainWidth", d.DrainWidth, false}
		}
		return group{}
	}
	switch {
	case level == 2:
		return drainGroup(d, root)
	case level == 4 && root == keys.Denorm.String(): // the members; what is staged for them
		return group{"MemberWidth", d.MemberWidth, false}
	case level == 3 && root == keys.TrimCheck.String() && e.Op.Kind != core.KDelete: // the checks of new objects
		return group{"ProbeWidth", d.ProbeWidth, false}
	case level > 2 && leaf:
		return dutyGroup(s, root, &e.Op)
	}
	return group{}
}

// reapAbreast times DrainWidth reap-checks run side by side: most of their time is the read of
// a footer, and their deletes leave in one request.
const reapAbreast = 8

// crowdAbreast is the same for retention and teardown, in a pass of several pages.
const crowdAbreast = 16

// drainGroup returns the group of a drain's lanes.
func drainGroup(d *core.Dials, queue string) group {
	switch queue {
	case keys.Teardown.String(), keys.Retention.String():
		return group{"DrainWidth, sixteenfold", max(crowdAbreast*d.DrainWidth, d.TeardownWidth), false}
	case keys.Reap.String():
		return group{"DrainWidth, eightfold", reapAbreast * d.DrainWidth, false}
	}
	return group{"DrainWidth", d.DrainWidth, false}
}

// dutyGroup returns the group of calls that a duty makes side by side.
func dutyGroup(s *sim.Sim, queue string, op *core.Op) group {
	d := &s.Dials
	if queue == keys.Settle.String() {
		return settleGroup(s, op)
	}
	switch kindOfLane(op) {
	case core.KUploadPart, core.KAbort:
		return group{"PartWidth", d.PartWidth, true}
	case core.KReadRange:
		return group{"FootersAbreast", d.FootersAbreast, true}
	case core.KGet:
		if queue == keys.Teardown.String() {
			return group{"DrainWidth", d.DrainWidth, true}
		}
		return group{"ProbeWidth", d.ProbeWidth, true}
	case core.KTxn:
		return group{"DrainWidth", d.DrainWidth, true}
	case core.KDelete:
		return group{"DeleteBatch", d.DeleteBatch, true}
	}
	return group{}
}

// settleGroup returns the group of calls that a settlement makes side by side: it reads
// footers, writes the rows of an absorb, writes all fences at once, and deletes garbage.
func settleGroup(s *sim.Sim, op *core.Op) group {
	d, stores := &s.Dials, replicas(s)
	switch kindOfLane(op) {
	case core.KReadRange, core.KList:
		return group{"FootersAbreast, or replicas", max(d.FootersAbreast, stores, stores*d.SlotsAhead), true}
	case core.KGet:
		return group{"StreamsPerTxn, three times", max(3*d.StreamsPerTxn, absorbLanes), true}
	case core.KCreate:
		return group{"Pipeline, for each store", stores * d.Pipeline, true}
	case core.KDelete:
		return group{"FootersAbreast", d.FootersAbreast, true}
	}
	return group{}
}

// absorbLanes is how many transactions of one batch a settlement may have in flight.
const absorbLanes = 7

// replicas returns to how many stores a slot goes at most.
func replicas(s *sim.Sim) (n int) {
	for _, of := range s.Stores.ByClass {
		n = max(n, len(of))
	}
	return n
}

// A star's branches: its phase, which settles in a roll; absorbing; claims;
// their settlers; and one for each slot of its pipeline.
const (
	starPhase    = 3
	starAbsorb   = 5
	starClaims   = 6
	starSettlers = 8
	starRefusals = 12
	starLanes    = 16
)

func starGroup(s *sim.Sim, e *sim.Effect, level int) group {
	d, branch, leaf := &s.Dials, e.Path.Branch(0), level == e.Path.Len()
	switch {
	case branch >= starLanes && level == 2 && e.Path.Branch(1) > 0:
		return group{"replicas", replicas(s), true}
	case level == 2 && leaf && (branch == starAbsorb || branch == starPhase || (branch >= starSettlers && branch < starRefusals)):
		return settleGroup(s, &e.Op)
	case branch == starClaims && level == 3:
		return group{"StreamsPerTxn, twice", 2 * d.StreamsPerTxn, true}
	}
	return group{}
}
