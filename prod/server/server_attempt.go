package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/admin"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/meta"
	"nova/prod/restore"
	"nova/prod/start"
)

// attempt gathers the facts of one Connection, and acts on them until the cluster can be opened.
type attempt struct {
	*life
	Connection
	Log      *slog.Logger // the server's
	watchdog watchdog

	facts   start.Facts
	cluster format.Membership // in the metastore
	cause   error             // has shown facts.Metastore
	who     string            // has given facts.Others
}

// prepareInTurn keeps the servers of one database from taking a restore over from each other. It returns
// an error, with Wait or Refuse, unless the cluster can be opened.
func (a *attempt) prepareInTurn(outer context.Context) (d start.Decision, err error) {
	ctx, stop := a.watchdog.start(outer, &a.Config)
	defer stop()
	if a.Shared {
		turn, err := meta.TakeTurn(ctx, a.Meta, a.Log, a.Unready)
		if err != nil {
			return a.fail(start.Unanswered), err
		}
		defer turn.Release()
	}
	defer a.watchdog.endContender()
	d, err = a.prepare(ctx)
	switch {
	case err == nil && a.Shared:
		if err := a.Place.MarkPlace(ctx); err != nil {
			a.Log.Warn("the database's place is not recorded, so the next start checks again whether it is a copy", "err", err)
		}
	case err == nil:
	case ctx.Err() != nil && outer.Err() == nil:
		return a.fail(a.unlessRepeated(start.Unanswered, err)), context.Cause(ctx)
	case d.Action == start.Wait || d.Action == start.Refuse:
		a.unexplained = 0
	default:
		how := a.unlessRepeated(a.classify(ctx, err), err)
		if how == start.Lasting && d.Action == start.Restore { // Meanwhile a server on another metastore can ask, and meet silence.
			a.rest = 3 * gate.CheckEvery(&a.Dials)
		}
		d = a.fail(how)
	}
	return d, err
}

// prepare returns the last decision, and why it was not to serve or has failed.
func (a *attempt) prepare(ctx context.Context) (d start.Decision, err error) {
	for err = a.examine(ctx); err == nil; {
		switch d = start.Decide(a.facts); d.Action {
		case start.Serve, start.Create:
			var m format.Membership
			if m, err = a.init(ctx); err == nil && d.Action == start.Create {
				a.Log.Warn("there was no cluster, so a new, empty one was created", "cluster", m.String(), "metastore", a.Name)
			}
			if !a.learn(err) {
				return d, err
			}
			err = nil
		case start.Ask:
			err = a.ask(ctx, d)
		case start.Restore:
			if err = a.restore(ctx, d); err == nil {
				err = a.applySettings(ctx)
			}
			if !errors.Is(err, cluster.ErrOldFormat) {
				return d, err
			}
			a.facts = start.Facts{Mode: a.mode(), Served: a.served != "", Metastore: start.Current, Place: start.Original}
			a.learn(err)
			err = nil
		case start.Upgrade:
			a.facts.Format = start.UpToDate
			if err = a.upgrade(ctx, d); a.learn(err) {
				err = nil
			}
		case start.Wait, start.Refuse:
			if d.Mark {
				err = a.Place.MarkCopy(ctx)
			}
			return d, errors.Join(a.explain(d), err)
		}
	}
	return d, err
}

func (a *attempt) init(ctx context.Context) (format.Membership, error) {
	name := cmp.Or(a.cluster.Name, a.Buckets[core.Standard][0])
	return cluster.Init(ctx, a.Config, cluster.InitOptions{Name: name, RefuseNew: a.RefuseNew, Within: initWithin, Checked: a.Checked})
}

// applySettings gives a restored cluster the server's format, grace periods and new buckets, as any other start does.
func (a *attempt) applySettings(ctx context.Context) error {
	if _, err := a.readCluster(ctx); err != nil {
		return err
	}
	isNew := func(bucket string) bool { return !slices.Contains(a.cluster.Stores, core.Store(bucket)) }
	if a.cluster.IsCurrent() && a.cluster.Agreement == format.AgreementOf(&a.Dials) && !slices.ContainsFunc(slices.Concat(a.Buckets[:]...), isNew) {
		return nil
	}
	_, err := a.init(ctx)
	return err
}

// readCluster sets a.cluster, and reports whether the metastore has that row.
func (a *attempt) readCluster(ctx context.Context) (found bool, _ error) {
	page, err := a.Meta.Rows(ctx, 0, keys.ClusterKey, keys.ClusterKey+"\x00", 1)
	if err != nil {
		return false, fmt.Errorf("read from the metastore which cluster this is: %w", cluster.FailedRead{Err: err})
	} else if len(page.Rows) == 0 {
		return false, nil
	}
	if m, damaged := format.DecodeMembership(page.Rows[0].Val); damaged == nil { // Whoever opens the cluster refuses a damaged row.
		a.cluster = m
	}
	return true, nil
}

// examineEmpty gathers the facts of a metastore without the cluster's row.
func (a *attempt) examineEmpty(ctx context.Context) error {
	unfinished, err := a.Meta.Count(ctx, keys.RestoringKey, keys.RestoringKey+"\x00")
	switch {
	case err != nil:
		return fmt.Errorf("ask the metastore whether a restore is unfinished: %w", cluster.FailedRead{Err: err})
	case unfinished > 0:
		if a.learn(cluster.ErrRestoring); !a.Shared && a.mode() != start.Plain {
			a.facts.Attempt, err = restore.CompareRestore(ctx, a.Config, a.options())
		}
	case a.Options.Cluster != "" && a.served == "": // If the buckets lack it, their address is wrong.
		a.facts.Metastore, a.cause = start.Lost, fmt.Errorf("--cluster names %s, and %s is empty: add --restore, and check --bucket and its prefix. Leave --cluster out only to make a new one", a.Options.Cluster, a.Name)
	}
	return err
}

// examine gathers the facts that need no question.
func (a *attempt) examine(ctx context.Context) error {
	a.facts = start.Facts{Mode: a.mode(), Served: a.served != ""}
	found, err := a.readCluster(ctx)
	if err == nil && !found {
		err = a.examineEmpty(ctx)
	}
	if err != nil {
		return err
	}
	switch {
	case a.cluster.ID != "" && a.served != "" && a.cluster.ID != a.served:
		a.facts.Metastore, a.cause = start.Foreign, fmt.Errorf("%s now holds another cluster, %s: check where its address leads", a.Name, a.cluster.Cluster)
		return nil
	case a.cluster.ID != "" && a.served == "" && !slices.Contains([]string{"", a.cluster.ID, a.cluster.Name}, a.Options.Cluster):
		a.facts.Metastore, a.cause = start.Foreign, fmt.Errorf("--cluster names %s, and %s holds %s: correct the flag, or give the metastore of that cluster", a.Options.Cluster, a.Name, a.cluster.Cluster)
		return nil
	case len(a.cluster.Stores) > 0: // Init finishes or withdraws a cluster without any.
		a.facts.Metastore = start.Current
		if a.Check != nil {
			err = a.Check(ctx, a.cluster)
		}
	}
	if err != nil {
		return err
	}
	a.facts.Place, err = a.place(ctx)
	if err != nil {
		return err
	}
	if a.mayBeCopy() || (a.facts.Metastore == start.Current && a.Receipt != "") { // A question precedes the check of Init.
		err = cluster.CheckBucket(ctx, a.Config, a.cluster, a.Receipt)
	}
	if err != nil || !a.mayBeCopy() || !a.Shared {
		return err // The copy of a directory asks even if it is outdated: its refusal would advise a restore.
	}
	if a.learn(cluster.CheckMetastore(ctx, a.Config)) { // Init reports any other error, or removes its cause.
		return nil
	}
	if a.learn(cluster.CheckCurrent(a.cluster)) {
		return nil
	}
	return a.noteUse(ctx)
}

func (a *attempt) place(ctx context.Context) (start.Place, error) {
	switch {
	case !a.Shared && a.Copied:
		return start.Moved, nil
	case !a.Shared:
		return start.Original, nil
	}
	db := a.Place
	if served, err := db.HasServed(ctx); served || err != nil {
		return start.Original, err
	}
	if marked, err := db.IsKnownCopy(ctx); marked || err != nil {
		return start.Excluded, err
	}
	if moved, err := db.HasMoved(ctx); moved || err != nil {
		return start.Moved, err
	}
	return start.Unmarked, nil
}

func (a *attempt) mayBeCopy() bool {
	return a.facts.Metastore == start.Current && (a.facts.Place == start.Moved || a.facts.Place == start.Excluded)
}

// noteUse finds out whether running processes use a database that has moved, as after a failover.
func (a *attempt) noteUse(ctx context.Context) error {
	if !a.Shared || !a.mayBeCopy() {
		return nil
	}
	used, err := a.Place.IsInUse(ctx, max(time.Duration(a.Dials.SessionTTL)*time.Millisecond/2, 3*time.Second))
	if used {
		a.facts.Place = start.Original
	}
	return err
}

// learn reports whether an error has shown another state of the metastore.
func (a *attempt) learn(err error) bool {
	if errors.Is(err, cluster.ErrOldFormat) && !errors.Is(err, cluster.ErrFormat0) {
		a.facts.Metastore, a.facts.Format, a.cause = start.Current, start.OldOwn, err
		if a.Shared {
			a.facts.Format = start.OldShared
		}
		return true
	}
	state, shown := metastoreBy(err)
	if a.facts.Metastore == start.Empty && errors.Is(err, cluster.ErrOnlyInBucket) {
		state, shown, err = start.Lost, true, cluster.OfEmptyMetastore(err, a.Name)
	}
	if shown {
		a.facts.Metastore, a.cause = state, err
	}
	return shown
}

// options says what to restore, and what may be missing.
func (a *attempt) options() restore.Options {
	o := a.Options
	switch {
	case a.served != "":
		o = restore.Options{Cluster: a.served}
	case len(a.cluster.Stores) > 0:
		o = restore.Options{Cluster: a.cluster.ID, IssuedTokens: o.IssuedTokens}
	}
	o.Serves = true
	return o
}

func (a *attempt) contender() *restore.Contender {
	if a.watchdog.contender.Load() == nil {
		a.watchdog.contender.Store(restore.Contend(a.Config, a.options(), a.facts.HasClaim()))
	}
	return a.watchdog.contender.Load()
}

func (a *attempt) ask(ctx context.Context, d start.Decision) (err error) {
	var current format.Membership
	what := "the metastore is lost or outdated"
	if a.facts.Metastore == start.Current {
		current, what = a.cluster, "the metastore may have been copied or moved"
	}
	if a.heardServing.IsZero() && a.heardLost.IsZero() && a.superseded.IsZero() { // Otherwise Run has said what the server waits for.
		a.Unready(string(d.Reason))
		a.Log.Warn(what + ": checking that no other server runs this cluster, which takes up to 40 seconds")
	}
	if a.facts.Metastore == start.Unfinished {
		a.contender().NoteInterrupted()
	}
	enough := start.Disconnected
	if !a.heardLost.IsZero() { // A stronger answer may follow.
		enough = start.Rival
	}
	if a.facts.Others, a.who, err = a.contender().Ask(ctx, current, enough); err != nil {
		if current.ID == "" {
			err = fmt.Errorf("restore: nothing was changed: %w", err)
		}
		return err
	}
	a.facts.Expected = a.expects(a.facts, &a.Dials)
	if a.facts.Others == start.Nobody {
		return nil
	}
	return a.noteUse(ctx) // They may have reconnected only now.
}

func (a *attempt) restore(ctx context.Context, d start.Decision) error {
	if a.Checked != nil {
		if err := a.Checked(); err != nil {
			return err
		}
	}
	a.Unready("the server is restoring the cluster")
	a.Log.Warn(string(d.Reason) + ": restoring from the buckets")
	o := a.options()
	o.Asked, o.ReplaceSetBack, o.Progress = a.contender(), a.facts.Metastore.Outdated(), a.watchdog.note
	o.Quick = d.Quick
	o.Asked.BeginRestore()
	a.restored = true
	c := a.Config
	if a.Shared { // No quota ends a restore into a database.
		c.EtcdQuota = 0
	}
	return restore.Observed(ctx, c, o, a.Observer)
}

func (a *attempt) upgrade(ctx context.Context, d start.Decision) error {
	a.Unready("the server is upgrading the cluster's format")
	defer a.Unready(errStarting.Error())
	a.Log.Warn(string(d.Reason)+": upgrading it, after which earlier releases refuse it", "to", format.Newest().String())
	return admin.Upgrade(ctx, a.Config, admin.UpgradeOptions{Offline: true, Report: func(step string) { a.Log.Info("upgrade: " + step) }})
}

// explain says why the server waits or is refused, and what a person can do.
func (a *attempt) explain(d start.Decision) error {
	const remedies = "check --postgres and --postgres-schema. If the other database is gone, drop this schema, and start again"
	switch {
	case d.Reason == start.NeedsPerson || d.Reason == start.NeedsUpgrade || d.Reason == start.OtherCluster:
		return a.cause
	case d.Reason == start.SeenElsewhere:
		return fmt.Errorf("%s has never served the cluster, which was seen to run on another database: %s", a.Name, remedies)
	case a.facts.Others == start.Nobody && a.heardServing.IsZero():
		return fmt.Errorf("a restore has replaced %s, and its servers may be about to start", a.Name)
	case a.facts.Others == start.Nobody:
		return fmt.Errorf("it was serving or being restored %v ago", time.Since(a.heardServing).Round(time.Second))
	case a.facts.Metastore == start.Current:
		return fmt.Errorf("%s is a copy, and its original still runs as %s: use that one, or stop its servers first. A copy for tests needs its own copy of the bucket", a.Name, a.who)
	case d.Mark:
		return fmt.Errorf("processes of the cluster are running on another database than %s, such as %s: %s", a.Name, a.who, remedies)
	}
	return fmt.Errorf("processes of the cluster are running, such as %s: %w", a.who, restore.ErrAlive)
}

// classify also blames a metastore that fails now, whatever the error says.
func (a *attempt) classify(ctx context.Context, err error) start.Failure {
	if how := classify(err); how != start.None || a.watchdog.probe(ctx, a.Meta) == nil {
		return how
	}
	return start.Temporary
}
