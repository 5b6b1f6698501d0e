package host

import (
	"cmp"
	"math/rand/v2"
	"time"

	"nova/core"
	"nova/internal/shipped"
	"nova/prod/api"
	"nova/prod/budget"
	"nova/prod/cluster"
	"nova/prod/star/ingest"
)

func newRand(seed, stream uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, stream)) }

// weather is what goes wrong in a run.
type weather int

const (
	stormy   weather = iota // everything
	restarts                // stars are restarted in good order, and nothing else
	calm                    // nothing: so no request may fail
)

// maxSkew is the largest Dials.Skew of a run.
const maxSkew = 200

// shape is the configuration of a run's cluster. The zero value is that of the directed tests.
type shape struct {
	weather          weather
	servers          int  // processes with a star and an auditor each; 0: two stars and two auditors apart
	onPebble         bool // each server has a machine
	directory        bool // the one server has no bucket
	recovers         bool // servers have --restore
	takesOver        bool // and --take-over
	deployed         bool // the run begins without a cluster, and without a process
	buckets          [core.Classes][]string
	spare            []core.Store // buckets that exist, and are not the cluster's
	unprobed         bool         // processes start without probing the stores, which costs more than the rest of a run
	hurried          bool         // a directed test ends without waiting until the auditors have nothing left to do
	bulk             bool         // the limits admit the largest batches
	disasters        []disaster
	tokens           bool // stars have a tokens file
	cache            bool // auditors delete through the object cache
	encrypted        bool // the basin of the topics has a cipher, and users send a key
	onUse            bool // the basin of the topics creates a stream at its first append or read
	staging          bool // auditors keep slots on a bad disk
	absorbsAsShipped bool // stars absorb by shipped.Dials
	shippedDials     bool // all dials are shipped.Dials
	together         bool // see server.Roles
	shutdownDelay    time.Duration
	skew             core.Ms // between the clocks of two processes, at most
	batch            ingest.BatchLimits
	tenants          api.TenantLimits

	process      int64 // bytes that a process divides among its pools; 0 is the default
	socketBuffer int   // bytes of a star's answer that a connection takes unread; 0: all

	// Bytes of Memory.Recent, ReadCache, Reads, Answers and Requests; 0 is the default.
	recent, readCache, reads, answers, requests int64
	scanPage, spansPerRow, deleteBatch          int // dials; 0 is the default
	absorbRate, manySlots                       int
}

// drawShape draws a configuration in which any size limit may be small.
func drawShape(seed uint64) shape {
	rng := newRand(seed, 3)
	s := shape{
		weather: pick(rng, stormy, stormy, stormy, restarts, calm),
		buckets: [core.Classes][]string{
			core.Standard: []string{"std", "std2", "std22"}[:pick(rng, 1, 1, 2, 2, 3)],
			core.Express:  []string{"exp", "exp2"}[:pick(rng, 1, 1, 1, 2)],
		},
		tokens: pick(rng, false, true), cache: pick(rng, false, false, true),
		encrypted: seed%7 < 2, unprobed: seed%20 != 19,
		skew: pick[core.Ms](rng, 0, 40, maxSkew),
		batch: ingest.BatchLimits{
			Slot: pick[int64](rng, 0, 0, 600, 4<<10), Buffered: pick[int64](rng, 0, 0, 2<<10, 16<<10),
			Flying: pick(rng, 0, 0, 1, 2), PerSecond: pick(rng, 0, 20, 40), Linger: pick(rng, 0, time.Millisecond),
		},
		recent: pick[int64](rng, 0, 1, 1, 4<<10), readCache: pick[int64](rng, 0, 1, 4<<10),
		reads: pick[int64](rng, 0, 0, 1, 600<<10), answers: pick[int64](rng, 0, 0, 40<<10),
		requests: pick[int64](rng, 0, 0, 0, 1<<20),
		scanPage: pick(rng, 0, 0, 8), spansPerRow: pick(rng, 0, 2), deleteBatch: pick(rng, 0, 2),
		absorbRate: pick(rng, 0, 2, 8), manySlots: pick(rng, 0, 2),
		staging: seed%5 == 3,
	}
	if s.weather == stormy && seed%3 == 2 { // A store that stalls then has appends refused.
		s.batch.Overload = 1
	}
	return s
}

// adjust applies the shape to the dials.
func (s *shape) adjust(d *core.Dials) {
	if s.skew > d.Skew {
		d.Admission += s.skew // A store rounds an expiry down to the second, and its clock may be ahead.
		d.Skew = s.skew
		d.RequestLife = d.Admission + d.Service + 2*d.Skew
		d.ReadGrace, d.OrphanGrace = 2*d.RequestLife+20, d.RequestLife+100
		d.PlanTTL, d.FooterLife = d.ReadGrace/2, d.ReadGrace/2-d.Skew-20
	}
	if s.bulk {
		d.PartMax, d.OutputCap = 2<<20, 4<<20
	}
	shrink(&d.ScanPage, s.scanPage)
	shrink(&d.SpansPerRow, s.spansPerRow)
	shrink(&d.DeleteBatch, s.deleteBatch)
	shrink(&d.ManySlots, s.manySlots)
	if s.absorbsAsShipped {
		shipped := shipped.Dials()
		d.AbsorbEvery, d.SettleBatch = shipped.AbsorbEvery, shipped.SettleBatch
	} else if s.absorbRate > 0 {
		d.AbsorbRate, d.AbsorbAtMost, d.SettleBatch, d.BacklogSlots = s.absorbRate, 1000, 4, 64
	}
}

func shrink[T int | int64](limit *T, to T) {
	if to > 0 {
		*limit = to
	}
}

// memory is that of one process.
func (s *shape) memory() *cluster.Memory {
	m := cluster.NewMemory(cmp.Or(s.process, cluster.ProcessMemory))
	shrink(&m.Recent, s.recent)
	shrink(&m.ReadCache, s.readCache)
	pools := []**budget.Pool{&m.Reads, &m.Answers, &m.Requests}
	for i, size := range []int64{s.reads, s.answers, s.requests} {
		if size > 0 {
			*pools[i] = budget.NewPool(size)
		}
	}
	return m
}
