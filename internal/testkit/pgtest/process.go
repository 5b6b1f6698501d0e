package pgtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"nova/internal/child"
	"nova/internal/testkit/ports"
)

// nobody is the user and group of the servers under root, as which PostgreSQL refuses to run.
const nobody = 65534

const patience = 2 * time.Minute

func (s *Server) must(err error) {
	s.tb.Helper()
	if err != nil {
		s.tb.Fatal(err)
	}
}

func (s *Server) await(what string, holds func() bool) {
	s.tb.Helper()
	for began := time.Now(); !holds(); time.Sleep(40 * time.Millisecond) {
		if time.Since(began) > patience {
			s.tb.Fatalf("not within %v: %s", patience, what)
		}
	}
}

func (s *Server) freePort() string { return strconv.Itoa(ports.Reserve(s.tb, 1)) }

func (s *Server) own(path string) {
	if os.Geteuid() == 0 {
		s.must(os.Chown(path, nobody, nobody))
	}
}

// WriteFile writes a private file that the server can read, and returns its path.
func (s *Server) WriteFile(name, text string) string {
	path := filepath.Join(s.dir, name)
	s.must(os.WriteFile(path, []byte(text), 0o600))
	s.own(path)
	return path
}

func (s *Server) find(program string) string {
	dirs := []string{"/usr/lib/postgresql/*/bin/", "/usr/sbin/"}
	if _, err := exec.LookPath("initdb"); err == nil { // Debian's is not in PATH, so this one was chosen.
		dirs = dirs[1:]
	}
	for _, dir := range dirs {
		if paths, _ := filepath.Glob(dir + program); len(paths) > 0 {
			return paths[len(paths)-1]
		}
	}
	path, err := exec.LookPath(program)
	if err != nil {
		s.tb.Fatalf("%v: install the packages postgresql and pgbouncer", err)
	}
	return path
}

func (s *Server) start(program string, args ...string) *child.Process {
	cmd := exec.Command(s.find(program), args...)
	if os.Geteuid() == 0 {
		id := strconv.Itoa(nobody)
		unprivileged := []string{"--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "keep"}
		cmd = exec.Command("setpriv", append(unprivileged, cmd.Args...)...)
	}
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	s.must(err)
	defer func() { _ = log.Close() }()
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TZ=UTC"}
	p, err := child.Start(cmd)
	s.must(err)
	return p
}

func (s *Server) run(program string, args ...string) {
	if err := s.start(program, args...).Wait(); err != nil {
		s.tb.Fatalf("%s: %v", program, err)
	}
}

func childrenOf(parent int) (pids []int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, path := range paths {
		status, _ := os.ReadFile(path) // The process may have ended.
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if err == nil && strings.Contains(string(status), "\nPPid:\t"+strconv.Itoa(parent)+"\n") {
			pids = append(pids, pid)
		}
	}
	return pids
}
