package duty

import (
	"math"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func runSettleRewrite(d *SettleRewrite, t core.Turn, e *core.Env, due *Due) core.Verdict {
	return d.Step(t, e, due)
}

func runReap(d *ReapCheck, t core.Turn, e *core.Env, due *Due) core.Verdict { return d.Step(t, e, due) }

func runOrphan(d *Orphan, t core.Turn, e *core.Env, due *Due) core.Verdict { return d.Step(t, e, due) }

func (l *lab) settleRewrite() *labProc {
	return l.startProcess(startPass(keys.Denorm, runSettleRewrite))
}

// settleDown runs every duty until no queue holds anything that comes due within
// a week, but for the clocks that sustain themselves.
func (l *lab) settleDown() {
	l.T.Helper()
	until := l.Now + 7*24*3_600_000
	for range 400 {
		for _, p := range []func() *labProc{
			l.settleRewrite,
			func() *labProc { return l.startProcess(startPass(keys.TrimCheck, runTrimCheck)) },
			func() *labProc { return l.startProcess(startPass(keys.Teardown, runTeardown)) },
			func() *labProc { return l.startProcess(startPass(keys.Retention, runRetention)) },
			func() *labProc { return l.startProcess(startPass(keys.Orphan, runOrphan)) },
			func() *labProc { return l.startProcess(startPass(keys.Reap, runReap)) },
			func() *labProc { return l.startProcess(startPass(keys.GC, runGC)) },
		} {
			p().RunUntilWait()
		}
		next := core.Ms(math.MaxInt64)
		for _, k := range append(l.Keys("due/"), l.Keys("sched/")...) {
			d, err := keys.ParseDue(k)
			switch {
			case err != nil || !d.Sched && d.Queue.Scheduled() || d.Queue == keys.Retention || d.Queue == keys.Settle:
				continue
			case d.Queue == keys.Orphan:
				d.At += l.Dials.OrphanGrace
			case d.Queue == keys.GC:
				d.At = gcReady(l.Row(k).Val)
			}
			next = min(next, d.At)
		}
		if next > until {
			return
		}
		l.Now = max(l.Now+1, next)
	}
	l.T.Fatalf("it does not settle down: %v %v", l.Keys("due/"), l.Keys("sched/"))
}

// settledCheck holds what must be true once everything is settled: every stream
// reads as it was written, from settled objects alone, and nothing is left over.
func (l *lab) settledCheck(at string) {
	l.T.Helper()
	for id, want := range l.want {
		if s, mark, live := l.stream(id); live {
			if got := l.readStream(id); got != want[mark*recordSize:] {
				l.T.Errorf("%s: stream %d (%s) reads %q, want %q", at, id, s.Name, got, want[mark*recordSize:])
			}
		}
	}
	for _, p := range []string{"due/denorm", "sched/", "due/trimcheck", "due/reap", "due/orphan", "due/gc", "lease/", "park/"} {
		if ks := l.Keys(p); len(ks) > 0 {
			l.T.Errorf("%s: left %v", at, ks)
		}
	}
	if l.slots() != 0 || len(l.Uploads()) != 0 {
		l.T.Errorf("%s: %d slots and %d uploads are left", at, l.slots(), len(l.Uploads()))
	}
	named := 0
	for _, k := range l.Keys("ref/") {
		row, _ := format.DecodeRef(l.Row(k).Val)
		if row.Kind == format.SpanRow {
			l.T.Errorf("%s: span row %s", at, k)
		}
		for _, e := range row.Entries {
			if !e.Lost {
				named++
			}
		}
	}
	if len(l.Objects("")) != named {
		l.T.Errorf("%s: %d objects, %d entries", at, len(l.Objects("")), named)
	}
}

func (l *lab) ripe(c core.Class) { l.Now += l.Dials.AgeCap[c] }
