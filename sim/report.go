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

// Missing lists what never happened in the run.
func (r *Report) Missing() []string { return r.Count.Missing() }

// Guarded makes a run as Run does, but survives a panic of a machine. The panic breaks law 0 and
// ends the run.
func Guarded(c Config) (r *Report) {
	s := New(c)
	defer func() {
		if cause := recover(); cause != nil {
			s.failForPanic(cause, failures.PanicCallers())
			r = s.report()
		}
	}()
	s.play()
	return s.report()
}

// play sets the scene, and makes the run. If the run never ends or kills its process, Go's stack dump names its seed.
func (s *Sim) play() {
	options := "recorded or given choices"
	if s.given.Tape == nil {
		options = s.given.testFlags(&s.Plan)
	}
	failures.UnderSeed(s.Seed, options, func() {
		if s.Scene != nil {
			s.Scene(s)
		}
		s.NoteInput(s.Dials)
		s.run()
	})
}
