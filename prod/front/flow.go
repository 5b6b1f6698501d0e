package front

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"nova/prod/front/internal/duplex"
	"nova/prod/s2"
)

// flow is an answer that goes on and on. Its head goes out with the first bytes.
type flow struct {
	ctx   context.Context // When it ends, a client that takes nothing is cut off.
	w     http.ResponseWriter
	media s2.Media
	begun bool
}

func newFlow(ctx context.Context, w http.ResponseWriter, m s2.Media) *flow {
	return &flow{ctx: ctx, w: w, media: m}
}

func (f *flow) started() bool { return f.begun }

// send sends bytes at once. An error means that the client is gone.
func (f *flow) send(b []byte) error {
	if !f.begun {
		f.begun = true
		header := f.w.Header()
		header.Set("Content-Type", f.media.ContentType())
		// Proxies hold back what they may compress or keep.
		header.Set("Cache-Control", cmp.Or(header.Get("Cache-Control"), "no-cache, no-transform"))
		header.Set("X-Accel-Buffering", "no")
		f.w.WriteHeader(http.StatusOK)
	}
	return write(f.ctx, f.w, b)
}

// write writes and flushes. It waits for as long as the client likes, but not for long once ctx
// has ended.
func write(ctx context.Context, w http.ResponseWriter, b []byte) (err error) {
	conn := http.NewResponseController(w)
	forget := duplex.OnEnd(ctx, func() { _ = conn.SetWriteDeadline(time.Now().Add(duplex.LastWords)) })
	defer func() {
		if forget() && err == nil { // HTTP/2 would reset the stream at the deadline, even between writes.
			_ = conn.SetWriteDeadline(time.Time{})
		}
	}()
	if _, err := w.Write(b); err != nil {
		return err
	}
	return conn.Flush()
}
