package fleet

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"nova/prod/client"
	"nova/prod/s2"
)

// directConnections is how many appends OfferTo has in flight, at most.
const directConnections = 4096

// OfferTo is Offer over plain connections to one star, without retries. At thousands of appends a
// second, the client of Offer would take as much of the processor as the star.
func (l *Load) OfferTo(star *Process, perSecond int) (stop func()) {
	idle := make(chan *Conn, directConnections)
	stopAppends := l.offer(perSecond, directConnections, func(n int) (seq uint64, err error) {
		var c *Conn
		select {
		case c = <-idle:
		default:
			if c, err = Dial(star.URL); err != nil {
				return 0, err
			}
		}
		path := fmt.Sprintf("/streams/load%%2F%d/records", n%len(l.streams))
		seq, answered, err := c.append(Request{http.MethodPost, path, fmt.Sprintf(`{"records":[{"body":"%0*d"}]}`, recordBytes, n)})
		if answered {
			idle <- c
		} else {
			_ = c.Close() // err says what has happened to it.
		}
		return seq, err
	})
	return func() {
		stopAppends()
		for len(idle) > 0 {
			_ = (<-idle).Close() // Every answer has been read.
		}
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
