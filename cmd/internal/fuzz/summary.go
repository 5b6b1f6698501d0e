package fuzz

import (
	"fmt"
	"strings"

	"nova/internal/human"
	"nova/sim/story"
)

// These keep a summary within about 24 lines.
const failuresPerScreen, stepsPerScreen = 6, 12

// summary gives the verdict, and what this invocation has tested or the command that repeats each of the first failures.
// It lists so many failures, and so many steps, at most.
func (s *search) summary(most, steps int) string {
	var b strings.Builder
	d := s.dir
	verdict := "PASS: no failure."
	if len(d.Failures) > 0 {
		verdict = fmt.Sprintf("FAIL: %s.", human.Count(len(d.Failures), "distinct failure"))
	}
	fmt.Fprintf(&b, "%s Ran %s in %s", verdict, s.finished, s.elapsed())
	if d.Finished != s.finished {
		fmt.Fprintf(&b, "; %s in all", d.Finished)
	}
	b.WriteString(".\n")
	if len(d.Failures) == 0 && s.finished.Seeds > 0 {
		b.WriteString("\n" + s.tested.Text())
	}
	b.WriteString(s.Targets.report(steps))
	for _, f := range d.Failures[:min(most, len(d.Failures))] {
		fmt.Fprintf(&b, "\n%s\n  %s\n", shorten(f.What), s.howToRepeat(f))
	}
	b.WriteString("\n")
	if len(d.Failures) > most {
		fmt.Fprintf(&b, "%s lists all %d.\n", s.Quote(d.pathOf(summaryFile)), len(d.Failures))
	}
	if len(d.Failures) >= mostFailures && d.NotKept > 0 {
		fmt.Fprintf(&b, "The directory is full: the failures of %s were not kept.\n", human.Count(d.NotKept, "more seed"))
	}
	if s.gone > 0 {
		fmt.Fprintf(&b, "Moved to %s: %s of an earlier build that this one does not repeat. A changed run can also hide a bug.\n",
			s.Quote(d.pathOf(goneFolder)), human.Count(s.gone, "failure"))
	}
	if len(s.interrupted) > 0 {
		fmt.Fprintf(&b, "Interrupted while running %s. The next search runs these again.\n", strings.Join(s.interrupted, ", "))
	}
	fmt.Fprintf(&b, "The same command continues from seed %d.\n", d.NextSeed)
	return b.String()
}

func (s *search) howToRepeat(f *failure) string {
	file, note := s.Quote(s.dir.pathOf(f.file())), human.Count(f.Count, "seed")
	if f.HasRecord && f.flags() != "" { // The record may be gone when somebody reads this.
		note += fmt.Sprint(", found by ", f.run)
	}
	switch {
	case !s.canRun(f.run) || f.Build != s.buildFor(f.run):
		note += ", not tried again"
	case f.needsShrinking():
		note += ", not yet shrunk"
	case f.OutOfTime:
		note += fmt.Sprintf("; shrinking ran out of time, and %s shrink goes on with the file", s.Program)
	}
	switch {
	case f.HasRecord:
		return fmt.Sprintf("%s replay %s --story  # %s", s.Program, file, note)
	case f.Component != "":
		return fmt.Sprintf("%s  # %s; output in %s", f.Command, note, file)
	case f.Host:
		return fmt.Sprintf("make host SEED=%d  # %s; output in %s", f.Seed, note, file)
	}
	return fmt.Sprintf("%s replay %d%s  # %s; output in %s", s.Program, f.Seed, f.flags(), note, file)
}

// shorten makes a message one line of a terminal, or two.
func shorten(what string) string {
	const most = 200
	runes := []rune(human.EscapeLine(story.ShortKey(what)))
	if len(runes) <= most {
		return string(runes)
	}
	return string(runes[:most]) + "…"
}
