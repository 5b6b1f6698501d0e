package overview

import (
	"fmt"

	"nova/internal/human"
	"nova/prod/daemon"
)

// judgeObjections reports the jobs of a running auditor to which its guard keeps objecting.
func (s *Status) judgeObjections(w *daemon.Work) {
	all := &w.Objections
	effect := "The mutation was sent, because of --guard=report: run nova verify"
	if all.Refused {
		effect = "It is refused and retried, so nothing is lost"
	}
	for _, o := range all.First {
		file := "No incident file is written yet"
		if o.Incident != "" {
			file = "nova incident get " + o.Incident + " saves the evidence"
		}
		s.Reasons = append(s.Reasons, fmt.Sprintf("the guard of auditor %s objects to the %s. %s. %s", w.Process, o.Text, effect, file))
	}
	if more := all.Jobs - len(all.First); more > 0 {
		s.Reasons = append(s.Reasons, fmt.Sprintf("the guard of auditor %s objects to %s", w.Process, human.Count(more, "other job")))
	}
}
