package front

import (
	"net/http"
	"sync"
	"time"
)

// interrupter ends the reading of a request's body. Once the body has ended, a deadline would strike
// the next request of the connection: so there is none then.
type interrupter struct {
	conn *http.ResponseController

	mu   sync.Mutex
	over bool // the body has ended
}

// interrupt has no more read from the client.
func (i *interrupter) interrupt() { i.interruptIn(0) }

func (i *interrupter) interruptIn(d time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.over {
		_ = i.conn.SetReadDeadline(time.Now().Add(d))
	}
}

func (i *interrupter) bodyEnded() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.over = true
}

// fullDuplex lets a handler answer before the request's body has ended. An HTTP/1 connection
// cannot carry another request after that, and net/http panics if it tries: so the answer announces
// the connection's end, unless keepConnection is called first. HTTP/2 needs none of this.
func fullDuplex(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 {
		_ = http.NewResponseController(w).EnableFullDuplex() // Only a wrapper without Unwrap fails.
		w.Header().Set("Connection", "close")
	}
}

// keepConnection takes back what fullDuplex announced, if the body has been read to its end.
func (i *interrupter) keepConnection(header http.Header) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.over && header.Get(drainingHeader) == "" {
		header.Del("Connection")
	}
}
