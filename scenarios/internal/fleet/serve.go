package fleet

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"nova/internal/testkit/novabin"
)

// Server prepares a nova serve, which uses the fleet's S3 server and PostgreSQL, and not its etcd. Start starts it.
func (f *Fleet) Server(name string, flags ...string) *Process {
	address := f.freeAddress()
	p := f.newProcess(name, append([]string{"serve", "--etcd=", "--listen", address}, flags...))
	p.URL = "http://" + address
	return p
}

// Page returns a page at the address for metrics, such as one of the console.
func (p *Process) Page(path string) string {
	p.fleet.tb.Helper()
	page, err := p.get(path)
	must(p.fleet.tb, err)
	return page
}

// LiveMiB is the size of the process's heap after a collection.
func (p *Process) LiveMiB() int64 {
	p.fleet.tb.Helper()
	_, live, _ := strings.Cut(p.Page("/debug/pprof/heap?gc=1&debug=1"), "# HeapAlloc =")
	var bytes int64
	_, err := fmt.Sscan(live, &bytes)
	must(p.fleet.tb, err)
	return bytes >> 20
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

// IsReady reports whether the process says that it is ready.
func (p *Process) IsReady() bool {
	_, err := p.get("/readyz")
	return err == nil
}
