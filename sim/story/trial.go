package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/internal/human"
	"nova/sim"
)

// Bounds of the reads that the story of a trial lists, and of the rows of each.
const mostTrialReads, mostRowsOfARead = 16, 3

// brings reports whether an event is a read that has asked for an object or a row, or has found it in a scan.
func brings(e *sim.Event, key string) bool {
	return isRead(e) && (e.Op.Key == key || slices.ContainsFunc(e.Reply.Rows, func(r core.Row) bool { return r.Key == key }))
}

// subjectsText returns the part of a trial's message that names its subjects. The message ends with all the faults
// that the trial has injected, in parentheses. Their keys are subjects only if the wrong result names none, and if
// the last machine has read them.
func subjectsText(what string, trial []*sim.Event) string {
	result, injected := cutLastParentheses(what)
	if keyPattern.MatchString(result) {
		return result
	}
	last := trial[len(trial)-1].Proc
	for _, key := range keyPattern.FindAllString(injected, -1) {
		key = bareKey(key)
		if slices.ContainsFunc(trial, func(e *sim.Event) bool { return e.Proc == last && brings(e, key) }) {
			result += " " + key
		}
	}
	return result
}

// cutLastParentheses splits a text before the parentheses with which it ends, if any. A range such as "[3, 7)" may be in them.
func cutLastParentheses(text string) (before, last string) {
	for i, depth := len(text)-1, 0; i >= 0 && strings.HasSuffix(text, ")"); i-- {
		switch text[i] {
		case ')', ']':
			depth++
		case '(', '[':
			depth--
		}
		if depth == 0 {
			return text[:i], text[i:]
		}
	}
	return text, ""
}

// trialReadLines list the reads on which the wrong result of a trial rests, with what they have brought. A trial may
// compare the results of several machines. Of equal reads it takes the last. If many remain, it prefers those that
// have failed or concern a subject, and then the last ones.
func (s *Story) trialReadLines() []string {
	if s.lead.finding != byTrial {
		return nil
	}
	var reads []*sim.Event // the last first
	seen := map[string]bool{}
	for _, e := range slices.Backward(s.lead.effects) {
		if !isRead(e) {
			continue
		}
		if text := strings.Join(ExchangeLines(e.Op, e.Reply), "\n"); !seen[text] {
			reads, seen[text] = append(reads, e), true
		}
	}
	if reads == nil {
		return nil
	}
	slices.SortStableFunc(reads, func(a, b *sim.Event) int { return cmp.Compare(s.rankOfRead(b), s.rankOfRead(a)) })
	shown := reads[:min(len(reads), mostTrialReads)]
	lines := []string{fmt.Sprintf("the reads on the copy of the cluster%s:", when(len(shown) < len(reads), ", %d of %d", len(shown), len(reads)))}
	for _, e := range s.lead.effects {
		if !slices.Contains(shown, e) {
			continue
		}
		exchange := ExchangeLines(e.Op, e.Reply)
		if rows := len(exchange) - 1; rows > mostRowsOfARead+1 {
			exchange = append(exchange[:1+mostRowsOfARead], fmt.Sprintf("  and %d more", rows-mostRowsOfARead))
		}
		for _, line := range exchange {
			lines = append(lines, fmt.Sprintf("  %s  %s", e.Proc, clip(human.EscapeLine(line), 240)))
		}
	}
	return lines
}

// rankOfRead is 1 for a read that has failed or concerns a subject, and else 0.
func (s *Story) rankOfRead(e *sim.Event) int {
	failed := e.Reply.Outcome != core.OK && e.Reply.Outcome != core.Absent
	if failed || slices.ContainsFunc(s.Subjects, func(t Subject) bool { return brings(e, t.Key) || t.ReadMatters(e.Op) }) {
		return 1
	}
	return 0
}
