package sim

import "slices"

// Excuse is a reason for which a judge accepts what would be wrong without a fault. It applies only
// through Sim.Cite, and so only with the record of such a fault. The set is closed.
type Excuse uint8

// The excuses. A judge asks for one last, when nothing else allows what it sees.
const (
	RequestMetDamage    Excuse = iota // a request fails or stops short after its process got a damaged row or footer
	RequestMetHarm                    // or met a lost or damaged object that the request needs
	StarGaveUp                        // a star gives up its streams after a damaged answer, until it writes to a new epoch
	ReaderPaused                      // a read or a seek fails or stops short, since what it had read became old
	ForgottenSession                  // a star drops a stream early, since its clock has jumped
	JobMetDamage                      // a duty fails or leaves work after it met damage itself
	JobAfterJump                      // a duty comes early or measures a grace again, since its own clock has jumped
	EarlyOrphanCheck                  // the orphan duty fails at an intent whose schedule row was misdated
	OrphanAfterRestore                // or at one that may wait for a rewrite
	BacklogAfterRestore               // a star writes far beyond the checkpoint of another metastore
	RefusedOutput                     // a rewrite condemns its intent early, since it saw that object damaged
	OtherOutput                       // or since the object gives up other records than the rewrite has planned
	WaitingBatch                      // a batch is not rewritten, since it waits for a harmed slot
	HeldRestore                       // the objects from before a restore stay, since they may be only copies
	RefusedRestore                    // a restore gives up, since its writes fail
	LostObjectLeaks                   // nothing watches an object that a probe found lost
	StragglerUnwatched                // nothing but the late sweep watches a straggler, or no longer even that
	StragglerReturns                  // a deleted object is back, perhaps with another attempt's bytes
	StragglerAfterWait                // an object lands after a restore has waited for all writes
	StragglerRetired                  // a slot stays in a retired store, which nobody lists
	AbandonedFence                    // a fence stays on a living star's chain until its epoch ends
	TakeoverEndsStar                  // a star is ended before the check at rest, since it may have such a fence
	excuses
)

const (
	// DamagedReply is the causes of a reply that is damaged on its way.
	DamagedReply = DamagedAnswer | DamagedRow
	// Damage is those, and lost or damaged objects.
	Damage = DamagedReply | HarmedObject

	// interruption is the causes that keep a process from finishing what it has begun.
	interruption = Crash | FailedRequest | SlowRequest | Straggler | Outage | Pause | LostSession
)

// excuseTable has the name of each excuse, the causes of the records that it may cite, and what
// a passing run says about it.
var excuseTable = [excuses]struct {
	name    string
	causes  Cause
	meaning string
}{
	RequestMetDamage:    {"request-met-damage", DamagedReply, "a request failed or stopped short, because it had read a damaged row or footer"},
	RequestMetHarm:      {"request-met-harm", HarmedObject, "a request failed or stopped short, because an object that it needed was lost or damaged"},
	StarGaveUp:          {"star-gave-up", DamagedReply, "a star gave up its streams, because it had got a damaged answer"},
	ReaderPaused:        {"reader-paused", Pause, "a read failed or stopped short, because its process had stalled for too long"},
	ForgottenSession:    {"forgotten-session", ClockJump, "a star dropped a stream early, because its clock had jumped"},
	JobMetDamage:        {"job-met-damage", Damage, "a duty failed or left work for later, because it had met damaged data"},
	JobAfterJump:        {"job-after-jump", ClockJump, "a duty came early or waited twice, because its clock had jumped"},
	EarlyOrphanCheck:    {"early-orphan-check", MisdatedMarker, "an orphan check came early and failed, because its marker had a wrong date"},
	OrphanAfterRestore:  {"orphan-after-restore", LostMetastore, "an orphan check failed, because after a restore it waits for a rewrite"},
	BacklogAfterRestore: {"backlog-after-restore", LostMetastore, "a star wrote far ahead of its checkpoint, because the metastore had been replaced"},
	RefusedOutput:       {"refused-output", DamagedAnswer | HarmedObject, "a rewrite abandoned its new object, because that object was damaged"},
	OtherOutput:         {"other-output", HarmedObject, "a rewrite abandoned its new object, because that lacked other records than planned"},
	WaitingBatch:        {"waiting-batch", HarmedObject, "slots were not rewritten (invariant 8), because one of them is lost or damaged"},
	HeldRestore:         {"held-restore", DamagedAnswer | HarmedObject, "objects from before a restore stayed (invariant 8), because they may be only copies"},
	RefusedRestore:      {"refused-restore", interruption, "a restore gave up, because its writes failed"},
	LostObjectLeaks:     {"lost-object-leaks", HarmedObject, "nothing watched an object (invariant 1), because it came back after a duty had found it lost"},
	StragglerUnwatched:  {"straggler-unwatched", Straggler, "at most the sweep watched an object (invariant 1), because its write landed too late"},
	StragglerReturns:    {"straggler-returns", Straggler, "a deleted object came back, because a write of it landed too late"},
	StragglerAfterWait:  {"straggler-after-wait", Straggler, "an object appeared after a restore, because its write landed too late"},
	StragglerRetired:    {"straggler-retired", Straggler, "a slot stayed in a retired bucket (invariant 8), because its write landed too late"},
	AbandonedFence:      {"abandoned-fence", interruption | Damage, "a fence stayed on a live star's chain, because its writer was interrupted"},
	TakeoverEndsStar:    {"takeover-ends-star", MistakenTakeover, "a star was stopped before the last check, because another had tried to replace it"},
}

func (x Excuse) String() string {
	if x < excuses {
		return excuseTable[x].name
	}
	return "excuse?"
}

// Meaning says what was accepted, and why.
func (x Excuse) Meaning() string {
	if x < excuses {
		return excuseTable[x].meaning
	}
	return x.String()
}

// Cite reports whether a record, which may be nil, supports an excuse. If so, it counts the use. A
// leftover is judged again at every change, so each record counts once for each excuse.
func (s *Sim) Cite(x Excuse, r *FaultRecord) bool {
	if r == nil || r.Cause&excuseTable[x].causes == 0 {
		return false
	}
	if !r.cited[x] {
		r.cited[x] = true
		s.Count.excused[x]++
	}
	return true
}

// Excuses cites the newest record that supports an excuse and fits, and reports whether there is one.
// If fits is nil, all do.
func (s *Sim) Excuses(x Excuse, fits func(*FaultRecord) bool) bool {
	return s.Cite(x, s.lastRecord(excuseTable[x].causes, fits))
}

// ExcusesKey is Excuses for the faults that have touched a key.
func (s *Sim) ExcusesKey(x Excuse, key string) bool {
	return s.Excuses(x, func(r *FaultRecord) bool { return r.Touched(key) })
}

// Excuses is Sim.Excuses for the faults that the process's machine has seen since Sightings returned
// since. Fits gets the key at which it saw a fault.
func (p *Proc) Excuses(x Excuse, since int, fits func(key string) bool) bool {
	for _, seen := range slices.Backward(p.sightings[since:]) {
		if seen.record.Cause&excuseTable[x].causes != 0 && (fits == nil || fits(seen.key)) {
			return p.Sim.Cite(x, seen.record)
		}
	}
	return false
}

// Excused returns how many records were cited for an excuse.
func (c *Count) Excused(x Excuse) int64 { return c.excused[x] }

// UsedExcuses returns Excused of each excuse that was cited.
func (c *Count) UsedExcuses() map[Excuse]int64 {
	used := map[Excuse]int64{}
	for x, n := range c.excused {
		if n > 0 {
			used[Excuse(x)] = n
		}
	}
	return used
}
