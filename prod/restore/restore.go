package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	corerestore "nova/core/restore"
	"nova/internal/remedy"
	"nova/internal/shipped"
	"nova/prod/cluster"
	"nova/prod/store"
)

// Options say what to restore, and what may be missing.
type Options struct {
	Cluster string // name or id; may be empty if the buckets hold only one
	corerestore.Order
	// RefuseAlive refuses if a star or an auditor of the cluster runs. Asking takes a little longer
	// than the dial Confirm. With CheckOnly the restore asks in any case.
	RefuseAlive bool
	// ReplaceSetBack restores into a metastore that Open refuses with ErrSetBack, and not with ErrForked.
	// It refuses if a process runs, or if anything would be lost. CheckOnly overrides it.
	ReplaceSetBack bool
	// Asked has already asked who runs, and stands in for the questions of ReplaceSetBack. A metastore
	// that Open refuses with ErrForked or ErrSuperseded is then replaced too.
	Asked *Contender
	// FromCopy allows the buckets to hold a whole copy by nova backup copy, which lacks later records.
	FromCopy bool
	// IssuedTokens counts only if the buckets are a copy or a replica. One that has such tokens is refused without it.
	IssuedTokens copies.Tokens
	// AcceptLossOf is AcceptLoss for a server, if the newest backup is of this generation: see weighConsent.
	AcceptLossOf uint32
	// Serves says that the process serves the cluster afterwards, with the same Config. The restore first refuses
	// whatever would keep it from that. It also finishes a cluster whose first start was interrupted.
	Serves bool
	// Progress is called after every step, and must not block; nil: nobody asks.
	Progress func(corerestore.Report)
}

// Restored is how far a restore has come.
type Restored struct {
	Cluster format.Cluster
	Buckets [core.Classes][]string // without the lost ones
	Alive   []string               // the processes that have answered
	corerestore.Report

	Origin copies.Origin
	// UndecidedTokens counts the issued tokens of a copy, if the operator has made no choice for them.
	UndecidedTokens int64
	// Consent is the flag that would accept a loss, if the server's own --accept-loss does not count.
	Consent string

	source     source
	manifest   format.Manifest   // the newest
	membership format.Membership // in that
}

// Restore fills the empty metastore of c from the buckets, and ends every process that still uses
// the old one. One standard bucket of c is enough: the backups name the others, and the dials. If
// Restore is interrupted, it can be run again.
func Restore(ctx context.Context, c cluster.Config, o Options) (r Restored, err error) {
	defer func() { err = r.explainConsent(err) }()
	given, replaces := c, o.ReplaceSetBack && !o.CheckOnly
	cl, losses, err := r.open(ctx, c, &o)
	if err == nil {
		defer cl.Close()
		err = r.traceOrigin(ctx, cl.Buckets, &o)
	}
	if err == nil && !replaces && (o.RefuseAlive || o.CheckOnly) {
		err = r.lookFirst(ctx, cl, &o)
	}
	if err == nil && o.NewCluster != "" && !o.CheckOnly {
		var release func()
		release, err = r.reserveUnfinished(ctx, &given, o.Cluster != "")
		defer release()
	}
	if err == nil && o.Serves {
		err = r.probeForServer(ctx, given, cl.Buckets, &o)
	}
	if err != nil {
		return r, fmt.Errorf("restore: nothing was changed: %w", err)
	}
	if replaces {
		if err := r.giveUpSetBack(ctx, given, cl, o, losses); err != nil {
			return r, err
		}
	}
	if o.CheckOnly && len(r.Alive) == 0 {
		err = r.inMemory(ctx, cl.Buckets, &o, losses)
		return r, err
	}
	if err := r.takeCopy(ctx, &o); err != nil {
		return r, fmt.Errorf("restore: %w", err)
	}
	if o.Asked == nil && !o.CheckOnly {
		defer contendForOperator(given, o).Close()
	}
	m := corerestore.Restore{Report: corerestore.Report{Losses: losses}}
	v, err := runRestore(ctx, cl, func(t core.Turn, e *core.Env) core.Verdict {
		v := m.Step(t, e, &o.Order)
		if o.Progress != nil {
			o.Progress(m.Report)
		}
		return v
	})
	switch r.Report = m.Report; {
	case err != nil:
		r.Losses, r.MoreLosses = nil, 0 // Only a restore that ends by itself has checked that nobody overtook it.
		return r, remedy.RestoreAgain.Errorf("restore: interrupted while %s: %w", r.Phase, cmp.Or(context.Cause(ctx), err))
	case r.Why == corerestore.InUse:
		return r, fmt.Errorf("restore: %w", errInUse)
	case r.Why == corerestore.TakenOver:
		return r, errOvertaken
	case r.Why == corerestore.NoSpace:
		return r, remedy.MakeRoom.After("before the next attempt,").Errorf("restore: %s", r.Why)
	case v != core.Done:
		return r, cl.Incidents.Explain(errors.New("restore: " + r.Why))
	case o.CheckOnly:
		return r, r.checkLog(ctx, cl.Buckets, &o)
	}
	return r, nil
}

// open opens the buckets that a restore needs. It returns what the lost ones are known to cost.
func (r *Restored) open(ctx context.Context, c cluster.Config, o *Options) (cl *cluster.Cluster, losses []string, err error) {
	given := c
	if losses, err = r.configure(ctx, &c, o); err == nil && o.Serves {
		err = r.checkForServer(&given, o)
	}
	if err != nil {
		return nil, nil, err
	}
	c.Unprobed = true // Only a server needs that, and probeForServer does it.
	b, err := cluster.OpenBuckets(ctx, c, r.Cluster)
	if err != nil {
		if ctx.Err() == nil && cluster.IsGone(err) {
			err = remedy.LostBucket.Errorf("%w", err)
		}
		return nil, nil, err
	}
	cl = b.WithRows(c.Meta)
	if err = checkAllAnswer(cl.Buckets); err != nil {
		cl.Close()
		return nil, nil, err
	}
	return cl, losses, nil
}

// lookFirst refuses a prefix that is in use, before the wait for the answers of processes.
func (r *Restored) lookFirst(ctx context.Context, cl *cluster.Cluster, o *Options) error {
	within, cancel := context.WithTimeout(ctx, cluster.AdmitWithin)
	defer cancel()
	first, err := cl.Meta.Rows(within, 0, backup.FirstKey, backup.EndKey, 1)
	if err != nil {
		return cluster.FailedRead{Err: err}
	}
	unfinished, err := cl.Meta.Count(within, keys.RestoringKey, keys.RestoringKey+"\x00")
	if err != nil {
		return cluster.FailedRead{Err: err}
	} else if len(first.Rows) > 0 && unfinished == 0 {
		return errInUse
	}
	return r.askWhoRuns(ctx, cl.Buckets, o)
}

func (r *Restored) askWhoRuns(ctx context.Context, cl *cluster.Buckets, o *Options) (err error) {
	if o.Progress != nil {
		o.Progress(corerestore.Report{Phase: corerestore.Asking})
	}
	r.Alive, err = findAlive(ctx, cl, !o.RefuseAlive)
	if err != nil {
		return fmt.Errorf("ask whether servers or auditors still run: %w", err)
	}
	if len(r.Alive) > 0 && o.RefuseAlive {
		return fmt.Errorf("processes of %s are running, such as %s: %w", r.Cluster, strings.Join(r.Alive, ", "), ErrAlive)
	}
	return nil
}

// checkLog reads the change log that a restore would replay.
func (r *Restored) checkLog(ctx context.Context, cl *cluster.Buckets, o *Options) error {
	var v BackupVerdict
	for _, store := range cl.Stores.ByClass[core.Standard] {
		if err := verifyLog(ctx, cl, store, r.Backup, &v); err != nil { // That is no loss.
			return fmt.Errorf("restore: nothing was changed, and the check is incomplete: %w", err)
		}
	}
	slices.Sort(v.Problems) // Several stores list the same log object.
	if r.Losses = append(r.Losses, slices.Compact(v.Problems)...); len(v.Problems) > 0 && !o.AcceptLoss {
		return errors.New("restore: nothing was changed: the change log is not intact: put back what the report lists, or give it up with --accept-loss")
	}
	return ctx.Err()
}

var (
	errInUse     = remedy.Restore.Errorf("the metastore is in use")
	errOvertaken = remedy.RestoreAgain.After("if no other restore is running or has finished,").Errorf("restore: %s", corerestore.TakenOver)
)

func checkAllAnswer(c *cluster.Buckets) error {
	for _, name := range c.StoreNames() {
		if c.Bucket(name).IsLate {
			return remedy.LostBucket.Errorf("%s does not answer: %w", c.NameStore(name), cluster.ErrStoreUnavailable)
		}
	}
	return nil
}

// configure finds the cluster, and gives c its buckets and dials. It returns what the lost stores
// are known to cost.
func (r *Restored) configure(ctx context.Context, c *cluster.Config, o *Options) (losses []string, err error) {
	isLost := func(bucket string) bool { return slices.Contains(o.Lost, core.Store(bucket)) }
	*c = c.Without(o.Lost)
	cl, err := r.openNewest(ctx, *c, o)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	manifest, m := r.manifest, r.membership
	if err := r.weighConsent(ctx, cl, o); err != nil {
		return nil, err
	}
	if err := r.source.checkUploaded(ctx, cl, c, m, o); err != nil {
		return nil, err
	}
	o.Lost, o.Retired = slices.DeleteFunc(slices.Clone(o.Lost), m.IsRetired), m.Retired
	for class, stores := range manifest.Stores.ByClass {
		for _, store := range stores {
			if !isLost(string(store)) {
				r.Buckets[class] = append(r.Buckets[class], string(store))
			}
		}
		for _, named := range c.Buckets[class] { // It may have been added since, or be a default that nobody means.
			if !slices.Contains(r.Buckets[class], named) && (core.Class(class) == core.Standard || hasBucket(ctx, cl, c.Bucket(core.Store(named)))) {
				r.Buckets[class] = append(r.Buckets[class], named)
			}
		}
		r.Buckets[class] = cluster.WithoutRetired(m, r.Buckets[class])
	}
	if home := string(m.Home()); slices.Contains(r.Buckets[core.Standard], home) { // An auditor of an earlier release may have had another first.
		r.Buckets[core.Standard] = append([]string{home}, slices.DeleteFunc(r.Buckets[core.Standard], func(b string) bool { return b == home })...)
	}
	c.Buckets, c.Dials = r.Buckets, agreedDials(m.Agreement, c.Dials)
	if home := m.Home(); isLost(string(home)) {
		if losses = []string{fmt.Sprintf("bucket %s held all compacted objects, whose records are lost with it", home)}; !o.AcceptLoss {
			return nil, errors.New(losses[0] + ": bring it back, or give --accept-loss, which gives it up")
		}
	}
	return losses, r.checkMembership(m, slices.Concat(o.Lost, o.Retired))
}

// openNewest opens the standard buckets, and reads the newest manifest.
func (r *Restored) openNewest(ctx context.Context, c cluster.Config, o *Options) (*cluster.Buckets, error) {
	cl, err := cluster.OpenBackups(ctx, c, o.Cluster)
	if err == nil {
		r.Cluster = cl.Identity().Cluster
		r.manifest, err = cl.NewestManifest(ctx)
		if err == nil {
			r.membership, err = format.DecodeMembership(r.manifest.Cluster)
		}
		if err == nil {
			return cl, nil
		}
		cl.Close()
	}
	if errors.Is(err, cluster.ErrNoBackupFound) || cluster.IsGone(err) {
		return r.openUnfinished(ctx, c, o, err)
	}
	return nil, err
}

// checkMembership refuses early what the restore would refuse after it has ended the old processes.
func (r *Restored) checkMembership(m format.Membership, lost []core.Store) error {
	switch {
	case m.ID != r.Cluster.ID:
		return fmt.Errorf("the backups of %s are those of %s", r.Cluster, m.Cluster)
	case m.Format() > format.Newest():
		return fmt.Errorf("%s is in format %s: %w", m.Cluster, m.Format(), cluster.ErrUnknownFormat)
	}
	for _, store := range m.Stores {
		if !slices.Contains(lost, store) && !slices.Contains(slices.Concat(r.Buckets[:]...), string(store)) {
			return fmt.Errorf("the cluster also has the bucket %s: name it with --standard-bucket, --express-bucket or --lost-bucket", store)
		}
	}
	return nil
}

// agreedDials returns dials that keep a cluster's agreement.
func agreedDials(a format.Agreement, given core.Dials) core.Dials {
	for _, d := range []core.Dials{given, shipped.Dials(), cluster.Local(), cluster.Brisk()} {
		if a.Adopt(&d); d.Check() == nil {
			return d
		}
	}
	a.Adopt(&given)
	return given // Their check says what is wrong.
}

// hasBucket reports whether a bucket says that it is the cluster's.
func hasBucket(ctx context.Context, c *cluster.Buckets, b store.Bucket) bool {
	store, err := c.Endpoint.Store(core.Store(b.Name), b)
	return err == nil && store.BelongsTo(ctx, c.Identity().Cluster) == nil
}
