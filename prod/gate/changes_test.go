package gate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
)

// followed is an etcd that reports its changes every few milliseconds.
type followed struct {
	*etcd
	silent atomic.Bool
}

func (f *followed) Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row)) {
	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, 7*time.Millisecond) {
		if f.silent.Load() {
			continue
		}
		f.mu.Lock()
		rows := slices.Concat(f.txns[after:]...)
		after = f.rev
		f.mu.Unlock()
		changed(slices.DeleteFunc(rows, func(row core.Row) bool { return row.Key < from || row.Key >= end }))
	}
}

func TestABusyProcessLogsEverythingWithoutScans(t *testing.T) {
	withGate(t, nil, func(first *rig) {
		r, source := &rig{T: first.T, etcd: first.etcd, buckets: first.buckets}, &followed{etcd: first.etcd}
		c := r.config()
		c.Meta = source
		r.must(r.open(c))
		changes := func(name string) (scans int) {
			for i := range 50 {
				own, other := fmt.Sprintf("%s-own-%02d", name, i), fmt.Sprintf("%s-other-%02d", name, i)
				unflushed, _ := backup.Amend([]core.Write{core.Put(keys.Basin(other), "")})
				r.write(unflushed...)
				r.change(own, core.OK)
				time.Sleep(time.Millisecond) // for the slower bucket
				if !r.buckets[0].holds(own) || !r.buckets[0].holds(other) {
					r.Fatalf("the log lacks %s or %s", own, other)
				}
			}
			r.etcd.mu.Lock()
			defer r.etcd.mu.Unlock()
			scans, r.etcd.scans = r.etcd.scans, 0
			return scans
		}
		changes("first")
		if scans := changes("busy"); scans != 0 {
			r.Errorf("%d scans", scans)
		}
		source.silent.Store(true)
		if scans := changes("silent"); scans < 50 {
			r.Errorf("%d scans while etcd reports no changes", scans)
		}
	})
}

func TestTheBoundOnPUTsCoversTheLog(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		const seconds = 10
		r.BoundFlushes(20)
		var changes sync.WaitGroup
		for i := range 100 * seconds {
			changes.Go(func() { r.change(fmt.Sprint(i), core.OK) })
			time.Sleep(10 * time.Millisecond)
		}
		changes.Wait()
		b, puts := r.buckets[0], 0
		b.mu.Lock()
		defer b.mu.Unlock()
		for key := range b.objects {
			if strings.Contains(key, "/log/") {
				puts++
			}
		}
		if puts < 9*seconds || puts > 10*seconds+flushBurst+1 {
			r.Errorf("%d PUTs in %d s", puts, seconds)
		}
	})
}

func TestAFlushDoesNotCountInAnotherCluster(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		other, err := format.DecodeMembership(clusterRow())
		r.must(err)
		other.ID = "other"
		reply := r.Perform(r.Context(), core.Txn(core.Put(keys.Basin("b"), "")), func(op core.Op) core.Reply {
			reply, err := r.etcd.Txn(r.Context(), op.Txn)
			r.must(err)
			r.etcd.replace(map[string]core.Row{})
			r.write(core.Put(keys.ClusterKey, other.Encode()))
			return reply
		})
		if reply.Outcome != core.Unknown || r.Err() == nil {
			r.Errorf("a change that no log has is answered with %v, and the process has the error %v", reply.Outcome, r.Err())
		}
	})
}
