package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	copies "nova/core/mirror"
	corerestore "nova/core/restore"
	"nova/internal/human"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/mirror"
	"nova/prod/restore/dryrun"
	"nova/prod/store"
)

// ErrTokensUndecided is wrapped by the refusal of a copy that has issued tokens. Nova must not choose for the operator:
// a token is shown only once, and a restore consumes its copy.
var ErrTokensUndecided = errors.New("choose --issued-tokens keep or --issued-tokens revoke")

// source is what a restore has found out about its buckets.
type source struct {
	unused       bool          // the only one is a copy by nova backup copy that no restore has taken
	state        *copies.State // of that copy; nil: it is damaged
	mayBeUpload  bool          // it needs the receipt of a move from a directory, unless the loss is accepted, as it is
	lacksReceipt bool          // and it has none
	store        *store.Store  // that has shown the origin
}

// traceOrigin finds out whether the buckets are a copy, and refuses one whose tokens need a choice. It writes nothing.
func (r *Restored) traceOrigin(ctx context.Context, cl *cluster.Buckets, o *Options) error {
	standard, err := cl.StandardStores()
	if err != nil {
		return err
	}
	store, facts, err := mirror.Trace(ctx, standard)
	if err != nil {
		return fmt.Errorf("check whether the bucket is a copy: %w", cluster.UnlessUnfit(err))
	}
	facts.Unused, facts.Began = r.source.unused, r.source.began()
	r.source.store, r.source.lacksReceipt = store, r.source.mayBeUpload && !copies.Has(facts.Listed, copies.MovesPrefix)
	r.Origin = facts.Decide(o.IssuedTokens)
	if r.Origin.Tokens == copies.KeepTokens && facts.Decide("").Tokens == copies.RevokeTokens {
		left, err := r.countTokens(ctx, cl, o.Order)
		if err != nil {
			return err
		}
		if left == 0 { // The interrupted restore has got as far as its backup, and the report must say so.
			r.Origin.Tokens = copies.RevokeTokens
		}
	}
	o.RevokeTokens = r.Origin.Tokens == copies.RevokeTokens
	if !r.Origin.IsCopy || r.Origin.Tokens != "" {
		return nil
	}
	r.UndecidedTokens, err = r.countTokens(ctx, cl, o.Order)
	if err != nil || r.UndecidedTokens == 0 || o.CheckOnly {
		return err
	}
	what := "is a copy"
	if r.Origin.At != 0 {
		what += " of " + instant(r.Origin.At)
	} else if !r.source.unused {
		what = "is not where the cluster last ran, so it counts as a copy"
	}
	return fmt.Errorf("%s %s. It has %s, and cannot know which were revoked since: %w. With keep, all of them work, also those "+
		"revoked since, until you revoke these again. With revoke, none works, and their clients need new ones. The tokens file is not affected",
		mirror.Shown(store.Place()), what, human.Count(r.UndecidedTokens, "issued token"), ErrTokensUndecided)
}

// began is when the last whole run to an unused copy began, or 0.
func (s *source) began() core.Ms { return cmp.Or(s.state, &copies.State{}).Whole.Began() }

// takeCopy comes before the first write of a restore.
func (r *Restored) takeCopy(ctx context.Context, o *Options) (err error) {
	switch {
	case o.CheckOnly:
		return nil
	case r.source.unused:
		return mirror.Take(ctx, r.source.store, o.AcceptLoss, r.Origin.Tokens)
	case r.Origin.IsCopy:
		err = mirror.RecordOrigin(ctx, r.source.store, r.Origin)
	}
	if err == nil && r.source.lacksReceipt { // The next restore has no loss to accept.
		err = mirror.MarkTaken(ctx, r.source.store, copies.Restored)
	}
	return err
}

// countTokens runs the restore on temporary rows until it has replayed the log, so it counts exactly the tokens that
// would come back.
func (r *Restored) countTokens(ctx context.Context, cl *cluster.Buckets, order corerestore.Order) (int64, error) {
	unfinished, err := mirror.Unfinished(ctx, r.source.store, r.source.state)
	if err != nil {
		return 0, cluster.UnlessUnfit(err)
	}
	var dry dryrun.Host
	defer dry.Close()
	h, err := cl.TrialHost("restore", &dry, tokensOnly{&dry, unfinished}, dry.Begin(cl.Now))
	if err != nil {
		return 0, err
	}
	defer h.EndAsCrash() // It holds no lease.
	trial, stop := context.WithCancel(ctx)
	defer stop()
	var m corerestore.Restore
	order.CheckOnly = false
	err = h.Run(trial, func(t core.Turn) bool {
		v := m.Step(t, &h.Env, &order)
		dry.SkipWaits.Store(m.Report.Phase == corerestore.Waiting)
		if m.Report.Phase >= corerestore.Absorbing || m.Report.Retries > pastRetries {
			stop()
		}
		return v != core.Working
	})
	switch {
	case m.Report.Phase >= corerestore.Absorbing:
		from, end := keys.TokensRange()
		return dry.Count(ctx, from, end)
	case m.Report.Why == corerestore.TakenOver:
		return 0, errOvertaken
	case m.Report.Why != "" && r.source.unused:
		return 0, fmt.Errorf("%s. If the source of the copy still exists, repeat the nova backup copy that made it, which mends it", m.Report.Why)
	case m.Report.Why != "":
		return 0, errors.New(m.Report.Why)
	case ctx.Err() != nil:
		return 0, cmp.Or(context.Cause(ctx), err)
	}
	return 0, cl.Incidents.Explain(fmt.Errorf("count the issued tokens: %w", cmp.Or(dry.Err(), cluster.ErrStoreUnavailable)))
}

// tokensOnly keeps only the claim and the tokens among a restore's rows, so that a large cluster needs no file.
// It also hides some objects from listings.
type tokensOnly struct {
	driver.Interceptor
	hidden []string // sorted
}

func (x tokensOnly) Perform(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	op.Txn = slices.DeleteFunc(slices.Clone(op.Txn), func(w core.Write) bool {
		return w.Verb == core.VPut && w.Version.Key != keys.RestoringKey && !strings.HasPrefix(w.Version.Key, keys.Token(""))
	})
	for {
		reply := x.Interceptor.Perform(ctx, op, send)
		listed := reply.Items
		reply.Items = slices.DeleteFunc(slices.Clone(listed), func(item core.Item) bool {
			_, isHidden := slices.BinarySearch(x.hidden, item.Key)
			return isHidden
		})
		if len(reply.Items) > 0 || len(listed) == 0 || !reply.More {
			return reply
		}
		op = core.List(op.Store, op.Key, listed[len(listed)-1].Key, int(op.Num)) // An empty page would end the listing.
	}
}
