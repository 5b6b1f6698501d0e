package sim

import (
	"fmt"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/faults"
	"nova/internal/failures"
)

// Report is the result of a run.
type Report struct {
	Seed          uint64
	Plan          faults.Plan
	Breach        *law.Breach // nil: every law held
	Objection     *law.Breach // the guard's first, which came no later than Breach; nil: none
	Count         Count
	Lines         int          // of the log
	Sum           uint64       // the run's fingerprint: runs in which the same happens have the same
	Duration      core.Ms      // how much time passed in the run
	FaultsEndedAt core.Ms      // the true time; 0: they never ended
	Tape          []uint32     // every choice of the run
	StruckAims    []faults.Aim // aims with which another run is struck as this one was; only if crash points were counted
	AtTarget      int          // how many faults Config.At has injected
	Strikes       [2]int       // how many faults each aim of Plan has injected
	PanicLine     string       // the source line of the panic that ended the run: "core/duty/gc.go:88"; "": none did

	given Config
}

func (s *Sim) report() *Report {
	s.Count.Runs = 1
	var objection *law.Breach
	if s.objection != nil {
		objection = &s.objection.breach
	}
	return &Report{Seed: s.Seed, Plan: s.Plan, Breach: s.breach, Objection: objection, Count: s.Count, Lines: s.lines, Sum: s.fingerprint, Duration: s.now - s.began, FaultsEndedAt: s.faultsEndedAt, Tape: s.tape.DrawnChoices(), StruckAims: s.struckAims, AtTarget: s.injectedAtTarget(),
		Strikes: [2]int{int(s.aimStrikes[0].struck), int(s.aimStrikes[1].struck)}, PanicLine: s.panicLine, given: s.given}
}

// Again returns the command that makes the run again.
func (r *Report) Again() string {
	if r.given.NoGuard { // TestSeed has no such flag.
		return fmt.Sprintf("go run ./cmd/novasim replay %d %s", r.Seed, r.given.replayFlags())
	}
	s := fmt.Sprintf("go test ./sim -run TestSeed -seed %d -v", r.Seed)
	return strings.TrimSpace(s + " " + r.given.testFlags(&r.Plan))
}

// testFlags returns the flags with which TestSeed makes the run of a configuration. The plan is that of the run.
func (c *Config) testFlags(plan *faults.Plan) (s string) {
	if c.Plan != nil || c.At != (faults.Aim{}) {
		s += fmt.Sprintf(" -plan %q", plan.String())
	}
	if c.Effects > 0 {
		s += fmt.Sprintf(" -effects %d", c.Effects)
	}
	if c.Restores {
		s += " -restores"
	}
	if c.NoBackups {
		s += " -no-backups"
	}
	if c.Instant {
		s += " -instant"
	}
	return strings.TrimSpace(s)
}

// replayFlags returns the flags with which novasim makes the run of a configuration.
func (c *Config) replayFlags() string {
	untargeted := *c
	untargeted.At = faults.Aim{}
	s := untargeted.testFlags(c.Plan)
	if c.At != (faults.Aim{}) {
		s += fmt.Sprintf(" -at %q", c.At.String())
	}
	if c.NoGuard {
		s += " -no-guard"
	}
	return strings.TrimSpace(s)
}

// Missing lists what never happened in the run.
func (r *Report) Missing() []string { return r.Count.Missing() }

// Guarded makes a run as Run does, but survives a panic of a machine. The panic breaks law 0 and
// ends the run.
func Guarded(c Config) (r *Report) {
	c.underLabels(func() {
		s := New(c) // A panic here leaves no run to report or record. Its dump names the seed.
		defer func() {
			if cause := recover(); cause != nil {
				s.failForPanic(cause, failures.PanicCallers())
			}
			r = s.report()
		}()
		s.play()
	})
	return r
}

// underLabels calls run. If that never ends or kills its process, Go's stack dump says which run it is.
func (c *Config) underLabels(run func()) {
	hasOwnSettings := c.Dials != nil || c.Options != nil || c.Dialect != nil || c.Orderly || c.Patience != 0 || c.NoLaws
	switch {
	case c.Tape != nil: // The seed says nothing about such a run.
		failures.Under([]string{"with", "recorded or given choices"}, run)
	case hasOwnSettings || c.Cast != nil || c.Origin != nil:
		failures.UnderSeed(c.Seed, "settings that no flag gives", run)
	default:
		failures.UnderSeed(c.Seed, c.replayFlags(), run)
	}
}

// play sets the scene, and makes the run.
func (s *Sim) play() {
	if s.Scene != nil {
		s.Scene(s)
	}
	s.NoteInput(s.Dials)
	s.run()
}
