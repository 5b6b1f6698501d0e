package checks

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// Judge judges a run change by change. Package law judges the world as nova verify does. The
// rest is known only to a simulator: what clients were told, which bytes once stood under a
// key, what a process has in flight.
type Judge struct {
	Budget
	law     *law.Judge
	bodies  immutable
	ledger  *Ledger
	sim     *sim.Sim
	ticks   *law.Ticks     // judges the clocks in the still phase; nil in the others
	batch   []law.Change   // for ticks; kept for its memory
	writes  []law.RowWrite // of one transaction; kept for its memory
	reads   reads
	outputs outputs
	uploads uploads
	trims   trims
	trimmed trimmedChunks
	late    Stragglers

	foundLost   map[string]*sim.FaultRecord // by the name in a violation: see noteLost
	droppedLate map[string]bool             // by key: see judgeLateRow

	lost   bool           // the metastore is: see Suspend
	ofGate bool           // the turn under way has a reply for a gate
	kept   []world.Change // see ofMachines; kept for its memory

	observers []Observer
}

// NewJudge returns a judge of a run whose clients keep this ledger.
func NewJudge(s *sim.Sim, l *Ledger) *Judge {
	j := &Judge{law: law.NewJudge(&s.Dials, &s.Stores, s.World.Checksum), ledger: l, sim: s, reads: newReads(), outputs: newOutputs(), uploads: uploads{}, late: Stragglers{}}
	j.trimmed = newTrimmedChunks()
	j.foundLost, j.droppedLate = map[string]*sim.FaultRecord{}, map[string]bool{}
	j.law.ExpectAsks()
	j.law.ExpectSizes()
	return j
}

// WorldChanged judges changes of the world.
func (j *Judge) WorldChanged(s *sim.Sim, _ *core.Op, all []world.Change) {
	switch cs := j.ofMachines(all); {
	case j.lost:
		j.followBuckets(s, cs)
	case len(cs) > 0:
		j.judgeChanges(s, cs)
	}
	for _, o := range j.observers {
		if o.AllChanges != nil {
			o.AllChanges(all)
		}
	}
}

func (j *Judge) judgeChanges(s *sim.Sim, cs []world.Change) {
	j.law.SetTime(s.Now())
	j.law.AllowSpread(s.Clocks().Spread())
	j.batch = j.batch[:0]
	for i := range cs {
		c := LawChange(&cs[i])
		j.law.Apply(c)
		j.late.Changed(s, &cs[i])
		j.judgeLateRow(&cs[i])
		j.bodies.changed(s, &cs[i])
		judgeOnlyCopy(s, &cs[i])
		if why := PrematureDecommission(&s.World.Meta, &cs[i]); why != "" {
			s.BreakLaw(law.Drains, "%s", why)
		}
		j.reads.changed(s, s.LandingEffect(), &cs[i])
		if j.ticks != nil && !isPresenceRow(&cs[i]) {
			j.batch = append(j.batch, c)
		}
	}
	if len(j.batch) > 0 {
		if bs := j.ticks.Changed(j.batch, s.Now()); len(bs) > 0 {
			s.BreakLaw(law.Drains, "%s", bs[0].Text())
		}
	}
	j.judgeMarkers(s, cs)
	j.trims.changed(s, cs)
	j.trimmed.changed(s, cs)
	judgeGraces(s, s.LandingEffect(), cs)
	j.ledger.changed(s, cs)
	j.check(s)
	j.tellChanged(cs)
}

func (j *Judge) check(s *sim.Sim) {
	bs := j.unexcused(&s.World.Meta, j.law.Check())
	ev := j.law.Report().Evaluated
	for l, n := range ev {
		s.Count.LawChecks[l] = max(s.Count.LawChecks[l], int64(n))
	}
	if len(bs) == 0 {
		return
	}
	first := bs[0]
	if i := slices.IndexFunc(bs, func(b law.Breach) bool { return b.Law == law.Reader }); i >= 0 {
		first = bs[i] // a deletion, of which the other breaches are consequences
	}
	s.BreakLaw(first.Law, "%s", first.Text())
}

// Acked tells that a client was told that a chunk is safe.
func (j *Judge) Acked(s *sim.Sim, c *Chunk) {
	if j.lost {
		return
	}
	if why := j.ledger.whyLate(c); why != "" {
		s.BreakLaw(law.Acked, "%s", why)
	}
	j.law.Apply(c.acknowledged())
	j.check(s)
}

// Asked tells what a client asks for, before any of it can come true.
func (j *Judge) Asked(a law.Ask) { j.law.Apply(law.Change{Kind: law.Asked, Ask: a}) }

// IsDead reports whether a settled object stands of which nothing is alive.
func (j *Judge) IsDead(object core.Obj) bool { return j.law.IsDead(object) }

// SetStill begins or ends the still phase, in which nothing may be written but clocks.
func (j *Judge) SetStill(on bool) {
	if j.ticks = nil; on {
		j.trims.judgeAtRest(j.sim)
		j.trimmed.judgeAtRest(j.sim)
		j.ticks = law.NewTicks(Snapshot(j.sim.World), &j.sim.Dials)
	}
}

// isPresenceRow reports whether a row goes that only says who is there. Such rows go with their
// sessions, even in the still phase.
func isPresenceRow(c *world.Change) bool {
	if c.Kind != world.RowDel {
		return false
	}
	for _, p := range []string{"auditor/", "star/", "lease/"} {
		if strings.HasPrefix(c.Key, p) {
			return true
		}
	}
	return false
}

// LawChange returns a change of a world in the form of package law.
func LawChange(c *world.Change) law.Change {
	row := core.Row{Version: core.Version{Key: c.Key, Rev: c.Rev}, Val: c.Val}
	switch c.Kind {
	case world.RowPut:
		return law.Change{Kind: law.RowPut, Row: row}
	case world.RowDel:
		return law.Change{Kind: law.RowGone, Row: row}
	case world.ObjectPut:
		return law.Change{Kind: law.ObjectPut, Object: lawObject(c.Store, c.Object)}
	case world.ObjectDel:
		return law.Change{Kind: law.ObjectGone, Object: law.Object{Store: c.Store, Key: c.Key}}
	case world.UploadPut:
		return law.Change{Kind: law.UploadPut, Upload: law.Upload{Store: c.Store, Key: c.Key, ID: c.Upload.ID}}
	}
	return law.Change{Kind: law.UploadGone, Upload: law.Upload{Store: c.Store, Key: c.Key, ID: c.Upload.ID}}
}

// lawObject returns an object in the form of package law: its size, footer and trailer.
func lawObject(st core.Store, o *world.Object) law.Object {
	x := law.Object{Store: st, Key: o.Key, Size: o.Size()}
	if x.Size < format.TrailerSize {
		return x
	}
	t, err := format.ParseTail(o.Tail(format.TrailerSize), x.Size)
	if err != nil {
		x.Tail = o.Tail(format.TailRead)
		return x
	}
	x.Tail = o.Tail(t.Window.Len + format.TrailerSize)
	return x
}

// Snapshot returns a world as nova verify sees it: without backups and the change log.
func Snapshot(w *world.World) *law.Snapshot {
	var sn law.Snapshot
	for i := range w.Meta.Len() {
		sn.Rows = append(sn.Rows, w.Meta.Row(i))
	}
	for _, b := range w.Buckets() {
		for i := range b.Len() {
			if o := b.Object(i); HoldsRecords(o.Key) {
				sn.Objects = append(sn.Objects, lawObject(b.Name, o))
			}
		}
		for _, u := range b.Uploads() {
			sn.Uploads = append(sn.Uploads, law.Upload{Store: b.Name, Key: u.Key, ID: u.ID})
		}
	}
	return &sn
}

// EntryObject returns the object that a catalog entry of a stream names.
func EntryObject(st *core.Stores, bucket string, id uint64, e *format.Entry) core.Obj {
	k := keys.Settled{Bucket: bucket, Stream: id, Epoch: e.Epoch, First: e.First, Revision: e.Revision,
		Inc: keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, HasInc: true}
	return core.Obj{Store: st.Home(e.Class), Key: k.Key()}
}
