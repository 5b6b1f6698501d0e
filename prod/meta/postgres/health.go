package postgres

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"nova/prod/meta"
)

// PrimaryHealth is the primary's account of itself.
type PrimaryHealth struct {
	Address, Version string
	Bytes            int64    // of the cluster's tables and indexes, as files
	InUse, Quota     int64    // see Space
	Synchronous      bool     // commits wait for a standby, and one is connected
	Problems         []string // why writes fail or wait, with the remedies
}

// lockHolders selects the backends that have held a lock of this schema for longer than any call should.
// Only those of the same user show their age and their wait event.
const lockHolders = `FROM pg_locks l JOIN pg_stat_activity a USING (pid)
	WHERE l.granted AND l.relation = '{nova}.boot'::regclass AND a.datname = current_database()
	AND a.xact_start < clock_timestamp() - interval '3 s'`

// writeState returns one row of conditions, and another if a backend keeps the lock of all writes.
const writeState = `SELECT current_setting('transaction_read_only') = 'on', EXISTS (SELECT FROM pg_stat_replication),
	EXISTS (SELECT FROM {nova}.lease WHERE id = ` + alarmLease + ` AND expires > now()),
	EXISTS (SELECT FROM {nova}.lease WHERE expires < now() - interval '10 s'),
	(SELECT source IN ('user', 'database user', 'client') FROM pg_settings WHERE name = 'default_transaction_read_only');
	SELECT pid, round(extract(epoch FROM clock_timestamp() - xact_start)), wait_event ` + lockHolders + ` AND l.mode = 'ExclusiveLock'`

// Primary asks the primary. Address is also set with an error.
func (d *Database) Primary(ctx context.Context) (PrimaryHealth, error) {
	rows, err := d.call(ctx, d.reads, request{function: "health"})
	var state []row
	if err == nil {
		state, err = d.inspect(ctx, d.reads, writeState)
	}
	h := PrimaryHealth{Address: d.pool.lastAddress(), Quota: d.config.Quota}
	if err != nil {
		return h, fmt.Errorf("PostgreSQL (%s): %w", d, err)
	}
	h.InUse, h.Bytes, h.Version = rows[0].number(1), rows[0].number(2), rows[0][3]
	needsStandby := rows[0][4] != ""
	readOnly, hasStandby, full := state[0][0] == "t", state[0][1] == "t", state[0][2] == "t"
	h.Synchronous = needsStandby && hasStandby
	byChoice := d.onlyReads.Load() && state[0][4] == "t" // Such a role often has that setting for itself.
	switch {
	case readOnly && !byChoice:
		h.Problems = append(h.Problems, errReadOnly.Error())
	case full:
		h.Problems = append(h.Problems, "its disk is full, and appends are refused: give it more disk space")
	case d.onlyReads.Load() && state[0][3] == "t": // Any other role ends them itself.
		h.Problems = append(h.Problems, "no process ends the expired leases, so servers that are listed may be dead: check that one runs")
	}
	if needsStandby && !hasStandby {
		h.Problems = append(h.Problems, "no synchronous standby is connected, so nothing commits: "+mendStandby)
	}
	for _, holder := range state[1:] {
		h.Problems = append(h.Problems, describeHolder(holder[0], holder[1], holder[2]))
	}
	return h, nil
}

const mendStandby = "bring the standby back, or change synchronous_standby_names"

func describeHolder(pid, seconds, waitEvent string) string {
	cause := fmt.Sprintf("is slow (wait event: %s): check the server's disk and load", cmp.Or(waitEvent, "none"))
	switch waitEvent {
	case "SyncRep":
		cause = "waits for the synchronous standby: " + mendStandby
	case "ClientRead":
		cause = "waits for its client: if this lasts, run SELECT pg_terminate_backend(" + pid + ")"
	}
	return fmt.Sprintf("all writes wait for process %s, whose transaction began %s s ago and %s", pid, seconds, cause)
}

// endAbandonedCalls rolls back Nova's calls that have run, and still wait for the message that commits
// them. Behind a proxy, the server never notices that their client has vanished.
//
// A call that waits for the standby is left alone: ending it would expose an unreplicated commit.
func (d *Database) endAbandonedCalls(c *conn) {
	ended, _ := c.script(d.expand(`SELECT pid, pg_terminate_backend(pid) FROM (SELECT DISTINCT pid ` + lockHolders + `
	AND a.wait_event = 'ClientRead' AND a.state = 'active' AND starts_with(a.query, 'SELECT * FROM {nova}.')) abandoned`))
	for _, backend := range ended { // After a failure, the next timeout tries again.
		d.config.Log.Warn("ended a process of PostgreSQL that held a lock for a vanished client", "pid", backend[0])
	}
}

// alarmFor outlasts the pause between two rounds of upkeep, which fail again while space is lacking.
const alarmFor = 3 * upkeepEvery

// spaceAlarm is raised for a while after a call has failed for lack of space.
type spaceAlarm struct{ raised atomic.Pointer[time.Time] }

func (a *spaceAlarm) raise() { a.raised.Store(new(time.Now())) }

func (a *spaceAlarm) isRaised() bool {
	at := a.raised.Load()
	return at != nil && time.Since(*at) < alarmFor
}

// alarmLease is the id of a lease without rows that shows the alarm to Health in other processes. The
// table of leases reuses its few pages, and so takes a row when the others cannot grow.
const alarmLease = "-1"

func (d *Database) publishAlarm() (more bool, err error) {
	if d.alarm.isRaised() {
		_, err = d.inspect(d.life, d.upkeep, `SET LOCAL synchronous_commit = off;
			INSERT INTO {nova}.lease VALUES (`+alarmLease+`, '0', now() + interval '20 s')
			ON CONFLICT (id) DO UPDATE SET expires = excluded.expires`)
	}
	if codeOf(err) == codeReadOnly { // Health sees that by itself.
		err = nil
	}
	return false, err
}

// healthWithin bounds Health. It leaves time to try a second host.
const healthWithin = 12 * time.Second

// Health presents the primary as the only member. It leaves out the quota: that of the servers counts, which a status
// has from their reports.
func (d *Database) Health(ctx context.Context) ([]meta.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, healthWithin)
	defer cancel()
	h, err := d.Primary(ctx)
	if err != nil {
		return []meta.Member{{Address: h.Address, Problem: err.Error()}}, err
	}
	name := "primary without a synchronous standby"
	if h.Synchronous {
		name = "primary with a synchronous standby"
	}
	return []meta.Member{{Name: name, Address: h.Address, Answers: true, Leads: true, Bytes: h.Bytes, InUse: h.InUse, Alarms: h.Problems}}, nil
}
