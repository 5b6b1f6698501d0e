package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/core"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

func TestAdministration(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	for _, c := range []struct {
		schema string
		test   func(*testing.T, *pgtest.Server, Config)
	}{
		{"starts", testTheNextStart}, {"unsent", testAGivenUpWriteIsNotSent}, {"passfile", testPassfile},
		{"proxied", testKeepalivesOfTheRole}, {"observed", testAReader},
	} {
		t.Run(c.schema, func(t *testing.T) { c.test(t, s, Config{URL: s.URL(), Schema: c.schema}) })
	}
}

// found returns what checkStart has found, also before it has lasted.
func (c client) found() string {
	c.db.checkStart()
	if _, refused := c.db.pool.refusal(); refused != nil {
		return refused.Error()
	}
	return fmt.Sprint(c.db.StartProblem())
}

// testTheNextStart holds that a running process finds each change that Open refuses, and its remedy.
func testTheNextStart(t *testing.T, s *pgtest.Server, config Config) {
	c := openIdle(t, config)
	c.db.background.Go(c.db.sendWrites)
	for _, change := range []struct{ says, do, undo string }{
		{"authentication failed", "ALTER USER nova PASSWORD 'other'", "ALTER USER nova PASSWORD '" + pgtest.Password + "'"},
		{"not permitted to log in", "ALTER USER nova NOLOGIN", "ALTER USER nova LOGIN"},
		{"max_connections", "ALTER USER nova CONNECTION LIMIT 0", "ALTER USER nova CONNECTION LIMIT -1"},
		{"isolation", "ALTER USER nova SET default_transaction_isolation = serializable", "ALTER USER nova RESET ALL"},
		{"GRANT", "REVOKE DELETE ON starts.pin FROM nova", "GRANT DELETE ON starts.pin TO nova"},
		{"version 2", "UPDATE starts.head SET version = 2", "UPDATE starts.head SET version = 1"},
	} {
		s.SQL(change.do)
		_ = refused(t, config, change.says)
		found := c.found()
		equal(t, fmt.Sprintf("%q in %q", change.says, found), strings.Contains(found, change.says), true)
		c.txn(core.OK, core.Put("during", change.says))
		equal(t, "rows meanwhile", c.rows(0), "during="+change.says)
		s.SQL(change.undo)
		await(t, "the problem ends", func() bool { return c.found() == "<nil>" })
	}

	s.SQL("ALTER USER nova SET default_transaction_read_only = on")
	defer s.SQL("ALTER USER nova RESET ALL")
	c.db.checkStart()
	c.txn(core.OK, core.Put("during", "read-only"))
}

func testAGivenUpWriteIsNotSent(t *testing.T, s *pgtest.Server, config Config) {
	c := openIdle(t, config)
	only, err := c.db.pool.take(t.Context(), ordinary)
	must(t, err)
	s.SQL("ALTER USER nova CONNECTION LIMIT 0")
	defer s.SQL("ALTER USER nova CONNECTION LIMIT -1")
	ctx, giveUp := context.WithCancel(t.Context())
	var batch []*txn
	for key, ctx := range map[string]context.Context{"given up": ctx, "patient": t.Context()} {
		batch = append(batch, &txn{ctx: ctx, session: c.Session.(*session), writes: []core.Write{core.Put(key, "")}, done: make(chan struct{})})
	}
	go c.db.commit(batch)
	await(t, "the writes wait", func() bool {
		c.db.pool.mu.Lock()
		defer c.db.pool.mu.Unlock()
		return len(c.db.pool.waiting[ordinary]) > 0
	})
	giveUp()
	c.db.pool.give(only)
	<-batch[0].done
	<-batch[1].done
	equal(t, "rows", c.rows(0), "patient=")
}

// testPassfile does what the manifest for Kubernetes does: the file may be absent, and is replaced.
func testPassfile(t *testing.T, s *pgtest.Server, config Config) {
	file := filepath.Join(t.TempDir(), "pgpass")
	config.URL += "&passfile=" + file
	openIdle(t, config)

	config.URL = strings.Replace(config.URL, ":"+pgtest.Password, "", 1)
	must(t, os.WriteFile(file, []byte("*:*:*:*:"+pgtest.Password), 0o644))
	c := openIdle(t, config)
	s.SQL("ALTER USER nova PASSWORD 'rotated'")
	defer s.SQL("ALTER USER nova PASSWORD '" + pgtest.Password + "'")
	must(t, os.WriteFile(file, []byte("*:*:*:*:rotated"), 0o644))
	equal(t, "the problem after a rotation", c.found(), "<nil>")
}

func testKeepalivesOfTheRole(t *testing.T, s *pgtest.Server, config Config) {
	source := func() string {
		c, err := (&pool{config: &config, life: t.Context()}).connect(t.Context())
		must(t, err)
		defer c.close()
		rows, err := c.script("SELECT source FROM pg_settings WHERE name = 'tcp_keepalives_idle' AND setting = '15'")
		must(t, err)
		return rows[0][0]
	}
	equal(t, "by default the setting is of the", source(), "session")
	s.SQL("ALTER USER nova SET tcp_keepalives_idle = 15; ALTER USER nova SET tcp_keepalives_interval = 5; ALTER USER nova SET tcp_keepalives_count = 3")
	equal(t, "then it is of the", source(), "user")
}

func testAReader(t *testing.T, s *pgtest.Server, config Config) {
	openIdle(t, config).together([]core.Write{core.Put("a", "1")})
	s.SQL("CREATE USER guest PASSWORD '" + pgtest.Password + "'; ALTER USER guest SET default_transaction_read_only = on; GRANT USAGE ON SCHEMA observed TO guest")
	config.URL, config.AllowReader = asGuest(s), true
	_ = refused(t, config, "permission denied")
	s.SQL("GRANT SELECT ON ALL TABLES IN SCHEMA observed TO guest")
	reader := open(t, config)
	equal(t, "rows", reader.rows(0), "a=1")
	health, err := reader.db.Primary(t.Context())
	must(t, err)
	equal(t, "problems", fmt.Sprint(health.Problems), "[]")

	s.SQL("INSERT INTO observed.lease VALUES (1, '5 s', now() - interval '1 minute')")
	reader.awaitProblem("may be dead")
	s.SQL("DELETE FROM observed.boot")
	equal(t, "after a restart", errors.Is(refused(t, config), errUnusedRun), true)
}
