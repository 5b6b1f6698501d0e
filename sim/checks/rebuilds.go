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

// Rebuilds requires that auditors rebuild each damaged settled object whose records all had an intact
// copy when the damage was recorded. Until they have:
//
//   - No duty deletes the last copy of a damaged chunk.
//   - No auditor gives up one of the object's records, even if a person has accepted the loss.
//
// A copy is a chunk in a slot or a settled object that a ref has once named for it. The judge follows the
// refs, and reads none of the rows from which auditors learn about copies.
type Rebuilds struct {
	sim     *sim.Sim
	harmed  func(key string) bool // reports whether a store has ever lost or damaged an object
	calm    func() bool           // reports whether the faults have ended
	copies  map[chunkID][]chunkCopy
	named   map[string]bool // settled objects
	deleted map[string]bool // objects for which a delete was sent
	owed    []*owedRebuild
	knows   map[lane]int64 // the revision of the metastore at a job's last reply before it asked about damage
}

type chunkID struct{ stream, first uint64 }

type chunkCopy struct {
	format.Chunk
	key    string
	stores []core.Store
}

// lane is one job of a drain.
type lane struct {
	proc *sim.Proc
	path core.Path // to the lane
}

// owedRebuild is a damaged object that can be rebuilt.
type owedRebuild struct {
	row    string // of damage/records
	place  Place
	rev    int64   // at which the damage was recorded
	lapses core.Ms // from then on, faults may have used up the auditors' hour
}

// ObserveRebuilds judges the rebuilds of a run, and the checks of its new objects.
func ObserveRebuilds(s *sim.Sim, j *Judge, harmed func(key string) bool, calm func() bool) *Rebuilds {
	r := &Rebuilds{sim: s, harmed: harmed, calm: calm, named: map[string]bool{}, deleted: map[string]bool{}, knows: map[lane]int64{}}
	r.forget()
	j.Observe(Observer{Sent: r.sent, Replied: r.replied, Changed: r.changed, Resumed: r.forget})
	observeNewObjects(s, j)
	return r
}

// forget drops what the judge has learnt from refs that a restore may have undone.
func (r *Rebuilds) forget() { r.copies, r.owed = map[chunkID][]chunkCopy{}, nil }

// Owes reports whether the auditors must rebuild the object of a row of damage/records.
func (r *Rebuilds) Owes(row string) bool {
	r.review()
	return slices.ContainsFunc(r.owed, func(o *owedRebuild) bool { return o.row == row })
}

func (r *Rebuilds) changed(cs []world.Change) {
	for i := range cs {
		switch c := &cs[i]; {
		case c.Kind != world.RowPut:
		case strings.HasPrefix(c.Key, "ref/"):
			r.noteCopies(c)
		case strings.HasPrefix(c.Key, "damage/records/"):
			r.noteDamage(c)
		}
	}
	r.review()
}

func (r *Rebuilds) noteCopies(c *world.Change) {
	row := core.Row{Version: core.Version{Key: c.Key}, Val: c.Val}
	for _, p := range PlacesIn(r.sim.World, &r.sim.Stores, row, func(key string) bool { return !r.named[key] }) {
		r.named[p.Key] = !p.InSlot()
		for _, chunk := range p.Chunks {
			id := chunkID{chunk.Stream, chunk.First}
			r.copies[id] = append(r.copies[id], chunkCopy{chunk, p.Key, p.Stores})
		}
	}
}

// noteDamage takes a row that names a settled object, or more of its records than before.
func (r *Rebuilds) noteDamage(c *world.Change) {
	id, _, _ := keys.ParseDamagedRecords(c.Key) // Package law reports what does not parse or decode.
	was, _ := format.DecodeDamagedRecords(c.Was)
	is, _ := format.DecodeDamagedRecords(c.Val)
	grows := slices.ContainsFunc(is.Ranges, func(x format.Records) bool { return !was.Covers(x.First, x.End) })
	if is.Object == was.Object && !grows {
		return
	}
	r.owed = slices.DeleteFunc(r.owed, func(o *owedRebuild) bool { return o.row == c.Key })
	p, found := placeIn(r.sim, id, is.Object)
	if !found || p.InSlot() {
		return
	}
	if r.uncopied(&p) != nil {
		r.sim.CountSituation(sim.RebuildImpossible)
		return
	}
	o := &owedRebuild{row: c.Key, place: p, rev: c.Rev, lapses: sim.Forever}
	if !r.calm() {
		o.lapses = r.sim.Now() + halfHour(&r.sim.Dials)
	}
	r.owed = append(r.owed, o)
}

// halfHour is half an hour on the scale of a run. The other half of the auditors' hour is left to wrong clocks.
func halfHour(d *core.Dials) core.Ms { return 6 * d.GateRetry }

// uncopied returns a live chunk of a place that is intact neither there nor in a copy, or nil.
func (r *Rebuilds) uncopied(p *Place) *format.Chunk {
	for i := range p.Chunks {
		c := &p.Chunks[i]
		if c.Lost() || (!p.Intact(r.sim.World, c) && !slices.ContainsFunc(r.copies[chunkID{c.Stream, c.First}], r.isIntact)) {
			return c
		}
	}
	return nil
}

// isIntact reports whether a rebuild can count on a copy. It cannot on the slots of a batch that waits
// for a lost slot, once the trim-check has gone on behind that batch.
func (r *Rebuilds) isIntact(c chunkCopy) bool {
	w := r.sim.World
	if star, epoch, slot, err := keys.ParseSlot(c.key); err == nil {
		row, _ := w.Meta.Lookup(keys.ChainTrim(star, epoch))
		if cursors, _ := format.DecodeChainTrim(row.Val); slot < max(cursors.Trimmed, cursors.Ahead.Trimmed) {
			return false
		}
	}
	return !c.Lost() && !r.harmed(c.key) && !r.deleted[c.key] && slices.ContainsFunc(c.stores, func(s core.Store) bool {
		return !w.Bucket(s).Retired && HasChunk(w.Bucket(s).Served(c.key), &c.Chunk)
	})
}

// review drops the rebuilds that are done, or no longer possible.
func (r *Rebuilds) review() {
	r.owed = slices.DeleteFunc(r.owed, func(o *owedRebuild) bool {
		p, named := placeIn(r.sim, o.place.Stream, o.place.Key)
		if !named {
			r.judgeSuccessor(o)
			return true
		}
		_, recorded := r.sim.World.Meta.Lookup(o.row)
		o.place = p
		return !recorded || r.uncopied(&p) != nil
	})
}

// judgeSuccessor judges the object that has taken the place of a damaged one.
func (r *Rebuilds) judgeSuccessor(o *owedRebuild) {
	s := r.sim
	live, watermark := StreamState(&s.World.Meta, o.place.Stream)
	if !live || o.place.End <= watermark {
		return
	}
	s.Count.LawChecks[law.Acked]++
	places := PlacesOf(s.World, &s.Stores, o.place.Stream)
	for _, c := range o.place.Chunks {
		c.Off = 0
		isKept := slices.ContainsFunc(places, func(p Place) bool {
			return slices.ContainsFunc(p.Chunks, func(kept format.Chunk) bool { kept.Off = 0; return kept == c })
		})
		if c.End() > watermark && !isKept {
			if s.Now() < o.lapses {
				s.BreakLaw(law.Acked, "records [%d, %d) of %s are given up, and the object could be rebuilt", c.First, c.End(), o.place.Key)
			}
			return
		}
	}
	s.CountSituation(sim.ObjectRebuilt)
}

// deleterOf returns the job of an effect, if it is one of a duty that deletes objects.
func deleterOf(e *sim.Effect) (lane, bool) {
	role := e.Proc.Role(e.Path)
	deletes := role == keys.TrimCheck.String() || role == keys.Reap.String() || role == keys.Orphan.String()
	return lane{proc: e.Proc, path: core.Path{}.Then(e.Path.Branch(0)).Then(e.Path.Branch(1))}, deletes && e.Path.Len() > 1
}

// replied notes what a job can know. Damage that is recorded while the job asks about damage, or
// later, comes too late for its deletes.
func (r *Rebuilds) replied(e *sim.Effect, _ *core.Reply) {
	r.review()
	asks := e.Op.Kind == core.KScan && (strings.HasPrefix(e.Op.Key, "damage/") || strings.HasPrefix(e.Op.Key, "source/"))
	if job, deletes := deleterOf(e); deletes && !asks && e.Op.Kind != core.KDelete {
		r.knows[job] = r.sim.World.Meta.Rev()
	}
}

func (r *Rebuilds) sent(e *sim.Effect) {
	r.review()
	if e.Op.Kind != core.KDelete {
		return
	}
	r.deleted[e.Op.Key] = true
	job, deletes := deleterOf(e)
	for _, o := range r.owed {
		row, _ := r.sim.World.Meta.Lookup(o.row)
		damage, _ := format.DecodeDamagedRecords(row.Val)
		c := r.uncopied(&o.place)
		if c != nil && deletes && damage.Covers(c.First, c.End()) && o.rev <= r.knows[job] && r.sim.Now() < o.lapses {
			r.sim.BreakLaw(law.Acked, "%s deletes %s, the last copy of records [%d, %d), which are recorded as damaged in %s",
				e.Proc.Name, e.Op.Key, c.First, c.End(), o.place.Key)
		}
	}
}
