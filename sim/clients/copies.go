package clients

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	restored "nova/core/restore"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// loseCopiedSlot is called after a restore. In some runs the stores lose a slot that the restored
// refs name, and whose records were rewritten after the backup. The settled object, which no ref
// names any more, is then their only copy.
func (w *Workload) loseCopiedSlot(s *sim.Sim) {
	if !s.Options.LosesCopiedSlot {
		return
	}
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	for i := range home.Len() {
		for _, chunk := range checks.LiveChunks(&s.World.Meta, home.Object(i)) {
			key, _ := checks.PlaceOf(&s.World.Meta, &chunk)
			if key == "" || w.harmed[key] || !isAbsorbed(s, key) {
				continue
			}
			s.CountRequest(sim.AskLose)
			s.Logf(nil, "lose", "%s, whose records %s has too", key, home.Object(i).Key)
			w.harmed[key], w.slots = true, append(w.slots, key)
			for _, b := range s.World.Buckets() {
				if b.Lookup(key) != nil {
					b.Lose(key)
				}
			}
			return
		}
	}
}

// restoreOrphans puts back, after the faults, the lost objects that the sweep of a restore waits for.
// Unlike a real store, the model goes on listing what it has lost.
func restoreOrphans(s *sim.Sim) {
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	for _, r := range rowsUnder(s, "restore") {
		for i := range home.Len() {
			if key := home.Object(i).Key; home.Served(key) == nil && isOrphanOf(r, key) {
				home.Restore(key)
			}
		}
	}
}

// isOrphanOf reports whether the restore of a row has lost the intent of an object.
func isOrphanOf(r core.Row, key string) bool {
	generation, _ := keys.ParseRestored(r.Key)
	restore, _ := format.DecodeRestored(r.Val)
	object, err := keys.ParseSettled(key)
	return err == nil && restored.Orphaned(generation, restore, object.Inc)
}

// mayBeOnlyCopy reports whether an object is harmed, or has live records that readers cannot get.
func mayBeOnlyCopy(s *sim.Sim, o *world.Object) bool {
	for _, c := range checks.LiveChunks(&s.World.Meta, o) {
		isGivenUp := func(other format.Chunk) bool { return other.First == c.First && other.Lost() != c.Lost() }
		for _, p := range checks.PlacesOf(s.World, &s.Stores, c.Stream) {
			if slices.ContainsFunc(p.Chunks, isGivenUp) {
				return true
			}
		}
	}
	return s.World.Bucket(s.Stores.Home(core.Standard)).IsHarmed(o.Key) || checks.WhyOnlyCopy(s.World, o) != ""
}

// deleteHeldCopies does after the faults what an operator does with the objects that Nova keeps
// because they may be the only copies of lost records.
func (w *Workload) deleteHeldCopies(s *sim.Sim) {
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	for _, r := range rowsUnder(s, "park/orphan") {
		_, marker, _ := keys.ParsePark(r.Key)
		due, _ := keys.ParseDue(marker)
		advised := strings.Contains(r.Val, "only copy") // It may be parked for another reason.
		if o := home.Lookup(due.Object); advised && o != nil && mayBeOnlyCopy(s, o) {
			s.Intervene(core.Delete(core.Obj{Store: home.Name, Key: o.Key}))
		}
	}
	rows := rowsUnder(s, "restore")
	for _, r := range rows[:restored.Held(rows)] {
		if !s.Excuses(sim.HeldRestore, func(f *sim.FaultRecord) bool { return f.Cause == sim.DamagedAnswer || checks.HoldsRecords(f.Keys[0]) }) {
			s.BreakLaw(law.Drains, "%s keeps its objects for good, and no store has lost anything", r.Key)
		}
		for i := home.Len() - 1; i >= 0; i-- {
			if key := home.Object(i).Key; isOrphanOf(r, key) {
				s.Intervene(core.Delete(core.Obj{Store: home.Name, Key: key}))
			}
		}
		for _, u := range slices.Clone(home.Uploads()) {
			if isOrphanOf(r, u.Key) {
				s.Intervene(core.Abort(core.Obj{Store: home.Name, Key: u.Key}, u.ID))
			}
		}
		s.Intervene(core.Txn(core.Del(r.Key)))
	}
}
