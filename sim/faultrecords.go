package sim

import (
	"math"
	"slices"

	"nova/core"
)

// FaultRecord is what a run keeps of one injected fault. Judges never infer a fault from the state
// afterwards: they cite its record (excuses.go).
//
// A fault that lasts, such as an outage or a lost object, gets its record when an effect first meets
// it. Until then it has changed nothing, and so explains nothing.
type FaultRecord struct {
	Cause Cause
	Store core.Store // of Keys; "": they are rows, or objects of any store
	Keys  []string   // that the fault has touched
	Seen  []*Proc    // that it has hit, or that got a reply which it had changed
	Until core.Ms    // the true time until which it may change the world or a reply

	cited [excuses]bool
}

// Forever is the end of a fault that may never end.
const Forever = core.Ms(math.MaxInt64 / 2)

// Cause is a kind of FaultRecord, or a set of kinds.
type Cause uint32

// The causes. Kinds of package faults that leave the same behind share one.
const (
	Crash            Cause = 1 << iota // Keys are those of the writes in flight
	FailedRequest                      // it is lost, refused or not answered
	SlowRequest                        // it lands late, and its answer is right
	Straggler                          // an object or a part lands after every request lifetime
	DamagedAnswer                      // a footer or a tail, on its way
	DamagedRow                         // it does not decode for a while
	HarmedObject                       // lost or damaged in a store; further Keys are outputs that have copied it
	Outage                             // a store or the metastore is down, or full
	RetiredStore                       // Store takes no request any more
	Pause                              // a process stands still
	LostSession                        // of a process that lives
	ClockSkew                          // from the start of a process
	ClockJump                          // while it lives
	MisdatedMarker                     // Keys are the marker's and its object's
	MistakenTakeover                   // of a star that may live; Keys are the heads of the chains that may be meant
	LostMetastore                      // or one that is set back
)

// Touched reports whether the fault has touched a key.
func (r *FaultRecord) Touched(key string) bool { return slices.Contains(r.Keys, key) }

// RecordFault keeps the record of a fault. Scenes call it for the faults that they inject.
func (s *Sim) RecordFault(r FaultRecord) *FaultRecord {
	s.records = append(s.records, &r)
	return &r
}

// lastRecord returns the newest record of one of some causes that fits, or nil. If fits is nil, all do.
func (s *Sim) lastRecord(causes Cause, fits func(*FaultRecord) bool) *FaultRecord {
	for _, r := range slices.Backward(s.records) {
		if r.Cause&causes != 0 && (fits == nil || fits(r)) {
			return r
		}
	}
	return nil
}

// lastingRecord returns the record of a fault that an effect meets. The first to meet it makes it.
func (s *Sim) lastingRecord(c Cause, store core.Store, until core.Ms, keys ...string) *FaultRecord {
	r := s.lastRecord(c, func(r *FaultRecord) bool {
		return r.Store == store && r.Until >= s.now && (keys == nil || r.Keys[0] == keys[0])
	})
	if r == nil {
		r = s.RecordFault(FaultRecord{Cause: c, Store: store, Keys: keys})
	}
	r.Until = max(r.Until, until, s.now)
	return r
}

// sighting is a fault that a process has seen at a key, or at none.
type sighting struct {
	record *FaultRecord
	key    string
}

// Sightings returns how often the process's machine has seen a fault: see Proc.Excuses.
func (p *Proc) Sightings() int { return len(p.sightings) }

func (r *FaultRecord) addSeen(p *Proc) {
	if !slices.Contains(r.Seen, p) {
		r.Seen = append(r.Seen, p)
	}
}

// recordOfProcess records a fault that hits a process for so many ms.
func (s *Sim) recordOfProcess(c Cause, p *Proc, long core.Ms, keys ...string) {
	r := s.RecordFault(FaultRecord{Cause: c, Keys: keys, Seen: []*Proc{p}, Until: s.now + long})
	p.sightings = append(p.sightings, sighting{record: r})
}

// recordOfEffect records a fault that hits one effect, which may land within so many ms.
func (s *Sim) recordOfEffect(c Cause, e *Effect, long core.Ms) {
	e.meet(s.RecordFault(FaultRecord{Cause: c, Store: e.Op.Store, Keys: keysOf(&e.Op), Until: s.now + long}), e.Op.Key)
}

// keysOf returns the key of an operation, or those that a transaction writes.
func keysOf(op *core.Op) (keys []string) {
	if op.Kind != core.KTxn {
		return []string{op.Key}
	}
	for i := range op.Txn {
		if w := &op.Txn[i]; w.Verb != core.VIf {
			keys = append(keys, w.Version.Key)
		}
	}
	return keys
}

// meet notes that an effect has met a fault at a key. Its process sees the fault with the reply.
func (e *Effect) meet(r *FaultRecord, key string) { e.met = append(e.met, sighting{r, key}) }

// showFaults lets a process see the faults that an effect has met. What its gate sees excuses nothing
// that its machine does.
func (e *Effect) showFaults() {
	for _, seen := range e.met {
		seen.record.addSeen(e.Proc)
	}
	if !e.OfGate() {
		e.Proc.sightings = append(e.Proc.sightings, e.met...)
	}
}

// Met returns the record of a fault of one of some causes that the effect has met, or nil.
func (e *Effect) Met(causes Cause) *FaultRecord { return e.lastMet(causes).record }

func (e *Effect) lastMet(causes Cause) sighting {
	for _, seen := range slices.Backward(e.met) {
		if seen.record.Cause&causes != 0 {
			return seen
		}
	}
	return sighting{}
}
