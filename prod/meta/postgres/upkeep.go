package postgres

import (
	"errors"
	"slices"
	"sync"
	"time"

	"nova/internal/retry"
)

const (
	upkeepEvery = time.Second
	// catchUpEvery is the pause while more work is left.
	catchUpEvery = 50 * time.Millisecond
	// warnEvery is the number of failures in a row between two warnings.
	warnEvery = 60
	// compactRows is how many rows of history one call deletes.
	compactRows = 5000
	// pinsAtOnce is how many revisions one call pins for readers. Their pins also protect later ones.
	pinsAtOnce = 16
	// leastLinger is how long a reader may pause between two pages, however short the history.
	leastLinger = time.Minute
	// slowestCompaction is the longest time between two compactions.
	slowestCompaction = 30 * time.Second
)

// repeat does a job until the database is closed.
func (d *Database) repeat(name string, job func() (more bool, err error)) {
	failures := 0
	for pause := upkeepEvery; retry.Sleep(d.life, pause) == nil; {
		more, err := job()
		pause = upkeepEvery
		if more {
			pause = catchUpEvery
		}
		failures++
		if err == nil || errors.Is(err, ErrUnavailable) { // Every other request reports an outage.
			failures = 0
		} else if failures%warnEvery == 0 {
			d.config.Log.Warn("PostgreSQL fails to "+name, "err", err)
		}
	}
}

func (d *Database) expire() (more bool, err error) {
	_, err = d.call(d.life, d.upkeep, endLeases(0))
	return false, err
}

func (d *Database) compact() (more bool, err error) {
	history, read := d.config.History, d.read.take()
	var pins array
	for _, rev := range read {
		pins.addNumber(rev)
	}
	rows, err := d.call(d.life, d.upkeep, request{function: "compact", args: [][]byte{
		bigint(history.Milliseconds()), pins.encode(ofBigint), bigint(max(history, leastLinger).Milliseconds()), bigint(compactRows),
	}})
	if err != nil {
		d.read.note(read...)
		return false, err
	}
	return rows[0].number(1) == compactRows, nil
}

// paced lets a compaction run only while it has work: readers' revisions to pin, rows that are left to delete,
// or a tenth of the history to record. Each one steps over all dead rows that an old snapshot keeps.
func (d *Database) paced(compact func() (more bool, err error)) func() (more bool, err error) {
	var due time.Time
	return func() (more bool, err error) {
		if time.Now().Before(due) && d.read.isEmpty() {
			return false, nil
		}
		due = time.Now()
		if more, err = compact(); err == nil && !more {
			due = due.Add(min(d.config.History/10, slowestCompaction))
		}
		return more, err
	}
}

// readRevisions has the oldest revisions that were read since the last compaction. Each needs its own
// pin, because that of an older one may reach its hour first.
type readRevisions struct {
	mu   sync.Mutex
	revs []int64 // ascending, at most pinsAtOnce
}

func (r *readRevisions) note(revs ...int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rev := range revs {
		if i, found := slices.BinarySearch(r.revs, rev); rev != 0 && !found {
			r.revs = slices.Insert(r.revs, i, rev)
		}
	}
	r.revs = r.revs[:min(len(r.revs), pinsAtOnce)]
}

func (r *readRevisions) isEmpty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.revs) == 0
}

func (r *readRevisions) take() (revs []int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	revs, r.revs = r.revs, nil
	return revs
}
