package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"nova/internal/retry"
)

const (
	// startCheckMinutes is the time between two checks of whether a new process could use the database.
	startCheckMinutes = 10
	// refusedFor is how long logins are refused before that is a problem. A burst of other clients ends sooner.
	refusedFor = 10 * time.Second
	// blockedFor is the number of transactions whose dead rows begin to slow requests down.
	blockedFor = 5000
)

// watch looks for what no request shows, until the database is closed.
func (d *Database) watch() {
	for minute := 1; retry.Sleep(d.life, time.Minute) == nil; minute++ {
		d.checkVacuum()
		if minute%startCheckMinutes == 0 || d.unfit.Load() != nil {
			d.checkStart()
		}
	}
}

// checkStart repeats the checks of Open on a new connection. The open ones have the password, the
// certificates and the role's settings of their own time, and may last for months. The new one is not
// kept: with settings that fail a write, it would have those closed that still work.
func (d *Database) checkStart() {
	if _, refused := d.pool.refusal(); refused != nil {
		return
	}
	c, err := d.pool.add(d.life)
	if err != nil { // The pool follows a refusal, and every request reports an outage.
		return
	}
	defer d.pool.discard(c)
	if err = d.checkServer(c); err == nil {
		err = d.checkSchema(c)
	}
	switch {
	case err == nil:
		d.unfit.Store(nil)
	case errors.Is(err, ErrUnavailable), codeOf(err) == codeLockTimedOut: // The last result stays.
	case d.unfit.Swap(new(explain(err))) == nil:
		d.config.Log.Error("the next start would refuse PostgreSQL", "err", explain(err))
	}
}

// StartProblem says why a new process could not use the database, or returns nil. It sends nothing.
func (d *Database) StartProblem() error {
	if since, refused := d.pool.refusal(); refused != nil && time.Since(since) >= refusedFor {
		problem := fmt.Errorf("PostgreSQL refuses new connections, so the next start would fail: %w", refused)
		if isTemporary(refused) {
			return problem
		}
		return fmt.Errorf("%w. Files are read again within seconds, and variables need a restart", problem)
	}
	if unfit := d.unfit.Load(); unfit != nil {
		return fmt.Errorf("the next start would refuse PostgreSQL: %w", *unfit)
	}
	return nil
}

// checkVacuum finds what keeps dead rows in the tables, since only an operator can end it.
func (d *Database) checkVacuum() {
	who, err := d.vacuumBlocker(blockedFor)
	if err != nil {
		return
	}
	if before := cmp.Or(d.blocker.Swap(&who), new("")); who != "" && who != *before {
		d.config.Log.Warn("an old transaction holds up PostgreSQL's vacuum, and requests get slower until it ends", "held_by", who)
	}
}

// blockersSQL lists what keeps dead rows, each with its age in transactions. Every snapshot inherits the age
// of the oldest writer, and an ordinary role cannot see since when another's transaction runs.
const blockersSQL = `SELECT format('process %s of user %s (%s)', pid, usename, application_name), age, is_snapshot
	FROM pg_stat_activity, LATERAL (VALUES (age(backend_xid), false), (age(backend_xmin), true)) held (age, is_snapshot)
	WHERE usename IS NOT NULL AND pid <> pg_backend_pid() AND coalesce(xact_start < now() - interval '1 s', true)
		AND (NOT is_snapshot OR datname IS NULL OR datname = current_database())
	UNION ALL SELECT 'replication slot ' || slot_name, age(xmin), true FROM pg_replication_slots
	UNION ALL SELECT 'prepared transaction ' || gid, age(transaction), false FROM pg_prepared_xacts`

// vacuumBlocker names the oldest blocker, and a writer before the snapshots of its age. The schema's
// function vacuum_blocker cannot tell those apart, and remains for earlier releases.
func (d *Database) vacuumBlocker(transactions int64) (string, error) {
	rows, err := d.inspect(d.life, d.upkeep, fmt.Sprintf(
		"SELECT who FROM (%s) blockers (who, age, is_snapshot) WHERE age > %d ORDER BY age DESC, is_snapshot, who LIMIT 1", blockersSQL, transactions))
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return rows[0][0], nil
}

// VacuumNote names what held back vacuum within the last minute, or returns "". It sends nothing.
func (d *Database) VacuumNote() string {
	if who := d.blocker.Load(); who != nil && *who != "" {
		return *who + " holds back vacuum, so requests get slower until it ends"
	}
	return ""
}
