package pgtest

import (
	"os"
	"path/filepath"
)

// Dump returns the database nova as a script for Load.
func (s *Server) Dump() []byte {
	s.tb.Helper()
	s.run("pg_dump", "--dbname="+s.URL(), "--file=dump.sql")
	script, err := os.ReadFile(filepath.Join(s.dir, "dump.sql"))
	s.must(err)
	return script
}

// Load runs a script as the user nova.
func (s *Server) Load(script []byte) {
	s.tb.Helper()
	s.run("psql", "--dbname="+s.URL(), "--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", "--file="+s.WriteFile("load.sql", string(script)))
}
