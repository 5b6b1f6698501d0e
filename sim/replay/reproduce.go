package replay

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/transcript"
	"nova/faults"
	"nova/sim/record"
	"nova/sim/shrink"
)

// ErrNotReproduced is wrapped by the error of Violation.Record if no run violates the invariant.
var ErrNotReproduced = errors.New("no run of this build violates it again")

// reproductionSeeds is how many seeds Violation.Record tries.
const reproductionSeeds = 24

// Record returns the record of a simulated run that violates the invariant in the same way. The
// run begins where the violating job began. Its machines start again there, so the record outlives
// changes of their types. If that does not reproduce the violation, they resume as they were.
func (v *Violation) Record() (*record.Record, error) {
	line := v.culprit.line
	restarted, err := v.history.sceneAt(line, v.began-1, v.culprit.machine)
	if err != nil {
		return nil, err
	}
	scenes := []*scene{restarted}
	if len(v.history) == 1 && v.began > 1 {
		// This fails where the journal diverges, or lacks the states.
		if x, _ := resumeAt([]string{line.dir}, ContinueOptions{From: v.began - 1, Whole: restarted.options.Whole}, &Continuation{}); x != nil {
			scenes = append(scenes, x)
		}
	}
	want := v.Breach
	want.What = want.Text()
	for seed := range uint64(reproductionSeeds) {
		for _, x := range scenes {
			x.options.Seed, x.options.Plan, x.options.Clients = seed, nil, seed%2 == 1
			if seed < 2 {
				x.options.Plan = &faults.Plan{}
			}
			if rec := record.Run(x.config()).Record; rec.Breach != nil && shrink.BreachKind(rec.Breach) == shrink.BreachKind(&want) {
				return rec, nil
			}
		}
	}
	return nil, fmt.Errorf("%w in %d seeds from turn %d: use the build that wrote the journal, or try other turns and seeds with --from and --seed",
		ErrNotReproduced, reproductionSeeds, v.began-1)
}

// sceneAt returns the cluster after a turn of one journal, in which every process has just crashed.
// The stars and auditors start again, and so does also, unless it is nil.
func (h history) sceneAt(line *timeline, serial uint64, also *life) (*scene, error) {
	var last *effect
	now := core.Ms(0)
	for _, m := range line.moments {
		if m.effect != nil && (last == nil || m.serial <= serial) {
			last, now = m.effect, m.now
		}
	}
	if last == nil {
		return nil, fmt.Errorf("go on from turn %d: %w", serial, ErrNoMachine)
	}
	j := newJudge(h, &last.machine.begin.Env)
	j.stopsAt = func(l *timeline, m *moment) bool { return l == line && m.serial > serial }
	j.run()
	x := newScene(ContinueOptions{From: serial, Whole: j.partialSince == nil}, &Continuation{Now: now}, j.known)
	j.known.dropLeased()
	for _, l := range h {
		for _, m := range l.machines {
			serves := m.begin.Role == transcript.Auditor || m.begin.Role == transcript.Star
			if m == also || serves && m.first <= now && now <= m.last+m.begin.Env.Dials.SessionTTL {
				x.live = append(x.live, &rootMachine{begin: m.begin})
			}
		}
	}
	if len(x.live) == 0 {
		return nil, fmt.Errorf("go on from turn %d: %w", serial, ErrNoMachine)
	}
	return x, nil
}

// dropLeased forgets the rows that go when their processes crash.
func (k *knowledge) dropLeased() {
	maps.DeleteFunc(k.rows, func(key string, f *rowFact) bool { return f.lease != "" || isLeased(key) })
}

// isLeased reports whether a row goes with the session of its process.
func isLeased(key string) bool {
	_, notAuditor := keys.ParseAuditor(key)
	_, notPause := keys.ParsePause(key)
	return notAuditor == nil && notPause != nil || strings.HasPrefix(key, "star/") || strings.HasPrefix(key, "lease/")
}
