package postgres

import (
	"context"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/pgtest"
)

// openIdle returns a database that sends no request by itself.
func openIdle(t *testing.T, config Config) client {
	config.Create, config.Log = true, quiet
	db, err := newDatabase(config)
	must(t, err)
	t.Cleanup(db.Close)
	must(t, db.prepare(t.Context()))
	return client{db: db, t: t}.session(hour)
}

func testEachReaderHasAPin(t *testing.T, s *pgtest.Server, config Config) {
	c := openIdle(t, config)
	compact := func() {
		_, err := c.db.compact()
		must(t, err)
	}
	for rev := 2; rev <= 4; rev++ {
		c.together([]core.Write{core.Put("a", fmt.Sprint(rev))})
	}
	equal(t, "the pages of two readers", c.rows(2)+" "+c.rows(3), "a=2 a=3")
	compact()
	s.SQL("UPDATE pins.pin SET since = now() - interval '2 hours', expires = now() - interval '1 hour' WHERE rev <> 3")
	compact()
	equal(t, "the younger reader's page", c.rows(3), "a=3")
}

func testLockedTable(t *testing.T, s *pgtest.Server, config Config) {
	c := openIdle(t, config)
	equal(t, "functions without a timeout, which only the others call", s.SQL(`SELECT string_agg(proname, ' ' ORDER BY proname)
		FROM pg_proc WHERE pronamespace = 'locked'::regnamespace AND coalesce(proconfig::text, '') !~ 'lock_timeout'`), "revision weight")
	maintenance, err := c.db.pool.take(t.Context(), ordinary)
	must(t, err)
	_, err = maintenance.script("BEGIN; LOCK locked.kv")
	must(t, err)
	_, err = c.db.Count(t.Context(), "", "")
	equal(t, "the error of a read", codeOf(err), codeLockTimedOut)
}

func testLeasesAfterAnOutage(t *testing.T, s *pgtest.Server, config Config) {
	c := openIdle(t, config)
	s.SQL(`INSERT INTO outage.lease VALUES (1, '2 days', now() - interval '1 hour'), (2, '2 days', now() + '1 hour');
		DELETE FROM outage.boot`)
	equal(t, "rows", c.rows(0), "")
	equal(t, "hours left", s.SQL(`SELECT array_agg(round(extract(epoch FROM expires - now()) / 3600)::int ORDER BY id)
		FROM outage.lease`), "{0,1}")
}

// silentSocket reports how long its caller would wait, and times out once release has ended.
type silentSocket struct {
	net.Conn
	patience chan time.Duration
	release  context.Context
}

func (s silentSocket) SetDeadline(at time.Time) error {
	s.patience <- time.Until(at)
	<-s.release.Done()
	return os.ErrDeadlineExceeded
}

func testSilentRenewal(t *testing.T, s *pgtest.Server, config Config) {
	c := openIdle(t, config)
	idle := c.db.pool.idle[0]
	socket := silentSocket{idle.socket, make(chan time.Duration, 1), t.Context()}
	idle.socket = socket
	short := c.session(1).Session.(*session)
	s.SQL(fmt.Sprintf("INSERT INTO silent.lease VALUES (%d, '2 days', now())", short.lease))
	idle.used = time.Now().Add(time.Hour) // The pool keeps it, however slow the machine.
	short.useLease()
	equal(t, "the renewal leaves time for another", <-socket.patience <= short.ttl/3, true)
	s.Await("SELECT expires > now() + '1 day' FROM silent.lease", "t")
}
