package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core/keys"
	"nova/core/law"
	"nova/prod/admin"
	"nova/prod/cluster"
)

// command is one run of an operator's command, in a process of its own.
type command func(context.Context, *process) error

// onCluster makes a command of work on an opened cluster.
func (r *run) onCluster(work func(context.Context, *cluster.Cluster) error) command {
	return func(ctx context.Context, p *process) error {
		c, err := cluster.Open(ctx, r.config(p))
		if err != nil {
			return err
		}
		defer c.Close()
		return work(ctx, c)
	}
}

const cutTries, faultyTries, allTries = 5, 7, 20

// persist repeats a command until it succeeds. The first tries meet the faults of requests, and are cut
// after more and more time.
func (r *run) persist(what string, do command) {
	defer r.net.faulty.Store(false)
	var patience time.Duration
	var err error
	for try := range allTries {
		r.net.faulty.Store(try < faultyTries)
		patience += r.net.between(20*time.Millisecond, 250*time.Millisecond)
		if try >= cutTries {
			patience = time.Minute
			time.Sleep(500 * time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		err = do(ctx, &process{name: fmt.Sprint("operator#", try)})
		cancel()
		r.log.Info("an operator's command has ended", "command", what, "try", try, "err", err)
		if err == nil {
			return
		}
	}
	r.s.blame(fmt.Sprintf("%s fails %d times: %v", what, allTries, err))
}

// expect is stores.expect, until end judges the stores as they are then.
func (r *run) expect(caused func(law.Breach) bool) (end func()) {
	loss := r.s.expect(caused)
	return func() { r.s.locked(func() { r.net.end(loss); r.follow(r.s.world.Meta) }) }
}

// takenObjects has the keys of the objects that a run has taken from a bucket.
type takenObjects map[string]bool

// lacks reports whether a violation is about records whose ref leads to one of some settled objects.
func (l *ledger) lacks(taken takenObjects, b law.Breach) bool {
	var first uint64
	if _, err := fmt.Sscanf(strings.TrimPrefix(b.What, "acknowledged "), "records [%d,", &first); err != nil {
		return false
	}
	return slices.ContainsFunc(l.liveEntries(), func(e settledEntry) bool {
		named := b.Law == law.Bytes && b.Key == e.row || b.Law == law.Acked && b.Key == keys.Stream(e.stream)
		return named && e.First <= first && first < e.End() && taken[e.object]
	})
}

// retire retires a bucket, which must lose nothing.
func (r *run) retire(o admin.RetireOptions) {
	r.persist("retiring bucket "+o.Bucket, func(ctx context.Context, p *process) error {
		got, err := admin.RetireBucket(ctx, r.config(p), o)
		if err == nil && (!got.Retired || got.Loss.Any()) {
			r.s.blame(fmt.Sprintf("retiring bucket %s without --accept-loss gives %+v", o.Bucket, got))
		}
		return err
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
