package fleet

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/loadgen"
	"nova/prod/client"
)

// Request is a request of the S2 API to the default basin. Path is relative to /v1.
type Request struct{ Method, Path, Body string }

// Conn is one HTTP/1.1 connection to any server of the S2 API. It costs less processor time than
// an http.Client, which matters where load and server share the cores.
type Conn struct {
	net.Conn
	in       *bufio.Reader
	out      []byte
	host     string
	media    string // of the bodies that it sends
	deadline time.Time
}

// Dial connects to a server at http://HOST:PORT.
func Dial(url string) (*Conn, error) {
	c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c, in: bufio.NewReader(c), host: c.RemoteAddr().String(), media: "application/json"}, nil
}

// Send sends a request that accepts a media type, and reads the head of the answer.
func (c *Conn) Send(r Request, accept string) (*http.Response, error) {
	if err := c.write(r, accept); err != nil {
		return nil, err
	}
	return http.ReadResponse(c.in, nil)
}

func (c *Conn) write(r Request, accept string) error {
	c.out = fmt.Appendf(c.out[:0], "%s /v1%s HTTP/1.1\r\nHost: %s\r\nS2-Basin: %s\r\nAccept: %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s",
		r.Method, r.Path, c.host, client.DefaultBasin, accept, c.media, len(r.Body), r.Body)
	if now := time.Now(); c.deadline.Sub(now) < 4*time.Minute {
		c.deadline = now.Add(5 * time.Minute)
		if err := c.SetDeadline(c.deadline); err != nil {
			return err
		}
	}
	_, err := c.Write(c.out)
	return err
}

var errRefused = errors.New("429 Too Many Requests")

// Do sends a request, and fails unless the answer is a success.
func (c *Conn) Do(r Request) error {
	answer, err := c.Send(r, "application/json")
	if err != nil {
		return err
	}
	if answer.StatusCode/100 != 2 {
		body, _ := io.ReadAll(answer.Body) // The status is the error.
		if answer.StatusCode == http.StatusTooManyRequests {
			return fmt.Errorf("%s %s: %w: %.300s", r.Method, r.Path, errRefused, body)
		}
		return fmt.Errorf("%s %s: %s: %.300s", r.Method, r.Path, answer.Status, body)
	}
	return answer.Body.Close() // Close reads the rest.
}

// Unary is a load of requests by clients that each wait for an answer before they send again.
type Unary struct {
	Clients int
	Count   int           // requests; 0: as many as are due within For
	For     time.Duration // used if Count is 0
	Rate    int           // requests a second, each timed from when it was due; 0: as fast as possible
	Request func(i int) Request

	MayBeRefused bool // 429 is counted, and does not end the load
	Protobuf     bool // the bodies are not JSON
}

// Timing is the result of a load.
type Timing struct {
	Requests int // that have succeeded
	Refused  int
	Took     time.Duration
	loadgen.Percentiles
}

// Run sends the load to a server. Connections are made before the timing begins.
func (u Unary) Run(url string) (Timing, error) {
	conns := make([]*Conn, u.Clients)
	for i := range conns {
		c, err := Dial(url)
		if err != nil {
			return Timing{}, err
		}
		defer func() { _ = c.Close() }()
		if u.Protobuf {
			c.media = "application/protobuf"
		}
		conns[i] = c
	}
	var (
		next, refused atomic.Int64
		clients       errgroup.Group
		mu            sync.Mutex
		latencies     []time.Duration
		schedule      = loadgen.Begin(u.Rate)
	)
	for _, c := range conns {
		clients.Go(func() error {
			for {
				i := int(next.Add(1) - 1)
				if u.Count > 0 && i >= u.Count || u.Count == 0 && i > 0 && schedule.Due(i).Sub(schedule.Began) > u.For {
					return nil
				}
				due := schedule.Await(i)
				if err := c.Do(u.Request(i)); u.MayBeRefused && errors.Is(err, errRefused) {
					refused.Add(1)
					continue
				} else if err != nil {
					return err
				}
				mu.Lock()
				latencies = append(latencies, time.Since(due))
				mu.Unlock()
			}
		})
	}
	if err := clients.Wait(); err != nil {
		return Timing{}, err
	}
	return Timing{len(latencies), int(refused.Load()), time.Since(schedule.Began), loadgen.Summarise(latencies)}, nil
}

// Streams is the streams Prefix0, Prefix1, and so on. Request i of a load goes to stream i mod Count.
type Streams struct {
	Prefix string
	Count  int
}

// Records is the path of the records of a stream.
func (s Streams) Records(i int) string {
	return fmt.Sprintf("/streams/%s%d/records", s.Prefix, i%s.Count)
}

// Creates is the load that creates the streams.
func (s Streams) Creates() Unary {
	return Unary{Clients: min(128, s.Count), Count: s.Count, Request: func(i int) Request {
		return Request{http.MethodPost, "/streams", fmt.Sprintf(`{"stream":"%s%d"}`, s.Prefix, i)}
	}}
}

// FirstAppends is the load that appends one small record to each stream.
func (s Streams) FirstAppends() Unary {
	return Unary{Clients: min(256, s.Count), Count: s.Count, Request: s.Append(1, recordBytes)}
}

// Append makes requests that append a batch of records of a size. They are JSON events.
func (s Streams) Append(records, size int) func(i int) Request {
	if records*size < compressedTogether {
		return func(i int) Request {
			return Request{http.MethodPost, s.Records(i), batchOfEvents(i*records, records, size)}
		}
	}
	body := batchOfEvents(0, records, size) // To encode each one would take the processor from the server.
	return func(i int) Request { return Request{http.MethodPost, s.Records(i), body} }
}

// compressedTogether is the size of a star's blocks. A star gains nothing from bytes that repeat at a greater distance.
const compressedTogether = 64 << 10

func batchOfEvents(first, records, size int) string {
	all := make([]string, records)
	for i := range all {
		all[i] = `{"body":"` + strings.ReplaceAll(string(loadgen.Event(first+i, size)), `"`, `\"`) + `"}`
	}
	return `{"records":[` + strings.Join(all, ",") + `]}`
}

// Tail is the request for the tail of a stream.
func (s Streams) Tail(i int) Request { return Request{http.MethodGet, s.Records(i) + "/tail", ""} }
