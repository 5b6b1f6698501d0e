package story

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/sim"
)

// The steps of an auditor's job around those of its duty.
const (
	stepBeginJob = "duty.jobReadMarker"
	stepRunDuty  = "duty.jobRunDuty"
	stepPostpone = "duty.jobMoveAway" // postpones or parks the marker of a duty that has given up
)

const noReason = "no request has failed, and the step gives no reason with Turn.Explain"

// failureWords say how an effect has failed.
var failureWords = map[core.Outcome]string{
	core.Exists:     "has found the key taken",
	core.Conflict:   "has lost a race, because a row that it compares has changed",
	core.OutOfRange: "begins beyond the end of the object",
	core.Refused:    "was refused",
	core.NoSpace:    "has found the metastore full",
	core.Damaged:    "has brought damaged bytes",
	core.Unknown:    "has got no definite answer",
}

// explainGivingUp says why each job that postpones its marker in the story has given up.
func (s *Story) explainGivingUp(all []*sim.Event) {
	if i := slices.Index(all, s.lead.last); i >= 0 {
		s.lead.gaveUp = givingUpWords(all[:i+1])
	}
	for i := range s.Events {
		e := &s.Events[i]
		if words := givingUpWords(all[:e.index+1]); words != "" && words != s.lead.gaveUp {
			e.Why += when(e.Why != "", "; ") + words
		}
	}
}

// givingUpWords says where and why a job has given up, if the last event postpones its marker. Else it returns "".
func givingUpWords(all []*sim.Event) string {
	postponement := all[len(all)-1]
	if postponement.Step != stepPostpone {
		return ""
	}
	j := jobOf(postponement)
	turns := j.turnsBefore(all)
	step, why := j.lastCause(turns)
	if step == "" || step == stepRunDuty {
		step = stepBeforePostponing(turns)
	}
	return "the job gave up" + when(step != "", " in %s", step) + ": " + why
}

// turnsBefore returns the turns that a job has taken for its marker until it sent the last event's effect, the latest first.
func (j *job) turnsBefore(all []*sim.Event) (turns []*sim.Event) {
	sentLine := all[len(all)-1].SentLine
	for _, e := range slices.Backward(all[:len(all)-1]) {
		isLater := sentLine > 0 && e.Line > sentLine
		if isLater || e.Passed == nil || !j.has(e) {
			continue
		}
		turns = append(turns, e)
		if slices.Contains(e.Passed, stepBeginJob) {
			break
		}
	}
	return turns
}

// lastCause returns the last reason that the job has given, with its step, or the last failure of its effects,
// whichever came later. An absent object is often expected, so it counts only if there is neither.
func (j *job) lastCause(turns []*sim.Event) (step, why string) {
	absence := ""
	for _, e := range turns {
		for _, r := range slices.Backward(e.Reasons) {
			if r.Text != "" && isSameWork(r.Path, j.path) {
				return r.Step, ShortKey(r.Text)
			}
		}
		switch outcome := e.Reply.Outcome; {
		case slices.Contains(e.Passed, stepBeginJob): // The reply came before the duty began.
		case failureWords[outcome] != "":
			return "", "its " + effectName(e) + " " + failureWords[outcome] + when(outcome == core.Refused && e.Reply.Val != "", ": %s", e.Reply.Val)
		case outcome == core.Absent && e.Op.IsStore():
			absence = cmp.Or(absence, "its "+effectName(e)+" has found nothing")
		}
	}
	return "", cmp.Or(absence, noReason)
}

// stepBeforePostponing returns the last step of the duty, or "".
func stepBeforePostponing(turns []*sim.Event) string {
	for _, e := range turns {
		for i, step := range slices.Backward(e.Passed) {
			if step == stepPostpone && i > 0 {
				return e.Passed[i-1]
			}
		}
	}
	return ""
}
