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

// reads remembers what machines asked before they act. Some laws are about that: a world
// says what was written, and not what its writer knew.
type reads struct {
	floors  map[place]floor       // the watermark that a machine read last
	outputs map[*sim.Effect]floor // what the writer of an object had read as it sent the object
	alive   map[place]question    // when a machine last asked whether a star is alive
	since   map[string]core.Ms    // by star: since when its row stands
	probes  map[place]probed      // the object that a reap-check looked at last
	plans   map[*sim.Proc]*PlanRead
}

// probed is an object as a reap-check began to look at it.
type probed struct {
	object    core.Obj
	asksForGC bool // so much of the object was dead already that the reap-check must ask for a GC
	damaged   bool // it was listed as damaged: then, when the reap-check sent a transaction, or by one
}

// place is where a machine sends its effects from.
type place struct {
	proc *sim.Proc
	path core.Path
}

// floor is a stream's watermark.
type floor struct{ stream, watermark uint64 }

// question is about a star, asked at a true time.
type question struct {
	star string
	at   core.Ms
}

func newReads() reads {
	return reads{map[place]floor{}, map[*sim.Effect]floor{}, map[place]question{}, map[string]core.Ms{}, map[place]probed{}, map[*sim.Proc]*PlanRead{}}
}

// EffectSent judges a process as it sends an effect.
func (j *Judge) EffectSent(s *sim.Sim, e *sim.Effect) {
	if !j.judges(e) {
		return
	}
	j.Budget.Sent(s, e)
	j.reads.sent(s, e)
	j.outputs.sent(e)
	j.uploads.sent(j.sim, e)
	judgeDropped(s, e)
	j.tellSent(e)
	if op := &e.Op; op.Kind == core.KReadRange && strings.HasPrefix(op.Key, "data/") && e.Proc.Role(e.Path) == keys.Reap.String() {
		object := core.Obj{Store: op.Store, Key: op.Key}
		j.reads.probes[place{e.Proc, e.Path}] = probed{object, j.law.AsksForGC(object), isListedAsDamaged(s, op.Key)}
	} else if p, known := j.reads.probes[place{e.Proc, e.Path}]; known && op.Kind == core.KTxn && !p.damaged {
		p.damaged = isListedAsDamaged(s, p.object.Key) || listsAsDamaged(op.Txn, p.object.Key)
		j.reads.probes[place{e.Proc, e.Path}] = p
	}
}

// judgeStand judges law 8 as a reap-check resolves its marker and arms nothing. If, as the probe
// began, so much of the object was dead that a GC must move the rest out, the reap-check has to
// ask for that GC.
func (j *Judge) judgeStand(s *sim.Sim, e *sim.Effect, resolved *keys.Due) {
	p, known := j.reads.probes[place{e.Proc, e.Path}]
	if !known || p.object.Key != resolved.Object || e.Proc.Role(e.Path) != keys.Reap.String() {
		return
	}
	s.Count.LawChecks[law.Drains]++
	if p.damaged && hasOtherReapCheck(s, resolved) { // Whoever found the object intact again has armed it.
		return
	}
	if p.asksForGC && j.law.Live(p.object) && !isListedAsDamaged(s, resolved.Object) {
		s.BreakLaw(law.Drains, "%s keeps %s, and so much of it was dead as it looked that a GC must move the rest out", e.Proc.Name, resolved.Object)
	}
}

func hasOtherReapCheck(s *sim.Sim, own *keys.Due) bool {
	from, end := keys.MarkersRange(keys.Reap, own.Shard)
	return slices.ContainsFunc(Rows(&s.World.Meta, from, end), func(r core.Row) bool {
		due, err := keys.ParseDue(r.Key)
		return err == nil && due.Object == own.Object && due.At != own.At
	})
}

// sent notes what a machine asks.
func (r *reads) sent(s *sim.Sim, e *sim.Effect) {
	at := place{e.Proc, e.Path}
	switch op := &e.Op; op.Kind {
	case core.KGet:
		if id, err := parse(op.Key, "trim/", keys.ParseTrim); err == nil {
			row, _ := s.World.Meta.Lookup(op.Key)
			watermark, _ := format.DecodeNumber(row.Val) // it may rise until the read lands, and never falls
			r.floors[at] = floor{id, watermark}
			r.planBegins(s, e)
		} else if star, err := parse(op.Key, "star/", keys.ParseStar); err == nil {
			r.alive[at] = question{star, s.Now()}
		}
	case core.KScan:
		judgePage(s, e)
		if strings.HasPrefix(op.Key, "ref/") {
			r.planReadsRows(e)
		}
	case core.KWait:
		r.planEnds(e)
	case core.KCreate, core.KComplete:
		if f, known := r.floors[at]; known && strings.HasPrefix(op.Key, "data/") {
			r.outputs[e] = f
		}
	}
}

// replied forgets a watermark that a teardown has removed before its read landed.
func (r *reads) replied(e *sim.Effect, reply *core.Reply) {
	if reply.Outcome == core.Absent && strings.HasPrefix(e.Op.Key, "trim/") {
		delete(r.floors, place{e.Proc, e.Path})
	}
}

// parse parses a key that has a prefix.
func parse[T any](key, prefix string, parseKey func(string) (T, error)) (v T, err error) {
	if !strings.HasPrefix(key, prefix) {
		return v, keys.ErrKey
	}
	return parseKey(key)
}

// changed judges a change by what its writer had asked.
func (r *reads) changed(s *sim.Sim, e *sim.Effect, c *world.Change) {
	switch {
	case c.Kind == world.ObjectPut && e != nil && strings.HasPrefix(c.Key, "data/"):
		if f, known := r.outputs[e]; known {
			delete(r.outputs, e)
			judgeFloor(s, e, c, f)
		}
	case c.Kind == world.RowPut && c.New && strings.HasPrefix(c.Key, "star/"):
		r.since[c.Key] = s.Now()
	case c.Kind == world.RowDel && strings.HasPrefix(c.Key, "star/"):
		delete(r.since, c.Key)
	case c.Kind == world.RowPut && e != nil && strings.HasPrefix(c.Key, "chain/") && strings.HasSuffix(c.Key, "/"+keys.PartHead):
		r.judgeCut(s, e, c)
	}
}

// judgeFloor judges law 5 on an output: it holds no chunk that lies wholly below the
// watermark that its writer had read.
func judgeFloor(s *sim.Sim, e *sim.Effect, c *world.Change, f floor) {
	t, err := format.ParseTail(c.Object.Tail(c.Object.Size()), c.Object.Size())
	if err != nil {
		return
	}
	s.Count.LawChecks[law.Cursors]++
	for i := range t.Footer.Len() {
		if k := t.Footer.Chunk(i); k.Stream == f.stream && k.End() <= f.watermark {
			s.BreakLaw(law.Cursors, "%s writes %s with records [%d, %d), and had read that everything below %d is trimmed", e.Proc.Name, c.Key, k.First, k.End(), f.watermark)
			return
		}
	}
}

// judgeCut judges law 8 as a chain's cut is published: the settle duty must not cut the newest
// epoch of a star that is alive, and was alive when the duty asked. An open or a
// decommission may end such an epoch, for somebody asked for that.
func (r *reads) judgeCut(s *sim.Sim, e *sim.Effect, c *world.Change) {
	was, err := format.DecodeChainHead(c.Was)
	is, err2 := format.DecodeChainHead(c.Val)
	if err != nil || err2 != nil || was.State != format.ChainOpen || is.State == format.ChainOpen || e.Proc.Role(e.Path) != keys.Settle.String() {
		return
	}
	star, epoch, _, err := keys.ParseChain(c.Key)
	consts, _ := s.World.Meta.Lookup(keys.ChainConst(star, epoch))
	chain, err2 := format.DecodeChainConst(consts.Val)
	if err != nil || err2 != nil {
		return
	}
	mint, _ := s.World.Meta.Lookup(keys.Mint(star, chain.Class))
	newest, err := format.DecodeNumber(mint.Val)
	since, alive := r.since[keys.Star(star)]
	s.Count.LawChecks[law.Drains]++
	if err != nil || newest != epoch || !alive {
		return
	}
	if q, asked := r.alive[place{e.Proc, e.Path}]; !asked || q.star != star || since < q.at {
		s.BreakLaw(law.Drains, "%s cuts %s/%d, the newest epoch of a star that has been alive since %d", e.Proc.Name, star, epoch, since)
	}
}

// isListedAsDamaged reports whether a row of damage/records names an object. The end of that row arms
// another reap-check.
func isListedAsDamaged(s *sim.Sim, object string) (listed bool) {
	from, end := keys.DamagedRecordsRange()
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		damage, _ := format.DecodeDamagedRecords(r.Val)
		listed = damage.Object == object
		return !listed
	})
	return listed
}

func listsAsDamaged(txn []core.Write, object string) bool {
	from, end := keys.DamagedRecordsRange()
	return slices.ContainsFunc(txn, func(w core.Write) bool {
		damage, _ := format.DecodeDamagedRecords(w.Val) // Other values name no object.
		return from <= w.Version.Key && w.Version.Key < end && damage.Object == object
	})
}
