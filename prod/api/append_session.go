package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"nova/internal/sizes"
	"nova/prod/access"
	"nova/prod/api/duplex"
	"nova/prod/api/forward"
	"nova/prod/s2"
)

// maxPending is how many batches of a request may be on their way. Their bytes are bounded by
// whoever takes them.
const maxPending = 1024

// pending is a batch that was given to an appender; or the error after which nothing of the
// request is appended.
type pending struct {
	promise      Promise
	acknowledged func() bool // of a session's batch; see Stream.LastBatch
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
func (h *handler) appendSession(w http.ResponseWriter, r *http.Request, q request, s Stream) error {
	appender, err := h.appender(r, &q, s)
	if err != nil {
		return err
	}
	from, err := h.receiveSession(w, r, sessionSize)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	out := newFlow(from.ctx, w, s2.Session)
	if err := out.send(nil); err != nil {
		return nil // The client has gone.
	}

	in := &frameTaker{h: h, r: r, at: q.At, token: q.rights.Name, from: from, stream: s, to: appender, onTheirWay: make(chan *pending, maxPending)}
	in.begin()
	defer func() {
		from.Interrupt()
		for range in.onTheirWay { // Whoever gives more is not to wait for ever.
		}
	}()
	draining, stop := duplex.UntilDrained(h.Ending, r)
	defer stop()
	return h.sendAcks(draining, r, in.onTheirWay, func(frames []byte) error {
		defer from.base.Moved()
		return out.send(frames)
	})
}

// mostAcks bounds the bytes of acknowledgements that share a write.
const mostAcks = 4 << 10

// sendAcks answers each batch with a frame, until the first error. Frames that are ready together share
// a write, and none is held during a wait. A refusal by a tenant's limit is returned instead of being sent.
func (h *handler) sendAcks(ctx context.Context, r *http.Request, onTheirWay <-chan *pending, send func([]byte) error) error {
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
			if errors.As(err, new(*access.LimitError)) { // No acknowledgement is held before an error.
				return err
			}
			if !forward.DidNothing(err) { // Otherwise only the last try counts.
				h.logFailure(r, err)
			}
			_ = send(append(held, s2.EncodeEnd(err)...)) // An error means that the client has gone.
			return nil
		}
		if held == nil {
			held = frame
		} else {
			held = append(held, frame...)
		}
		select {
		case p = <-onTheirWay:
		default:
			p = nil
		}
		if p != nil && p.err == nil && len(held) < sizes.Limit(mostAcks, 64) && p.acknowledged() {
			continue
		}
		if send(held) != nil {
			return nil
		}
		if held = nil; p == nil {
			p = <-onTheirWay
		}
	}
	return nil
}

// frameTaker gives the batches of a session to an appender, until one of them is refused.
type frameTaker struct {
	h          *handler
	r          *http.Request
	at         Address
	token      string // its name
	from       *sender
	stream     Stream
	to         Appender
	onTheirWay chan *pending // is closed at the end
	body       io.Reader
}

// begin starts the goroutine that takes the frames.
func (t *frameTaker) begin() {
	direct, isDirect := t.from.body.(replayReader)
	isDirect = isDirect && unpackingSize(t.r) == 0 // An unpacker may hold frames.
	var run func()
	run = func() {
		var err error
		if t.body == nil {
			t.body, err = s2.OpenBody(t.r)
		}
		for ; err == nil; err = t.take() {
			if isDirect && !direct.awaitBytes(run) {
				return
			}
		}
		t.from.appended()
		if !errors.Is(err, io.EOF) {
			t.onTheirWay <- &pending{err: err}
		}
		close(t.onTheirWay)
	}
	go run()
}

// take takes one frame. It returns io.EOF if the client has ended the session.
func (t *frameTaker) take() error {
	frame, err := t.from.readFrame(t.body)
	if err != nil {
		return err
	} else if frame.Status != 0 {
		return io.EOF
	}
	in, err := t.from.decode(frame.Body, s2.Encoding{Media: s2.Session})
	if err != nil {
		return err
	}
	if err := t.h.authorizeBatch(t.r, t.at, &in); err != nil {
		return err
	}
	promise, err := t.to.Add(t.r.Context(), &in)
	if err != nil {
		t.warnOfDroppedBatches(&in, err)
		return err
	}
	t.from.appended()
	t.onTheirWay <- &pending{promise: promise, acknowledged: t.stream.LastBatch(), records: uint64(len(in.Records))}
	return nil
}

// warnOfDroppedBatches logs a refusal that can make a client lose records in silence. S2's client for Python 0.13
// drops a batch that is submitted just as its session ends, and at a limit sessions end continually.
func (t *frameTaker) warnOfDroppedBatches(refused *s2.AppendInput, why error) {
	if refused.MatchSeqNum != nil || !errors.As(why, new(*access.LimitError)) || !strings.HasPrefix(t.r.UserAgent(), "s2-sdk-python") {
		return
	}
	t.h.dropping.Do(func() {
		t.h.Log.Warn("a tenant's limit has ended a session of S2's Python client, which can then drop a batch and report it as stored: "+
			"the producer must set match_seq_num", "token", t.token, "basin", t.at.Basin, "stream", t.at.Stream)
	})
}
