package roster

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The last minute is counted in periods.
	periodSeconds, periods = 5, 12
	// Failures in so many periods outlast a failover, or are no accident.
	lastingPeriods = 3
)

// outcomes is what has become of clients' requests in the last minute.
type outcomes struct {
	forwarded, moved atomic.Int64 // since the start

	mu     sync.Mutex
	recent [periods]period
	last   error
}

type period struct{ number, served, failed, forwarded int64 }

func currentPeriod() int64 { return time.Now().Unix() / periodSeconds }

func (o *outcomes) count(add func(*period)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := currentPeriod()
	p := &o.recent[now%periods]
	if p.number != now {
		*p = period{number: now}
	}
	add(p)
}

// CountServed counts a request for records that has succeeded.
func (r *Roster) CountServed() { r.outcomes.count(func(p *period) { p.served++ }) }

// CountFailure counts a request that has failed through no fault of its client.
func (r *Roster) CountFailure(err error) {
	r.outcomes.count(func(p *period) {
		p.failed++
		r.outcomes.last = err
	})
}

// CountForward counts a request that goes to another server.
func (r *Roster) CountForward() {
	r.outcomes.forwarded.Add(1)
	r.outcomes.count(func(p *period) { p.forwarded++ })
}

// CountMoved counts streams that the process has given to less busy servers.
func (r *Roster) CountMoved(streams int) { r.outcomes.moved.Add(int64(streams)) }

// summary returns the forwards a second. It describes the failures if they last, or outnumber the successes.
func (o *outcomes) summary() (forwards float64, failures string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var sum period
	var failing int64
	for _, p := range o.recent {
		if age := currentPeriod() - p.number; age >= 0 && age < periods {
			sum.served += p.served
			sum.failed += p.failed
			sum.forwarded += p.forwarded
			failing += min(p.failed, 1)
		}
	}
	if failing >= lastingPeriods || sum.failed > sum.served {
		failures = fmt.Sprintf("%d in the last minute, the latest with: %.300s", sum.failed, o.last.Error())
	}
	return float64(sum.forwarded) / (periods * periodSeconds), failures
}
