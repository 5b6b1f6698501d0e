package front

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"nova/prod/front/internal/duplex"
	"nova/prod/front/internal/forward"
	"nova/prod/s2"
)

// maxPending is how many batches of a request may be on their way. Their bytes are bounded by
// whoever takes them.
const maxPending = 1024

// pending is a batch that was given to an appender; or the error after which nothing of the
// request is appended.
type pending struct {
	promise      Promise
	acknowledged func() bool // of a session's batch; see resolve.Details
	records      uint64
	err          error
}

// wait returns what became of the batch.
func (p pending) wait(ctx context.Context) (s2.AppendAck, error) {
	if p.err != nil {
		return s2.AppendAck{}, p.err
	}
	return p.promise(ctx)
}

// appendSession takes frames of batches and answers each with a frame, in order, while more
// come in. The first error ends the session.
func (h *handler) appendSession(w http.ResponseWriter, r *http.Request, q request, s openStream) error {
	appender, err := h.appender(r, q.At, s)
	if err != nil {
		return err
	}
	from, err := h.receiveSession(w, r, sessionSize)
	if err != nil {
		return err
	}
	defer from.Close()
	out := newFlow(from.ctx, w, s2.Session)
	if err := out.send(nil); err != nil {
		return nil // The client has gone.
	}

	onTheirWay, ended := make(chan *pending, maxPending), make(chan struct{})
	go func() {
		defer close(ended)
		defer close(onTheirWay)
		h.takeFrames(r, q.At, from, s, appender, onTheirWay)
	}()
	defer func() {
		from.Interrupt()
		for range onTheirWay { // Whoever gives more is not to wait for ever.
		}
		<-ended
	}()
	draining, stop := duplex.UntilDrained(h.Ending, r)
	defer stop()
	h.sendAcks(draining, r, onTheirWay, func(frames []byte) error {
		defer from.base.Moved()
		return out.send(frames)
	})
	return nil
}

// mostAcks bounds the bytes of acknowledgements that share a write.
const mostAcks = 4 << 10

// sendAcks answers each batch with a frame, until the first error. Frames that are ready together share
// a write, and none is held during a wait.
func (h *handler) sendAcks(ctx context.Context, r *http.Request, onTheirWay <-chan *pending, send func([]byte) error) {
	var held []byte
	for p := <-onTheirWay; p != nil; {
		began := time.Now()
		ack, err := p.wait(ctx)
		h.countOutcome(ctx, began, err)
		var frame []byte
		if err == nil {
			frame, err = s2.EncodeFrame(ack.Encode(s2.Encoding{Media: s2.Session}), s2.NoCompression, h.advisesReconnect(r))
		}
		if err != nil {
			if !forward.DidNothing(err) { // Otherwise only the last try counts.
				h.logFailure(r, err)
			}
			_ = send(append(held, s2.EncodeEnd(err)...)) // An error means that the client has gone.
			return
		}
		held = append(held, frame...)
		select {
		case p = <-onTheirWay:
		default:
			p = nil
		}
		if p != nil && p.err == nil && len(held) < mostAcks && p.acknowledged() {
			continue
		}
		if send(held) != nil {
			return
		}
		if held = nil; p == nil {
			p = <-onTheirWay
		}
	}
}

// takeFrames gives the batches of a session to an appender, until one of them is refused.
func (h *handler) takeFrames(r *http.Request, at Address, from *sender, s openStream, a Appender, onTheirWay chan<- *pending) {
	body, err := s2.OpenBody(r)
	for err == nil {
		var frame s2.Frame
		if frame, err = from.readFrame(body); err != nil {
			break
		}
		if frame.Status != 0 {
			return // The client has ended the session.
		}
		var in s2.AppendInput
		if in, err = from.decode(frame.Body, s2.Encoding{Media: s2.Session}); err != nil {
			break
		}
		if err = h.authorizeBatch(r, at, &in); err != nil {
			break
		}
		var promise Promise
		if promise, err = a.Add(r.Context(), &in); err != nil {
			break
		}
		from.appended()
		onTheirWay <- &pending{promise: promise, acknowledged: s.LastBatch(), records: uint64(len(in.Records))}
	}
	from.appended()
	if !errors.Is(err, io.EOF) {
		onTheirWay <- &pending{err: err}
	}
}
