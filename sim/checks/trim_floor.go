package checks

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// trimFloors holds that a range of slots waits for the backups exactly once:
//
//   - Its first slots are deleted only under a floor that covers the cursors.
//   - A trim-check that goes on with it asks for no floor. Each interruption would cost an undo window.
type trimFloors struct {
	sim  *sim.Sim
	rest map[chainRange]bool // what was left of a range after a page
	jobs map[trimJob]trimWait
}

type chainRange struct {
	cursors string // their key
	slots   format.TrimRange
}

type trimJob struct {
	proc *sim.Proc
	lane core.Branch
}

// trimWait is a job between its read of the cursors and its first delete.
type trimWait struct {
	uncovered int64 // the revision of the cursors, until the job hears of a floor above it
	goesOn    bool
}

func observeTrims(s *sim.Sim, j *Judge) {
	f := &trimFloors{sim: s, rest: map[chainRange]bool{}, jobs: map[trimJob]trimWait{}}
	j.Observe(Observer{Sent: f.sent, Replied: f.replied, Changed: f.changed})
}

func (f *trimFloors) jobOf(e *sim.Effect) (trimJob, bool) {
	if !f.sim.Dials.KeepsBackups() || e.Path.Len() < 2 || e.Proc.Role(e.Path) != keys.TrimCheck.String() {
		return trimJob{}, false
	}
	return trimJob{e.Proc, e.Path.Branch(1)}, true
}

func (f *trimFloors) sent(e *sim.Effect) {
	if job, ok := f.jobOf(e); ok && e.Op.Kind == core.KDelete {
		if f.jobs[job].uncovered > 0 {
			f.sim.BreakLaw(law.Bytes, "%s deletes %s, and a backup may still name it", e.Proc.Name, e.Op.Key)
		}
		delete(f.jobs, job)
	}
}

func (f *trimFloors) replied(e *sim.Effect, r *core.Reply) {
	job, ok := f.jobOf(e)
	switch op := &e.Op; {
	case !ok || r.Outcome != core.OK:
	case op.Kind == core.KGet && strings.HasSuffix(op.Key, keys.PartTrim):
		cursors, _ := format.DecodeChainTrim(r.Val) // A damaged answer ends the job.
		next := cursors.Range()
		if next.Trimmed == next.Rewritten {
			next = cursors.Ahead
		}
		f.jobs[job] = trimWait{uncovered: r.Row(op.Key).Rev}
		if f.rest[chainRange{op.Key, next}] {
			f.jobs[job] = trimWait{goesOn: true}
		}
	case op.Kind == core.KTake && op.Key == core.FloorQueue:
		if f.jobs[job].goesOn {
			f.sim.BreakLaw(law.Drains, "%s waits for the backups again, to go on with slots that are partly deleted", e.Proc.Name)
		}
		if floor, _ := core.DecodeFloor(r.Val); floor.Rev >= f.jobs[job].uncovered {
			delete(f.jobs, job)
		}
	}
}

func (f *trimFloors) changed(cs []world.Change) {
	for i := range cs {
		if c := &cs[i]; c.Kind == world.RowPut && strings.HasSuffix(c.Key, keys.PartTrim) {
			was, _ := format.DecodeChainTrim(c.Was) // A new or damaged row has no range.
			is, _ := format.DecodeChainTrim(c.Val)
			f.notePage(c.Key, was.Range(), is.Range())
			f.notePage(c.Key, was.Ahead, is.Ahead)
		}
	}
}

func (f *trimFloors) notePage(key string, was, is format.TrimRange) {
	if was.Trimmed < is.Trimmed && is.Trimmed < is.Rewritten && is.Rewritten == was.Rewritten {
		f.rest[chainRange{key, is}] = true
	}
}
