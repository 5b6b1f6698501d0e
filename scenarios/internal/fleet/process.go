package fleet

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"nova/internal/child"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/ports"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Process is a star or an auditor. Its addresses, log and request counts outlast a restart.
type Process struct {
	Name string
	URL  string   // where a star serves clients
	Env  []string // variables that replace those of the fleet

	Cgroup string // the directory of a cgroup in which the process starts; or ""

	fleet      *Fleet
	args       []string
	metricsURL string
	probe      string // that answers once the process is ready; "": /readyz
	proxy      *proxy
	child      *child.Process
	socket     *os.File // see HoldPort
}

// Star starts a star and waits until it is ready.
func (f *Fleet) Star(nova novabin.Binary, name string, flags ...string) *Process {
	f.tb.Helper()
	address := f.freeAddress()
	p := f.newProcess(name, append([]string{"star", "--star", name, "--listen", address}, flags...))
	p.URL = "http://" + address
	must(f.tb, p.Start(nova))
	return p
}

// Auditor starts an auditor and waits until it is ready.
func (f *Fleet) Auditor(nova novabin.Binary, name string, flags ...string) *Process {
	f.tb.Helper()
	p := f.newProcess(name, append([]string{"auditor", "--auditor", name}, flags...))
	must(f.tb, p.Start(nova))
	return p
}

func (f *Fleet) newProcess(name string, args []string) *Process {
	proxy, metrics := f.startProxy(), f.freeAddress()
	p := &Process{Name: name, fleet: f, args: append(args, "--metrics-listen", metrics), metricsURL: "http://" + metrics, proxy: proxy}
	f.tb.Cleanup(func() {
		if p.Kill(); f.tb.Failed() {
			f.tb.Logf("the log of %s ends:\n%s", name, p.logTail())
		}
	})
	return p
}

func (f *Fleet) freeAddress() string { return fmt.Sprint("127.0.0.1:", ports.Reserve(f.tb, 1)) }

// HoldPort opens the port of a stopped server, and passes it to each of its processes as systemd does.
func (p *Process) HoldPort() {
	tb := p.fleet.tb
	l, err := net.Listen("tcp", strings.TrimPrefix(p.URL, "http://"))
	must(tb, err)
	p.socket, err = l.(*net.TCPListener).File()
	must(tb, cmp.Or(err, l.Close()))
	tb.Cleanup(func() { must(tb, p.socket.Close()) })
}

// Start starts a stopped process with a binary, and waits until it is ready. If the process exits
// instead, the error has the end of its log.
func (p *Process) Start(nova novabin.Binary) error { return p.start(nova, cmp.Or(p.probe, "/readyz")) }

// Spawn starts a stopped process, and waits for nothing.
func (p *Process) Spawn(nova novabin.Binary) error {
	_, err := p.spawn(nova)
	return err
}

func (p *Process) spawn(nova novabin.Binary) (*exec.Cmd, error) {
	log, err := os.OpenFile(p.LogFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // The child has a descriptor of its own.
	cmd := p.fleet.command(nova, p.proxy.url, p.args)
	cmd.Env = append(cmd.Env, p.Env...)
	if p.socket != nil {
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `export LISTEN_PID=$$ LISTEN_FDS=1; exec "$0" "$@"`}, cmd.Args...)
		cmd.ExtraFiles = []*os.File{p.socket}
	}
	if p.Cgroup != "" {
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, p.Cgroup}, cmd.Args...)
	}
	cmd.Stdout, cmd.Stderr = log, log
	p.child, err = child.Start(cmd)
	return cmd, err
}

func (p *Process) start(nova novabin.Binary, probe string) error {
	cmd, err := p.spawn(nova)
	if err != nil {
		return err
	}
	for timeout := time.After(2 * time.Minute); ; {
		if _, err = p.get(probe); err == nil {
			return nil
		}
		select {
		case <-p.child.Done():
			return fmt.Errorf("%s ended with %s:\n%s", p.Name, cmd.ProcessState, p.logTail())
		case <-timeout:
			return fmt.Errorf("%s is not ready: %w", p.Name, err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Stop sends SIGTERM, waits for the exit, and expects it to be clean.
func (p *Process) Stop() {
	p.fleet.tb.Helper()
	p.Signal(syscall.SIGTERM)
	if err := p.child.Wait(); err != nil {
		p.fleet.tb.Errorf("%s ended with %v", p.Name, err)
	}
}

// Kill sends SIGKILL and waits for the exit.
func (p *Process) Kill() {
	if p.child != nil {
		p.child.Kill()
	}
}

// Signal sends a signal to the process.
func (p *Process) Signal(s os.Signal) {
	p.fleet.tb.Helper()
	must(p.fleet.tb, p.child.Signal(s))
}

// Freeze returns once all threads of the process have stopped. They run on for a while after SIGSTOP.
func (p *Process) Freeze() (resume func()) {
	p.fleet.tb.Helper()
	p.Signal(syscall.SIGSTOP)
	_, err := syscall.Wait4(p.PID(), nil, syscall.WUNTRACED, nil)
	must(p.fleet.tb, err)
	return func() { p.Signal(syscall.SIGCONT) }
}

// Restart stops the process and starts it with a binary.
func (p *Process) Restart(nova novabin.Binary) {
	p.fleet.tb.Helper()
	p.Stop()
	must(p.fleet.tb, p.Start(nova))
}

// LogFile is the path of the process's output.
func (p *Process) LogFile() string { return filepath.Join(p.fleet.dir, p.Name+".log") }

func (p *Process) logTail() string {
	log, err := os.ReadFile(p.LogFile())
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-4096):])
}

// Requests counts the S3 requests of the process so far.
func (p *Process) Requests() Requests { return p.proxy.requests() }

// PeakMiB is the highest resident memory since the last start. It needs Linux.
func (p *Process) PeakMiB() int64 {
	p.fleet.tb.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.child.PID()))
	must(p.fleet.tb, err)
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	_, err = fmt.Sscan(peak, &kib)
	must(p.fleet.tb, err)
	return kib >> 10
}

// ProcessorTime is what a process has used so far. It needs Linux.
func (f *Fleet) ProcessorTime(pid int) time.Duration {
	f.tb.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(f.tb, err)
	const utime, tick = 13, 10 * time.Millisecond // stime follows utime. The program's name has no space.
	var user, system time.Duration
	_, err = fmt.Sscan(strings.Join(strings.Fields(string(stat))[utime:], " "), &user, &system)
	must(f.tb, err)
	return (user + system) * tick
}

// EtcdProcessorTime is the ProcessorTime of etcd, or of PostgreSQL.
func (f *Fleet) EtcdProcessorTime() time.Duration {
	switch {
	case f.Postgres != nil:
		return f.postgresProcessorTime()
	case f.etcd == nil:
		return 0
	}
	return f.ProcessorTime(f.etcd.PID())
}

// Metric adds up the series of a metric that have all the given labels, such as `duty="reap"`.
func (p *Process) Metric(name string, labels ...string) (sum float64) {
	p.fleet.tb.Helper()
	page, err := p.get("/metrics")
	must(p.fleet.tb, err)
	return p.fleet.sumSeries(page, name, labels...)
}

// EtcdRequests counts the reads and transactions that etcd has received.
func (f *Fleet) EtcdRequests() float64 {
	f.tb.Helper()
	answer, err := http.Get("http://" + strings.TrimPrefix(f.Etcd.Endpoints()[0], "http://") + "/metrics")
	must(f.tb, err)
	page, err := io.ReadAll(answer.Body)
	must(f.tb, err)
	must(f.tb, answer.Body.Close())
	return f.sumSeries(string(page), "grpc_server_started_total", `"etcdserverpb.KV"`)
}

func (f *Fleet) sumSeries(page, name string, labels ...string) (sum float64) {
	for line := range strings.SplitSeq(page, "\n") {
		named := strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ")
		if named && !slices.ContainsFunc(labels, func(l string) bool { return !strings.Contains(line, l) }) {
			value, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
			must(f.tb, err)
			sum += value
		}
	}
	return sum
}

// Profile writes a CPU profile of some whole seconds to path.cpu, and then a heap profile to path.heap.
func (p *Process) Profile(path string, length time.Duration) error {
	for _, kind := range [][2]string{{".cpu", fmt.Sprint("profile?seconds=", max(1, int(length.Seconds())))}, {".heap", "heap"}} {
		profile, err := p.get("/debug/pprof/" + kind[1])
		if err == nil {
			err = os.WriteFile(path+kind[0], []byte(profile), 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *Process) get(path string) (string, error) {
	answer, err := (&http.Client{Timeout: time.Minute}).Get(p.metricsURL + path)
	if err != nil {
		return "", err
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %s", path, answer.Status, body)
	}
	return string(body), err
}
