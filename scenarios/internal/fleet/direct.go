package fleet

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
)

// directConnections is how many appends OfferTo has in flight, at most.
const directConnections = 4096

// OfferTo is Offer over plain connections to one star, without retries. At thousands of appends a
// second, the client of Offer would take as much of the processor as the star.
func (l *Load) OfferTo(star *Process, perSecond int) (stop func()) {
	pool := &connectionPool{url: star.URL}
	stopAppends := l.offer(perSecond, directConnections, func(n int) (uint64, error) {
		c, err := pool.take()
		if err != nil {
			return 0, err
		}
		path := fmt.Sprintf("/streams/load%%2F%d/records", n%len(l.streams))
		seq, answered, err := c.append(Request{http.MethodPost, path, fmt.Sprintf(`{"records":[{"body":"%0*d"}]}`, recordBytes, n)})
		if answered {
			pool.put(c)
		} else {
			_ = c.Close() // err says what has happened to it.
		}
		return seq, err
	})
	return func() {
		stopAppends()
		pool.closeIdle(0)
	}
}

// connectionPool hands out the connection that was used last, as http.Transport does.
type connectionPool struct {
	url string

	mu   sync.Mutex
	idle []idleConn // the oldest first
}

type idleConn struct {
	*Conn
	since time.Time
}

func (p *connectionPool) take() (*Conn, error) {
	p.closeIdle(time.Minute) // The star closes them after two.
	p.mu.Lock()
	last := len(p.idle) - 1
	if last < 0 {
		p.mu.Unlock()
		return Dial(p.url)
	}
	defer p.mu.Unlock()
	c := p.idle[last].Conn
	p.idle = p.idle[:last]
	return c, nil
}

func (p *connectionPool) put(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, idleConn{c, time.Now()})
}

func (p *connectionPool) closeIdle(after time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 && time.Since(p.idle[0].since) >= after {
		_ = p.idle[0].Close() // Every answer has been read.
		p.idle = p.idle[1:]
	}
}

// append returns the sequence number of the first record, and reports whether a whole answer came. It
// reads the usual answer without net/http and encoding/json, to leave the processor to the star.
func (c *Conn) append(r Request) (seq uint64, answered bool, err error) {
	if err := c.write(r, "application/json"); err != nil {
		return 0, false, err
	}
	status, body, err := c.readShortAnswer()
	if err != nil {
		return 0, false, err
	}
	switch rest, acked := bytes.CutPrefix(body, []byte(`{"start":{"seq_num":`)); {
	case status == http.StatusOK && acked:
		number, _, _ := bytes.Cut(rest, []byte(","))
		seq, err = strconv.ParseUint(string(number), 10, 64)
		return seq, true, err
	case status >= http.StatusInternalServerError || status == http.StatusOK:
		return 0, true, client.ErrUndecided
	}
	var refusal struct{ Code s2.Code }
	if err := json.Unmarshal(body, &refusal); err != nil {
		return 0, true, err
	}
	return 0, true, &s2.Error{Code: refusal.Code}
}

// readShortAnswer reads an answer that has a Content-Length. The body is valid until the next read.
func (c *Conn) readShortAnswer() (status int, body []byte, err error) {
	length := -1
	for line := []byte(nil); len(line) != len("\r\n") && err == nil; {
		line, err = c.in.ReadSlice('\n')
		if rest, ok := bytes.CutPrefix(line, []byte("HTTP/1.1 ")); ok && len(rest) > 3 {
			status, err = strconv.Atoi(string(rest[:3]))
		} else if rest, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			length, err = strconv.Atoi(string(bytes.TrimSpace(rest)))
		}
	}
	if err == nil {
		body, err = c.in.Peek(length) // It refuses a length that is missing.
	}
	if err == nil {
		_, err = c.in.Discard(length)
	}
	return status, body, err
}
