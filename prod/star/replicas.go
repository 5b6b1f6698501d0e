package star

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/internal/retry"
	"nova/prod/cluster"
)

const (
	// rejoinEvery is the pause between two writes that test a store which a star's chain lacks.
	rejoinEvery = time.Second
	// rejoinAfter is how many of them in a row the store must take. The number doubles each time that
	// the store fails again soon, because each failure holds appends up.
	rejoinAfter = 2
)

// replication gives a star's chain its stores back after an outage.
type replication struct {
	c     *cluster.Cluster
	star  *Star
	class core.Class
	chain atomic.Pointer[starChain] // nil: the star has none yet

	trials map[core.Store]*storeTrial // only keep uses it
}

type starChain struct {
	epoch  uint64
	stores []core.Store
}

// storeTrial is how a store has fared since a chain first lacked it.
type storeTrial struct {
	taken, needed int       // writes in a row
	offered       time.Time // when the star was last told that the store answers; zero once it has failed again
}

// note takes the star's chain after a turn of its machine.
func (r *replication) note(epoch uint64, stores []core.Store) {
	if known := r.chain.Load(); epoch != 0 && (known == nil || known.epoch != epoch) {
		r.chain.Store(&starChain{epoch, stores})
	}
}

// count returns how many stores in use a chain has, and how many it should have.
func (r *replication) count(chain *starChain) (have, configured int) {
	return len(r.c.InUse(chain.stores)), min(len(r.c.InUse(r.c.Stores.ByClass[r.class])), format.MaxStores)
}

// Replicas implements Replication.
func (r *replication) Replicas() (star string, count cluster.ReplicaCount, hasChain bool) {
	chain := r.chain.Load()
	if chain != nil {
		count.Have, count.Configured = r.count(chain)
	}
	return r.star.id, count, chain != nil
}

// keep runs until the star ends.
func (r *replication) keep() {
	r.c.Replications.Add(r)
	defer r.c.Replications.Remove(r)
	r.trials = map[core.Store]*storeTrial{}
	for short := false; retry.Sleep(r.star.ctx, rejoinEvery) == nil; {
		chain := r.chain.Load()
		if chain == nil {
			continue
		}
		have, configured := r.count(chain)
		if short != (have < configured) {
			if short = !short; short {
				r.star.log.Warn("the server writes fewer replicas than configured", "stores", chain.stores, "configured", configured)
			} else {
				r.star.log.Info("the server writes all its replicas again", "stores", chain.stores)
			}
		}
		if answering := r.c.InUse(chain.stores); short {
			if answering = append(answering, r.findReturned(chain)...); len(answering) > have {
				r.star.queue.TryPush(serve.Request{Verb: serve.VerbStores, Epoch: chain.epoch, Answering: answering}.Encode())
			}
		}
	}
}

// findReturned tests each store that the chain lacks, and returns those that have passed often enough.
func (r *replication) findReturned(chain *starChain) (returned []core.Store) {
	longest := time.Duration(r.c.Dials.LiveHeadProbe) * time.Millisecond
	for _, store := range r.c.InUse(r.c.Stores.ByClass[r.class]) {
		if slices.Contains(chain.stores, store) {
			continue
		}
		trial := r.trials[store]
		switch {
		case trial == nil || !trial.offered.IsZero() && time.Since(trial.offered) > longest:
			trial = &storeTrial{needed: rejoinAfter}
		case !trial.offered.IsZero():
			trial = &storeTrial{needed: max(min(2*trial.needed, int(longest/rejoinEvery)), rejoinAfter)}
		}
		r.trials[store] = trial
		ctx, cancel := context.WithTimeout(r.star.ctx, cluster.AnswerWithin)
		_, reply, _ := r.c.TryToWrite(ctx, store) // The outage is in the log already.
		cancel()
		if trial.taken++; reply.Outcome != core.OK {
			trial.taken = 0
		}
		if trial.taken >= trial.needed {
			returned, trial.offered = append(returned, store), time.Now()
		}
	}
	return returned
}
