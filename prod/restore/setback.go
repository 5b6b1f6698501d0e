package restore

import (
	"cmp"
	"context"
	"errors"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/internal/remedy"
	"nova/prod/cluster"
	"nova/prod/gate"
)

// giveUpSetBack turns a metastore that is set back into an unfinished restore, whose rows the machine
// deletes. That is its only write, and needs all of these:
//   - No process of the cluster runs, on whatever metastore.
//   - A restore on temporary rows finds no loss. The old rows might help to repair one.
//   - No other metastore has taken over, unless a Contender has asked. Two could otherwise end each other in turns.
func (r *Restored) giveUpSetBack(ctx context.Context, c cluster.Config, cl *cluster.Cluster, o Options, losses []string) error {
	o.RefuseAlive, o.AcceptLoss = true, false
	if o.Asked == nil {
		if err := r.askWhoRuns(ctx, cl.Buckets, &o); err != nil {
			return err
		}
	}
	asked, trial := time.Now(), o
	trial.Progress = nil
	if o.Progress != nil {
		o.Progress(corerestore.Report{Phase: corerestore.Checking})
	}
	if err := r.inMemory(ctx, cl.Buckets, &trial, losses); err != nil {
		if len(r.Losses) > 0 {
			return remedy.Restore.After("the old rows are kept. To give up what is missing, add --accept-loss, and").Errorf("%w", err)
		}
		return err
	}
	if o.Asked != nil { // The cluster may have started meanwhile.
		if err := checkUnwritten(ctx, cl.Buckets, o.Asked.before); err != nil {
			return err
		}
	} else if time.Since(asked) > leastToAnswer {
		if err := r.askWhoRuns(ctx, cl.Buckets, &o); err != nil {
			return err
		}
	}
	meta, err := cl.BeginSession()
	if err != nil {
		return err
	}
	// The stamp shows if a newer copy answers the transaction than the one that was checked.
	rows, err := meta.Get(ctx, []string{keys.ClusterKey, keys.StampKey})
	if err != nil {
		return cluster.FailedRead{Err: err}
	}
	if m, err := format.DecodeMembership(rows[0].Val); err != nil || m.ID != r.Cluster.ID {
		return errInUse
	}
	err = cluster.CheckMetastore(ctx, c)
	takenOver := errors.Is(err, gate.ErrForked) || errors.Is(err, gate.ErrSuperseded)
	if (takenOver && o.Asked == nil) || (!takenOver && !errors.Is(err, gate.ErrSetBack)) {
		return cmp.Or(err, errInUse)
	}
	reply, err := meta.Txn(ctx, []core.Write{
		core.If(rows[0].Row(keys.ClusterKey).Version), core.If(rows[1].Row(keys.StampKey).Version),
		core.Del(keys.ClusterKey), core.Put(keys.RestoringKey, "set back"),
	})
	if reply.Outcome != core.OK {
		return remedy.RestoreAgain.Errorf("give up the outdated rows: %w", cmp.Or(err, errors.New(reply.Outcome.String())))
	}
	return nil
}
