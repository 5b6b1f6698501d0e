package host

import "time"

// longestFault bounds the faults of havoc.
const longestFault = 3 * time.Second

// havoc injects the faults that last, or end a process, until a time.
func (r *run) havoc(until time.Time) {
	for time.Now().Before(until) {
		time.Sleep(time.Duration(50+r.rng.IntN(900)) * time.Millisecond)
		switch r.shape.weather {
		case stormy:
			r.inject(pick(r.rng,
				processFroze, processFroze, starKilled, starKilled, auditorKilled, starRestarted, starRestarted, starCut, starCut,
				metastoreAway, metastoreReconnected, metastoreFull, metastoreFull, metastoreNearlyFull,
				storeAway, storeHung, storeEmpty, bucketAway, cacheAway, auditorRestarted))
		case restarts:
			r.inject(pick(r.rng, starRestarted, starRestarted, starRestarted, auditorRestarted))
		case calm:
		}
	}
}

func (r *run) inject(f fault) {
	star, auditor := pick(r.rng, r.stars...), pick(r.rng, r.auditors...)
	long := time.Duration(200+r.rng.IntN(2800)) * time.Millisecond
	switch f {
	case processFroze:
		r.net.struck(f)
		pick(r.rng, star, star, auditor).p.Load().freeze(long)
	case starKilled, starRestarted:
		r.die(star, f)
	case auditorKilled, auditorRestarted:
		r.die(auditor, f)
	case starCut:
		r.net.struck(f)
		star.p.Load().cutOff(long)
	case metastoreReconnected:
		r.net.struck(f)
		r.s.locked(func() { r.s.address.connection++ })
	case metastoreFull:
		r.net.struck(f)
		r.s.locked(func() { r.s.world.Meta.ExceedQuota(r.rng.IntN(3)) })
		time.Sleep(long / 2)
		r.inject(pick(r.rng, starKilled, starCut, metastoreNearlyFull))
		time.Sleep(long / 2)
		r.s.space(true)
	case metastoreNearlyFull:
		r.net.percentFull.Store(pick[int64](r.rng, 77, 85, 96))
		r.net.begin(f, long)
	case bucketAway:
		r.net.awayBucket.Store(new(pick(r.rng, pick(r.rng, r.shape.buckets[:]...)...)))
		r.net.begin(f, long)
	case storeEmpty: // Afterwards the address leads home again.
		r.net.begin(f, long)
		r.net.cut()
		time.Sleep(long)
		r.net.cut()
	default:
		r.net.begin(f, long)
	}
}

// die ends the process at a node: in good order if f is a restart.
func (r *run) die(n *node, f fault) {
	select {
	case n.kill <- f:
		r.net.struck(f)
	default:
	}
}
