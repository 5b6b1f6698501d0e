package host

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/prod/admin"
	"nova/prod/cluster"
	"nova/sim/checks"
)

// dropSlots loses every request for one slot of a star, and kills the star once a later slot has landed.
// The list must have the records of each slot above the cut, and of no slot below it.
func (o *repairer) dropSlots() command {
	var lost atomic.Pointer[string]
	victim := pick(o.draw, o.stars...)
	p := victim.p.Load()
	p.meddler.Store(new(meddler(func(q *memstores.Request, trip *memstores.Trip) {
		if q == nil || q.HTTP.Method != http.MethodPut {
			return
		}
		if key, _ := memstores.OwnKey(q.Key); strings.HasPrefix(key, keys.SlotsPrefix) && (lost.CompareAndSwap(nil, &key) || *lost.Load() == key) {
			trip.Lost = true
			o.net.note(requestLost, p, key, 0)
		}
	})))
	overtaken := o.await(time.Second, func() bool {
		if lost.Load() == nil {
			return false
		}
		star, epoch, slot, _ := keys.ParseSlot(*lost.Load()) // It is a slot's key.
		return o.slotAt(keys.Slot(star, epoch, slot+1)) != nil
	})
	if !overtaken {
		p.meddler.Store(nil)
		return nil
	}
	o.die(victim, starKilled)
	for began := time.Now(); len(o.dropped()) == 0 && time.Since(began) < longestFault; {
		time.Sleep(50 * time.Millisecond)
	}
	list := o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
		defer o.disturbWithin(0, 60*time.Millisecond)()
		before := o.dropped()
		got, err := admin.Dropped(ctx, c)
		if err != nil {
			return err
		}
		for _, want := range o.dropped() {
			listed := slices.ContainsFunc(got, func(r admin.DroppedRange) bool { r.Store, r.Stream = "", ""; return r == want })
			o.require(listed || !slices.Contains(before, want), "a cut has dropped %+v, and the list is %+v", want, got)
		}
		for _, r := range got {
			star, epoch, slot, _ := keys.ParseSlot(r.Object)
			head := must(format.DecodeChainHead(o.rowsUnder(keys.ChainHead(star, epoch))[0].Val))
			o.require(head.State >= format.ChainSwept && slot >= head.Cut, "%+v is listed as dropped, and its chain is %+v", r, head)
		}
		return nil
	})
	return func(ctx context.Context, p *process) error {
		reads, damaged := map[string]int{}, o.draw.IntN(2)*(core.DamagedReads-2) // A fault may add one more.
		p.misreads = func(key string) (yes bool) {
			o.s.locked(func() { yes, reads[key] = reads[key] < damaged, reads[key]+1 })
			return yes
		}
		return list(ctx, p)
	}
}

// slotAt returns the chunks of a slot that some bucket has. The lock of the stores is held.
func (r *run) slotAt(key string) []format.Chunk {
	for _, b := range r.s.world.Buckets() {
		if object := b.Lookup(key); object != nil && !checks.IsFence(object) {
			return checks.FooterOf(object).Chunks()
		}
	}
	return nil
}

// dropped returns the chunks above the cuts of swept chains, without their stores and the names of their streams.
func (r *run) dropped() (all []admin.DroppedRange) {
	r.s.locked(func() {
		from, end := keys.ChainsRange()
		r.s.world.Meta.Range(from, end, func(row core.Row) bool {
			star, epoch, part, _ := keys.ParseChain(row.Key) // The laws judge the encodings.
			head, _ := format.DecodeChainHead(row.Val)
			for slot := head.Cut; part == keys.PartHead && head.State == format.ChainSwept && slot < head.Cut+uint64(r.dials.Pipeline); slot++ {
				key := keys.Slot(star, epoch, slot)
				for _, c := range r.slotAt(key) {
					all = append(all, admin.DroppedRange{First: c.First, Last: c.End() - 1, Object: key, Until: head.SweptAt + r.dials.KeepDropped})
				}
			}
			return true
		})
	})
	return all
}
