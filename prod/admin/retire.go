package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/remedy"
	"nova/prod/admin/salvage"
	"nova/prod/cluster"
	"nova/prod/star/records"
)

// RetireOptions say which bucket to retire, and what may be lost.
type RetireOptions struct {
	Bucket     string
	Force      bool // although it answers
	AcceptLoss bool // although it has only copies
	DryRun     bool // change nothing
}

// Retirement is what retiring a bucket means, and how far it has come.
type Retirement struct {
	Bucket  string       `json:"bucket"`
	Answers bool         `json:"answers"`
	Silent  []core.Store `json:"silent"`             // other buckets that do not answer: their copies do not count
	NewHome core.Store   `json:"new_home,omitempty"` // if the bucket was the home
	Loss    salvage.Loss `json:"loss"`
	Retired bool         `json:"retired"`
	// Refusal, after a dry run, is why the retirement itself would be refused: one reason a line.
	Refusal string `json:"refusal,omitempty"`
}

// Errors of RetireBucket that an option overrides. Nothing has changed after them.
var (
	ErrStillAnswers = errors.New("it still answers: give --force to retire it all the same, which gives up its copies")
	ErrOnlyCopies   = errors.New("it has the only copy of records: bring it back, or give --accept-loss, which gives them up")
)

// RetireBucket takes a bucket out of use for good. From then on no process sends it a request, and
// nothing waits for it. If it is the home, the first other standard bucket of c succeeds it, and no
// star or auditor may be running. RetireBucket can be run again at any time.
func RetireBucket(ctx context.Context, c cluster.Config, o RetireOptions) (Retirement, error) {
	r := Retirement{Bucket: o.Bucket}
	for class, names := range c.Buckets {
		if c.Buckets[class] = slices.DeleteFunc(slices.Clone(names), func(b string) bool { return b == o.Bucket }); len(c.Buckets[class]) == 0 {
			return r, remedy.AddBucket.After("a new one must join first:").Errorf("retire bucket %s: class %s would have none: give --%[2]s-bucket another bucket of the cluster", o.Bucket, core.Class(class))
		}
	}
	cl, err := cluster.Open(ctx, c)
	if err == nil {
		defer cl.Close()
		err = retireIn(ctx, cl, &o, &r)
	}
	if err != nil {
		return r, fmt.Errorf("retire bucket %s: %w", o.Bucket, err)
	}
	return r, nil
}

func retireIn(ctx context.Context, c *cluster.Cluster, o *RetireOptions, r *Retirement) error {
	m, gone, home := c.Identity(), core.Store(o.Bucket), c.Stores.Home(core.Standard)
	switch {
	case !slices.Contains(m.Stores, gone):
		return fmt.Errorf("it is none of %s: %s lists them", m.Cluster, c.Spell.Command("nova bucket ls"))
	case gone == m.Home():
		r.NewHome = home
	case home != m.Home():
		return c.CheckHome()
	}
	if r.Retired = m.IsRetired(gone); !r.Retired {
		b, err := openAllBuckets(ctx, c)
		if err != nil {
			return err
		}
		defer b.EndAsCrash()                 // It holds no lease.
		writer := b.checkNoWriter(ctx, o, r) // The survey misses what a star writes after it.
		if writer != nil && !o.DryRun {
			return writer
		}
		if err := b.survey(ctx, gone, r); err != nil {
			return err
		}
		refused := errors.Join(writer, b.checkRetire(ctx, o, r))
		if o.DryRun {
			r.Refusal = refusalText(errors.Join(refused, b.foresee(ctx, r)))
			return ctx.Err()
		} else if refused != nil {
			return refused
		}
		if err := b.retire(ctx, o, r); err != nil {
			return err
		}
	}
	if o.DryRun {
		return nil
	}
	if err := c.BeginBackups(ctx); err != nil { // No restore may need a log object of the bucket.
		return fmt.Errorf("%w: run this command again", err)
	}
	return nil
}

// survey finds out what is lost with a bucket.
func (b *allBuckets) survey(ctx context.Context, gone core.Store, r *Retirement) error {
	r.Answers, r.Silent = slices.Contains(b.answering, gone), without(b.silent, gone)
	s := b.salvage(without(b.answering, gone))
	if err := s.Slots(ctx, gone, r.Answers, &r.Loss); err != nil {
		return err
	}
	switch {
	case r.NewHome != "": // Its objects are copied to the new home if it answers.
		return s.Settled(ctx, b.answering, &r.Loss)
	case !r.Answers:
		return nil
	}
	misplaced, err := b.moveHome(ctx, coreadmin.RepairOrder{Stores: []core.Store{gone}, DryRun: true})
	if err == nil && misplaced.Found+misplaced.Left > 0 {
		err = fmt.Errorf("it has compacted objects that belong in the primary bucket, or cannot be listed: run %s first",
			b.c.Spell.Command("nova bucket repair"))
	}
	return err
}

// checkRetire returns why a bucket that has been surveyed may not be retired.
func (b *allBuckets) checkRetire(ctx context.Context, o *RetireOptions, r *Retirement) (refused error) {
	if r.Answers && !o.Force {
		refused = ErrStillAnswers
	}
	if r.Loss.Any() && !o.AcceptLoss {
		refused = errors.Join(refused, ErrOnlyCopies)
	}
	if r.NewHome == "" {
		return refused
	}
	if err := b.checkCanRebuild(ctx, core.Store(o.Bucket)); err != nil {
		return errors.Join(refused, fmt.Errorf("it is the primary bucket, which holds the compacted objects, and %w", err))
	}
	return errors.Join(refused, b.probeHome(ctx))
}

// foresee returns for a dry run what a retirement would meet on its way.
func (b *allBuckets) foresee(ctx context.Context, r *Retirement) (refused error) {
	if r.NewHome == "" {
		return refused
	}
	moved, err := b.moveHome(ctx, coreadmin.RepairOrder{Stores: b.answering, DryRun: true, Check: true})
	return errors.Join(refused, err, b.checkMoved(&moved))
}

func (b *allBuckets) retire(ctx context.Context, o *RetireOptions, r *Retirement) error {
	if r.NewHome != "" {
		if err := b.fillHome(ctx, o, r); err != nil {
			return err
		}
		if err := checkStopped(ctx, b.c.Metadata); err != nil { // It would write settled objects to the old home.
			return fmt.Errorf("%w, and run this command again", err)
		}
	}
	if err := b.checkNoWriter(ctx, o, r); err != nil {
		return err
	}
	return b.markRetired(ctx, core.Store(o.Bucket), r)
}

// checkNoWriter refuses to force out a bucket that a living star has had in a chain since it registered.
// Until that star learns of the retirement, it may roll to this bucket alone and acknowledge records.
func (b *allBuckets) checkNoWriter(ctx context.Context, o *RetireOptions, r *Retirement) error {
	gone := core.Store(o.Bucket)
	if !o.Force || o.AcceptLoss || r.NewHome != "" || !slices.Contains(b.answering, gone) { // The home has checkStopped.
		return nil
	}
	registered, stores := map[string]int64{}, map[string][]core.Store{}
	var rev int64
	for _, rows := range []func() (from, end string){keys.StarsRange, keys.ChainsRange} {
		from, end := rows()
		var err error
		if rev, err = b.c.Rows(ctx, rev, from, end, func(row core.Row) error {
			if star, err := keys.ParseStar(row.Key); err == nil {
				registered[star] = row.Rev
			} else if star, _, part, _ := keys.ParseChain(row.Key); part == keys.PartConst && row.Rev > registered[star] {
				constants, _ := format.DecodeChainConst(row.Val) // The survey refuses a damaged one.
				stores[star] = append(stores[star], constants.Stores...)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	for _, star := range slices.Sorted(maps.Keys(registered)) {
		if len(stores[star]) == 0 || slices.Contains(stores[star], gone) {
			return fmt.Errorf("server %s may still write to it: restart that server without this bucket, stop it, or give --accept-loss, which gives up what it writes only there", star)
		}
	}
	return nil
}

// fillHome gives the new home every settled object that can be had.
func (b *allBuckets) fillHome(ctx context.Context, o *RetireOptions, r *Retirement) error {
	gone := core.Store(o.Bucket)
	moved, err := b.moveHome(ctx, coreadmin.RepairOrder{Stores: b.answering, Keep: true})
	if err == nil {
		err = errors.Join(b.checkMoved(&moved), checkStopped(ctx, b.c.Metadata)) // The copy may have taken hours.
	}
	if err != nil {
		return err
	}
	s := b.salvage(without(b.answering, gone))
	r.Loss = salvage.Loss{} // The buckets may have changed meanwhile.
	if err := s.Slots(ctx, gone, r.Answers, &r.Loss); err != nil {
		return err
	}
	if r.Loss.Any() && !o.AcceptLoss {
		return ErrOnlyCopies
	}
	return s.Rebuild(ctx, o.AcceptLoss, &r.Loss)
}

// markRetired changes the cluster's row. Before format 3 only the home changes.
func (b *allBuckets) markRetired(ctx context.Context, gone core.Store, r *Retirement) error {
	for range commandTries {
		m, at, err := b.c.ReadMembership(ctx)
		if err != nil {
			return err
		}
		if (m.Home() != b.c.Identity().Home() && m.Home() != r.NewHome) || m.IsRetired(r.NewHome) {
			return errors.New("another bucket has been retired meanwhile: run this command again")
		}
		if m = m.WithHome(r.NewHome); !m.IsRetired(gone) {
			m.Retired = append(m.Retired, gone)
		}
		if b.Driver.Do(ctx, core.Txn(core.If(at), core.Put(keys.ClusterKey, m.Encode()))).Outcome == core.OK {
			r.Retired = m.IsRetired(gone)
			return nil
		}
	}
	return fmt.Errorf("write the cluster's row: %w: %s", records.ErrUndecided, b.c.WhoIsAway())
}
