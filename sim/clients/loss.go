package clients

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/internal/oracle"
	"nova/sim/world"
)

// losses is what the stores of a run have lost or damaged.
type losses struct {
	harmed    map[string]bool     // keys of the objects; each is harmed once at most
	slots     []string            // those that are slots
	temporary []string            // those that are restored when the faults end, if not before
	spared    map[string][]string // by slot: the harmed slots that it proves committed, or continues
	acceptor  *acceptActor        // the last operator who accepted a loss, or nil
	damages
}

// everyStore is the set of all stores, one bit for each.
const everyStore = 1<<6 - 1

// harmObject draws an object, and what happens to which of its replicas.
func (w *Workload) harmObject(s *sim.Sim) {
	t := s.Tape()
	b := s.World.Buckets()[t.Choose(len(s.World.Buckets()))]
	if t.Choose(3) == 2 {
		b = s.World.Bucket(s.Stores.Home(core.Standard))
	}
	if b.Len() == 0 {
		return
	}
	// Later keys are newer objects, which more often have live records.
	a := &sim.Request{Kind: sim.AskLose.String(), Key: b.Object(max(t.Choose(b.Len()), t.Choose(b.Len()))).Key, Part: everyStore}
	if owed := slotsInState(s, format.SlotStands); owed != nil && t.Choose(2) == 1 {
		slot := owed[t.Choose(len(owed))]
		a.Key = keys.Slot(slot.Star, slot.Epoch, slot.Slot)
	}
	if slots := unabsorbedSlots(s); slots != nil && t.Choose(2) == 1 {
		a.Key = slots[min(t.Choose(len(slots)), t.Choose(len(slots)))]
	}
	if t.Choose(3) == 2 {
		a.Part = 1 + t.Choose(everyStore)
	}
	if t.Choose(4) >= 2 {
		a.Kind, a.SeqNum = sim.AskDamage.String(), uint64(t.Choose(damageKinds))
	}
	if a.Kind != sim.AskLose.String() || !isAbsorbed(s, a.Key) && w.successorsOf(s, a.Key) == nil || t.Choose(3) == 2 {
		a.HoldFor = core.Ms(1 + t.Choose(int(3*s.Dials.ReadGrace)))
	}
	if (strings.HasPrefix(a.Key, "data/") || isAbsorbed(s, a.Key) || w.successorsOf(s, a.Key) != nil) && t.Choose(2) == 1 {
		a.HoldFor = 0
	}
	if w.harm(s, a) == "" {
		kind, _ := sim.RequestKindNamed(a.Kind)
		s.CountRequest(kind)
		if kind == sim.AskLose {
			w.damageProofs(s, a.Key)
		}
	}
}

// harm loses or damages replicas of an object. It returns why it cannot, or "".
func (w *Workload) harm(s *sim.Sim, a *sim.Request) string {
	loses := a.Kind == sim.AskLose.String()
	settled := strings.HasPrefix(a.Key, "data/") && (a.HoldFor > 0 || isNamedLive(s, a.Key))
	if w.harmed[a.Key] || w.isSpared(s, a) || !settled && !isAbsorbed(s, a.Key) && !w.mayHarmUnabsorbed(s, a) {
		return "the object cannot be harmed now"
	}
	s.TellRequest(a)
	s.Logf(nil, a.Kind, "%s in the stores %06b, for %d ms", a.Key, a.Part, a.HoldFor)
	w.harmed[a.Key] = true
	if !settled {
		w.slots = append(w.slots, a.Key)
	}
	for i, b := range s.World.Buckets() {
		switch o := b.Lookup(a.Key); {
		case o == nil || a.Part>>i&1 == 0:
		case loses:
			b.Lose(a.Key)
		case a.SeqNum >= recordFlipped && (settled || !mayBeSplit(&s.Dials, o)):
			b.Damage(a.Key, withChunkFlipped(o, inSome(a.Key, 1000)+i*inSome(a.Key, 2), anyChunk))
		default:
			b.Damage(a.Key, damaged(o, a.SeqNum, b.Name == s.Stores.Home(core.Standard) || mayBeSplit(&s.Dials, o)))
		}
	}
	if w.followHarm(s, a.Key); a.HoldFor > 0 {
		w.temporary = append(w.temporary, a.Key)
		s.CallAfter(a.HoldFor, func() { restore(s, a.Key) })
	}
	return ""
}

// How an object is damaged.
const (
	emptied = iota
	truncated
	footerFlipped
	recordFlipped
	damageKinds
)

// mayBeSplit reports whether an object has a chunk that an upload may split over two parts.
func mayBeSplit(d *core.Dials, o *world.Object) bool {
	tail, err := format.ParseTail(o.Body.Read(0, o.Size()), o.Size())
	return err == nil && slices.ContainsFunc(tail.Footer.Chunks(), func(c format.Chunk) bool { return c.Len > d.PartMax-d.PartMin })
}

// damaged returns the bytes of a damaged object. No record is changed that may be copied without its
// checksum: in production no chunk is large enough to be split.
func damaged(o *world.Object, how uint64, unchecked bool) world.Body {
	at := max(0, o.Size()-format.TrailerSize-1)
	switch {
	case how == emptied:
		return world.Body{}
	case how == truncated:
		if star, epoch, slot, err := keys.ParseSlot(o.Key); err == nil && epoch%2 == 0 { // Its size does not tell it from a fence.
			return o.Body.Slice(0, min(o.Size()-1, int64(len(format.EncodeFence(star, epoch, slot)))))
		}
		return o.Body.Slice(0, o.Size()/2)
	case how == recordFlipped && !unchecked:
		at = 0
	}
	return o.Body.Flipped(at)
}

func restore(s *sim.Sim, key string) {
	for _, b := range s.World.Buckets() {
		b.Restore(key)
	}
}

// isAbsorbed reports whether a key is that of a slot below its chain's checkpoint.
func isAbsorbed(s *sim.Sim, key string) bool {
	c, slot := chainOf(s, key)
	return slot < c.head.Checkpoint
}

// removeLeaks does what an operator does with the reported objects that Nova may leak. An object gets
// a reap-check, which waits for readers and backups. The invariants still see one that is lost for
// good, so that is put back first.
func (w *Workload) removeLeaks(s *sim.Sim, reported []law.Breach) {
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	for _, b := range reported {
		if w.judge == nil || !w.judge.MayLeak(b) {
			continue
		}
		key, upload, isUpload := strings.Cut(strings.TrimPrefix(b.Key, string(home.Name)+":"), "?upload=")
		if isUpload {
			s.Intervene(core.Abort(core.Obj{Store: home.Name, Key: key}, upload))
		} else if o := home.Lookup(key); o != nil {
			home.Restore(key)
			tail, _ := format.ParseTail(o.Tail(o.Size()), o.Size())
			marker := keys.DueReap(keys.ShardOfObject(key, s.Dials.Shards), s.Dials.GraceEnd(s.Now()), key)
			s.Intervene(core.Txn(core.Put(marker, format.ReapMarker{Footer: tail.Window}.Encode())))
		}
	}
}

func rowsUnder(s *sim.Sim, prefix string) (rows []core.Row) {
	s.World.Meta.Range(prefix+"/", prefix+"0", func(r core.Row) bool { rows = append(rows, r); return true })
	return rows
}

// slotsInState returns the slots that batch markers have in a state.
func slotsInState(s *sim.Sim, state format.SlotState) (slots []law.Loss) {
	for _, r := range rowsUnder(s, "due/denorm") {
		slots = append(slots, oracle.SlotsIn(r.Key, r.Val, state)...)
	}
	return slots
}

// acceptSome sends an operator who accepts the loss of all missing slots, or of a range that
// holds one of them or just misses it.
func (w *Workload) acceptSome(s *sim.Sim) {
	t, missing := s.Tape(), slotsInState(s, format.SlotMissing)
	if missing == nil {
		return
	}
	slots := ""
	if slot := missing[t.Choose(len(missing))]; t.Choose(4) > 0 {
		from := max(slot.Slot+uint64(t.Choose(3)), 1) - 1
		slots = admin.Loss{Star: slot.Star, Epoch: slot.Epoch, From: from, To: from + uint64(t.Between(1, 3))}.String()
	}
	if why := w.accept(s, slots); why != "" {
		s.BreakLaw(law.Contract, "%s", why)
	}
}

// acceptRest accepts, after the faults, the loss of whatever is still missing.
func (w *Workload) acceptRest(s *sim.Sim) {
	if len(w.harmed) > 0 && (w.acceptor == nil || s.Running(w.acceptor) == nil) && slotsInState(s, format.SlotMissing) != nil {
		w.accept(s, "")
	}
}

// accept sends an operator who accepts the loss of slots; "": of all that are missing. It returns
// why it cannot, or "".
func (w *Workload) accept(s *sim.Sim, slots string) string {
	order, err := admin.ParseLoss(slots)
	if slots != "" && (err != nil || order.String() != slots) {
		return fmt.Sprintf("the slots %s are read as %s: %v", slots, order, err)
	}
	s.CountRequest(sim.AskAccept)
	if w.serial++; !w.stopped {
		s.TellRequest(&sim.Request{Kind: sim.AskAccept.String(), Serial: w.serial, Key: slots})
	}
	w.acceptor = &acceptActor{w: w, name: fmt.Sprintf("operator-%d", w.serial), order: order}
	s.StartProcess(w.acceptor)
	return ""
}

// acceptActor is an operator who accepts a loss, once. It is its own root machine.
type acceptActor struct {
	w     *Workload
	name  string
	order admin.Loss
	env   *core.Env
	verb  admin.AcceptLoss
	call  oracle.Call
}

func (a *acceptActor) Name() string          { return a.name }
func (a *acceptActor) Role(core.Path) string { return "accept" }
func (a *acceptActor) MayRestart() bool      { return false }
func (a *acceptActor) State() any            { return &a.verb }

func (a *acceptActor) NewMachine(p *sim.Proc) core.Machine {
	if a.env = &p.Env; a.w.oracle != nil {
		a.call = a.w.oracle.Begin(p)
		a.call.Accepts(&a.order)
	}
	return a
}

func (a *acceptActor) Step(t core.Turn) bool {
	v := a.verb.Step(t, a.env, &a.order)
	if v != core.Working && a.w.oracle != nil && a.call.IsJudged() {
		a.call.Accepted(v, a.verb.Accepted)
	}
	return v != core.Working
}
