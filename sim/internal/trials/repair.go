package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// mostRepairs bounds the repairs of a run that are processes.
const mostRepairs = 3

// misplaced is a settled object that a trial has moved out of the home.
type misplaced struct {
	*world.Object
	store   core.Store
	harmed  bool // it is damaged, or the home has other bytes
	named   bool // a ref names live records in it
	whole   bool // and none of its chunks is dead
	intent  bool
	unknown bool // it may be the only copy of records that no ref leads to
}

// repair is an operator who moves misplaced objects home. At each request, every object has an intact
// copy, and a watcher that will not delete an only copy. A repair without faults leaves nothing to do.
type repair struct {
	*trial
	name    string
	order   admin.RepairOrder
	machine admin.Repair
	objects []misplaced
}

// repair runs a repair under faults, and then another without.
func (all *Trials) repair(t *trial) {
	if t.sim.Options.OneBucket { // No object can be outside the home.
		return
	}
	r := &repair{trial: t, order: admin.RepairOrder{Stores: t.env.Stores.ByClass[core.Standard], DryRun: t.oneIn(6), Keep: t.oneIn(8)}}
	r.order.Check = r.order.DryRun && !t.oneIn(3)
	t.note("the order is " + sim.Describe(r.order))
	t.sim.NoteInput(r.order)
	r.misplaceSome()
	t.before = r.judgeRequest
	if s := t.sim; s.Faulty() && all.repairs < mostRepairs && len(r.objects) > min(all.repairs, 1) {
		all.repairs++
		r.name = fmt.Sprintf("repair-%d", all.repairs)
		s.CallAfter(0, func() { s.StartProcess(r) })
		return
	}
	t.failAt = 1 + t.random.IntN(1+10*len(r.objects))
	t.finish(r.Step)
	r.judgeReport()
	r.again()
}

func (r *repair) Name() string                      { return r.name }
func (r *repair) Role(core.Path) string             { return "repair" }
func (r *repair) MayRestart() bool                  { return false }
func (r *repair) OldMetastore() *world.World        { return r.world }
func (r *repair) NewMachine(*sim.Proc) core.Machine { return r }
func (r *repair) Step(t core.Turn) bool             { return r.machine.Step(t, &r.env, &r.order) }
func (r *repair) ProcessEnded(*sim.Proc, bool)      { r.again() }

func (r *repair) Apply(op *core.Op, at world.When) core.Reply {
	r.judgeRequest(op)
	return r.world.Apply(op, at)
}

// misplaceSome misplaces a few objects, live or dead, whose reap-checks have found them absent.
func (r *repair) misplaceSome() {
	home, restored := r.home(), r.oneIn(8)
	r.dropRows("due/reap/")
	if r.oneIn(2) {
		r.dropRows("due/orphan/")
	}
	if restored {
		r.note("a restore is not swept yet")
		r.env.Generation = 2
		r.put(keys.Restored(2), format.Restored{Generation: 1, Lossy: true}.Encode())
	}
	p := r.place()
	if r.oneIn(2) { // Its records are in several refs.
		places := r.addOrphan().places
		p = places[len(places)-1]
	}
	if !p.InSlot() && r.oneIn(3) {
		r.markLost(&p)
	}
	var settled []*world.Object
	for i := range home.Len() {
		if name, err := keys.ParseSettled(home.Object(i).Key); err == nil && name.Stream == r.stream {
			settled = append(settled, home.Object(i))
		}
	}
	for _, i := range r.random.Perm(len(settled))[:min(len(settled), 3)] {
		m := r.describe(settled[i])
		m.store, m.unknown = pick(r.trial, r.order.Stores[1:]), m.unknown || restored
		r.world.PutObject(m.store, m.Key, m.Body, 0)
		victim := home
		if !r.oneIn(4) { // Otherwise an earlier repair has copied it.
			home.Remove(m.Key)
			victim = r.world.Bucket(m.store)
		}
		if (victim == home || r.oneIn(4)) && !m.harmed { // A second flip of a byte would mend it.
			r.harm(m.Key, []core.Store{victim.Name}, checks.FooterOf(m.Object).Chunks())
			if home.Served(m.Key) == nil { // Its key is free.
				home.Restore(m.Key)
				home.Remove(m.Key)
				victim = r.world.Bucket(m.store)
			}
			m.harmed = m.harmed || !m.isIn(victim)
		}
		r.objects = append(r.objects, m)
	}
	r.world.PutObject(r.order.Stores[1], admin.SettledPrefix+"notes", world.Literal("not Nova's"), 0)
}

// describe says what the rows make of an object.
func (r *repair) describe(o *world.Object) misplaced {
	name, _ := keys.ParseSettled(o.Key)
	chunks, m := checks.FooterOf(o).Chunks(), misplaced{Object: o}
	m.harmed = slices.ContainsFunc(chunks, func(c format.Chunk) bool { return !c.Lost() && !checks.HasChunk(o, &c) })
	m.intent = slices.ContainsFunc(r.rows("due/orphan/"), func(row core.Row) bool {
		return strings.HasSuffix(row.Key, o.Key) || strings.HasSuffix(row.Key, name.Derived().Key())
	})
	from, end := keys.RefRange(r.stream, 0)
	for _, row := range checks.Rows(&r.world.Meta, from, end) {
		ref, _ := format.DecodeRef(row.Val)
		for _, e := range ref.Entries {
			if e.Lost {
				m.unknown = m.unknown || e.First < chunks[len(chunks)-1].End() && chunks[0].First < e.End()
			} else if checks.EntryObject(&r.env.Stores, name.Bucket, r.stream, &e).Key == o.Key {
				m.named, m.whole = e.LiveFrom < e.End(), e.LiveFrom < chunks[0].End()
			}
		}
	}
	return m
}

func (m *misplaced) isIn(b *world.Bucket) bool {
	o := b.Served(m.Key)
	return o != nil && o.Body.Equal(&m.Body)
}

func (r *repair) judgeRequest(op *core.Op) {
	if !op.Mutates() {
		return
	}
	key := op.Key
	for _, w := range op.Txn {
		if due, err := keys.ParseDue(w.Version.Key); err == nil && due.Queue == keys.Reap {
			key = due.Object
		}
	}
	i := slices.IndexFunc(r.objects, func(m misplaced) bool { return m.Key == key })
	if r.order.DryRun || op.Kind == core.KDelete && (i < 0 || r.order.Keep || op.Store == r.home().Name) {
		r.wrong("a repair exceeds its order with " + op.String())
	}
	if i < 0 {
		return
	}
	switch m := &r.objects[i]; {
	case op.Kind == core.KTxn && (m.unknown || m.intent && !m.named):
		r.wrong("a repair arms a reap-check of " + key + ", which may be an only copy or may yet be committed")
	case op.Kind != core.KDelete:
	case !m.isIn(r.home()):
		r.wrong("a repair deletes " + key + ", and the home has no intact copy")
	case !m.whole && !m.unknown && !r.hasReapCheck(key):
		r.wrong("a repair has moved " + key + ", and nothing watches its dead chunks")
	}
}

// judgeReport holds that a repair which reports nothing as left has brought every object home.
func (r *repair) judgeReport() {
	for _, m := range r.objects {
		if r.machine.Report.Left == 0 && !r.order.DryRun && (m.named || !m.intent) && !m.harmed && !m.isIn(r.home()) {
			r.wrong("a repair reports success, and has not moved " + m.Key)
		}
	}
}

// again repeats the repair without faults.
func (r *repair) again() {
	var found, harmed int64
	stays := func(m *misplaced) bool { return r.world.Bucket(m.store).Lookup(m.Key) != nil }
	for _, m := range r.objects {
		if stays(&m) {
			found++
		}
	}
	r.machine, r.garbleAt = admin.Repair{}, r.world.Meta.Len()%24
	r.finish(r.Step)
	for _, m := range r.objects {
		switch {
		case m.harmed:
			harmed++
		case r.order.DryRun || m.intent && !m.named:
		case !m.isIn(r.home()) || stays(&m) != r.order.Keep:
			r.wrong("a repair without faults has not moved " + m.Key)
		}
	}
	if got := r.machine.Report; got.Found != found || got.Left > harmed || !r.order.DryRun && got.Moved+got.Watched+got.Left != found {
		r.wrong(fmt.Sprintf("a repair of %d objects, %d of them harmed, reports %s", found, harmed, sim.Describe(got)))
	}
	if foretold := r.machine.Report.Left; r.order.Check {
		r.order.DryRun, r.order.Check = false, false
		r.again()
		if left := r.machine.Report.Left; left != foretold {
			r.wrong(fmt.Sprintf("a repair leaves %d objects, and its dry run said %d", left, foretold))
		}
	}
}
