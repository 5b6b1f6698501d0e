package host

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"nova/prod/budget"
	"nova/prod/s2"
)

// silentBytes is the length of a silent client's upload. Half of it arrives.
const silentBytes = 800 << 10

// stall is a part of a body that comes only when a context has ended.
type stall struct{ until context.Context }

func (s stall) Read([]byte) (int, error) {
	<-s.until.Done()
	return 0, s.until.Err()
}

// outlastSilentUploads fills a star's memory for uploads, and the window of one HTTP/2 connection, with uploads
// that stop half-way. The connection must soon serve a small append. Those that hold memory must be cut
// off with 429, and not too soon.
func (c *crowd) outlastSilentUploads() {
	r, star := c.r, c.r.stars[0]
	u := r.newUser(90)
	u.over = r.toStars(false)
	defer u.over.CloseIdleConnections()
	u.tail(c.ordinary, star) // It opens the connection that all share.
	var recalled atomic.Bool
	var silent group
	defer silent.end()
	until, half := silent.start(), make([]byte, silentBytes/2)
	for range 10 {
		v, q := u.as(u.credential), u.appendTo(c.uploads, "Content-Type", s2.Protobuf.ContentType())
		q.to, q.length, q.patience, q.body = star, silentBytes, time.Minute, io.MultiReader(bytes.NewReader(half), stall{until})
		silent.all.Go(func() {
			x := v.send(q)
			defer x.close()
			if x.err != nil && strings.Contains(x.err.Error(), budget.ErrRecalled.Error()) {
				recalled.Store(true)
				u.require(time.Since(x.began) >= budget.Patience, "%s: it is cut off after %v", x.what, time.Since(x.began))
			}
			if until.Err() == nil && x.status != http.StatusTooManyRequests {
				r.s.blame(fmt.Sprintf("%s: half of an upload is answered with %d: %v", x.what, x.status, x.err))
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	if err := u.probe(c.ordinary, star, time.Second+servedWithin); err != nil {
		r.s.blame("beside silent uploads on its connection " + err.Error())
	}
	time.Sleep(budget.Patience + time.Second)
	u.require(recalled.Load(), "uploads wait for memory, and no silent one is cut off")
}
