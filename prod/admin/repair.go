package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/admin/salvage"
	"nova/prod/cluster"
	"nova/prod/store"
)

// allBuckets is a host over every bucket of the cluster that answers, whether its flags name it or not.
type allBuckets struct {
	*cluster.Host
	c         *cluster.Cluster
	answering []core.Store
	silent    []core.Store // in use, and not answering
}

func openAllBuckets(ctx context.Context, c *cluster.Cluster) (*allBuckets, error) {
	if err := c.AwaitFirstCheck(ctx); err != nil {
		return nil, err
	}
	b, stores := &allBuckets{c: c}, maps.Clone(c.Routes)
	for _, name := range c.InUse(c.Identity().Stores) {
		s := c.Bucket(name).Store
		if s == nil {
			var err error
			s, err = c.Endpoint.Store(name, store.Bucket{Name: string(name), Express: store.NamesDirectory(string(name))})
			if err != nil {
				return nil, err
			}
			stores[name] = s
		}
		if answers(ctx, name, s) {
			b.answering = append(b.answering, name)
		} else {
			b.silent = append(b.silent, name)
		}
	}
	var err error
	b.Host, err = c.HelperHost("bucket", c.Log, stores)
	return b, errors.Join(err, ctx.Err())
}

// answers reports whether a store gives a definite answer, which it does only as the cluster's.
func answers(ctx context.Context, name core.Store, s *store.Store) bool {
	var definite bool
	_ = retry.Policy{Tries: cluster.AnswerTries, Within: cluster.AnswerWithin}.Do(ctx, func(ctx context.Context) (bool, error) {
		r, err := s.Do(ctx, core.Stat(core.Obj{Store: name, Key: keys.GenerationKey}), nil) // It need not be there.
		_, definite = r.Found()
		return definite, err
	})
	return definite
}

// probeHome refuses a home that does not take writes, or that is another bucket under a second name:
// its objects would pass for their own copies.
func (b *allBuckets) probeHome(ctx context.Context) error {
	probe := core.Obj{Store: b.c.Stores.Home(core.Standard), Key: store.ProbePrefix + strings.ToLower(rand.Text())}
	if r := b.Driver.Ensure(ctx, core.Create(probe, core.LiteralBody("x"), b.c.Dials.NotAfter(b.c.Now()))); r.Outcome != core.OK && r.Outcome != core.Exists {
		return b.Driver.Explain(fmt.Errorf("%s takes no writes (%s), and is needed as the primary bucket, which holds the compacted objects", b.c.NameStore(probe.Store), r.Outcome))
	}
	defer b.Driver.Do(ctx, core.Delete(probe)) // If it stays, the next process to start deletes it.
	for _, other := range without(b.answering, probe.Store) {
		switch b.Driver.Do(ctx, core.Stat(core.Obj{Store: other, Key: probe.Key})).Outcome {
		case core.Absent:
		case core.OK:
			return fmt.Errorf("what is written to bucket %s appears in %s: they are one bucket, or one mirrors the other", probe.Store, other)
		default:
			return b.Driver.Explain(fmt.Errorf("bucket %s has stopped answering: try again", other))
		}
	}
	return nil
}

func without(stores []core.Store, s core.Store) []core.Store {
	return slices.DeleteFunc(slices.Clone(stores), func(x core.Store) bool { return x == s })
}

func (b *allBuckets) moveHome(ctx context.Context, o coreadmin.RepairOrder) (coreadmin.RepairReport, error) {
	var m coreadmin.Repair
	err := b.Run(ctx, func(t core.Turn) bool { return m.Step(t, &b.Env, &o) })
	return m.Report, err
}

func (b *allBuckets) salvage(stores []core.Store) *salvage.Cluster {
	return &salvage.Cluster{Meta: b.c.Checked, Driver: b.Driver, Env: &b.Env, Stores: stores, Now: b.c.Now, Spell: b.c.Spell}
}

// checkStopped refuses while a star or an auditor is registered.
func checkStopped(ctx context.Context, c *cluster.Metadata) error {
	nodes, err := Nodes(ctx, c)
	if i := slices.IndexFunc(nodes, func(n Node) bool { return n.Alive }); i >= 0 {
		return fmt.Errorf("%s %s is running: stop every server and auditor first", nodes[i].Noun(), nodes[i].Name)
	}
	return err
}

// checkCanRebuild refuses while a process runs, or a bucket other than the one given up is silent: what
// that has would be marked as lost.
func (b *allBuckets) checkCanRebuild(ctx context.Context, gone core.Store) error {
	if silent := without(b.silent, gone); len(silent) > 0 {
		return fmt.Errorf("bucket %s does not answer, and may have records that would be given up: bring it back, or retire it first", silent[0])
	}
	return checkStopped(ctx, b.c.Metadata)
}

// RepairOptions say how far a repair goes.
type RepairOptions struct {
	DryRun bool // change nothing
	// AcceptLoss also replaces the settled objects that no bucket has: what slots still have is
	// rebuilt, and the rest is marked as lost. No star or auditor may be running, and every bucket in
	// use must answer.
	AcceptLoss bool
	// Rebuild also rebuilds the settled objects that are listed as missing or damaged, as far as their
	// records have other copies. It gives no record up.
	Rebuild bool
	// DropDamaged, with Rebuild, also replaces a damaged object of which some records have no copy.
	DropDamaged bool
}

// Repaired is what a repair has found and done.
type Repaired struct {
	coreadmin.RepairReport
	Loss salvage.Loss `json:"loss"` // with AcceptLoss or Rebuild
	// Generations are the buckets that lacked the object by which the last restore keeps the older etcd out.
	Generations []core.Store `json:"generations,omitempty"`
	// Refusal, after a dry run, is why the repair itself would be refused.
	Refusal string `json:"refusal,omitempty"`
}

// RepairBuckets moves the settled objects that stand outside the home into it. It may run beside
// stars and auditors, and be run again.
func RepairBuckets(ctx context.Context, c *cluster.Cluster, o RepairOptions) (r Repaired, err error) {
	if err := c.CheckHome(); err != nil {
		return r, err
	}
	switch {
	case o.Rebuild && o.AcceptLoss:
		return r, fmt.Errorf("--rebuild gives no record up: run it without --accept-loss. For what stays missing there is %s",
			c.Spell.Command("nova lost accept"))
	case o.DropDamaged && !o.Rebuild:
		return r, errors.New("--drop-damaged needs --rebuild")
	}
	b, err := openAllBuckets(ctx, c)
	if err != nil {
		return r, err
	}
	defer b.EndAsCrash() // It holds no lease.
	refused := b.checkRepair(ctx, &o)
	if refused != nil && !o.DryRun {
		return r, refused
	}
	r.Generations = cluster.LackingGeneration(ctx, b.Host, b.answering)
	if !o.DryRun {
		if err := cluster.WriteGeneration(ctx, b.Host, b.c.Now(), r.Generations); err != nil {
			return r, err
		}
	}
	r.RepairReport, err = b.moveHome(ctx, coreadmin.RepairOrder{Stores: c.InUse(c.Identity().Stores), DryRun: o.DryRun, Check: true})
	if err != nil {
		return r, err
	}
	if o.AcceptLoss && refused == nil {
		refused = errors.Join(b.checkMoved(&r.RepairReport), checkStopped(ctx, c.Metadata))
	}
	if refused != nil && !o.DryRun {
		return r, refused
	}
	r.Refusal = refusalText(refused)
	switch s := b.salvage(b.answering); {
	case o.Rebuild:
		err = s.Mend(ctx, salvage.MendOptions{DryRun: o.DryRun, DropDamaged: o.DropDamaged}, &r.Loss)
	case !o.AcceptLoss: // Only the reap-checks of the dead objects that it has moved are new.
	case o.DryRun:
		err = s.Settled(ctx, b.answering, &r.Loss)
	default:
		err = s.Rebuild(ctx, true, &r.Loss)
	}
	if !o.DryRun { // The change log lacks these changes, also those of a run that has failed.
		err = errors.Join(err, c.BeginBackups(ctx))
	}
	return r, err
}

// checkRepair returns why a repair may not begin.
func (b *allBuckets) checkRepair(ctx context.Context, o *RepairOptions) error {
	switch err := b.probeHome(ctx); {
	case err != nil:
		return err
	case o.AcceptLoss:
		return b.checkCanRebuild(ctx, "")
	case o.Rebuild && len(b.silent) > 0:
		return fmt.Errorf("bucket %s does not answer, and may have copies: bring it back, or retire it first", b.silent[0])
	}
	return nil
}

func refusalText(refused error) string {
	if refused == nil {
		return ""
	}
	return refused.Error()
}

// checkMoved refuses to give records up while a bucket that answers may yet yield them.
func (b *allBuckets) checkMoved(r *coreadmin.RepairReport) error {
	for _, left := range r.Named {
		if !slices.Contains(b.silent, left.Store) {
			return b.Driver.Explain(fmt.Errorf("%s could not be copied from bucket %s: %s; to give it up, delete it there", left.Key, left.Store, left.Why))
		}
	}
	return nil
}

// backUpOrder keeps a restore from undoing an operator's order, which the change log lacks. The order
// holds even if this fails.
func backUpOrder(ctx context.Context, c *cluster.Cluster) {
	if _, err := c.TakeBackup(ctx); err != nil {
		c.Log.Warn("a restore would undo this command until the next backup: run "+c.Spell.Command("nova backup now"), "err", err)
	}
}

// commandTries is how often a command repeats a step that has ended with nothing definite.
const commandTries = 5
