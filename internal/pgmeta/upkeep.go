package pgmeta

import (
	"errors"
	"sync"
	"time"
)

const (
	upkeepEvery = time.Second
	// catchUpEvery is the pause while more work is left.
	catchUpEvery = 50 * time.Millisecond
	// warnEvery is the number of failures in a row between two warnings.
	warnEvery = 60
	// compactRows is how many rows of history one call deletes.
	compactRows = 5000
	// leastLinger is how long a reader may pause between two pages, however short the history.
	leastLinger = time.Minute
	// blockedFor is the number of transactions whose dead rows begin to slow requests down.
	blockedFor = 30_000
)

// repeat does a job until the database is closed.
func (d *Database) repeat(name string, job func() (more bool, err error)) {
	failures := 0
	for pause := upkeepEvery; sleep(d.life, pause); {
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
	rows, err := d.call(d.life, d.upkeep, request{function: "compact", args: [][]byte{
		bigint(history.Milliseconds()), bigint(read), bigint(max(history, leastLinger).Milliseconds()), bigint(compactRows),
	}})
	if err != nil {
		d.read.note(read)
		return false, err
	}
	return rows[0].number(1) == compactRows, nil
}

// watchVacuum names what keeps dead rows in the tables, since only an operator can end it.
func (d *Database) watchVacuum() {
	for sleep(d.life, time.Minute) {
		if who, err := d.vacuumBlocker(blockedFor); err == nil && who != "" {
			d.config.Log.Warn("an old transaction holds up PostgreSQL's vacuum, and requests get slower until it ends: "+
				"end it, and give Nova a database of its own", "held_by", who)
		}
	}
}

func (d *Database) vacuumBlocker(transactions int64) (string, error) {
	rows, err := d.call(d.life, d.upkeep, request{function: "vacuum_blocker", args: [][]byte{bigint(transactions)}})
	if err != nil {
		return "", err
	}
	return rows[0][1], nil
}

// oldestRead is the oldest revision that was read since the last compaction; 0: none. Its pin also
// protects the later ones.
type oldestRead struct {
	mu  sync.Mutex
	rev int64
}

func (o *oldestRead) note(rev int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if rev != 0 && (o.rev == 0 || rev < o.rev) {
		o.rev = rev
	}
}

func (o *oldestRead) take() (rev int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	rev, o.rev = o.rev, 0
	return rev
}
