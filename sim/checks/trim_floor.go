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
//   - The cursors say that its deletion has begun exactly when a page has left a rest.
//   - A trim-check that goes on with it asks for no floor. Each interruption would cost an undo window.
type trimFloors struct {
	sim  *sim.Sim
	jobs map[trimJob]trimWait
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
	f := &trimFloors{sim: s, jobs: map[trimJob]trimWait{}}
	j.Observe(Observer{Sent: f.sent, Replied: f.replied, Changed: f.changed})
}

func (f *trimFloors) jobOf(e *sim.Effect) (trimJob, bool) {
	if e == nil || !f.sim.Dials.KeepsBackups() || e.Path.Len() < 2 || e.Proc.Role(e.Path) != keys.TrimCheck.String() {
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
		if hasBegun(next) {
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
	job, ok := f.jobOf(f.sim.LandingEffect())
	for i := 0; ok && i < len(cs); i++ {
		if c := &cs[i]; c.Kind == world.RowPut && strings.HasSuffix(c.Key, keys.PartTrim) {
			was, _ := format.DecodeChainTrim(c.Was) // The job has decoded the one, and encoded the other.
			is, _ := format.DecodeChainTrim(c.Val)
			f.judgeWrite(job, c.Key, was.Range(), is.Range())
			f.judgeWrite(job, c.Key, was.Ahead, is.Ahead)
		}
	}
}

func (f *trimFloors) judgeWrite(job trimJob, key string, was, is format.TrimRange) {
	switch isPage := was.Trimmed < is.Trimmed && is.Rewritten == was.Rewritten; {
	case is != was && !isPage && hasBegun(is):
		f.sim.BreakLaw(law.Bytes, "%s frees slots from their wait in %s, and has deleted none of them", job.proc.Name, key)
	case isPage && is.Trimmed < is.Rewritten && !hasBegun(is):
		f.sim.BreakLaw(law.Drains, "%s does not record in %s that the deletion has begun", job.proc.Name, key)
	}
}

func hasBegun(r format.TrimRange) bool {
	return r.Trimmed < r.Rewritten && r.RewrittenAt == format.DeletionBegun
}
