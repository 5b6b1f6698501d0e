// Package pgtest runs real PostgreSQL servers for tests, on Linux and on loopback. Their programs come
// from Debian's packages postgresql and pgbouncer, or from PATH.
package pgtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nova/internal/child"
)

// Password is that of the user nova, who owns the database nova and has no other rights.
const Password = "pgtest-secret"

// Server is a PostgreSQL that ends with its test.
type Server struct {
	tb       testing.TB
	dir      string
	port     string
	settings []string
	process  *child.Process // nil while it is down
}

// Start starts an empty server with settings such as "fsync=off". It fails a test if PostgreSQL is not
// installed, and skips a benchmark unless NOVA_TEST_POSTGRES is set.
func Start(tb testing.TB, settings ...string) *Server {
	tb.Helper()
	if b, ok := tb.(*testing.B); ok && os.Getenv("NOVA_TEST_POSTGRES") == "" {
		b.Skip("needs PostgreSQL: set NOVA_TEST_POSTGRES=1")
	}
	s := newServer(tb, settings)
	s.run("initdb", "--pgdata=data", "--username=postgres", "--no-sync", "--no-locale", "--encoding=UTF8",
		"--auth-local=trust", "--auth-host=scram-sha-256")
	s.Restart()
	for _, sql := range []string{"CREATE USER nova PASSWORD '" + Password + "'", "CREATE DATABASE nova OWNER nova"} {
		_, err := s.query("postgres", sql)
		s.must(err)
	}
	return s
}

func newServer(tb testing.TB, settings []string) *Server {
	s := &Server{tb: tb, settings: settings}
	s.port = s.freePort()
	dir, err := os.MkdirTemp("/tmp", "nova-pg-") // Another user must reach it, and a socket's path is short.
	s.must(err)
	s.dir = dir
	tb.Cleanup(func() {
		s.end(syscall.SIGQUIT)
		if tb.Failed() {
			log := s.Log()
			tb.Logf("PostgreSQL at %s:\n%s", s.Addr(), log[max(0, len(log)-3000):])
		}
		_ = os.RemoveAll(dir)
	})
	s.own(dir)
	return s
}

// Addr returns host and port.
func (s *Server) Addr() string { return "127.0.0.1:" + s.port }

// URL connects as the user nova, with the password.
func (s *Server) URL() string { return URL(s) }

// URL names several servers.
func URL(servers ...*Server) string {
	var hosts []string
	for _, s := range servers {
		hosts = append(hosts, s.Addr())
	}
	return urlOf(strings.Join(hosts, ","))
}

func urlOf(hosts string) string {
	return "postgres://nova:" + Password + "@" + hosts + "/nova?sslmode=disable"
}

// PID is that of the postmaster, which must be running.
func (s *Server) PID() int { return s.process.PID() }

// Log returns all that the server has logged.
func (s *Server) Log() string {
	log, _ := os.ReadFile(filepath.Join(s.dir, "log")) // It may never have started.
	return string(log)
}

// SQL runs statements as the superuser in the database nova, and returns the first value of the last.
func (s *Server) SQL(sql string) string {
	s.tb.Helper()
	value, err := s.query("nova", sql)
	if err != nil {
		s.tb.Fatalf("%s: %v", sql, err)
	}
	return value
}

// Psql runs a statement with psql, in the test's environment and directory.
func (s *Server) Psql(url, sql string) (output string, _ error) {
	out, err := exec.Command(s.find("psql"), "--no-psqlrc", "--no-password", "--dbname", url, "--command", sql).CombinedOutput()
	return string(out), err
}

// Await repeats a query until it returns a value.
func (s *Server) Await(sql, want string) {
	s.tb.Helper()
	s.await(sql+" returns "+want, func() bool {
		got, err := s.query("nova", sql)
		return err == nil && got == want
	})
}

// Set changes a setting that needs no restart.
func (s *Server) Set(name, value string) {
	s.tb.Helper()
	s.SQL("ALTER SYSTEM SET " + name + " = '" + value + "'")
	s.SQL("SELECT pg_reload_conf()")
	s.Await("SHOW "+name, value)
}

func (s *Server) query(database, sql string) (string, error) {
	ctx := context.Background()
	c, err := pgconn.Connect(ctx, s.superuser()+" connect_timeout=60 dbname="+database)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close(ctx) }()
	results, err := c.Exec(ctx, sql).ReadAll()
	if err != nil || len(results) == 0 || len(results[len(results)-1].Rows) == 0 {
		return "", err
	}
	return string(results[len(results)-1].Rows[0][0]), nil
}

func (s *Server) superuser() string {
	return fmt.Sprintf("host=%s port=%s user=postgres", s.dir, s.port)
}

// Restart stops the server if it runs, and starts it on the same port.
func (s *Server) Restart() {
	s.tb.Helper()
	s.Stop()
	args := []string{"-D", "data", "-h", "127.0.0.1", "-p", s.port, "-k", s.dir}
	// Shared memory in files goes with the directory, also after a kill.
	defaults := []string{"dynamic_shared_memory_type=mmap", "wal_retrieve_retry_interval=100ms", "wal_keep_size=256MB"}
	for _, setting := range append(defaults, s.settings...) {
		args = append(args, "-c", setting)
	}
	s.process = s.start("postgres", args...)
	s.await("the server answers", func() bool {
		select {
		case <-s.process.Done(): // Processes of a killed server were still there.
			s.process = s.start("postgres", args...)
		default:
		}
		_, err := s.query("postgres", "SELECT 1")
		return err == nil
	})
}

// Stop shuts the server down cleanly.
func (s *Server) Stop() { s.end(syscall.SIGINT) }

// Kill kills all processes of the server.
func (s *Server) Kill() {
	if s.process == nil {
		return
	}
	_ = s.process.Signal(syscall.SIGSTOP) // so that it neither starts nor reaps a child
	for _, pid := range childrenOf(s.PID()) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	s.end(syscall.SIGKILL)
}

func (s *Server) end(signal syscall.Signal) {
	if s.process != nil {
		_ = s.process.End(signal)
		s.process = nil
	}
}

// CrashBackend kills one process of the server, and waits for the recovery. The postmaster stays.
func (s *Server) CrashBackend() {
	s.tb.Helper()
	const writer = "FROM pg_stat_activity WHERE backend_type = 'walwriter'"
	s.Await("SELECT count(*) "+writer, "1")
	var pid int
	_, err := fmt.Sscan(s.SQL("SELECT pid "+writer), &pid)
	s.must(err)
	s.must(syscall.Kill(pid, syscall.SIGKILL))
	s.Await(fmt.Sprintf("SELECT pid <> %d %s", pid, writer), "t")
}
