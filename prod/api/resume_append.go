package api

import (
	"bytes"
	"net/http"
	"time"

	"nova/prod/api/duplex"
	"nova/prod/api/forward"
	"nova/prod/s2"
)

// bodyServer serves one try of a session or of lines here. It replaces the request's body.
type bodyServer func(http.ResponseWriter, *http.Request, request, Stream) error

// appendAcrossLeaders serves a session or a body of lines for a stream that may move meanwhile. After
// hot_server no batch is appended that was not acknowledged, so the next try begins with the first of them.
func (h *handler) appendAcrossLeaders(w http.ResponseWriter, r *http.Request, q request, serve bodyServer) error {
	if r.Body == http.NoBody {
		duplex.Enable(w, r)
		return h.repeating(w, r, q, func(s Stream) error { return serve(w, new(*r), q, s) })
	}
	w = duplex.Unblocked(w, r)
	source, done, err := h.admitToWindow(r, &q)
	if err != nil {
		return h.refuseUnread(w, r, err)
	}
	defer done()
	body := newReplay(source, &h.replayed, q.media == s2.Session && r.Header.Get("Content-Encoding") == "" && !forward.IsForwarded(r))
	defer body.close(http.NewResponseController(w))
	if forward.IsForwarded(r) {
		body.limit = 0
	}
	out := &appendAnswer{continued: continued{ResponseWriter: w}, body: body, session: q.media == s2.Session, expects: duplex.ExpectsContinue(r)}
	err = h.tryAppends(out, r, q, serve)
	if out.status == 0 && isRefused(source) { // A forwarded try knows only that its body broke off.
		err = errWindowTaken
	}
	h.holdBody(w, r, out, err)
	switch {
	case err == nil:
	case out.status == 0:
		h.refuse(w, r, err)
	default:
		if h.advisesReconnect(r) && isS2Client(r) && forward.DidNothing(err) {
			err = errClosing // Unlike hot_server, this uses up none of the client's tries.
			// S2's client for Python 0.13 drops a batch that is submitted just as its session ends. That
			// is most likely after an acknowledgement, and least likely after another batch.
			body.discardFor(firstPause)
			body.awaitMore(duplex.LastWords)
		}
		h.logFailure(r, err)
		_ = write(r.Context(), w, s2.EncodeEnd(err)) // An error means that the client has gone.
	}
	if r.ProtoMajor > 1 && !out.session && body.isUnread() { // A first read could send 100 Continue after the answer.
		return nil
	}
	// A connection that ends with unread bytes is reset, and its last answer may be lost. One of HTTP/1
	// ends after any answer that comes before the end of the body.
	if r.ProtoMajor == 1 || s2.HasCode(err, s2.CodeHotServer) || s2.HasCode(err, s2.CodeServerDraining) {
		body.discardFor(duplex.LastWords)
	}
	return nil
}

// tryAppends returns the error that the client is yet to get.
func (h *handler) tryAppends(out *appendAnswer, r *http.Request, q request, serve bodyServer) error {
	for t := (tries{pins: !out.session}); ; out.nextTry() {
		q.Try = t.begin(r)
		try, began, acks := new(*r), time.Now(), out.acks
		try.Body = out.body.reader()
		resumed := out.status != 0
		if resumed {
			try.ContentLength, try.Header = -1, r.Header.Clone()
			try.Header.Set(streamIDHeader, out.stream)
		}
		duplex.Enable(out, try) // The client may get an answer before it has sent everything.
		err := out.failure(h.withStreamForBody(out, try, q, func(s Stream) error { return serve(out, try, q, s) }))
		if resumed && (s2.HasCode(err, s2.CodeStreamNotFound) || s2.HasCode(err, s2.CodeBasinDeletionPending)) {
			return s2.Errorf(s2.CodeHotServer, "the stream has just been deleted, so nothing more was appended")
		}
		if !out.session && err == nil || out.session && out.status == 0 {
			h.countOutcome(r.Context(), t.since, err)
		}
		if out.moved != nil {
			err, out.moved = out.moved, nil
			if out.acks > acks || !resumed || time.Since(began) > forward.RepeatFor {
				t.progressed()
			}
		}
		if !forward.DidNothing(err) || h.Ending.Err() != nil || !out.body.rewind() || !t.await(h, r) {
			return err
		}
	}
}

// appendAnswer counts the acknowledgements of a session, and holds back an end with hot_server.
type appendAnswer struct {
	continued
	body    *replay
	session bool
	expects bool // the client sends nothing before 100 Continue

	held   []byte // the beginning of a frame
	cursor s2.FrameCursor
	acks   int
	moved  error // the end that is held back
}

// SetReadDeadline is for http.ResponseController.
func (a *appendAnswer) SetReadDeadline(t time.Time) error {
	a.body.setDeadline(t)
	return nil
}

// WriteHeader sends 100 Continue for a session that is accepted before any of its body is read.
func (a *appendAnswer) WriteHeader(status int) {
	if a.session && a.expects && a.status == 0 && status == http.StatusOK {
		a.body.asked.Do(func() { duplex.SendContinue(a.ResponseWriter) })
	}
	a.continued.WriteHeader(status)
}

func (a *appendAnswer) Write(b []byte) (int, error) {
	if !a.session || !a.flows() {
		return a.continued.Write(b)
	}
	frames := b
	if len(a.held) > 0 {
		frames = append(a.held, b...)
	}
	acks, passed := 0, 0
	for {
		frame := firstFrame(frames[passed:])
		if frame == nil {
			break
		}
		if a.cursor.Skip(frame); !a.cursor.Ended() {
			acks++
		} else if refusal := refusalIn(frame); forward.DidNothing(refusal) {
			a.moved, frames = refusal, frames[:passed]
			break
		}
		passed += len(frame)
	}
	a.acks += acks
	a.body.acknowledge(acks)
	a.held = append([]byte(nil), frames[passed:]...)
	_, err := a.continued.Write(frames[:passed])
	return len(b), err
}

// firstFrame returns the frame with which b begins, or nil if that is not whole.
func firstFrame(b []byte) []byte {
	if len(b) >= frameLengthBytes {
		if n := frameLengthBytes + (int(b[0])<<16 | int(b[1])<<8 | int(b[2])); n <= len(b) {
			return b[:n]
		}
	}
	return nil
}

// refusalIn returns the error in the last frame of a session, or nil if the frame is damaged.
func refusalIn(frame []byte) error {
	if end, err := s2.ReadFrame(bytes.NewReader(frame), nil); err == nil {
		return s2.DecodeError(end.Status, end.Body)
	}
	return nil
}
