package story

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core"
	"nova/internal/failures"
	"nova/sim"
)

// Bounds of the reads that the story of a trial lists, and of the rows of each.
const mostTrialReads, mostRowsOfARead = 10, 3

// lastMachineReads returns the reads of a trial's last machine, whose result was judged.
func lastMachineReads(trial []*sim.Event) []*sim.Event {
	last := trial[len(trial)-1].Proc
	return slices.DeleteFunc(slices.Clone(trial), func(e *sim.Event) bool { return e.Proc != last || !isRead(e) })
}

// brings reports whether a read has asked for an object or a row, or has found it in a scan.
func brings(read *sim.Event, key string) bool {
	return read.Op.Key == key || slices.ContainsFunc(read.Reply.Rows, func(r core.Row) bool { return r.Key == key })
}

// withoutUnreadHarm returns the part of a trial's message that names its subjects. In brackets, the message lists all
// the harm that the trial has done. Of that, only what the last machine has read can explain its result.
func withoutUnreadHarm(what string, trial []*sim.Event) string {
	named, reads := failures.WithoutBrackets(what), lastMachineReads(trial)
	for _, key := range keyPattern.FindAllString(what, -1) {
		key = bareKey(key)
		if slices.ContainsFunc(reads, func(e *sim.Event) bool { return brings(e, key) }) {
			named += " " + key
		}
	}
	return named
}

// trialReadLines list the reads on which the wrong result of a trial rests, with what they have brought. If there are
// many, those that have failed or concern a subject come before the last ones.
func (s *Story) trialReadLines() []string {
	if s.lead.finding != byTrial {
		return nil
	}
	all := lastMachineReads(s.lead.effects)
	if len(all) == 0 {
		return nil
	}
	rank := func(e *sim.Event) int {
		matters := slices.ContainsFunc(s.Subjects, func(t Subject) bool { return brings(e, t.Key) || t.ReadMatters(e.Op) })
		if matters || (e.Reply.Outcome != core.OK && e.Reply.Outcome != core.Absent) {
			return 1
		}
		return 0
	}
	ranked := slices.Clone(all)
	slices.SortStableFunc(ranked, func(a, b *sim.Event) int { return cmp.Compare(rank(a), rank(b)) })
	shown := ranked[max(0, len(ranked)-mostTrialReads):]
	lines := []string{fmt.Sprintf("the reads of %s%s:", all[0].Proc, when(len(shown) < len(all), ", %d of %d", len(shown), len(all)))}
	for _, e := range all {
		if !slices.Contains(shown, e) {
			continue
		}
		exchange := ExchangeLines(e.Op, e.Reply)
		if rows := len(exchange) - 1; rows > mostRowsOfARead+1 {
			exchange = append(exchange[:1+mostRowsOfARead], fmt.Sprintf("  and %d more", rows-mostRowsOfARead))
		}
		for _, line := range exchange {
			lines = append(lines, "  "+clip(line, 240))
		}
	}
	return lines
}
