// Package runner runs ranges of the simulator's seeds for go test ./sim, nova sim and novasim. It reads their
// options, judges a range, and words the result, so that the three agree.
package runner

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"nova/faults"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/sim"
	"nova/sim/clients"
)

// Options are the flags that say which run belongs to a seed.
type Options struct {
	Plan, At                              string
	Effects                               int
	Instant, Restores, NoBackups, NoGuard bool
}

// MostEffects is the most effects that a run may have: it would take a day. A record refuses more, too.
const MostEffects = 1 << 24

// Config returns the run of a seed.
func (o *Options) Config(seed uint64) (sim.Config, error) {
	c := sim.Config{Seed: seed, Effects: o.Effects, Instant: o.Instant, Restores: o.Restores, NoBackups: o.NoBackups, NoGuard: o.NoGuard, Scene: clients.Nova}
	if o.Restores && o.NoBackups {
		return c, errors.New("--restores needs backups: leave --no-backups out")
	}
	if o.Effects < 0 || o.Effects > MostEffects {
		return c, fmt.Errorf("--effects %d: give how many, up to %d, or 0 to let the seed choose", o.Effects, MostEffects)
	}
	if o.Plan != "" {
		p, err := faults.Parse(strings.ReplaceAll(planRate.ReplaceAllStringFunc(o.Plan, plainRate), ",", " "))
		if err != nil {
			return c, fmt.Errorf("--plan: %w", err)
		}
		c.Plan = &p
	}
	if row, side, sided := strings.Cut(o.At, "="); sided {
		if _, is := faults.RowNamed(row); is {
			return c, fmt.Errorf("--at %q: %q is a row of the crash table, which already says when the process crashes: leave %q out", o.At, row, "="+side)
		}
	}
	at, err := faults.ParseAim(o.At)
	if err != nil {
		return c, fmt.Errorf("--at: %w", err)
	}
	c.At = at
	return c, nil
}

// planRate matches a rate in a plan. A comma before a digit belongs to it, because no kind begins with a digit.
var planRate = regexp.MustCompile(`=\d[\w.]*(,\d[\w.]*)*`)

// plainRate reads a rate as other numbers are read. It leaves a wrong one for faults.Parse to refuse.
func plainRate(text string) string {
	n, err := human.ParseUint(text[1:])
	if err != nil {
		return strings.ReplaceAll(text, ",", "'") // in one piece
	}
	return "=" + strconv.FormatUint(n, 10)
}

// Flags returns the flags that give a seed this run. A blank precedes each.
func Flags(c *sim.Config) (s string) {
	if c.Plan != nil {
		s = " --plan " + remedy.ShellWord(c.Plan.String())
	}
	if c.Effects > 0 {
		s += " --effects " + strconv.Itoa(c.Effects)
	}
	if c.Restores {
		s += " --restores"
	}
	if c.NoBackups {
		s += " --no-backups"
	}
	if c.NoGuard {
		s += " --no-guard"
	}
	if c.Instant {
		s += " --instant"
	}
	if c.At != (faults.Aim{}) {
		s += " --at " + remedy.ShellWord(c.At.String())
	}
	return s
}

// Arguments returns the arguments of replay and shrink that repeat a run to the byte. If the run had a target, that
// is part of the plan in its report. The report is nil if the run has not ended.
func Arguments(c sim.Config, r *sim.Report) string {
	if c.At != (faults.Aim{}) && r != nil {
		c.Plan, c.At = &r.Plan, faults.Aim{}
	}
	return fmt.Sprint(c.Seed) + Flags(&c)
}

// FollowsFromFlags reports whether a seed and flags can give a run. Tests also make runs that only a record repeats.
func FollowsFromFlags(c *sim.Config) bool {
	return c.Tape == nil && c.Dials == nil && c.Options == nil && c.Dialect == nil && !c.Orderly
}
