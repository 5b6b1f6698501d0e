package api

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"nova/prod/api/duplex"
	"nova/prod/s2"
)

// output is the form in which a read is answered.
type output interface {
	// encode encodes records, if it can into room, which is empty. The batch has the tail when the read has come so far.
	encode(room []byte, b *s2.RawBatch, last s2.EventID) ([]byte, error)
	// send sends what encode has returned.
	send(batch []byte) error
	// idle says that the read goes on, and waits for records.
	idle(tail s2.Position) error
	// end ends the read. tail is nil if the read has not come so far.
	end(tail *s2.Position) error
	// started reports whether something was sent: an error cannot have a status of its own any more.
	started() bool
	fail(err error)
}

func (h *handler) newOutput(w http.ResponseWriter, r *http.Request, e s2.Encoding, stream string) output {
	switch e.Media {
	case s2.JSON, s2.Protobuf:
		return &batchOutput{w: w, r: r, encoding: e}
	case s2.Events:
		return &eventOutput{flow: newFlow(r.Context(), w, e.Media), encoding: e, stream: stream}
	case s2.Session:
		return &frameOutput{flow: newFlow(r.Context(), w, e.Media), compression: s2.AnswerCompression(r.Header), reconnect: func() bool { return h.advisesReconnect(r) }}
	default:
		return &lineOutput{flow: newFlow(r.Context(), w, e.Media)}
	}
}

// batchOutput answers with a single batch.
type batchOutput struct {
	w        http.ResponseWriter
	r        *http.Request
	encoding s2.Encoding
	packed   s2.Compression // of the encoded batch
	sent     bool
}

func (o *batchOutput) encode(room []byte, b *s2.RawBatch, _ s2.EventID) ([]byte, error) {
	batch, c := b.EncodeCompressed(room, o.encoding, s2.AnswerCompression(o.r.Header))
	o.packed = c
	return batch, nil
}

func (o *batchOutput) send(batch []byte) error {
	o.sent = true
	return sendAnswer(o.w, o.r, http.StatusOK, o.encoding.Media, batch, o.packed)
}

func (o *batchOutput) idle(s2.Position) error { return nil }

func (o *batchOutput) end(tail *s2.Position) error {
	if !o.sent {
		return o.send((&s2.ReadBatch{Tail: tail}).Encode(o.encoding))
	}
	return nil
}

func (o *batchOutput) started() bool { return o.sent }

func (o *batchOutput) fail(error) {} // The batch is out, and whole.

// eventOutput answers with server-sent events.
type eventOutput struct {
	*flow
	encoding s2.Encoding
	stream   string // its id
}

func (o *eventOutput) encode(room []byte, b *s2.RawBatch, last s2.EventID) ([]byte, error) {
	last.Stream = o.stream
	return s2.AppendBatchEvent(room, b, o.encoding, last), nil
}

func (o *eventOutput) idle(tail s2.Position) error {
	return o.send(s2.EncodePingEvent(uint64(time.Now().UnixMilli()), tail))
}

func (o *eventOutput) end(*s2.Position) error { return o.send([]byte(s2.EventDone)) }

func (o *eventOutput) fail(err error) { _ = o.send(s2.EncodeErrorEvent(err)) }

// frameOutput answers with the frames of a session.
type frameOutput struct {
	*flow
	compression s2.Compression
	reconnect   func() bool // whether the client is advised to connect elsewhere
}

func (o *frameOutput) encode(room []byte, b *s2.RawBatch, _ s2.EventID) ([]byte, error) {
	return b.EncodeFrame(room, o.compression, o.reconnect())
}

func (o *frameOutput) idle(tail s2.Position) error {
	frame, err := o.encode(nil, &s2.RawBatch{Tail: &tail}, s2.EventID{})
	if err != nil {
		return err
	}
	return o.send(frame)
}

func (o *frameOutput) end(*s2.Position) error { return o.send(nil) }

func (o *frameOutput) fail(err error) { _ = o.send(s2.EncodeEnd(err)) }

// lineOutput answers with lines, for people.
type lineOutput struct{ *flow }

func (o *lineOutput) encode(room []byte, b *s2.RawBatch, _ s2.EventID) ([]byte, error) {
	return b.AppendLines(room, o.media), nil
}

// idle sends the head, so that the client knows that it follows. Lines have no place for a heartbeat.
func (o *lineOutput) idle(s2.Position) error { return o.send(nil) }

func (o *lineOutput) end(*s2.Position) error { return o.send(nil) }

// fail breaks the connection off: lines have no place for an error, and must not look complete.
func (o *lineOutput) fail(error) { panic(http.ErrAbortHandler) }

// flow is an answer that goes on and on. Its head goes out with the first bytes.
type flow struct {
	patientWriter
	media s2.Media
	begun bool
}

func newFlow(ctx context.Context, w http.ResponseWriter, m s2.Media) *flow {
	return &flow{patientWriter: patientWriter{ctx: ctx, w: w}, media: m}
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
	return f.write(b)
}

// patientWriter writes and flushes. It waits for as long as the client likes, but not for long once ctx
// has ended. It touches the connection only during a write.
type patientWriter struct {
	ctx    context.Context
	w      http.ResponseWriter
	forget func() bool // ends the watch on ctx; nil before the first write

	mu               sync.Mutex
	writing, limited bool
}

func (p *patientWriter) write(b []byte) error {
	if p.forget == nil {
		p.forget = context.AfterFunc(p.ctx, p.limit)
	}
	p.mu.Lock()
	p.writing = true
	p.mu.Unlock()
	if p.ctx.Err() != nil {
		p.limit()
	}
	conn := http.NewResponseController(p.w)
	_, err := p.w.Write(b)
	if err == nil {
		err = conn.Flush()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limited && err == nil { // HTTP/2 would reset the stream at the deadline, even between writes.
		_ = conn.SetWriteDeadline(time.Time{})
	}
	p.writing, p.limited = false, false
	return err
}

// limit gives a running write its deadline.
func (p *patientWriter) limit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.writing && !p.limited {
		p.limited = true
		_ = http.NewResponseController(p.w).SetWriteDeadline(time.Now().Add(duplex.LastWords))
	}
}

// write is a single write of a patientWriter.
func write(ctx context.Context, w http.ResponseWriter, b []byte) error {
	p := patientWriter{ctx: ctx, w: w}
	defer func() { p.forget() }()
	return p.write(b)
}
