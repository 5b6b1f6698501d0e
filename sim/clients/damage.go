package clients

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// damages is what a run knows of objects that stay lost or damaged, and of the scrubs that find them.
type damages struct {
	copied        map[string]copiedParts // of uploads, by id
	unchecked     map[string]committer   // outputs that were damaged before their commit, and who must notice
	harmedOutputs int
	aimed         map[string]int // see harmAimed: how often it has acted, by role, row or output
	judge         *checks.Judge
	rebuilds      *checks.Rebuilds // nil without a judge
	scrubber      *scrubActor      // the last one, or nil
}

// inSome makes a choice below n that follows from a key. A record repeats it.
func inSome(key string, n int) int { return int(crc32.ChecksumIEEE([]byte(key)) >> 8 % uint32(n)) }

func anyChunk(format.Chunk) bool { return true }

// withChunkFlipped returns the bytes of an object with one bit of one of some chunks changed.
func withChunkFlipped(o *world.Object, which int, among func(format.Chunk) bool) world.Body {
	chunks := slices.DeleteFunc(checks.FooterOf(o).Chunks(), func(c format.Chunk) bool { return c.Len == 0 || !among(c) })
	if len(chunks) == 0 {
		return o.Body
	}
	return o.Body.Flipped(chunks[which%len(chunks)].Off)
}

// harmsOutputs reports whether new settled objects may be harmed now. Most are written after the
// faults, so that goes on until the last scrubs begin, for a few objects.
func (w *Workload) harmsOutputs(s *sim.Sim) bool {
	most := 6
	if s.Options.Theme == sim.DamagedObjects {
		most = 12
	}
	return s.Options.DamagedOutputs && w.harmedOutputs < most && w.objectsMayChange(s)
}

func (w *Workload) objectsMayChange(s *sim.Sim) bool {
	return s.FoundBreach() == nil && (w.scrubber == nil || !w.scrubber.exact)
}

// harmCommitted loses or damages for good some objects that a ref has just come to name.
func (w *Workload) harmCommitted(s *sim.Sim, c *world.Change) {
	id, _, err := keys.ParseRef(c.Key)
	if err != nil || !w.harmsOutputs(s) || s.Options.Theme == sim.DamagedObjects && w.harmedOutputs > 3 {
		return
	}
	ref, _ := format.DecodeRef(c.Val)
	for _, e := range ref.Entries {
		at := checks.EntryObject(&s.Stores, checks.BucketOf(&s.World.Meta, id), id, &e)
		b, how := s.World.Bucket(at.Store), inSome(at.Key, 12)
		o := b.Lookup(at.Key)
		if o == nil || e.Lost || w.harmed[at.Key] || how > 5 {
			continue
		}
		if s.Options.Theme == sim.DamagedObjects { // Here only a part, so that the rest is rewritten.
			if how = 2; checks.FooterOf(o).Len() < 2 {
				continue
			}
		}
		w.harmedOutputs++
		w.harmSettled(s, at.Key, how)
	}
}

// harmSettled loses a settled object (0), or damages its footer (1) or a chunk.
func (w *Workload) harmSettled(s *sim.Sim, key string, how int) {
	w.harmed[key] = true
	s.CountRequest(sim.AskDamage)
	s.Logf(nil, "damage", "%s for good, in way %d", key, how)
	switch b := s.World.Bucket(s.Stores.Home(core.Standard)); how {
	case 0:
		b.Lose(key)
	case 1:
		b.Damage(key, damaged(b.Lookup(key), footerFlipped, false))
	default:
		b.Damage(key, withChunkFlipped(b.Lookup(key), inSome(key, 1001), anyChunk))
	}
	w.followHarm(s, key)
}

// held is a live chunk, and where the refs have it.
type held struct {
	format.Chunk
	place  uint64 // the first record of its span or entry
	object string
	intact bool // some store gives readers its bytes
}

// heldChunks returns the live chunks that refs have in an object; "": in any that was harmed.
func (w *Workload) heldChunks(s *sim.Sim, object string) (all []held) {
	wanted := func(key string) bool { return key == object || object == "" && w.harmed[key] }
	for _, r := range rowsUnder(s, "ref") {
		for _, p := range checks.PlacesIn(s.World, &s.Stores, r, wanted) {
			for _, c := range p.Chunks {
				if !c.Lost() || !p.Readable(s.World) {
					all = append(all, held{c, p.First, p.Key, p.Intact(s.World, &c)})
				}
			}
		}
	}
	return all
}

// isNamedLive reports whether an entry that is neither lost nor empty names a settled object.
func isNamedLive(s *sim.Sim, key string) bool {
	name, _ := keys.ParseSettled(key)
	return slices.ContainsFunc(rowsUnder(s, "ref"), func(r core.Row) bool {
		ref, _ := format.DecodeRef(r.Val)
		return slices.ContainsFunc(ref.Entries, func(e format.Entry) bool {
			return !e.Lost && e.LiveFrom < e.End() && checks.EntryObject(&s.Stores, name.Bucket, name.Stream, &e).Key == key
		})
	})
}

// followHarm has some harmed objects scrubbed while the faults last, and what is found accepted.
func (w *Workload) followHarm(s *sim.Sim, key string) {
	if inSome(key, 3) == 0 {
		return
	}
	after := core.Ms(1 + inSome(key, int(s.Dials.GateRetry)))
	s.CallAfter(after, func() {
		if !w.stopped && w.cluster.Serves() {
			w.scrub(s, key)
		}
	})
	s.CallAfter(after+s.Dials.GateRetry, func() {
		if !w.stopped && !s.LosesMetastore() { // A restore would undo it: see finishDamage.
			w.acceptDamage(s)
		}
	})
}

// acceptDamage accepts every row of damage/records. The invariants hear only of the records that are
// damaged indeed: the others must not be given up. After the faults, it waits for the rebuilds that are owed.
func (w *Workload) acceptDamage(s *sim.Sim) {
	for _, r := range rowsUnder(s, "damage/records") {
		id, _, _ := keys.ParseDamagedRecords(r.Key)
		damage, _ := format.DecodeDamagedRecords(r.Val)
		if damage.Accepted || (w.stopped && w.rebuilds != nil && w.rebuilds.Owes(r.Key)) {
			continue
		}
		for _, c := range w.heldChunks(s, damage.Object) {
			if w.judge != nil && c.Stream == id && damage.Covers(c.First, c.End()) && !c.intact {
				w.judge.RecordsAccepted(&c.Chunk)
			}
		}
		s.Intervene(duty.AcceptDamage(r.Version, damage))
	}
}

// finishDamage does after the faults what an operator does about damage: it scrubs, and accepts what
// is found. It first waits for all work that damage must not hold up, and returns what is left.
func (w *Workload) finishDamage(s *sim.Sim) (left string) {
	if len(w.harmed) == 0 {
		return ""
	}
	if left = w.heldUp(s); left != "" {
		return left
	}
	if w.scrubber != nil && s.Running(w.scrubber) != nil {
		return ""
	}
	if slices.ContainsFunc(w.heldChunks(s, ""), func(c held) bool { return !c.intact }) {
		w.scrub(s, "")
	}
	w.acceptDamage(s)
	return ""
}

// heldUp names a ref or a slot that waits, although its own batch has no harmed slot. It returns ""
// while a chain waits for a slot that is not absorbed: nothing of that chain can go on.
func (w *Workload) heldUp(s *sim.Sim) string {
	if slices.ContainsFunc(slices.Concat(slotsInState(s, format.SlotMissing), slotsInState(s, format.SlotAccepted)), func(l law.Loss) bool {
		return !isAbsorbed(s, keys.Slot(l.Star, l.Epoch, l.Slot))
	}) {
		return ""
	}
	inBatch, tied := map[string]bool{}, tiedSlots(s)
	for _, r := range rowsUnder(s, "due/denorm") {
		due, _ := keys.ParseDue(r.Key)
		marker, _ := format.DecodeBatchMarker(r.Val)
		var needed []string
		for _, slot := range marker.Slots {
			key := keys.Slot(due.Star, due.Epoch, slot.Slot)
			inBatch[key], needed = true, append(append(needed, key), tied[key]...)
		}
		if marker.Missing == 0 || !s.Excuses(sim.WaitingBatch, func(f *sim.FaultRecord) bool { return slices.ContainsFunc(needed, f.Touched) }) {
			return r.Key + " is neither rewritten nor waits for a slot of its own"
		}
	}
	for _, b := range s.World.Buckets() {
		for i := range b.Len() {
			key := b.Object(i).Key
			if c, slot := chainOf(s, key); strings.HasPrefix(key, keys.SlotsPrefix) && slot < c.head.Checkpoint && !inBatch[key] {
				row, _ := s.World.Meta.Lookup(keys.ChainTrim(c.Star, c.Epoch))
				if cursors, _ := format.DecodeChainTrim(row.Val); slot >= max(cursors.Trimmed, cursors.Ahead.Trimmed) {
					return key + " is rewritten, and not deleted"
				}
			}
		}
	}
	return ""
}

// tiedSlots returns, for each slot, those that share a ref with it. A ref is replaced whole, and after a
// restore its slots can be in two batches.
func tiedSlots(s *sim.Sim) map[string][]string {
	tied := map[string][]string{}
	for _, r := range rowsUnder(s, "ref") {
		ref, _ := format.DecodeRef(r.Val)
		var slots []string
		for _, span := range ref.Spans {
			slots = append(slots, keys.Slot(ref.Star, ref.Epoch, span.Slot))
		}
		for _, slot := range slots {
			tied[slot] = append(tied[slot], slots...)
		}
	}
	return tied
}

// scrub starts a process that checks the live records of an object, and its copies if it has any;
// "": of all that were harmed.
func (w *Workload) scrub(s *sim.Sim, object string) {
	a := &scrubActor{w: w, sim: s, name: fmt.Sprintf("scrub-%d-%d", s.Now(), inSome(object, 1000)), exact: w.stopped}
	for _, c := range w.heldChunks(s, object) {
		a.m.suspects = append(a.m.suspects, duty.Suspect{Stream: c.Stream, Record: c.place})
	}
	a.m.suspects = slices.Compact(a.m.suspects)
	if c, _ := chainOf(s, object); strings.HasPrefix(object, keys.SlotsPrefix) {
		a.m.slot, a.m.stores = object, c.Const.Stores
	} else if strings.HasPrefix(object, keys.OwnPrefix) {
		a.m.slot, a.m.stores = object, s.Stores.ByClass[core.Standard]
	}
	w.scrubber = a
	s.StartProcess(a)
}

// scrubActor is one scrub. It is its own root machine.
type scrubActor struct {
	w     *Workload
	sim   *sim.Sim
	name  string
	exact bool // no object changes any more, so each finding is compared with the stores
	env   *core.Env
	m     struct {
		suspects []duty.Suspect
		records  duty.RecordCheck
		slot     string
		stores   []core.Store
		copies   duty.CopyCheck
	}
}

func (a *scrubActor) Name() string                        { return a.name }
func (a *scrubActor) Role(core.Path) string               { return "scrub" }
func (a *scrubActor) MayRestart() bool                    { return false }
func (a *scrubActor) State() any                          { return &a.m }
func (a *scrubActor) NewMachine(p *sim.Proc) core.Machine { a.env = &p.Env; return a }

func (a *scrubActor) Step(t core.Turn) bool {
	m := &a.m
	for ; len(m.suspects) > 0; m.suspects, m.records = m.suspects[1:], (duty.RecordCheck{}) {
		v := m.records.Step(t, a.env, m.suspects[0])
		if v != core.Done { // After a failure, another scrub comes later.
			return v != core.Working
		}
		if a.exact && m.records.Place.Replicas != nil {
			a.judge(m.suspects[0].Stream, &m.records)
		}
	}
	return m.slot == "" || m.copies.Step(t, a.env, m.slot, m.stores, false) != core.Working
}

// judge holds that a check has found and recorded exactly the chunks without an intact copy.
func (a *scrubActor) judge(id uint64, check *duty.RecordCheck) {
	a.sim.Count.LawChecks[law.Acked]++
	for _, c := range a.w.heldChunks(a.sim, check.Place.Replicas[0].Key) {
		if found := check.Found.Covers(c.First, c.End()) && check.Recorded; c.Stream == id && c.place == check.Place.First && found == c.intact {
			a.sim.BreakLaw(law.Acked, "%s: records [%d, %d) of stream %d in %s are intact: %t, and recorded as damaged: %t", a.name, c.First, c.End(), id, c.object, c.intact, found)
		}
	}
}
