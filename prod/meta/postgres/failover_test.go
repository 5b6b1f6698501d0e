package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

// noticed insists that after an event no request of a client reaches the server unchecked.
func noticed(t *testing.T, name string, event func(), clients ...client) {
	t.Helper()
	var before []context.Context
	for _, c := range clients {
		before = append(before, c.trusting())
	}
	event()
	for i, c := range clients {
		await(t, name+" is noticed", func() bool {
			r, err := c.Txn(before[i], []core.Write{core.Put("unchecked", "")})
			equal(t, "a write after "+name, r.Outcome, core.Unknown)
			return errors.Is(err, errNotAllowed)
		})
		page, _ := c.Scan(before[i], "", "", 1)
		equal(t, "a read after "+name, page.Outcome, core.Unknown)
		got, _ := c.Get(before[i], []string{"unchecked"})
		equal(t, "a get after "+name, got[0].Outcome, core.Unknown)
		await(t, "work goes on after "+name, func() bool {
			r, _ := c.Get(c.trusting(), []string{"unchecked"})
			return r[0].Outcome == core.Absent
		})
	}
}

// Spec G10, C5.
func TestAnotherRunIsNoticed(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	c, pooled := open(t, Config{URL: s.URL()}), open(t, Config{URL: s.Bouncer()})
	c.txn(core.OK, core.PutLeased("a", "1"))
	clone := s.Clone()
	clone.SQL("UPDATE nova.lease SET expires = now() - interval '1 day'")
	c.txn(core.OK, core.Put("b", "2"))

	noticed(t, "a kill", func() { s.Kill(); s.Restart() }, c, pooled)
	noticed(t, "a restart", s.Restart, c, pooled)
	noticed(t, "a backend's crash", s.CrashBackend, c, pooled)
	noticed(t, "a dump that is loaded", func() {
		s.SQL("CREATE TEMP TABLE dump AS TABLE nova.boot; TRUNCATE nova.boot; INSERT INTO nova.boot TABLE dump")
	}, c, pooled)
	equal(t, "rows", c.rows(0), "a=1 b=2")
	noticed(t, "a lower revision", func() { s.SQL("UPDATE nova.head SET rev = rev - 1") }, c, pooled)
	noticed(t, "an older copy", func() { s.SetBack(clone) }, c, pooled)
	_, err := c.db.expire()
	must(t, err)
	equal(t, "the row of a lease that ran out during the outage", c.rows(0), "a=1")

	same := c.trusting()
	s.SQL("SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity WHERE usename = 'nova'")
	await(t, "a new connection to the same run needs no check", func() bool {
		_, err := c.Scan(same, "", "", 1)
		return err == nil
	})
}

func TestOnlyReplicatedCommitsAreSeen(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	primary := pgtest.Start(t, "synchronous_commit=off")
	standby := primary.Standby(true)
	err := refused(t, Config{URL: standby.URL(), Create: true}, "standby", "primary")
	equal(t, "ErrStandby", errors.Is(err, ErrStandby), true)
	c := open(t, Config{URL: pgtest.URL(standby, primary)})
	c.txn(core.OK, core.Put("a", "replicated"))
	health, err := c.db.Primary(t.Context())
	must(t, err)
	equal(t, "the primary", health.Address, primary.Addr())
	equal(t, "synchronous", health.Synchronous, true)

	standby.Lag()
	const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
	outcomes := make(chan core.Outcome, 1)
	go func() {
		r, _ := c.Txn(t.Context(), []core.Write{core.Put("a", "cancelled")})
		outcomes <- r.Outcome
	}()
	primary.Await("SELECT pg_cancel_backend(pid) "+waiting, "t")
	equal(t, "a commit whose wait an administrator cancels", <-outcomes, core.Unknown)

	late := writeRequest([]*txn{{session: c.Session.(*session), writes: []core.Write{core.Put("a", "timed out")}}})
	late.timeout = 2 * time.Second
	_, err = c.db.send(false, ordinary, func(uint64) (request, bool) { return late, true })
	equal(t, "a timeout", errors.Is(err, ErrUnavailable), true)
	primary.Await("SELECT count(*) "+waiting, "1")
	c.awaitProblem("waits for the synchronous standby")
	c.awaitProblem("no synchronous standby is connected")
	c.txn(core.Unknown, core.Put("b", "times out at the lock, and must not end its holder"))
	equal(t, "rows after a timeout", c.rows(0), "a=cancelled")

	noticed(t, "a promotion", func() { primary.Kill(); standby.Promote() }, c)
	equal(t, "rows of the standby", c.rows(0), "a=replicated")
}
