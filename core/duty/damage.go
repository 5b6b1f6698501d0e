package duty

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// damageWatch follows the rows of damage/ (decision 0160). The auditor that holds
// shard 0 reads them every Dials.DamageEvery. It checks those that are new or accepted at once, and
// all of them after plan.BetweenDamageChecks. So a row goes when its object is back, rebuilt or no
// longer needed. Whatever fails is left to the next pass.
type damageWatch struct {
	task
	step     damageStep
	rows     []core.Row   // what is left of the page; immutable
	after    string       // the key with which the next page begins; "": the pass has no more
	checked  core.Version // rows up to this revision were checked
	newest   core.Version // of the rows that this pass has read
	fullPass core.Ms      // when the last pass over all rows began
	paused   bool         // an operator has paused both duties that delete sources, so a rebuild can wait
	job      damageJob
}

type damageStep uint8

const (
	damageWait damageStep = iota
	damageReadRows
	damageReadAuditors
	damageCheckRow
)

// Step never finishes.
func (d *damageWatch) Step(t core.Turn, e *core.Env) {
	for {
		switch core.AtStep(&t, d.step) {
		case damageWait:
			if _, answered := d.call.Await(t, core.Wait(t.Now+e.Dials.DamageEvery)); !answered {
				return
			}
			d.checked, d.step = d.newest, damageReadRows
			if t.Now >= d.fullPass+plan.BetweenDamageChecks(&e.Dials) || t.Now < d.fullPass {
				d.checked, d.fullPass = core.Version{}, t.Now
			}
			d.after, _ = keys.DamageRange()
		case damageReadRows:
			page, v := d.scan(t, func() core.Op {
				_, end := keys.DamageRange()
				return core.Scan(d.after, end, e.Dials.ScanPage)
			})
			if v == core.Working {
				return
			}
			if d.after, d.step = "", damageWait; v == core.Done && len(page.Rows) > 0 {
				d.rows, d.step = page.Rows, damageReadAuditors
				if page.More {
					d.after = page.Rows[len(page.Rows)-1].Key + "\x00"
				}
			}
		case damageReadAuditors:
			page, v := d.scan(t, auditors)
			if v == core.Working {
				return
			}
			if d.step = damageCheckRow; v != core.Done || !HoldsFirstShard(page.Rows, e.Process) {
				d.rows, d.step = nil, damageWait
				continue
			}
			d.paused = isPaused(page.Rows, keys.TrimCheck) && isPaused(page.Rows, keys.Reap)
		case damageCheckRow:
			if len(d.rows) == 0 {
				if d.rows, d.step = nil, damageWait; d.after != "" {
					d.step = damageReadRows
				}
				continue
			}
			row := d.rows[0]
			records, _ := format.DecodeDamagedRecords(row.Val)
			if (row.Rev > d.checked.Rev || records.Accepted) && !d.job.Step(t, e, row, d.paused) {
				return
			}
			d.newest.Rev = max(d.newest.Rev, row.Rev)
			d.rows, d.job = d.rows[1:], damageJob{}
		}
	}
}

// damageJob works on one row of damage/.
type damageJob struct {
	task
	step     damageJobStep
	records  RecordCheck
	copies   CopyCheck
	giveUp   giveUp
	rebuild  rebuild
	hold     format.Hold // after a rebuild has failed
	repaired repairedJob
	object   string   // that is damaged
	marker   core.Row // of its batch, if it is a slot
}

type damageJobStep uint8

const (
	damageJobBegin damageJobStep = iota
	damageJobCheckRecords
	damageJobGiveUp
	damageJobAskFloor
	damageJobDropRow
	damageJobCheckCopies
	damageJobFindBatch
	damageJobRipenBatch
	damageJobRebuild
	damageJobCountTry
)

// Step reports whether the job has ended. During a pause it rebuilds only what it would otherwise give up.
func (j *damageJob) Step(t core.Turn, e *core.Env, row core.Row, paused bool) bool {
	if stream, _, err := keys.ParseRepaired(row.Key); err == nil {
		return j.repaired.Step(t, e, stream, row)
	}
	stream, first, notRecords := keys.ParseDamagedRecords(row.Key)
	for {
		switch core.AtStep(&t, j.step) {
		case damageJobBegin:
			j.object, _ = keys.ParseDamagedCopies(row.Key)
			switch {
			case notRecords == nil:
				j.step = damageJobCheckRecords
			case j.object == "": // nova verify reports such a row.
				return true
			case strings.HasPrefix(j.object, keys.OwnPrefix):
				j.step = damageJobAskFloor
			default:
				j.step = damageJobCheckCopies
			}
		case damageJobCheckRecords:
			if v := j.records.Step(t, e, Suspect{Stream: stream, Record: first, Known: true}); v != core.Done || !j.records.Recorded {
				return v != core.Working
			}
			j.object, j.step = j.records.Found.Object, damageJobFindBatch
			if j.records.Found.Accepted {
				j.step = damageJobGiveUp
			}
			if !j.records.Place.InSlot() && (!paused || j.step == damageJobGiveUp) {
				j.step = damageJobRebuild
			}
		case damageJobRebuild:
			v := j.rebuild.Step(t, e, stream, &j.records)
			if v == core.Working || v == core.Done {
				return v == core.Done
			}
			found := &j.records.Found
			j.hold = plan.AfterFailedRebuild(&e.Dials, found.Hold, t.Now)
			j.hold.Released = j.hold.Released || j.rebuild.Sourceless
			j.rebuild, j.step = rebuild{}, damageJobCountTry
			if found.Accepted && (v == core.Broken || found.Hold.Released) {
				j.step = damageJobGiveUp
			}
		case damageJobCountTry:
			next, at := j.records.Found, j.records.row.Version
			if next.Hold == j.hold {
				return true
			}
			next.Hold = j.hold
			return j.do(t, func() core.Op { return core.Txn(core.If(at), core.Put(at.Key, next.Encode())) }) != core.Working
		case damageJobGiveUp:
			return j.giveUp.Step(t, e, stream, &j.records)
		case damageJobAskFloor: // No restore needs the object once both backups are newer than the finding.
			covered, answered := protocol.BackedUp(&j.call, t, e, row.Version)
			if !answered {
				return false
			}
			if j.step = damageJobCheckCopies; covered {
				j.step = damageJobDropRow
			}
		case damageJobDropRow:
			return j.do(t, func() core.Op { return core.Txn(core.If(row.Version), core.Del(row.Key)) }) != core.Working
		case damageJobCheckCopies: // A row that does not decode names no stores, and goes.
			was, _ := format.DecodeDamagedCopies(row.Val)
			if v := j.copies.Step(t, e, j.object, was.Stores, false); v != core.Done || !j.copies.Recorded {
				return v != core.Working
			}
			j.step = damageJobFindBatch
		case damageJobFindBatch: // A damaged slot is rewritten now: its other records are at risk too.
			marker, v := j.findBatch(t, e, j.object)
			if v != core.Done {
				return v != core.Working
			}
			j.marker, j.step = marker, damageJobRipenBatch
		case damageJobRipenBatch:
			return ripen(&j.call, t, j.marker)
		}
	}
}

// AcceptDamage is the transaction by which a person accepts that the records of a row of
// damage/records are lost. An auditor checks them once more before it gives them up.
func AcceptDamage(row core.Version, damage format.DamagedRecords) core.Op {
	damage.Accepted = true
	return core.Txn(core.If(row), core.Put(row.Key, damage.Encode()))
}
