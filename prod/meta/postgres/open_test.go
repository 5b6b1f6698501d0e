package postgres

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"nova/core"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

// No connection is made: newDatabase only parses.
func TestAMalformedURLShowsNoPassword(t *testing.T) {
	for _, url := range []string{
		"postgres://u:a@SECRET@h/db",
		"postgres://u:SECRET/x@h/db",
		"postgres://u:12/SECRET@h/db",
		"postgres://u:12/SECRET?a=b@h/db",
		"postgres://u:SECRET%zz@h/db",
		"postgres://u:SECRET",
		"postgres://u:SECRET@[h/db",
		"postgres://u:SECRET@h/db?sslmode=wrong",
		"postgres://u%3ASECRET@h/db",
		"postgres://h?password=SECRET@x",
		"postgres://h/db?password=a&SECRET",
		"postgres://h/db&password=SECRET",
		"postgress://u:SECRET@h/db?sslmode=disable",
		"u:SECRET@h/db",
		"host=h password=a SECRET port=1",
		"host=h password='SECRET",
		"host= password=SECRET",
		"host=h;password=SECRET",
		"host=h target_session_attrs= password=SECRET",
		"host=h sslmode=verify-full sslrootcert= password=SECRET",
	} {
		_, err := newDatabase(Config{URL: url})
		if err == nil || strings.Contains(err.Error(), "SECRET") || !strings.Contains(err.Error(), "PGPASSWORD") {
			t.Errorf("%s: %v", url, err)
		}
	}
	db, err := newDatabase(Config{URL: "postgresql://u:SECRET%40@a:1,[::1]:2/db"})
	must(t, err)
	equal(t, "the name", db.String(), "u@a:1,[::1]:2/db, schema nova")
}

func TestEachHostHasItsPassword(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pgpass")
	must(t, os.WriteFile(file, []byte("a:1:db:u:first\nb:2:db:u:second\n"), 0o600))
	t.Setenv("PGPASSFILE", file)
	t.Setenv("PGPASSWORD", "")
	for url, want := range map[string]string{
		"postgres://u@a:1,b:2/db":                 "first second",
		"postgres://u@a:1,b:2/db?sslmode=disable": "first second",
		"host=a,b port=1,2 user=u dbname=db":      "first second",
		"postgres://u:own?@a:1,b:2/db":            "own? own?",
	} {
		hosts, err := (&Config{URL: url}).hosts()
		must(t, err)
		equal(t, url, hosts[0].Password+" "+hosts[1].Password, want)
	}
}

func TestOpen(t *testing.T) {
	tier.Tools(t)
	s := pgtest.Start(t)
	t.Run("server", func(t *testing.T) { testRefusedServers(t, s) })
	t.Run("schema", func(t *testing.T) { testSchemas(t, s) })
	t.Run("libpq", func(t *testing.T) { testSettings(t, s) })
	s.Kill()
	err := refused(t, Config{URL: s.URL()}, "connection refused", "server runs")
	equal(t, "ErrUnavailable", errors.Is(err, ErrUnavailable), true)
}

func asGuest(s *pgtest.Server) string { return s.URL() + "&user=guest" }

func testRefusedServers(t *testing.T, s *pgtest.Server) {
	s.SQL("CREATE USER guest PASSWORD '" + pgtest.Password + "'")
	for _, url := range []string{s.URL(), s.Bouncer()} {
		for setting, words := range map[string][]string{
			"&password=x" + pgtest.Password: {"authentication failed", "PGPASSWORD"},
			"&dbname=absent":                {"absent", "CREATE DATABASE"},
			"&connection_limit=5":           {"connection_limit", "remove it"},
			"&sslmode=require":              {"TLS", "sslmode"},
		} {
			err := refused(t, Config{URL: url + setting, Create: true}, words...)
			equal(t, "worth waiting for", errors.Is(err, ErrUnavailable), false)
		}
	}
	_ = refused(t, Config{URL: asGuest(s), Create: true}, "permission denied", "GRANT")
	_ = refused(t, Config{URL: s.URL() + "&default_transaction_isolation=serializable", Create: true}, "isolation", "ALTER ROLE")
	_ = refused(t, Config{URL: s.URL(), Schema: `a"b`, Create: true}, "invalid", "a-z")
	running := open(t, Config{URL: s.URL(), Schema: "running"})
	s.Set("fsync", "off")
	_ = refused(t, Config{URL: s.URL(), Create: true}, "fsync=off", "fsync = on")
	await(t, "a running process stops writing", func() bool {
		_, err := running.Txn(t.Context(), []core.Write{core.Put("a", "")})
		return errors.Is(err, errFsync)
	})
	s.Set("fsync", "on")
	equal(t, "ErrNoSchema", errors.Is(refused(t, Config{URL: s.URL()}, "holds no cluster"), ErrNoSchema), true)
	equal(t, "the schema", s.SQL("SELECT to_regnamespace('nova')"), "")
}

func testSchemas(t *testing.T, s *pgtest.Server) {
	s.SQL("CREATE SCHEMA given AUTHORIZATION guest")
	for schema, url := range map[string]string{"raced": s.URL(), "given": asGuest(s)} {
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				db, err := Open(t.Context(), Config{URL: url, Schema: schema, Create: true})
				if err != nil {
					t.Error(err)
					return
				}
				db.Close()
			})
		}
		all.Wait()
		equal(t, "the first revision", open(t, Config{URL: url, Schema: schema}).txn(core.OK, core.Put("a", "")), 2)
	}
	guest := Config{URL: asGuest(s), Schema: "raced", Create: true}
	_ = refused(t, guest, "permission denied", "GRANT")
	s.SQL("GRANT USAGE ON SCHEMA raced TO guest; GRANT SELECT ON ALL TABLES IN SCHEMA raced TO guest")
	_ = refused(t, guest, "permission denied", "GRANT")
	s.SQL("GRANT ALL ON ALL TABLES IN SCHEMA raced TO guest")
	open(t, guest).txn(core.OK, core.Del("a"))

	s.SQL("ALTER SCHEMA raced RENAME TO aside")
	aside := Config{URL: s.URL(), Schema: "aside", Create: true}
	_ = refused(t, aside, "renamed", "raced")
	s.SQL("UPDATE aside.head SET version = 2")
	_ = refused(t, aside, "version 2", "release")
	s.SQL("SET ROLE nova; CREATE SCHEMA other; CREATE TABLE other.lease (car text)")
	_ = refused(t, Config{URL: s.URL(), Schema: "other", Create: true}, "lease", "another schema")
	equal(t, "tables", s.SQL("SELECT count(*) FROM pg_tables WHERE schemaname = 'other'"), "1")
}

func testSettings(t *testing.T, s *pgtest.Server) {
	web := httptest.NewTLSServer(nil) // for its certificate, which names 127.0.0.1
	web.Close()
	key, err := x509.MarshalPKCS8PrivateKey(web.TLS.Certificates[0].PrivateKey)
	must(t, err)
	write := func(name, kind string, der []byte) string {
		return s.WriteFile(name, string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	write("data/server.key", "PRIVATE KEY", key)
	root := write("data/server.crt", "CERTIFICATE", web.Certificate().Raw)
	s.Set("ssl", "on")
	_ = refused(t, Config{URL: s.URL() + "&sslmode=verify-full"}, "certificate", "sslrootcert")

	host, port, _ := strings.Cut(s.Addr(), ":")
	for name, value := range map[string]string{
		"PGHOST": host, "PGPORT": port, "PGUSER": "nova", "PGSSLMODE": "verify-full", "PGSSLROOTCERT": root,
		"PGPASSFILE": s.WriteFile("pgpass", "*:*:nova:nova:"+pgtest.Password),
	} {
		t.Setenv(name, value)
	}
	for _, url := range []string{"postgres://", "dbname=nova keepalives=1 application_name=older ssl_max_protocol_version=TLSv1.2"} {
		open(t, Config{URL: url}).txn(core.OK, core.Put("a", ""))
	}
	equal(t, "TLS", s.SQL("SELECT version FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE application_name = 'older'"), "TLSv1.2")
	_ = refused(t, Config{URL: "host=other.invalid hostaddr=" + host}, "not other.invalid", "sslrootcert")

	var password atomic.Pointer[string]
	password.Store(new(pgtest.Password))
	c := open(t, Config{URL: s.URL(), ReadPassword: func() (string, error) { return *password.Load(), nil }})
	s.SQL("ALTER USER nova PASSWORD 'rotated'")
	password.Store(new("rotated"))
	_, err = c.db.pool.connect(t.Context())
	must(t, err)
}
