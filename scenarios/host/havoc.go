package host

import "time"

// longestFault bounds the faults of havoc.
const longestFault = 3 * time.Second

// havoc injects the faults that last, or end a process, until a time.
func (r *run) havoc(until time.Time) {
	for time.Now().Before(until) {
		time.Sleep(time.Duration(50+r.rng.IntN(900)) * time.Millisecond)
		switch weather := r.shape.weather; {
		case weather == stormy && r.shape.onPebble:
			r.injectIntoOneServer()
		case weather == stormy:
			r.inject(pick(r.rng,
				processFroze, processFroze, starKilled, starKilled, auditorKilled, starRestarted, starRestarted, starCut, starCut,
				metastoreAway, metastoreReconnected, metastoreFull, metastoreFull, metastoreNearlyFull,
				storeAway, storeHung, storeEmpty, bucketAway, cacheAway, auditorRestarted))
		case weather == restarts:
			r.inject(pick(r.rng, starRestarted, starRestarted, starRestarted, auditorRestarted))
		}
	}
}

func (r *run) inject(f fault) {
	star := pick(r.rng, r.stars...)
	auditor := star
	if r.auditors != nil {
		auditor = pick(r.rng, r.auditors...)
	} else if f == auditorRestarted {
		f = starRestarted
	}
	long := time.Duration(200+r.rng.IntN(2800)) * time.Millisecond
	if !r.net.has(f.String()) {
		return
	}
	switch f {
	case processFroze:
		r.strike(pick(r.rng, star, star, auditor), f, long)
	case starKilled, starRestarted, starCut:
		r.strike(star, f, long)
	case auditorKilled, auditorRestarted:
		r.die(auditor, f)
	case metastoreReconnected:
		defer r.net.open(f, "")()
		r.s.locked(func() { r.s.address.connection++ })
	case metastoreFull:
		r.net.open(f, "")
		r.s.locked(func() { r.s.world.Meta.ExceedQuota(r.rng.IntN(3)) })
		time.Sleep(long / 2)
		r.inject(pick(r.rng, starKilled, starCut, metastoreNearlyFull))
		time.Sleep(long / 2)
		r.s.space(true)
	case metastoreNearlyFull:
		r.net.percentFull.Store(pick[int64](r.rng, 77, 85, 96))
		r.net.begin(f, long)
	case bucketAway:
		r.net.beginAt(f, pick(r.rng, pick(r.rng, r.shape.buckets[:]...)...), long)
	case storeEmpty: // Afterwards the address leads home again.
		r.net.begin(f, long)
		defer r.net.open(f, "every connection")()
		r.net.cut()
		time.Sleep(long)
		r.net.cut()
	default:
		r.net.begin(f, long)
	}
}

// strike ends the process at a node, or freezes it or cuts it off for a while.
func (r *run) strike(n *node, f fault, long time.Duration) {
	switch f {
	case processFroze:
		n.p.Load().freeze(long)
	case starCut:
		n.p.Load().cutOff(long)
	default:
		r.die(n, f)
	}
}

// die ends the process at a node: in good order if f is a restart. That process makes the record.
func (r *run) die(n *node, f fault) {
	select {
	case n.kill <- f:
	default:
	}
}
