package restores

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/mirror"
	"nova/sim/checks"
	"nova/sim/world"
)

// copier copies the running cluster as nova backup copy does, by the decisions of package mirror. It
// takes a step after some changes of the buckets, and sees them as one bucket. After each run, also
// an interrupted one, the target must restore with all that was acknowledged before the last whole run.
type copier struct {
	*Cluster
	random *rand.Rand // The copier takes nothing from the tape.
	target *world.World
	state  mirror.State
	marks  []core.Item     // of the runs, in the source
	whole  []*checks.Chunk // acknowledged before the last whole run
	tried  int             // restores of the target

	// Of the run under way.
	acked    []*checks.Chunk
	listings mirror.Listings
	listed   int
	lastLog  string // the copy has the log up to this key
	plan     *mirror.Plan
	pause    int // changes of the buckets until the next step
}

// mostCopies bounds the restores of a copy in one run of the simulator.
const mostCopies = 3

// stepCopier is called after each change of the buckets, in a run that may lose its metastore.
func (c *Cluster) stepCopier() {
	if !c.Serves() || c.fleet.number > 0 || !c.Faulty() || c.chunks.HasLosses() {
		return
	}
	if c.copier == nil {
		c.copier = &copier{Cluster: c, random: rand.New(rand.NewPCG(uint64(c.Now()), uint64(c.Count.Effects)))}
		c.copier.target = world.New(world.LimitsOf(&c.Dials), c.World.Dialect, slices.Concat(c.Stores.ByClass[:]...)...)
	}
	// The runs are spread over the time of the faults.
	if m := c.copier; m.tried < mostCopies && c.Count.Effects > int64((1+m.tried)*c.Options.EffectsPerCopy) {
		defer c.BeginTrial()()
		for m.pause--; m.pause < 0 && m.tried < mostCopies; {
			if m.step(); m.random.IntN(4) == 0 {
				m.pause = m.random.IntN(64)
			}
		}
	}
}

func (m *copier) step() {
	switch {
	case m.listed < len(m.listings):
		if m.listed == 0 {
			m.acked = m.ackedChunks()
		}
		m.listings[m.listed] = listAll(m.World, mirror.Prefixes[m.listed])
		m.listed++
	case m.plan == nil:
		if m.choose(); m.plan == nil {
			m.listed = 0
		}
	default:
		m.transfer()
		m.listed, m.plan = 0, nil
		m.restoreTarget()
	}
}

// listAll lists the keys of all stores, each once. Replicas may differ in size, so it gives none.
func listAll(w *world.World, prefix string) (items []core.Item) {
	var all []string
	for _, b := range w.Buckets() {
		for i := range b.Len() {
			if key := b.Object(i).Key; strings.HasPrefix(key, prefix) {
				all = append(all, key)
			}
		}
	}
	slices.Sort(all)
	for _, key := range slices.Compact(all) {
		items = append(items, core.Item{Key: key})
	}
	return items
}

// readSealed returns the content of a sealed object, or false if it is gone.
func readSealed(w *world.World, key string) (string, bool) {
	for _, b := range w.Buckets() {
		if o := b.Lookup(key); o != nil {
			content, err := format.Unseal(key, o.Tail(o.Size()))
			return content, err == nil
		}
	}
	return "", false
}

// eachRow visits the rows of a sealed object, and reports whether it still exists.
func eachRow(w *world.World, key string, visit ...func(core.Row)) bool {
	content, exists := readSealed(w, key)
	rows, _ := format.DecodeRows(content) // Restores report an object that does not decode.
	for _, row := range rows {
		for _, f := range visit {
			f(row)
		}
	}
	return exists
}

// choose makes a plan, unless the source has changed too much.
func (m *copier) choose() {
	chosen, newest, ok := m.listings.Select()
	for _, item := range m.listings.Meanwhile(chosen) {
		ok = eachRow(m.World, item.Key, func(row core.Row) { ok = ok && !mirror.CutsChain([]core.Row{row}) }) && ok
	}
	content, _ := readSealed(m.World, newest.Manifest())
	manifest, err := format.DecodeManifest(content)
	losses, recent := mirror.NewLosses(chosen), mirror.NewRecent(newest)
	for n := range manifest.Parts {
		ok = ok && eachRow(m.World, newest.Part(n), losses.Take, recent.Take)
	}
	for _, item := range recent.Log(chosen) {
		content, exists := readSealed(m.World, item.Key)
		object, _ := format.DecodeLogObject(content) // Restores report an object that does not decode.
		recent.TakeLog(item.Key, &object)
		ok = ok && exists
	}
	if !ok || err != nil {
		return
	}
	run, present := mirror.NewRun(m.Now(), fmt.Sprint(len(m.marks))), listAll(m.target, "")
	refusal, plan := m.state.Admit(present, m.marks), m.state.Plan(run, present, m.marks, chosen)
	removals := plan.Removals()
	if recent.MayBeOutdated(removals, m.listings.GoneMeanwhile()) {
		return
	}
	lost, _ := recent.Missing(chosen)
	losses.Keys = slices.Concat(losses.Keys, lost, recent.Holes())
	if refusal != nil || losses.Keys != nil || slices.ContainsFunc(removals, recent.Needs) {
		m.BreakLaw(law.Drains, "a copy of a sound cluster is refused: %v; it is said to lack %v, or one of %v", refusal, losses.Keys, removals)
	}
	m.lastLog = keys.LogEnd(newest.Generation, newest.Rev)
	if log := recent.Log(chosen); len(log) > 0 {
		m.lastLog = log[len(log)-1].Key
	}
	m.marks = append(m.marks, core.Item{Key: mirror.RunsPrefix + string(run)})
	m.remove(m.target, plan.Discard)
	m.state, m.plan = plan.Before, &plan
}

// transfer adds the planned objects, and ends the run. One run in three is interrupted.
func (m *copier) transfer() {
	items := slices.Concat(m.plan.Add, m.plan.Last)
	stop := m.random.IntN(3*len(items) + 1)
	for i, item := range items {
		if i == stop || !m.copyReplicas(item.Key) {
			return
		}
	}
	for _, item := range listAll(m.target, keys.SlotsPrefix) { // An earlier run may have seen only some replicas.
		m.copyReplicas(item.Key)
	}
	m.state, m.whole = m.plan.After, m.acked
	if m.random.IntN(3) > 0 {
		m.remove(m.target, m.plan.Remove)
	}
}

// copyReplicas reports whether the source still has the object.
func (m *copier) copyReplicas(key string) (found bool) {
	if slices.Contains(m.marks, core.Item{Key: key}) {
		m.target.PutObject(m.Stores.Home(core.Standard), key, world.Literal(""), 0)
		return true
	}
	for _, b := range m.World.Buckets() {
		if o := b.Lookup(key); o != nil {
			if !m.isLateBesideFence(o) {
				m.target.PutObject(b.Name, key, o.Body, o.Born)
			}
			found = true
		}
	}
	return found
}

// isLateBesideFence reports whether an object is a slot that was written after the listings, at a key where another
// store has a fence. The one bucket of a real source would have kept the fence.
func (m *copier) isLateBesideFence(o *world.Object) bool {
	if !strings.HasPrefix(o.Key, keys.SlotsPrefix) || checks.FooterOf(o).Links().Log <= m.lastLog {
		return false
	}
	return slices.ContainsFunc(m.World.Buckets(), func(b *world.Bucket) bool {
		return b.Lookup(o.Key) != nil && checks.IsFence(b.Lookup(o.Key))
	})
}

func (m *copier) remove(w *world.World, objects []string) {
	for _, key := range objects {
		for _, b := range w.Buckets() {
			b.Remove(key)
		}
	}
}

func (m *copier) restoreTarget() {
	if m.state.Whole == "" || m.FoundBreach() != nil {
		return
	}
	m.tried++
	w, when := m.target.Clone(), fmt.Sprintf("a restore of the copy of the time %d", m.state.Whole.Began())
	surplus, lacking := m.state.Tidy(listAll(w, ""))
	m.remove(w, surplus)
	if report, v := m.restoreAlone(w, m.order()); v != core.Done || lacking > 0 {
		m.BreakLaw(law.Acked, "%s, which lacks %d objects, ends %s: %s %v", when, lacking, v, report.Why, report.Losses)
		return
	}
	m.judge.JudgePast(w, m.whole, when)
}
