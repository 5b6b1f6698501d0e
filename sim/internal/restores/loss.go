package restores

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// mostLossy bounds the lossy restores that meet faults in a run with sim.Options.LossyRestores. In any other
// run it bounds the backups before which objects are lost.
const mostLossy = 4

// lossyRestore restores a copy of the buckets from which a slot or a log object is gone, and accepts the
// loss. It is a process, so faults strike it. They must not change the streams that it leaves.
type lossyRestore struct {
	cluster *Cluster
	name    string
	lost    string // the object's key
	world   *world.World
	order   restore.Order
	want    string // the streams after a restore without faults
	machine restore.Restore
	env     *core.Env
}

// followLosses notes the objects that the newest backup does not cover. Just before the next backup, it
// loses one of them in a copy of the buckets. Log objects without a deletion are many, and get a copy of their own.
func (c *Cluster) followLosses(change *world.Change) {
	t := &c.trials
	done := t.losses
	if c.Options.LossyRestores {
		done = t.lossy
	}
	if !c.Faulty() || done == mostLossy || change.Kind != world.ObjectPut {
		return
	}
	object := c.World.Bucket(change.Store).Lookup(change.Key)
	_, noManifest := keys.ParseManifest(change.Key)
	switch {
	case strings.HasPrefix(change.Key, keys.SlotsPrefix) && !checks.IsFence(object),
		strings.HasPrefix(change.Key, keys.LogsPrefix) && tombstonesIn(object) != nil:
		t.uncovered = append(t.uncovered, object)
	case strings.HasPrefix(change.Key, keys.LogsPrefix) && changesIn(object) != nil:
		t.otherLogs = append(t.otherLogs, object)
	case noManifest == nil && change.Key > t.manifest && t.uncovered != nil:
		random := rand.New(rand.NewPCG(uint64(c.Now()), uint64(c.Count.Effects)))
		c.tryLoss(change, t.uncovered[random.IntN(len(t.uncovered))], c.Options.LossyRestores)
		if i := slices.IndexFunc(t.otherLogs, func(o *world.Object) bool { return cutsIn(o) != nil }); i >= 0 {
			c.tryLoss(change, t.otherLogs[i], false)
		}
		if slot := c.halfAbsorbed(change); slot != nil {
			c.tryLoss(change, slot, false)
		}
		ofStreams := slices.DeleteFunc(slices.Clone(t.otherLogs), func(o *world.Object) bool { return c.streamsWithRecords(o) == nil })
		if len(ofStreams) > 0 && random.IntN(2) == 0 {
			t.otherLogs = ofStreams
		}
		if t.otherLogs != nil {
			c.tryLoss(change, t.otherLogs[random.IntN(len(t.otherLogs))], false)
		}
		if i := slices.IndexFunc(t.uncovered, c.hasSuccessor); i >= 0 {
			c.tryLoss(change, t.uncovered[i], false)
		}
		t.uncovered, t.otherLogs, t.losses = nil, nil, t.losses+1
	}
}

// rowsIn returns the rows of a log object.
func rowsIn(o *world.Object) []core.Row {
	content, _ := format.Unseal(o.Key, o.Tail(o.Size())) // Restores report an object that does not decode.
	rows, _ := format.DecodeRows(content)
	return rows
}

// changesIn returns the changes that a log object holds.
func changesIn(o *world.Object) (changes []backup.Change) {
	for _, row := range rowsIn(o) {
		if change, ok := backup.ChangeOf(row); ok {
			changes = append(changes, change)
		}
	}
	return changes
}

// halfAbsorbed returns a slot to which the backup before a manifest has a ref, but which is not below that
// backup's checkpoint. It returns nil if there is none.
func (c *Cluster) halfAbsorbed(manifest *world.Change) *world.Object {
	w := c.World.Clone()
	w.Bucket(manifest.Store).Remove(manifest.Key)
	e := c.evidenceIn(w, &world.Object{})
	for _, s := range datedSlots(w) {
		e.star, e.epoch, e.slot, _ = keys.ParseSlot(s.Key) // datedSlots has parsed it.
		if !e.isAbsorbed() && e.refStore() != "" {
			return s.Object
		}
	}
	return nil
}

// streamsWithRecords returns the streams with acknowledged records whose row a log object changes.
func (c *Cluster) streamsWithRecords(o *world.Object) (ids []uint64) {
	for _, change := range changesIn(o) {
		if id, err := keys.ParseStream(change.Key); err == nil && len(c.chunks.Acked(id)) > 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// tryLoss restores the buckets as they were before a manifest, but without an object, and judges the result.
// A restore that finds a loss may then be repeated under faults.
func (c *Cluster) tryLoss(manifest *world.Change, lost *world.Object, repeat bool) {
	if c.FoundBreach() != nil || c.judge == nil || c.chunks.HasLosses() {
		return
	}
	defer c.BeginTrial()()
	w := c.World.Clone()
	w.Bucket(manifest.Store).Remove(manifest.Key)
	w.RestoreAll()
	w.Meta = world.Meta{}
	for _, bucket := range w.Buckets() {
		bucket.Down = false
		bucket.Remove(lost.Key)
	}
	if strings.HasPrefix(lost.Key, keys.LogsPrefix) {
		c.tryLostEnd(w.Clone(), lost.Key)
	}
	c.announceStars(w, lost)
	landStragglers(w, cutsIn(lost))
	c.backdateSuccessors(w, lost)
	left := c.evidenceIn(w.Clone(), lost)
	if left.isAbsorbed() {
		return
	}
	order, when := restore.Order{AcceptLoss: true, Quick: true}, "a restore without "+lost.Key
	report, v := c.restoreAlone(w, &order)
	if v != core.Done {
		c.BreakLaw(law.Acked, "%s fails while %s: %s", when, report.Phase, report.Why)
		return
	}
	c.judgeLoss(w, left, &report, when)
	if repeat && report.Losses != nil {
		c.trials.lossy++
		r := &lossyRestore{cluster: c, name: fmt.Sprint("lossy-restore-", c.trials.lossy), lost: lost.Key,
			world: left.buckets, order: order, want: describeStreams(w)}
		c.CallAfter(0, func() { c.StartProcess(r) })
	}
}

// announceStars adds a read lease for each star whose chain a lost log object has begun, if other stars have one.
// Production writes it as the chain begins, and a restore finds a new star by it. Simulated stars get
// theirs only as the metastore is lost.
func (c *Cluster) announceStars(w *world.World, lost *world.Object) {
	if listAll(w, keys.ReadLeasesPrefix) == nil {
		return
	}
	for _, change := range changesIn(lost) {
		if star, epoch, part, err := keys.ParseChain(change.Key); err == nil && part == keys.PartConst {
			const noGeneration = 0 // So the lease shortens no wait.
			w.PutObject(c.Stores.Home(core.Standard), keys.ReadLease(star, noGeneration, epoch, 1), world.Literal(""), 0)
		}
	}
}

// describeStreams gives each live stream with its range, and the records in it that are marked as lost.
func describeStreams(w *world.World) string {
	var b strings.Builder
	from, end := keys.StreamsRange()
	for _, row := range checks.Rows(&w.Meta, from, end) {
		id, _ := keys.ParseStream(row.Key) // Package law reports rows that do not decode.
		live, watermark := checks.StreamState(&w.Meta, id)
		if !live {
			continue
		}
		record, _ := w.Meta.Lookup(keys.Writer(id))
		writer, _ := format.DecodeWriter(record.Val)
		fmt.Fprintf(&b, " stream %d [%d, %d)", id, watermark, writer.End)
		from, end := keys.RefRange(id, 0)
		for _, row := range checks.Rows(&w.Meta, from, end) {
			ref, _ := format.DecodeRef(row.Val)
			for _, e := range ref.Entries {
				if e.Lost {
					fmt.Fprintf(&b, " without [%d, %d)", e.First, e.End())
				}
			}
		}
	}
	return b.String()
}

func (r *lossyRestore) Name() string               { return r.name }
func (r *lossyRestore) Role(core.Path) string      { return roleRestore }
func (r *lossyRestore) MayRestart() bool           { return false }
func (r *lossyRestore) OldMetastore() *world.World { return r.world }

func (r *lossyRestore) Apply(op *core.Op, at world.When) core.Reply { return r.world.Apply(op, at) }

func (r *lossyRestore) NewMachine(p *sim.Proc) core.Machine {
	r.env = &p.Env
	return r
}

func (r *lossyRestore) Step(t core.Turn) bool {
	return r.machine.Step(t, r.env, &r.order) != core.Working
}

// ProcessEnded has a second restore take over if this one has not finished, and judges the result.
func (r *lossyRestore) ProcessEnded(*sim.Proc, bool) {
	c := r.cluster
	defer c.BeginTrial()()
	if _, finished := r.world.Meta.Lookup(keys.ClusterKey); !finished {
		var second restore.Restore
		if c.runAlone(r.world, func(t core.Turn, e *core.Env) core.Verdict { return second.Step(t, e, &r.order) }) != core.Done {
			c.BreakLaw(law.Acked, "a second restore without %s fails while %s: %s", r.lost, second.Report.Phase, second.Report.Why)
		}
	}
	if got := describeStreams(r.world); got != r.want {
		c.BreakLaw(law.Acked, "a restore without %s gives%s, and without faults%s", r.lost, got, r.want)
	}
}
