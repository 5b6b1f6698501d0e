package postgres

import (
	"errors"
	"strings"
	"testing"

	"nova/core"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
	"nova/prod/meta"
)

func (c client) awaitProblem(words string) {
	c.t.Helper()
	await(c.t, "the health has "+words, func() bool {
		h, _ := c.db.Primary(c.t.Context())
		return strings.Contains(strings.Join(h.Problems, "\n"), words)
	})
}

func (c client) awaitPut(want core.Outcome) {
	c.t.Helper()
	await(c.t, "a put is "+want.String(), func() bool {
		r, _ := c.Txn(c.t.Context(), []core.Write{core.Put("a", "1")})
		return r.Outcome == want
	})
}

func TestAnAbandonedCallIsRolledBack(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	proxy := s.Proxy()
	vanishing, other := open(t, Config{URL: proxy.URL}), open(t, Config{URL: s.Bouncer()})
	proxy.CutNextWrite()
	go func() { _, _ = vanishing.Txn(t.Context(), []core.Write{core.Put("abandoned", "")}) }()
	other.awaitProblem("waits for its client")
	vanishing.db.Close()
	other.awaitPut(core.OK)
	equal(t, "rows", other.rows(0), "a=1")
}

func TestAReadOnlyDatabaseIsFull(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	c := open(t, Config{URL: s.URL()})
	c.awaitPut(core.OK)
	s.SQL("CREATE USER guest PASSWORD '" + pgtest.Password + "'; GRANT USAGE ON SCHEMA nova TO guest; GRANT SELECT ON ALL TABLES IN SCHEMA nova TO guest")
	writable := s.Clone()
	s.Set("default_transaction_read_only", "on")
	c.awaitPut(core.NoSpace)
	equal(t, "rows", c.rows(0), "a=1")
	open(t, Config{URL: s.URL()}).awaitProblem("read-only")
	open(t, Config{URL: asGuest(s), AllowReader: true}).awaitProblem("read-only")

	moved := open(t, Config{URL: pgtest.URL(s, writable)})
	moved.txn(core.OK, core.Put("a", "2"))
	writable.Stop()
	equal(t, "rows of a fenced former primary", moved.rows(0), core.Unknown.String())

	s.Set("default_transaction_read_only", "off")
	c.awaitPut(core.OK)
}

func TestOneBrokenConnectionLeavesTheOthers(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	c := openIdle(t, Config{URL: s.URL()})
	doomed, err := c.db.pool.add(t.Context())
	must(t, err)
	pid, err := doomed.script("SELECT pg_backend_pid()")
	must(t, err)
	c.db.pool.give(doomed)
	s.SQL("ALTER USER nova CONNECTION LIMIT 0; SELECT pg_terminate_backend(" + pid[0][0] + ", 60000)")
	_, err = c.Get(t.Context(), []string{"a"})
	must(t, err)
}

func TestFsyncMayBeOffOnRequest(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t, "fsync=off")
	open(t, Config{URL: s.URL(), AllowFsyncOff: true}).txn(core.OK, core.Put("a", "1"))
	_ = refused(t, Config{URL: s.URL()}, "--postgres-allow-fsync-off")
}

func TestCopiesHaveMoved(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	expect := func(what string, on *pgtest.Server, want bool) {
		t.Helper()
		moved, err := open(t, Config{URL: on.URL()}).db.HasMoved(t.Context())
		must(t, err)
		equal(t, what+" has moved", moved, want)
	}
	expect("an unmarked database without processes", s, false)
	c := open(t, Config{URL: s.URL()})
	c.txn(core.OK, core.PutLeased("star", ""))
	unmarked := s.Clone()
	expect("an unmarked copy", unmarked, true)
	unmarked.SQL("DELETE FROM nova.lease")
	expect("that copy after its leases", unmarked, true)

	must(t, c.db.MarkPlace(t.Context()))
	s.Kill()
	s.Restart()
	expect("a restarted database", s, false)
	expect("a copied disk", s.Clone(), true)
	s.SetBack(s.CloneByDump())
	expect("a dump at the same address", s, true)
}

func TestLostTablesAreNoOutage(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	c := openIdle(t, Config{URL: s.URL()})
	for _, sql := range []string{"DROP SCHEMA nova CASCADE", "CREATE SCHEMA nova AUTHORIZATION nova"} {
		s.SQL(sql)
		_, err := c.Get(t.Context(), []string{"a"})
		equal(t, "no database after "+sql, errors.Is(err, meta.ErrNoDatabase), true)
	}
}
