package host

import (
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"nova/core/law"
)

// aftermath is how long the effects of a fault may outlast it: leases run out, chains are settled, and
// pauses between tries end.
const aftermath = 10 * time.Second

// injection is the record of one injected fault. The lock of its faultLog guards it.
type injection struct {
	fault      fault
	touched    string     // a key, a bucket, a path or a node; "": all that this kind of fault can touch
	seenBy     []*process // so far
	seenByAll  bool
	hop        hop
	blocks     string                // the star whose chain a late claim keeps from being settled; or ""
	handedBy   string                // the star that must hand a stream over to another class; or ""
	from, over time.Time             // over is zero while it lasts
	causes     func(law.Breach) bool // picks the violations that it is bound to cause while it lasts; or nil
}

// lasts reports whether the fault itself goes on at a time.
func (i *injection) lasts(at time.Time) bool { return i.over.IsZero() || at.Before(i.over) }

// faultLog has the records of a run's faults, and counts the uses of each exemption.
type faultLog struct {
	mu      sync.Mutex
	records []*injection
	latest  [numFaults]*injection // of those from begin
	hits    [numFaults]int64
	uses    map[exemption]int
	trace   io.Writer // or nil
}

// add enters a fault that begins now.
func (l *faultLog) add(i *injection) *injection {
	l.mu.Lock()
	defer l.mu.Unlock()
	i.from, l.records = time.Now(), append(l.records, i)
	l.hits[i.fault]++
	l.writeTrace(i.describe())
	return i
}

// countAlso counts a fault that is entered under a more general kind.
func (l *faultLog) countAlso(f fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hits[f]++
}

// note enters a fault that only one process sees, for a while. nil is a client, or the object cache.
func (l *faultLog) note(f fault, p *process, touched string, d time.Duration) *injection {
	return l.add(&injection{fault: f, touched: touched, seenBy: []*process{p}, over: time.Now().Add(d)})
}

// noteForAll is note for a fault that any process may see.
func (l *faultLog) noteForAll(f fault, touched string, d time.Duration) {
	l.add(&injection{fault: f, touched: touched, seenByAll: true, over: time.Now().Add(d)})
}

// open enters a fault that any process may see until end is called.
func (l *faultLog) open(f fault, touched string) (end func()) {
	i := l.add(&injection{fault: f, touched: touched, seenByAll: true})
	return func() { l.end(i) }
}

// end ends faults that still last.
func (l *faultLog) end(records ...*injection) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range records {
		if i != nil && i.lasts(time.Now()) {
			i.over = time.Now()
		}
	}
}

// endAll ends every fault of a kind.
func (l *faultLog) endAll(f fault) {
	l.mu.Lock()
	records := slices.DeleteFunc(slices.Clone(l.records), func(i *injection) bool { return i.fault != f })
	l.mu.Unlock()
	l.end(records...)
}

// begin has a fault last for a while, in place of the last of its kind. Requests find it by site.meets.
func (l *faultLog) begin(f fault, d time.Duration) { l.beginAt(f, "", d) }

// beginAt is begin for one bucket.
func (l *faultLog) beginAt(f fault, bucket string, d time.Duration) {
	if l.endAll(f); d > 0 {
		i := l.add(&injection{fault: f, touched: bucket, over: time.Now().Add(d)})
		l.mu.Lock()
		defer l.mu.Unlock()
		l.latest[f] = i
	}
}

// meets reports whether a fault from begin lasts now, and notes that a process has seen it.
func (l *faultLog) meets(f fault, p *process, bucket string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.latest[f]
	if i == nil || !i.lasts(time.Now()) || i.touched != "" && i.touched != bucket {
		return false
	}
	if !slices.Contains(i.seenBy, p) {
		i.seenBy = append(i.seenBy, p)
	}
	return true
}

// isOngoing reports whether a fault of a kind lasts now.
func (l *faultLog) isOngoing(f fault) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.records, func(i *injection) bool { return i.fault == f && i.lasts(time.Now()) })
}

// hasLately reports whether a fault of a kind has touched a key, and its aftermath goes on.
func (l *faultLog) hasLately(f fault, key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.records, func(i *injection) bool {
		return i.fault == f && i.touched == key && i.lasts(time.Now().Add(-aftermath))
	})
}

// span is a time in which something has gone wrong.
type span struct{ from, to time.Time }

func since(t time.Time) span { return span{t, time.Now()} }

// excuses reports whether a fitting fault, or its aftermath, falls into a span. It counts that as a use.
func (l *faultLog) excuses(e exemption, s span, fits func(*injection) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range slices.Backward(l.records) {
		if !i.from.After(s.to) && i.lasts(s.from.Add(-aftermath)) && fits(i) {
			l.count(e)
			return true
		}
	}
	return false
}

// allows returns whether an exemption that cites no fault applies. It counts that as a use.
func (l *faultLog) allows(e exemption, applies bool) bool {
	if applies {
		l.use(e)
	}
	return applies
}

// use counts a use of an exemption.
func (l *faultLog) use(e exemption) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count(e)
}

// count is use while l.mu is held.
func (l *faultLog) count(e exemption) {
	if l.uses == nil {
		l.uses = map[exemption]int{}
	}
	l.uses[e]++
}

// counts returns how often each fault was injected, and each exemption used.
func (l *faultLog) counts() ([numFaults]int64, map[exemption]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hits, maps.Clone(l.uses)
}
