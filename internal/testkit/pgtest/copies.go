package pgtest

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
)

// baseBackup returns a copy that is not started, without what Set has changed.
func (s *Server) baseBackup() *Server {
	c := newServer(s.tb, s.settings)
	c.run("pg_basebackup", "--pgdata=data", "--dbname="+s.superuser(), "--checkpoint=fast", "--no-sync", "--no-manifest")
	c.WriteFile("data/postgresql.auto.conf", "")
	return c
}

// Clone starts an independent copy of the server.
func (s *Server) Clone() *Server {
	s.tb.Helper()
	c := s.baseBackup()
	c.Restart()
	return c
}

// CloneByDump starts another server, and loads a pg_dump of this one into it.
func (s *Server) CloneByDump() *Server {
	s.tb.Helper()
	c := Start(s.tb, s.settings...)
	c.Load(s.Dump())
	return c
}

// SetBack restarts the server on the data of a clone, which is used up.
func (s *Server) SetBack(clone *Server) {
	s.tb.Helper()
	clone.Stop()
	s.Stop()
	data := filepath.Join(s.dir, "data")
	s.must(os.RemoveAll(data))
	s.must(os.Rename(filepath.Join(clone.dir, "data"), data))
	s.Restart()
}

// Standby starts a standby, and waits until it streams.
func (s *Server) Standby(synchronous bool) *Server {
	s.tb.Helper()
	c := s.baseBackup()
	name, state := "standby"+c.port, "async"
	c.WriteFile("data/standby.signal", "")
	c.WriteFile("data/postgresql.auto.conf", fmt.Sprintf("primary_conninfo = '%s application_name=%s'\n", s.superuser(), name))
	c.Restart()
	if synchronous {
		s.Set("synchronous_standby_names", name)
		s.SQL("CHECKPOINT") // The checkpointer is what makes commits wait, once it has read the setting.
		state = "sync"
	}
	s.Await("SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming' AND application_name = '"+name+"'", state)
	return c
}

// Lag has a standby receive nothing more.
func (s *Server) Lag() {
	s.tb.Helper()
	s.Set("primary_conninfo", "")
	s.Await("SELECT count(*) FROM pg_stat_wal_receiver", "0")
}

// Promote makes a standby a primary.
func (s *Server) Promote() {
	s.tb.Helper()
	s.SQL("SELECT pg_promote(false)")
	s.Await("SHOW transaction_read_only", "off")
}

// Bouncer starts a PgBouncer in transaction mode, and returns its URL.
func (s *Server) Bouncer() string {
	s.tb.Helper()
	port := s.freePort()
	users := s.WriteFile("users", fmt.Sprintf("%q %q\n", "nova", Password))
	config := s.WriteFile("pgbouncer.ini", fmt.Sprintf(`[databases]
nova = host=127.0.0.1 port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = scram-sha-256
auth_file = %s
pool_mode = transaction
default_pool_size = 4
server_round_robin = 1
server_login_retry = 0.2
`, s.port, port, users))
	s.tb.Cleanup(s.start("pgbouncer", config).Kill)
	s.await("PgBouncer listens", func() bool {
		c, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && c.Close() == nil
	})
	return urlOf("127.0.0.1:" + port)
}
