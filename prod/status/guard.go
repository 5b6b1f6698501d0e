package status

import (
	"context"
	"fmt"
	"slices"

	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/admin"
	"nova/prod/auditlog"
)

// Works reads how the duties of every auditor fare, and adds the name of its stream to each objection.
func (o *Overview) Works(ctx context.Context) ([]auditlog.Work, error) {
	works, err := auditlog.Works(ctx, o.Meta)
	for _, w := range works {
		for i := range w.Objections.First {
			x := &w.Objections.First[i]
			if stream := admin.StreamIn(ctx, o.Metadata, x.Text); stream != "" {
				x.Text += ". The stream is " + stream
			}
		}
	}
	return works, err
}

// judgeObjections reports the jobs of a running auditor to which its guard keeps objecting.
func (s *Status) judgeObjections(w *auditlog.Work) {
	s.Reasons = append(s.Reasons, objectionsOf(w, s.spell)...)
}

// objectionsOf has a line for each kind of objection.
func objectionsOf(w *auditlog.Work, spell remedy.Speller) (lines []string) {
	all := &w.Objections
	effect := "The mutation was sent, because of --guard=report: run " + spell.Command("nova verify")
	if all.Refused {
		effect = "It is refused and retried, so nothing is lost"
	}
	unnamed := all.Jobs
	for _, o := range all.First {
		text, file := o.Text, "No incident file is written yet"
		if o.Alike > 0 {
			text += ". The same rule is broken by " + human.Count(o.Alike, "more job") + " of this queue"
		}
		if o.Incident != "" {
			file = spell.Command("nova incident get") + " " + remedy.Argument(o.Incident) + " saves the evidence"
		}
		lines = append(lines, fmt.Sprintf("the guard of auditor %s objects to the %s. %s. %s", w.Process, text, effect, file))
		unnamed -= 1 + o.Alike
	}
	if unnamed > 0 {
		lines = append(lines, fmt.Sprintf("the guard of auditor %s objects to %s", w.Process, human.Count(unnamed, "other job")))
	}
	return lines
}

// tellObjections adds the objections of all running auditors, since any may hold up the work that an
// explanation announces.
func (o *Overview) tellObjections(ctx context.Context, e *Explanation) error {
	works, err := o.Works(ctx)
	works = slices.DeleteFunc(works, func(w auditlog.Work) bool { return w.Objections.Jobs == 0 })
	if err != nil || len(works) == 0 {
		return err
	}
	_, running, err := o.nodes(ctx)
	for _, w := range works {
		if slices.ContainsFunc(running, func(a Auditor) bool { return a.Name == w.Process }) {
			for _, line := range objectionsOf(&w, o.Spell) {
				e.tell(0, "work may be held up: %s", line)
			}
		}
	}
	return err
}
