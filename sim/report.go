package sim

import (
	"fmt"
	"runtime/debug"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/faults"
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

	given Config
}

func (s *Sim) report() *Report {
	s.Count.Runs = 1
	var objection *law.Breach
	if s.objection != nil {
		objection = &s.objection.breach
	}
	return &Report{Seed: s.Seed, Plan: s.Plan, Breach: s.breach, Objection: objection, Count: s.Count, Lines: s.lines, Sum: s.fingerprint, Duration: s.now - s.began, FaultsEndedAt: s.faultsEndedAt, Tape: s.tape.DrawnChoices(), StruckAims: s.struckAims, AtTarget: s.injectedAtTarget(), given: s.given}
}

// Again returns the command that makes the run again.
func (r *Report) Again() string {
	s := fmt.Sprintf("go test ./sim -run TestSeed -seed %d -v", r.Seed)
	if r.given.Plan != nil || r.given.At != (faults.Aim{}) {
		s += fmt.Sprintf(" -plan %q", r.Plan.String())
	}
	if r.given.Effects > 0 {
		s += fmt.Sprintf(" -effects %d", r.given.Effects)
	}
	if r.given.Restores {
		s += " -restores"
	}
	if r.given.NoBackups {
		s += " -no-backups"
	}
	if r.given.Instant {
		s += " -instant"
	}
	return s
}

// Missing lists what never happened in the run.
func (r *Report) Missing() []string { return r.Count.Missing() }

// Guarded makes a run as Run does, but survives a panic of a machine. The panic breaks law 0 and
// ends the run.
func Guarded(c Config) (r *Report) {
	s := New(c)
	defer func() {
		if p := recover(); p != nil {
			s.breach = &law.Breach{Law: law.Contract, What: oneLine(fmt.Sprintf("panic: %v %s", p, innermostCoreFrame(debug.Stack())))}
			s.Logf(nil, "BREACH", "%s", s.breach)
			r = s.report()
		}
	}()
	if c.Scene != nil {
		c.Scene(s)
	}
	s.run()
	return s.report()
}

// innermostCoreFrame returns where in the core a stack stands: "at core/…/file.go:line".
func innermostCoreFrame(stack []byte) string {
	for l := range strings.Lines(string(stack)) {
		if strings.Contains(l, "/core/") && strings.Contains(l, ".go:") {
			at, _, _ := strings.Cut(strings.TrimSpace(l), " ")
			return "at " + at[strings.Index(at, "/core/")+1:]
		}
	}
	return ""
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }
