package fleet

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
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

// append returns the sequence number of the first record, and reports whether a whole answer came.
func (c *Conn) append(r Request) (seq uint64, answered bool, err error) {
	answer, err := c.Send(r, "application/json")
	if err != nil {
		return 0, false, err
	}
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, false, err
	}
	var result struct {
		Start struct {
			SeqNum uint64 `json:"seq_num"`
		}
		Code s2.Code
	}
	switch err = json.Unmarshal(body, &result); {
	case err != nil:
	case answer.StatusCode >= http.StatusInternalServerError:
		err = client.ErrUndecided
	case answer.StatusCode != http.StatusOK:
		err = &s2.Error{Code: result.Code}
	}
	return result.Start.SeqNum, true, err
}
