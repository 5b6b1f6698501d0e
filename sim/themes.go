package sim

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/faults"
)

// Theme is a feature that a run keeps busy, because chance seldom builds its states. Package clients
// has the requests of each.
//
// Half of the runs have a theme. These runs do not lose their metastore.
//
//   - damaged objects: A settled object is lost or damaged just as a duty or a reader turns to it. The
//     damage grows or goes between checks. Trims make work for the GC.
//   - damaged slots: Lost slots hold their batches for many read graces.
//   - changing stores: Stars are told that other stores answer, with and without a minimum of replicas.
//     A store is retired.
//   - dead stars: A star crashes and loses a slot, and its decommission comes before the settle duty.
//   - late slots: Copies of slots land after their trim.
//   - bursts: One rare request comes up to eight times at once.
//   - busy chains: Besides such bursts, streams are deleted between the rounds of rewrites of their chain. So
//     teardowns wait for the next round, mostly under an erasure delay that is not the default.
//   - deletions: Settled streams are deleted early, so that their objects go while faults still strike.
//   - backlogs: Short batches wait for a late age cap or a paused queue, so that rounds have work.
//
// With the first two, copies of backups are damaged too, and some clusters get format 3 only as the
// faults end. In a fifth of all runs no footer fits into the read of a tail. Most runs aim second
// faults at a machine that has just met a lost object, a damaged one or a retired store. Invariant 9
// requires each of these in a pair with a failing store, a failing metastore and a lost race.
type Theme string

// The themes.
const (
	NoTheme        Theme = ""
	DamagedObjects Theme = "damaged-objects" // settled objects are harmed as a duty turns to them
	DamagedSlots   Theme = "damaged-slots"   // many slots are harmed, in short batches
	ChangingStores Theme = "changing-stores" // stores leave chains, come back, and are retired
	DeadStars      Theme = "dead-stars"      // an operator is the first to settle what a crashed star has left
	LateSlots      Theme = "late-slots"      // copies of slots land after their trim
	Bursts         Theme = "bursts"          // one rare request comes many times at once
	BusyChains     Theme = "busy-chains"     // teardowns wait for rounds of rewrites
	Deletions      Theme = "deletions"       // objects are reaped under faults, with cuts at the crash table
	Backlogs       Theme = "backlogs"        // many batches of several chains wait for their rewrite
)

// themeEffects is how long the faults last if a theme needs several read graces.
const themeEffects = 12000

// drawTheme draws the options that depend on each other, and sets the dials that the theme needs.
func (s *Sim) drawTheme() {
	o, d := &s.Options, &s.Dials
	o.LongFooters = s.choose("long footers", 5) == 0
	o.SecondFaults = s.choose("second faults", 2) == 0
	o.LateCreates = o.Stragglers && s.Plan.Has(faults.Late) && s.choose("late creates", 3) == 0
	o.NoExpiry = o.LateCreates && s.choose("no expiry", 2) == 0
	if s.Restores || o.LosesMetastore && keepsBackups(s.choose) || s.Plan.Quiet() {
		return
	}
	themes := [12]Theme{DamagedObjects, DamagedObjects, DamagedObjects, DamagedSlots, DamagedSlots, ChangingStores, DeadStars, Bursts, Deletions}
	o.Theme = themes[s.choose("theme", len(themes))]
	if o.Theme == NoTheme && s.Plan.Has(faults.Late) && keepsBackups(s.choose) {
		o.Theme = LateSlots
	}
	if o.Theme == NoTheme && s.choose("backlogs", 2) == 0 {
		o.Theme = Backlogs
	}
	hasBusyChains := o.Theme == Bursts && s.choose("busy chains", 2) == 0
	if hasBusyChains && s.choose("shared waits", 4) > 0 { // The others keep their usual clients.
		o.Theme = BusyChains
	}
	o.SecondFaults = o.SecondFaults || o.Theme != NoTheme
	o.ArmsTrims = s.choose("arms trims", 3) == 0
	if o.ArmsTrims { // As in production, an object is seldom worth a GC for its dead bytes alone.
		d.GCDeadPart = 1
	}
	o.Trials = keepsBackups(s.choose) || s.choose("trials", 2) == 0
	hasDamage := o.Theme == DamagedObjects || o.Theme == DamagedSlots
	settlesSoon := hasDamage || o.Theme == LateSlots || o.Theme == Deletions
	if settlesSoon {
		d.Linger, d.AgeCap = [core.Classes]core.Ms{150, 150}, [core.Classes]core.Ms{400, 300}
	}
	if s.Effects == 0 && (settlesSoon || o.Theme == DeadStars || o.Theme == Backlogs || o.Theme == BusyChains) {
		s.Effects = themeEffects
	}
	if hasBusyChains { // Teardowns share rounds of rewrites.
		d.AgeCap, d.SizeTrigger, d.SpreadSlots = [core.Classes]core.Ms{7000, 7000}, 6000, 1
		d.Linger, d.StagedBytes = [core.Classes]core.Ms{2000, 2000}, 20_000
	}
	switch o.Theme {
	case DamagedObjects:
		o.DamagedOutputs, d.GCMinDead = true, 1
		if !o.ArmsTrims {
			d.GCDeadPart = 32
		}
		if s.choose("long parts", 2) == 0 { // Outputs of a few chunks go in one request.
			d.PartMin, d.PartMax, d.OutputCap = 1500, 3000, max(d.OutputCap, 1500)
		}
		d.Confirm, d.TrimBucket = 150, 150
	case DamagedSlots:
		d.SettleBatch = min(d.SettleBatch, 3)
	case LateSlots:
		o.Stragglers, d.LateSweep = true, d.ReadGrace/2
	case ChangingStores:
		o.DamagedOutputs, d.MinReplicas = false, [...]int{0, 2, 3}[s.choose("replicas", 3)]
	case DeadStars:
		o.LongFooters = s.choose("long footers", 2) == 0
		d.AgeCap, d.SizeTrigger = [core.Classes]core.Ms{7000, 7000}, 6000
		d.AbsorbEvery, d.SettleBatch, d.Pipeline = 1200, max(d.SettleBatch, 8), min(d.Pipeline, 2)
	case BusyChains:
		d.PollEvery = min(d.PollEvery, 300) // A teardown begins before a short delay is over.
		d.ErasureDelay = [...]core.Ms{d.GateRetry, 2 * d.GateRetry, 3 * d.GateRetry, 0, longErasureDelay(d)}[s.choose("busy erasure delay", 5)]
		if d.ErasureDelay == 0 { // The age cap ends the wait before a teardown's longest sleep does.
			d.AgeCap = d.Linger
		}
	case Backlogs:
		d.SettleBatch, d.ScanPage, d.SizeTrigger, d.SpreadSlots = 1, 1, 64, 24
		d.AgeCap, d.StagedBytes = [core.Classes]core.Ms{12_000, 12_000}, 1<<20 // Only the number of slots causes a round.
		if s.choose("small cache", 2) == 0 {
			d.SettleBatch, d.ScanPage, d.SizeTrigger = 2, 2, 300
			d.AgeCap, d.StagedBytes = [core.Classes]core.Ms{3000, 2000}, 4000
		}
	case Bursts, Deletions, NoTheme:
	}
}

// aimsAt reports whether an effect is one of the rare writes that the theme is there for.
func (t Theme) aimsAt(e *Effect) bool {
	if t == NoTheme || !e.Op.Mutates() {
		return false
	}
	role := e.Proc.Role(e.Path)
	givesUp := role == "auditor" && int(e.Path.Branch(0)) > keys.Queues
	return role == "unpark" ||
		t == DamagedObjects && (role == keys.GC.String() || givesUp) ||
		t == LateSlots && role == "star" && e.Op.Kind == core.KCreate ||
		t == DeadStars && role == "decommission"
}

// shortenTail leaves only the trailer of a tail, as if the footer were longer than the read.
func (s *Sim) shortenTail(op *core.Op, r *core.Reply) {
	seeksFooter := op.Kind == core.KReadTail && op.Len >= format.TailRead
	if s.Options.LongFooters && seeksFooter && r.Outcome == core.OK && !strings.HasPrefix(op.Key, keys.OwnPrefix) {
		r.Val = r.Val[max(0, len(r.Val)-format.TrailerSize):]
	}
}
