package sim

import (
	"cmp"

	"nova/core"
	"nova/core/plan"
	"nova/internal/shipped"
)

// DrawDials draws the dials of a run. Times are seconds instead of minutes and hours, parts have a
// hundred bytes, and pages a few rows. So every run has what is rare in production: a second page,
// a second part, a full row. The dials pass core.Dials.Check. New turns more extensions on.
func DrawDials(t *Tape) core.Dials {
	d := core.SpecDials()
	d.ReadGrace, d.PlanTTL, d.FooterLife = 2400, 1200, 1050
	d.RequestLife, d.Admission, d.Service, d.Skew = 1100, 500, 300, 150
	d.Confirm = core.Ms(t.Between(2, 4)) * 75
	d.OrphanGrace = 1150 + core.Ms(t.Between(0, 3))*350
	d.Linger = [core.Classes]core.Ms{400, 300}
	d.AgeCap = [core.Classes]core.Ms{core.Ms(t.Between(3, 14)) * 500, core.Ms(t.Between(2, 4)) * 500}
	d.SizeTrigger = int64(t.Between(1, 8)) * 150
	d.PartMin, d.PartMax, d.PartCount, d.PartWidth = 120, 500, 40, t.Between(1, 3)
	d.OutputCap = int64(t.Between(2, 40)) * 150
	d.OutputChunks = t.Between(1, 20) * 8
	if t.Chance(1, 2) { // Slots are rewritten at once, into few large objects that tail-fills replace again and again.
		d.Linger, d.AgeCap = [core.Classes]core.Ms{150, 150}, [core.Classes]core.Ms{400, 300}
		d.OutputCap, d.OutputChunks = 6000, 200
	}
	d.MarkersPerEra = t.Between(1, 4)
	d.MemberWidth = t.Between(1, 4)
	d.MemberPlan = [...]int{32, 2, 4, 2}[t.Choose(4)]
	d.WarmSet, d.JobDeadline = int64(t.Between(1, 8))*1000, 1500
	d.ProbeWidth, d.GCMinDead, d.GCDeadPart = t.Between(1, 6), int64(1)<<t.Choose(5), int64(4)<<t.Choose(4)
	d.ReapBucket, d.DeleteBatch = 150, t.Between(1, 4)
	d.GateRetry, d.Quiesce = 400, 700
	d.TeardownGroup, d.TeardownWidth = 4, t.Between(1, 3)
	d.LiveHeadProbe = core.Ms(t.Between(1, 4)) * 200
	d.SettleBatch, d.StreamsPerTxn = t.Between(1, 5), t.Between(1, 3)
	d.SpansPerRow, d.EntriesPerRow, d.FootersAbreast = t.Between(1, 5), t.Between(1, 4), t.Between(1, 4)
	d.Pipeline, d.AbsorbEvery, d.SessionTTL = t.Between(1, 4), core.Ms(t.Between(1, 6))*50, core.Ms(t.Between(2, 4))*75
	d.Shards, d.DrainWidth, d.ScanPage = t.Between(1, 2), t.Between(1, 4), t.Between(1, 5)
	d.PollEvery, d.BackoffFirst, d.BackoffMax = core.Ms(t.Between(2, 6))*150, 100, 1500
	if d.ScanPage >= 4 { // Outputs of a chunk or two are shorter than a part, and go in one request.
		d.PartMin = d.PartMax / 2
	}
	d.ParkAfter = 3
	if t.Chance(1, 3) {
		drawExtremes(t, &d)
	}
	drawExtensions(t, &d)
	return d
}

// drawExtensions draws the thresholds that extend the specification.
func drawExtensions(t *Tape, d *core.Dials) {
	d.StagedBytes = [...]int64{0, 0, 1500, 6000}[t.Choose(4)]
	d.SpreadSlots = [...]int{512, 24, 3, 12}[t.Choose(4)]
	d.DenseStreams = [...]int{4, 1, 2, 3}[t.Choose(4)]
	d.TailFillFloor = [...]int64{6000, 3000, 200, 1500}[t.Choose(4)]
	d.TrimBucket = [...]core.Ms{300, 150, 600, 1200}[t.Choose(4)]
	d.KeptStreams, d.SlotsAhead, d.GCEvery = 0, 1, 1500
	d.AbsorbAtMost, d.BacklogSlots = d.AbsorbEvery, max(d.SettleBatch, 2) // No batch is long.
}

// likeProduction holds for half of the seeds. Their runs have every extension on.
func likeProduction(choose chooser) bool { return choose("like production", 2) == 0 }

// enableExtensions turns on what every run has, and what the seed chooses.
func enableExtensions(choose chooser, d *core.Dials) {
	d.DamageEvery = d.PollEvery
	d.LateSweep, d.LateRows = 2*d.ReadGrace, [...]int{1, 2, 8192, 8192}[choose("LateRows", 4)]
	d.KeepDropped = 2 * d.RequestLife
	d.GCEvery = [...]core.Ms{400, 1500, 4000}[choose("GCEvery", 3)]
	d.StreamIdle = [...]core.Ms{100, 3000}[choose("StreamIdle", 2)]
	if d.PollEvery <= 450 && choose("seldom probes", 2) == 0 { // As in production, auditors find a dead star before its marker does.
		d.LiveHeadProbe = 3000
	}

	all := likeProduction(choose)
	if all || choose("reads ahead", 2) == 0 {
		d.SlotsAhead = [...]int{2, 8}[choose("SlotsAhead", 2)]
	}
	if all && choose("seldom absorbs", 12) == 0 { // As in production: timers of several ticks, and batches beyond the specification's.
		d.AbsorbEvery, d.SettleBatch, d.ScanPage = 2000, 48, max(d.ScanPage, 3)
	}
	if all || choose("long batches", 4) == 0 {
		d.AbsorbRate = [...]int{3, 10}[choose("AbsorbRate", 2)]
		d.AbsorbAtMost = 2*d.AbsorbEvery + 300
		d.ManySlots = 2 + choose("ManySlots", 2)
		d.BacklogSlots, d.BacklogBytes = 4*(d.SettleBatch+d.ManySlots), 4*d.WarmSet
	}
	if all {
		d.KeptStreams = [...]int{1, 1, 1, 4}[choose("KeptStreams", 4)]
		d.StagedBytes = cmp.Or(d.StagedBytes, 20_000)
		d.SpreadSlots = min(d.SpreadSlots, 24)
		d.BusyBytes, d.LocalSpread = d.StagedBytes/int64(2+choose("BusyBytes", 6)), [...]int{1, 1, 1, d.SpreadSlots}[choose("LocalSpread", 4)]
	}
}

// drawProductionDials gives one run in thirty the dials of nova serve, with the run's few shards. The
// graces last for hours, and polls would fill them. So such a run ends with its faults, and is a test of stars.
func (s *Sim) drawProductionDials() bool {
	if !likeProduction(s.choose) || s.Restores || s.NoBackups || s.choose("production dials", 15) > 0 {
		return false
	}
	d := shipped.Running()
	d.StagedBytes, d.BusyBytes, d.LocalSpread, d.Shards = 1<<30, 1<<27, d.SpreadSlots, s.Dials.Shards
	s.Dials, s.Options.ProductionDials, s.Options.LosesMetastore = d, true, false
	return true
}

// drawErasureDelay gives a quarter of the runs that are not like production another --erasure-delay: the shortest that
// the flag allows, or one that a teardown must wait in several steps.
func (s *Sim) drawErasureDelay() {
	if d := &s.Dials; !likeProduction(s.choose) {
		d.ErasureDelay = [8]core.Ms{d.GateRetry, longErasureDelay(d)}[s.choose("erasure delay", 8)]
	}
}

func longErasureDelay(d *core.Dials) core.Ms { return 5 * plan.BetweenRounds(d) / 2 }

// Space returns how full the metastore is. The quota follows from the dials, which a record has,
// in the proportion of production's defaults. Only the fault NoSpace refuses puts.
func (s *Sim) Space() core.Space {
	return core.Space{InUse: s.World.Meta.InUse(), Quota: 16 * s.Dials.StagedBytes, MostRows: s.Options.MostRows}
}

// drawExtremes sets each width, page and batch to 1, or to the specification's. Only with such
// dials is a transaction ever full, or does a page hold all rows.
func drawExtremes(t *Tape, d *core.Dials) {
	spec := core.SpecDials()
	end := func(dial *int, most int) {
		if *dial = 1; t.Choose(2) == 1 {
			*dial = most
		}
	}
	end(&d.SpansPerRow, spec.SpansPerRow)
	end(&d.EntriesPerRow, core.MaxEntriesPerRow)
	end(&d.ScanPage, spec.ScanPage)
	end(&d.SettleBatch, spec.SettleBatch)
	end(&d.StreamsPerTxn, spec.StreamsPerTxn)
	end(&d.DeleteBatch, spec.DeleteBatch)
	end(&d.DrainWidth, spec.DrainWidth)
	end(&d.TeardownGroup, spec.TeardownGroup)
	end(&d.TeardownWidth, spec.TeardownWidth)
	end(&d.FootersAbreast, spec.FootersAbreast)
	end(&d.ProbeWidth, spec.ProbeWidth)
	end(&d.MemberWidth, spec.MemberWidth)
	end(&d.MemberPlan, spec.MemberPlan)
	end(&d.PartWidth, spec.PartWidth)
	end(&d.Pipeline, 8)
	end(&d.OutputChunks, spec.OutputChunks)
	d.OutputChunks = max(d.OutputChunks, 8)                      // With an object for each chunk the backlog would never end.
	if d.SpansPerRow == 1 && d.SettleBatch == spec.SettleBatch { // Such runs have hundreds of refs: read one by one, no backup would end in time.
		d.ScanPage = max(d.ScanPage, 3)
	}
}
