package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"nova/core"
	"nova/core/transcript"
	"nova/prod/driver"
	"nova/prod/gate"
	"nova/prod/meta"
)

// Host runs machines: it has a driver, their environment, and mostly a session in the metastore. roles.go makes them.
type Host struct {
	Env      core.Env
	Session  meta.Session // nil: the host has no rows, or the caller's
	Driver   *driver.Driver
	Counters *Counters

	gated   *gate.Session // meta again, if the cluster has a gate
	buckets *Buckets

	// An auditor shares these budgets with its scrub.
	bytes    *driver.Budget
	requests map[core.Store]*driver.Budget
}

// ProcessName names one start of one process: no other has this name, ever.
func ProcessName(id string) string {
	return id + "-" + strings.ToLower(rand.Text()[:10])
}

// Run runs a machine that no journal records.
func (h *Host) Run(ctx context.Context, step driver.StepFunc) error {
	ctx, cancel := h.buckets.ForMachine(ctx)
	defer cancel()
	return h.Driver.Run(ctx, step)
}

// RunToVerdict is Run for a machine that ends with a verdict.
func (h *Host) RunToVerdict(ctx context.Context, step func(core.Turn, *core.Env) core.Verdict) (v core.Verdict, err error) {
	err = h.Run(ctx, func(t core.Turn) bool {
		v = step(t, &h.Env)
		return v != core.Working
	})
	return v, err
}

// AcrossReconnections calls run again, with a new lease, each time that the gate has dropped its
// machine.
func (h *Host) AcrossReconnections(ctx context.Context, run func() error) error {
	for {
		err := run()
		if !errors.Is(err, gate.ErrReconnected) {
			return err
		}
		if err := h.gated.Renew(ctx); ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			return err
		}
	}
}

// ListAll returns the keys under a prefix in any of the stores, ascending, and how many stores failed.
func (h *Host) ListAll(ctx context.Context, stores []core.Store, prefix, start string) (all []string, unanswered int64) {
	for _, store := range stores {
		for after, more := start, true; more; {
			page := h.Driver.Do(ctx, core.List(store, prefix, after, 1000))
			if more = page.More; page.Outcome != core.OK {
				unanswered++
			}
			for _, item := range page.Items {
				all, after = append(all, item.Key), item.Key
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all), unanswered
}

// ReleaseLeases ends a host with a session: what it holds by lease goes at once, so that others need
// not wait. Nothing of it may be running any more.
func (h *Host) ReleaseLeases(ctx context.Context) error {
	h.Driver.Close()
	return h.Session.Close(ctx)
}

// EndAsCrash ends the host as a crash would: what it holds by lease stays until the
// lease runs out.
func (h *Host) EndAsCrash() {
	h.Driver.Close()
	if h.Session != nil {
		meta.Abandon(h.Session)
	}
}

// noRows is the metastore of a host that has only buckets.
type noRows struct{}

var errNoRows = errors.New("a machine that has only buckets asks for a row: this is a bug")

func (noRows) Get(_ context.Context, keys []string) ([]core.Reply, error) {
	return slices.Repeat([]core.Reply{{Outcome: core.Refused}}, len(keys)), errNoRows
}

func (noRows) Scan(context.Context, string, string, int) (core.Reply, error) {
	return core.Reply{Outcome: core.Refused}, errNoRows
}

func (noRows) ScanMany(context.Context, []core.Op) ([]core.Reply, error) { return nil, errNoRows }

func (noRows) Txn(context.Context, []core.Write) (core.Reply, error) {
	return core.Reply{Outcome: core.Refused}, errNoRows
}

// RunMachine runs a root machine on a host, before the cluster's journal if it has one.
// state is a pointer to the machine, step what steps it, and b says which it is: b
// with the host's environment must boot the very same one, for that is what a
// replay of the journal does.
func (c *Cluster) RunMachine(ctx context.Context, h *Host, b transcript.Begin, state any, step func(core.Turn) bool) error {
	return c.RunGuarded(ctx, h, b, transcript.Root(state, step), nil)
}

// RunGuarded is RunMachine under a guard; nil is none.
func (c *Cluster) RunGuarded(ctx context.Context, h *Host, b transcript.Begin, m transcript.Machine, g driver.Guard) error {
	ctx, cancel := c.ForMachine(ctx)
	defer cancel()
	var witness driver.Witness
	if c.Journal != nil {
		b.Env = h.Env
		witness = c.Journal.Begin(b, m.State())
	}
	return h.Driver.RunGuarded(ctx, m, witness, g)
}
