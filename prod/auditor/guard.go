package auditor

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/guard"
	"nova/core/incident"
	"nova/internal/remedy"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// GuardMode says what an auditor does with a mutation to which its guard objects (core/guard).
type GuardMode string

// The modes. The zero value is GuardRefuses.
const (
	GuardRefuses GuardMode = "refuse" // it is not sent, and the job is repeated later
	GuardReports GuardMode = "report" // it is sent, and reported
	GuardOff     GuardMode = "off"    // nothing is judged
)

// auditorGuard is the guard of an auditor, and tells the operator of its objections.
type auditorGuard struct {
	guard   *guard.Guard
	refuses bool
	cluster *cluster.Cluster
	host    *cluster.Host
	diary   *auditlog.Log
	log     *slog.Logger
	logs    *rate.Limiter
	changes uint64                // of the guard, as they were published
	toWrite chan *guard.Objection // one that finds it full comes again with the job's next attempt

	mu      sync.Mutex
	lasting []guard.Objection
	written incident.Written
}

func newGuard(c *cluster.Cluster, mode GuardMode, a *Auditor, log *slog.Logger) *auditorGuard {
	return &auditorGuard{
		guard: guard.New(&a.Host.Env, guard.Options{Reports: mode == GuardReports}), refuses: mode != GuardReports,
		cluster: c, host: a.Host, diary: a.diary, log: log, logs: rate.NewLimiter(rate.Every(10*time.Second), 10),
		toWrite: make(chan *guard.Objection, 1), written: incident.Written{},
	}
}

// ForMachine returns the guard of a machine that begins.
func (g *auditorGuard) forMachine() driver.Guard {
	if g == nil {
		return nil
	}
	g.guard.Restart()
	return g
}

// Replied implements driver.Guard.
func (g *auditorGuard) Replied(at core.Path, r *core.Reply) { g.hear(g.guard.Replied(at, r)) }

// Sent implements driver.Guard.
func (g *auditorGuard) Sent(now core.Ms, e *core.Effect) (core.Reply, bool) {
	o := g.guard.Sent(now, e.Path, &e.Op)
	g.hear(o)
	if o == nil || !g.refuses {
		return core.Reply{}, false
	}
	return o.Answer(), true
}

// hear takes the guard's answer, which is usually nil.
func (g *auditorGuard) hear(o *guard.Objection) {
	if changes := g.guard.Changes(); changes != g.changes {
		g.changes = changes
		if lasting := g.guard.Lasting(); g.refuses || len(lasting) > 0 { // The end of a job does not undo a mutation that was sent.
			g.publish(func() { g.setLasting(lasting) })
		}
	}
	if o == nil || o.Times == 0 {
		return
	}
	g.host.Counters.Objections.Add(1)
	if g.logs.Allow() {
		level := slog.LevelWarn
		if o.Lasting {
			level = slog.LevelError
		}
		g.log.Log(context.Background(), level, "the guard objects to a job's mutation", "job", o.Job, "rule", o.Rule, "why", o.Why, "attempts", o.Times, "refused", g.refuses)
	}
	if o.Evidence != nil {
		select {
		case g.toWrite <- o:
		default:
		}
	}
}

func (g *auditorGuard) setLasting(all []guard.Objection) {
	g.host.Counters.ObjectedJobs.Add(int64(len(all) - len(g.lasting)))
	g.lasting = all
}

// shownKinds is of how many kinds of lasting objections an auditor names a job.
const shownKinds = 3

// publish makes a change, and gives the audit log the objections as they are then.
func (g *auditorGuard) publish(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	all := auditlog.Objections{Jobs: len(g.lasting), Refused: g.refuses && len(g.lasting) > 0}
	all.First = firstOfEachKind(g.lasting, g.written)
	g.diary.SetObjections(all)
}

// firstOfEachKind names one job for each duty and rule, and counts the others.
func firstOfEachKind(lasting []guard.Objection, written incident.Written) (first []auditlog.Objection) {
	type kind struct {
		branch core.Branch
		rule   guard.Rule
	}
	index := map[kind]int{}
	for i := range lasting {
		o := &lasting[i]
		k := kind{o.Effect.Path.Branch(0), o.Rule}
		if at, named := index[k]; named {
			first[at].Alike++
		} else if len(first) < shownKinds {
			index[k] = len(first)
			first = append(first, auditlog.Objection{Text: o.String(), Incident: written.NameFor(o)})
		}
	}
	return first
}

// writeIncidents writes incident files until ctx ends. It alone changes written.
func (g *auditorGuard) writeIncidents(ctx context.Context) {
	defer g.publish(func() { g.setLasting(nil) })
	for {
		select {
		case <-ctx.Done():
			return
		case o := <-g.toWrite:
			if g.written.Wants(o) {
				g.writeIncident(ctx, o)
			}
		}
	}
}

func (g *auditorGuard) writeIncident(ctx context.Context, o *guard.Objection) {
	file := incident.File{Build: cluster.ThisBuild().String(), Env: g.host.Env, Objection: *o}
	name, text := incident.Name(o), file.Encode()
	var keep incident.Keep
	v, err := g.cluster.RunToVerdict(ctx, func(t core.Turn, e *core.Env) core.Verdict { return keep.Step(t, e, name, text) })
	if err != nil || v != core.Done {
		g.log.Warn("the bucket has not taken an incident file: the job's next attempt writes another", "job", o.Job, "err", err)
		return
	}
	g.log.Info("an incident file is written", "name", name, "job", o.Job, "save", remedy.Command("nova incident get"))
	g.publish(func() { g.written.Add(o) })
}
