// Package duplex controls a request whose body goes on while it is answered, and ends both when the
// process ends.
package duplex

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"time"

	"nova/prod/s2"
)

// LastWords is how long a client may still send or take bytes once its request should end.
const LastWords = 500 * time.Millisecond

// DrainingHeader marks an answer after which the connection ends, although it could carry more.
const DrainingHeader = "Nova-Draining"

// ErrCutShort ends a body that the client was still sending when the process began to end.
var ErrCutShort = s2.Errorf(s2.CodeHotServer, "this server is stopping: send the records that are not acknowledged to another")

// Interrupter ends the reading of a request's body. Once the body has ended, a deadline would strike
// the next request of the connection: so there is none then.
type Interrupter struct {
	Conn *http.ResponseController

	mu   sync.Mutex
	over bool // the body has ended
}

// Interrupt has no more read from the client.
func (i *Interrupter) Interrupt() { i.InterruptIn(0) }

// InterruptIn is Interrupt after a time.
func (i *Interrupter) InterruptIn(d time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.over {
		_ = i.Conn.SetReadDeadline(time.Now().Add(d))
	}
}

// BodyEnded notes that there is nothing left to interrupt.
func (i *Interrupter) BodyEnded() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.over = true
}

// Enable lets a handler answer before the request's body has ended. An HTTP/1 connection
// cannot carry another request after that, and net/http panics if it tries: so the answer announces
// the connection's end, unless KeepConnection is called first. HTTP/2 needs none of this.
func Enable(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 {
		_ = http.NewResponseController(w).EnableFullDuplex() // Only a wrapper without Unwrap fails.
		w.Header().Set("Connection", "close")
	}
}

// ExpectsContinue reports whether a client waits for 100 Continue. The body must be net/http's, and unread.
func ExpectsContinue(r *http.Request) bool {
	if body := reflect.Indirect(reflect.ValueOf(r.Body)); r.ProtoMajor == 2 && body.Kind() == reflect.Struct {
		field := body.FieldByName("needsContinue") // The server of HTTP/2 removes the header, and notes it only here.
		return field.Kind() == reflect.Bool && field.Bool()
	}
	return r.ProtoAtLeast(1, 1) && strings.EqualFold(r.Header.Get("Expect"), "100-continue")
}

// SendContinue sends 100 Continue, without the header of the final answer.
func SendContinue(w http.ResponseWriter) {
	final := maps.Clone(w.Header())
	clear(w.Header())
	w.WriteHeader(http.StatusContinue)
	maps.Copy(w.Header(), final)
}

// KeepConnection takes back what Enable announced, if the body has been read to its end.
func (i *Interrupter) KeepConnection(header http.Header) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.over && header.Get(DrainingHeader) == "" {
		header.Del("Connection")
	}
}

// OnEnd calls f when ctx ends. forget takes that back, and reports whether f was called. Once it
// has returned, f does not run any more: no connection may be touched after its handler.
func OnEnd(ctx context.Context, f func()) (forget func() (called bool)) {
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		f()
	})
	return func() bool {
		if stop() {
			return false
		}
		<-done
		return true
	}
}

// drainWithin bounds how long a closing star waits for the acknowledgements of a session.
const drainWithin = 3 * time.Second

// UntilDrained returns a context that ends with the request, but later once the process is ending:
// the read deadline that cuts a body short also ends the context of an HTTP/1 request.
func UntilDrained(ending context.Context, r *http.Request) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	forget := context.AfterFunc(r.Context(), func() {
		if ending.Err() == nil {
			cancel()
		} else {
			time.AfterFunc(drainWithin, cancel)
		}
	})
	return ctx, func() { forget(); cancel() }
}
