package fleet

import (
	"net/http"
	"time"

	"nova/internal/novabin"
)

// Server prepares a nova serve, which uses the fleet's S3 server and not its etcd. Start starts it.
func (f *Fleet) Server(name string, flags ...string) *Process {
	address := f.freeAddress()
	p := f.newProcess(name, append([]string{"serve", "--etcd=", "--listen", address}, flags...))
	p.URL = "http://" + address
	return p
}

// PID is the id of the process.
func (p *Process) PID() int { return p.child.PID() }

// Launch starts a stopped process, and waits only until it says that it lives.
func (p *Process) Launch(nova novabin.Binary) error { return p.start(nova, "/healthz") }

// Probe returns the status with which a path at the address for clients is answered, or 0.
func (p *Process) Probe(path string) int {
	answer, err := (&http.Client{Timeout: time.Minute}).Get(p.URL + path)
	if err != nil {
		return 0
	}
	_ = answer.Body.Close() // The status is all that counts.
	return answer.StatusCode
}
