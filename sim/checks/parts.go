package checks

import (
	"nova/core"
	"nova/core/law"
	"nova/sim"
)

// partTries is how often a rewrite sends a part that gets no definite answer.
const partTries = 3

// uploads follows the multipart uploads whose parts are being sent, by the place of their rewrite. Giving
// one up early wastes all its parts, and trying for ever holds the job.
type uploads map[place]*upload

type upload struct {
	unknowns map[int32]int      // by part: tries without a definite answer
	mayFail  map[core.Path]bool // the lanes whose last reply may be a reason to give up
}

// ofLane returns the upload for which an effect's lane sends parts, or nil.
func (u uploads) ofLane(e *sim.Effect) *upload {
	var rewrite core.Path
	for i := range e.Path.Len() - 1 {
		rewrite = rewrite.Then(e.Path.Branch(i))
	}
	return u[place{e.Proc, rewrite}]
}

func (u uploads) sent(s *sim.Sim, e *sim.Effect) {
	switch at := (place{e.Proc, e.Path}); e.Op.Kind {
	case core.KCreateUpload:
		u[at] = &upload{map[int32]int{}, map[core.Path]bool{}}
	case core.KUploadPart, core.KCopyPart:
		if up := u.ofLane(e); up != nil {
			delete(up.mayFail, e.Path)
			if up.unknowns[e.Op.Num] >= partTries {
				s.BreakLaw(law.Drains, "%s sends part %d of %s again after %d tries without an answer", e.Proc.Name, e.Op.Num, e.Op.Key, partTries)
			}
		}
	case core.KAbort:
		if up := u[at]; up != nil && len(up.unknowns) > 0 && len(up.mayFail) == 0 {
			s.BreakLaw(law.Drains, "%s aborts the upload of %s, although it could have sent the failed parts again", e.Proc.Name, e.Op.Key)
		}
		delete(u, at)
	default:
	}
}

func (u uploads) replied(e *sim.Effect, r *core.Reply) {
	isPart := e.Op.Kind == core.KUploadPart || e.Op.Kind == core.KCopyPart
	if !isPart && e.Op.Kind != core.KGet {
		return
	}
	switch up := u.ofLane(e); {
	case up == nil:
	case isPart && r.Outcome == core.OK:
		delete(up.unknowns, e.Op.Num)
	case isPart && r.Outcome == core.Unknown:
		up.unknowns[e.Op.Num]++
		if up.unknowns[e.Op.Num] == partTries {
			up.mayFail[e.Path] = true
		}
	default: // A definite failure, or a read of the intent, which may be another's by now.
		up.mayFail[e.Path] = true
	}
}
