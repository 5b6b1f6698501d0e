package directory

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// twins is two commands that append the same lines to one stream. Each line is its own number.
type twins struct {
	r         *rig
	stream    *client.Stream
	producers [2]*novabin.Process
	stop      chan struct{}
	feeding   sync.WaitGroup
	lines     int // known once feeding has ended
}

func (r *rig) startTwins(server string, direct *client.Client, name string) *twins {
	x := &twins{r: r, stream: direct.Stream(client.DefaultBasin, name), stop: make(chan struct{})}
	must(r.t, x.stream.Create(r.t.Context(), s2.StreamConfig{}))
	var inputs [2]io.WriteCloser
	for i := range x.producers {
		cmd := r.nova.Command(r.t, "stream", "append", name, "--server", server, "--patience", "5m")
		var err error
		inputs[i], err = cmd.StdinPipe()
		must(r.t, err)
		x.producers[i] = novabin.Start(r.t, cmd)
	}
	x.feeding.Go(func() {
		for ; ; x.lines++ {
			select {
			case <-x.stop:
				_, _ = inputs[0].Close(), inputs[1].Close() // finish judges how the producers end.
				return
			case <-r.t.Context().Done():
				return
			case <-time.After(2 * time.Millisecond):
				_, _ = fmt.Fprintln(inputs[0], x.lines)
				_, _ = fmt.Fprintln(inputs[1], x.lines)
			}
		}
	})
	return x
}

// awaitMore waits until the stream has grown by more than one batch of each producer.
func (x *twins) awaitMore() {
	var last uint64
	for range 4 {
		await(x.r.t, "the stream grows", func() bool {
			tail, err := x.stream.Tail(x.r.t.Context())
			must(x.r.t, err)
			grown := tail.SeqNum > last
			last = tail.SeqNum
			return grown
		})
	}
}

// report is what a producer says at its end: so many of its first lines are stored, and so many more may be.
type report struct{ stored, undecided int }

// finish ends the input, and returns the producers' reports.
func (x *twins) finish() (reports [2]report) {
	close(x.stop)
	x.feeding.Wait()
	for i, p := range x.producers {
		if p.Wait() == nil {
			reports[i].stored = x.lines
			continue
		}
		number := func(pattern string) int {
			found := regexp.MustCompile(pattern).FindStringSubmatch(p.Output.String())
			if found == nil {
				return 0
			}
			n, _ := strconv.Atoi(found[1]) // Only "the first line" has no number.
			return max(n, 1)
		}
		reports[i] = report{number(`the first (\d*) ?lines? `), number(`the next (\d+) may be stored`)}
	}
	return reports
}

// judge requires each line as often as the reports say.
func (x *twins) judge(reports [2]report) {
	x.r.t.Helper()
	counts := map[string]int{}
	for record, err := range x.stream.Read(x.r.t.Context()) {
		must(x.r.t, err)
		counts[string(record.Body)]++
	}
	for line := range x.lines {
		least, most := 0, 0
		for _, r := range reports {
			if line < r.stored {
				least++
			}
			if line < r.stored+r.undecided {
				most++
			}
		}
		if n := counts[strconv.Itoa(line)]; n < least || n > most {
			x.r.t.Fatalf("line %d is stored %d times, and the producers report %+v", line, n, reports)
		}
	}
}

// judgeComplete requires that both producers have succeeded, and each line exactly twice.
func (x *twins) judgeComplete(reports [2]report) {
	x.r.t.Helper()
	if all := (report{stored: x.lines}); reports != [2]report{all, all} {
		x.r.t.Fatalf("of %d lines, the producers report %+v", x.lines, reports)
	}
	x.judge(reports)
}

func TestTwoProducersOfEqualLinesOutliveFiftyKills(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data"))
	x := r.startTwins(server.URL, r.client(server), "twins")
	for range 50 {
		x.awaitMore()
		server.Kill()
		r.start(server)
	}
	x.judgeComplete(x.finish())
	t.Logf("%d lines are stored twice", x.lines)
}

// lateProxy passes requests on, but keeps one append back, and answers it with 504.
type lateProxy struct {
	server  string
	matched bool // the append is one that expects a sequence number

	once    sync.Once
	held    chan struct{} // closed once there is such an append
	request *http.Request
}

func (p *lateProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Server", "late") // Producers then send each batch in a request of its own.
	body, _ := io.ReadAll(r.Body)    // A short one does not decode.
	request, _ := http.NewRequest(r.Method, p.server+r.RequestURI, bytes.NewReader(body))
	request.Header, request.Close = r.Header.Clone(), true
	in, err := s2.DecodeAppendInput(body, s2.Encoding{Media: s2.Protobuf})
	isHeld := false
	if err == nil && (in.MatchSeqNum != nil) == p.matched {
		p.once.Do(func() {
			p.request, isHeld = request, true
			close(p.held)
		})
	}
	if isHeld {
		w.WriteHeader(http.StatusGatewayTimeout)
		return
	}
	answer, err := http.DefaultTransport.RoundTrip(request)
	if err == nil {
		body, err = io.ReadAll(answer.Body)
		_ = answer.Body.Close() // It was only read.
	}
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.StatusCode)
	_, _ = w.Write(body) // The producer notices a failure.
}

// deliver sends the append that was kept back, and returns the server's status.
func (p *lateProxy) deliver(t testing.TB) int {
	answer, err := http.DefaultTransport.RoundTrip(p.request)
	must(t, err)
	must(t, answer.Body.Close())
	return answer.StatusCode
}

func TestTwoProducersBehindAProxyThatDeliversLate(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data"))
	begin := func(stream string, matched bool) (*twins, *lateProxy) {
		p := &lateProxy{server: server.URL, matched: matched, held: make(chan struct{})}
		front := httptest.NewServer(p)
		t.Cleanup(front.Close)
		x := r.startTwins(front.URL, r.client(server), stream)
		<-p.held
		return x, p
	}

	x, p := begin("with-a-match", true)
	x.awaitMore()
	reports := x.finish()
	if status := p.deliver(t); status != http.StatusPreconditionFailed {
		t.Errorf("a late batch whose number is taken gets %d", status)
	}
	x.judgeComplete(reports)

	x, p = begin("after-the-producer", false)
	reports = x.finish()
	if status := p.deliver(t); status != http.StatusOK || reports[0].undecided+reports[1].undecided == 0 {
		t.Errorf("the late batch gets %d, and the producers have reported %+v", status, reports)
	}
	x.judge(reports)

	// On a busy machine, a producer may give up before the next two events. Its report must be true all the same.
	x, p = begin("during-the-search", false)
	p.deliver(t)
	x.awaitMore()
	reports = x.finish()
	x.judge(reports)
	t.Logf("after a delivery during the search: %+v of %d lines", reports, x.lines)

	x, p = begin("after-a-kill", false)
	server.Kill()
	r.start(server)
	x.awaitMore()
	reports = x.finish()
	if status := p.deliver(t); status != http.StatusPreconditionFailed {
		t.Errorf("a late batch for a server that was killed gets %d", status)
	}
	x.judge(reports)
	t.Logf("after a kill: %+v of %d lines", reports, x.lines)
}
