package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/core/reclaim"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/star"
)

// ReclaimOptions says how Reclaim works.
type ReclaimOptions struct {
	DryRun         bool    // change nothing
	BytesPerSecond float64 // of the stores; 0: no bound
}

// Reclaimed is what Reclaim has done with the settled objects and uploads that nothing watched.
type Reclaimed struct {
	Taken []string     `json:"taken"` // keys that the orphan duty has now; after a dry run, would have
	Kept  []KeptObject `json:"kept"`
	// Unlisted counts the kept objects beyond the 10,000 that are listed.
	Unlisted int64 `json:"unlisted"`
	// More says that the run has ended early, because it has taken as many keys as one run may.
	More bool `json:"more"`
}

// KeptObject is an object or an upload that Reclaim has not taken.
type KeptObject struct {
	Store core.Store `json:"bucket"`
	Key   string     `json:"key"`
	Why   string     `json:"why"`
	// Stream is basin/name of the stream whose records it has, or "" if that is unknown.
	Stream string `json:"stream,omitempty"`
}

const (
	mostReclaimed = 50_000 // of one run: each takes two rows of the metastore until it is deleted
	reclaimTries  = 3      // a damaged read or a concurrent trim can look like an only copy
)

var errEnoughReclaimed = errors.New("enough was taken")

// Reclaim finds the settled objects and uploads that nothing watches, and hands those that are
// garbage to the orphan duty. It may run beside stars and auditors, and be run again.
func Reclaim(ctx context.Context, c *cluster.Cluster, o ReclaimOptions) (Reclaimed, error) {
	r := Reclaimed{Taken: []string{}, Kept: []KeptObject{}}
	if err := errors.Join(c.CheckHome(), c.AwaitFirstCheck(ctx)); err != nil {
		return r, err
	}
	budgets := verify.NewBudgets(o.BytesPerSecond, c.StoreNames())
	h, err := c.InspectorHost("reclaim", c.Routes, budgets.Bytes, budgets.Requests)
	if err != nil {
		return r, err
	}
	defer h.EndAsCrash() // It holds no lease.
	search, check := verifier(c), verify.Options{Quick: true, BytesPerSecond: o.BytesPerSecond}
	search.Unwatched = func(objects []core.Obj) error {
		for _, object := range objects {
			if r.More = len(r.Taken) == mostReclaimed; r.More {
				return errEnoughReclaimed
			}
			if err := reclaimObject(ctx, c, h, object, o.DryRun, &r); err != nil {
				return err
			}
		}
		return nil
	}
	verdict, err := search.Verify(ctx, check)
	if err != nil && !r.More {
		return r, fmt.Errorf("reclaim: %w", err)
	}
	for _, b := range verdict.Breaches {
		if store, key, _ := strings.Cut(b.Key, ":"); b.What == law.ForeignObject {
			r.keep(KeptObject{Store: core.Store(store), Key: key, Why: b.What})
		}
	}
	if recorded, err := RecordedViolations(ctx, c.Metadata); err != nil || o.DryRun || recorded.Count == 0 {
		return r, err
	}
	check.Report = true
	_, err = Verify(ctx, c, check)
	return r, err
}

// reclaimObject judges one key, and enters it in r.
func reclaimObject(ctx context.Context, c *cluster.Cluster, h *cluster.Host, object core.Obj, dryRun bool, r *Reclaimed) error {
	var m reclaim.Object
	v := core.Again
	for try := 0; try < reclaimTries && v != core.Done; try++ {
		m = reclaim.Object{}
		if err := h.Run(ctx, func(t core.Turn) bool { v = m.Step(t, &h.Env, object, dryRun); return v != core.Working }); err != nil {
			return err
		}
	}
	switch {
	case m.Taken:
		r.Taken = append(r.Taken, object.Key)
	case v == core.Done: // It has gone, or has a watcher by now.
	default:
		r.keep(KeptObject{Store: object.Store, Key: object.Key, Why: m.Why, Stream: StreamIn(ctx, c.Metadata, object.Key)})
	}
	return nil
}

func (r *Reclaimed) keep(o KeptObject) {
	if len(r.Kept) < star.MostDamageRows {
		r.Kept = append(r.Kept, o)
	} else {
		r.Unlisted++
	}
}
