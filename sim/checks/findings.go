package checks

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// Findings holds that what a process records or relies on is what the stores have shown:
//
//   - Damage is recorded only after a bad answer, while a ref names the object, and from format 3 on.
//   - A duty that has found a live object absent leaves a row or a marker.
//   - An output is committed only by a process that has checked all its bytes.
type Findings struct {
	sim       *sim.Sim
	bad       map[shown]bool   // the store has given the process a bad answer for the object
	garbled   map[string]int   // by settled object: reads of an intact footer that arrived damaged
	absent    map[place]string // the settled object that a job's last read of a store has not found
	checked   checkedBytes
	floors    map[*sim.Proc]int64 // the highest that the process has heard of
	committed map[string]bool     // settled objects
}

type shown struct {
	proc   *sim.Proc
	object core.Obj
}

// ObserveFindings judges the findings of a run that begins with an empty cluster.
func ObserveFindings(s *sim.Sim, j *Judge) *Findings {
	f := &Findings{sim: s, bad: map[shown]bool{}, garbled: map[string]int{}, absent: map[place]string{}, checked: newCheckedBytes(),
		committed: map[string]bool{}, floors: map[*sim.Proc]int64{}}
	j.Observe(Observer{Replied: f.replied, Changed: f.changed})
	observeTrims(s, j)
	return f
}

func (f *Findings) replied(e *sim.Effect, r *core.Reply) {
	op := &e.Op
	f.checked.replied(e, r)
	switch {
	case op.Kind == core.KFetch || op.Kind == core.KReadRange || op.Kind == core.KReadTail:
		f.noteRead(e, r)
	case r.Outcome != core.OK:
	case op.Kind == core.KTake && op.Key == core.FloorQueue:
		floor, _ := core.DecodeFloor(r.Val)
		f.floors[e.Proc] = max(f.floors[e.Proc], floor.Rev)
	}
}

func (f *Findings) noteRead(e *sim.Effect, r *core.Reply) {
	op, settled := &e.Op, strings.HasPrefix(e.Op.Key, "data/")
	if !settled && !slices.Contains([]string{"auditor", "scrub"}, e.Proc.Role(e.Path)) && op.Kind != core.KFetch {
		return
	}
	at, b := shown{e.Proc, op.Obj()}, f.sim.World.Bucket(op.Store)
	delete(f.absent, place{e.Proc, e.Path})
	if isBadAnswer(op, r) {
		f.bad[at] = true
		if settled && r.Outcome == core.Absent {
			f.absent[place{e.Proc, e.Path}] = op.Key
		} else if settled && op.Kind == core.KReadRange && servesFooter(b, op) {
			f.garbled[op.Key]++
		}
	}
}

// servesFooter reports whether a store has an intact footer where a read asks for one.
func servesFooter(b *world.Bucket, op *core.Op) bool {
	o := b.Served(op.Key)
	if o == nil || op.Off+op.Len > o.Size() {
		return false
	}
	_, err := format.DecodeFooter(o.Body.Read(op.Off, op.Len))
	return err == nil
}

// isBadAnswer reports whether the answer to a read says that the store lacks the right bytes.
func isBadAnswer(op *core.Op, r *core.Reply) bool {
	switch {
	case r.Outcome != core.OK || op.Kind == core.KFetch:
		return r.Outcome == core.Absent || r.Outcome == core.Damaged || r.Outcome == core.OutOfRange || r.Retired()
	case op.Kind == core.KReadRange:
		_, err := format.DecodeFooter(r.Val)
		return err != nil
	case !HoldsRecords(op.Key):
		_, err := format.Unseal(op.Key, r.Val)
		return err != nil
	}
	tail, err := format.ParseTail(r.Val, r.Size)
	return err != nil || tail.Kind == format.FenceObject
}

func (f *Findings) changed(cs []world.Change) {
	e := f.sim.LandingEffect()
	if e == nil || e.Op.Kind != core.KTxn {
		return
	}
	for i := range cs {
		c, why := &cs[i], ""
		switch kind, _, _ := strings.Cut(c.Key, "/"); {
		case c.Kind == world.RowDel && kind == "due" && len(cs) == 1:
			why = f.whyNotResolved(e, c)
		case c.Kind == world.RowDel && kind == "damage":
			why = f.whyStillDamaged(e, c)
		case c.Kind != world.RowPut:
		case kind == "damage":
			why = f.whyNoDamage(e, c)
		case kind == "ref":
			why = f.whyNotCommitted(e, c)
		case kind == "chain" && strings.HasSuffix(c.Key, keys.PartHead):
			was, _ := format.DecodeChainHead(c.Was)
			if was.State == format.ChainOpen && !hasWrite(&e.Op, core.VIf, "due/denorm/") {
				why = "does not compare the batch marker, which proves slots committed"
			}
		}
		if why != "" {
			f.sim.BreakLaw(law.Bytes, "%s changes %s, and %s", e.Proc.Name, c.Key, why)
		}
	}
}

func hasWrite(op *core.Op, verb core.Verb, prefix string) bool {
	return slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == verb && strings.HasPrefix(w.Version.Key, prefix) })
}

func placeIn(s *sim.Sim, id uint64, object string) (Place, bool) {
	for _, p := range PlacesOf(s.World, &s.Stores, id) {
		if p.Key == object {
			return p, true
		}
	}
	return Place{}, false
}

func (f *Findings) whyNoDamage(e *sim.Effect, c *world.Change) string {
	object, _ := keys.ParseDamagedCopies(c.Key)
	was, _ := format.DecodeDamagedCopies(c.Was)
	is, _ := format.DecodeDamagedCopies(c.Val)
	accused := is.Bad
	if id, _, err := keys.ParseDamagedRecords(c.Key); err == nil {
		if countsTry(c) {
			return ""
		}
		if !hasWrite(&e.Op, core.VIf, keys.Stream(id)) || !hasWrite(&e.Op, core.VIf, "ref/") {
			return "does not compare the descriptor and the ref: the object may be gone by right"
		}
		records, _ := format.DecodeDamagedRecords(c.Val)
		p, _ := placeIn(f.sim, id, records.Object)
		object, accused = p.Key, p.Stores
	}
	for _, store := range accused {
		if !f.bad[shown{e.Proc, core.Obj{Store: store, Key: object}}] && !slices.Contains(was.Bad, store) {
			return fmt.Sprintf("%s has shown it no damage of %s", store, object)
		}
	}
	return ""
}

// countsTry reports whether a change of a row of damage/records changes only its hold.
func countsTry(c *world.Change) bool {
	was, _ := format.DecodeDamagedRecords(c.Was)
	is, _ := format.DecodeDamagedRecords(c.Val)
	was.Hold = is.Hold
	return !c.New && was.Encode() == c.Val
}

func (f *Findings) whyStillDamaged(e *sim.Effect, c *world.Change) string {
	object, _ := keys.ParseDamagedCopies(c.Key)
	was, _ := format.DecodeDamagedCopies(c.Was)
	harmed := slices.ContainsFunc(was.Bad, func(s core.Store) bool { return f.sim.World.Bucket(s).IsHarmed(object) })
	if harmed && strings.HasPrefix(object, keys.OwnPrefix) && f.floors[e.Proc] < e.Op.Txn[0].Version.Rev {
		return "a restore may still need the damaged object"
	}
	return ""
}

func (f *Findings) whyNotResolved(e *sim.Effect, c *world.Change) string {
	object := f.absent[place{e.Proc, e.Path}]
	if object == "" || e.Ended() || e.HasLanded() || !strings.HasSuffix(c.Key, object) {
		return ""
	}
	name, _ := keys.ParseSettled(object)
	if p, live := placeIn(f.sim, name.Stream, object); live && !p.Readable(f.sim.World) && !isListedAsDamaged(f.sim, object) {
		return "tells nobody that " + object + " is missing"
	}
	return ""
}

func (f *Findings) whyNotCommitted(e *sim.Effect, c *world.Change) string {
	if !strings.HasPrefix(e.Proc.Name, "auditor") {
		return ""
	}
	id, _, _ := keys.ParseRef(c.Key)
	if was, _ := format.DecodeRef(c.Was); e.Proc.Role(e.Path) == "auditor" && len(was.Spans) > 0 && !hasWrite(&e.Op, core.VDel, "lease/chain/") {
		return "leaves the chain's lease to an era that may commit over it"
	}
	ref, _ := format.DecodeRef(c.Val)
	for _, entry := range ref.Entries {
		at := EntryObject(&f.sim.Stores, BucketOf(&f.sim.World.Meta, id), id, &entry)
		if entry.Lost || f.committed[at.Key] || entry.Generation != e.Proc.Env.Generation {
			continue
		}
		f.committed[at.Key] = true
		if n := f.checked.firstUnchecked(shown{e.Proc, at}); n < entry.Footer.Off {
			return fmt.Sprintf("has checked only %d of %d bytes of %s", n, entry.Footer.Off, at.Key)
		}
	}
	return ""
}
