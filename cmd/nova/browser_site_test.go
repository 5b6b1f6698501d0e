package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/ports"
)

// site is a nova serve, and a browser that reaches its pages through a proxy. The page's clock is manual.
type site struct {
	terminal
	tab
	args    []string
	process *novabin.Process
	proxy   *httptest.Server

	mu   sync.Mutex
	hold *answerHold
}

// answerHold keeps back the server's answers to some requests.
type answerHold struct {
	pattern  *regexp.Regexp // of "METHOD /path?query"
	caught   int            // guarded by site.mu
	released chan struct{}
}

// newSite starts a server with some more flags, and opens one of its pages.
func newSite(t *testing.T, page string, flags ...string) *site {
	port := ports.Reserve(t, 2)
	clients, operators := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	s := &site{terminal: terminal{T: t, server: "http://" + clients}, tab: tab{openBrowser(t)}}
	s.args = slices.Concat([]string{"serve", "--data", t.TempDir(), "--listen", clients, "--metrics-listen", operators}, flags)
	s.start()

	target := clients
	if strings.HasPrefix(page, "/console/") {
		target = operators
	}
	toServer := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: target})
	toServer.ErrorLog = log.New(io.Discard, "", 0) // The page abandons requests.
	toServer.ModifyResponse = s.awaitRelease
	toServer.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) } // The connection fails, as without a proxy.
	s.proxy = httptest.NewServer(toServer)
	t.Cleanup(s.proxy.Close) // By then the browser has ended with the test's context.
	s.load(s.proxy.URL+page, manualClock)
	return s
}

func (s *site) start() {
	s.process = novabin.Start(s.T, command(s.T, s.args...))
	s.process.Await(`msg=serving`)
}

// runs runs a client's command, which must succeed.
func (s *site) runs(stdin, line string, more ...string) string {
	s.Helper()
	return s.does(stdin, 0, "", line+" --server "+s.server, more...)
}

// freeze stops the server's process, whose connections stay open.
func (s *site) freeze() (thaw func()) {
	noError(s.T, s.process.Signal(syscall.SIGSTOP))
	awaitCondition(s.T, "the server is stopped", func() bool {
		var state syscall.WaitStatus
		pid, _ := syscall.Wait4(s.process.PID(), &state, syscall.WUNTRACED|syscall.WNOHANG, nil)
		return pid > 0 && state.Stopped()
	})
	return func() { noError(s.T, s.process.Signal(syscall.SIGCONT)) }
}

// holdAnswers holds the answers to the requests of a pattern. caught waits until the proxy has held so many.
func (s *site) holdAnswers(pattern string) (caught func(int), release func()) {
	hold := &answerHold{pattern: regexp.MustCompile(pattern), released: make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hold = hold
	return func(n int) {
		s.Helper()
		awaitCondition(s.T, "the page requests "+pattern, func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return hold.caught >= n
		})
	}, func() { close(hold.released) }
}

func (s *site) awaitRelease(answer *http.Response) error {
	r := answer.Request
	s.mu.Lock()
	hold := s.hold
	isHeld := hold != nil && hold.pattern.MatchString(r.Method+" "+r.URL.RequestURI())
	if isHeld {
		hold.caught++
	}
	s.mu.Unlock()
	if !isHeld {
		return nil
	}
	select {
	case <-hold.released:
		return nil
	case <-r.Context().Done():
		return r.Context().Err()
	}
}

// goTo sets what follows the # of the page's address.
func (s *site) goTo(hash string) { s.b.run(fmt.Sprintf("location.hash = %q", hash)) }

// steps runs tests one after another on the same server and page, and ends at the first that fails.
func (s *site) steps(steps ...func(*site)) {
	for _, step := range steps {
		if step(s); s.Failed() {
			return
		}
	}
	s.hasNoFaults()
}
