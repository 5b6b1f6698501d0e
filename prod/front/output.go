package front

import (
	"net/http"
	"time"

	"nova/prod/s2"
)

// output is the form in which a read is answered.
type output interface {
	// batch sends records. tail is in the batch when the read has come so far. If nothing can
	// follow in this form, complete is true.
	batch(b *s2.ReadBatch, last s2.EventID) (complete bool, err error)
	// idle says that the read goes on, and waits for records.
	idle(tail s2.Position) error
	// end ends the read. tail is nil if the read has not come so far.
	end(tail *s2.Position) error
	// started reports whether something was sent: an error cannot have a status of its own any more.
	started() bool
	fail(err error)
}

// batchOutput answers with a single batch.
type batchOutput struct {
	h        *handler
	w        http.ResponseWriter
	r        *http.Request
	encoding s2.Encoding
	sent     bool
}

func (o *batchOutput) batch(b *s2.ReadBatch, _ s2.EventID) (bool, error) {
	o.sent = true
	o.h.answer(o.w, o.r, http.StatusOK, o.encoding.Media, b.Encode(o.encoding))
	return true, nil
}

func (o *batchOutput) idle(s2.Position) error { return nil }

func (o *batchOutput) end(tail *s2.Position) error {
	if !o.sent {
		_, _ = o.batch(&s2.ReadBatch{Tail: tail}, s2.EventID{})
	}
	return nil
}

func (o *batchOutput) started() bool { return o.sent }

func (o *batchOutput) fail(error) {} // The batch is out, and whole.

// eventOutput answers with server-sent events.
type eventOutput struct {
	*flow
	encoding s2.Encoding
}

func (o *eventOutput) started() bool { return o.begun }

func (o *eventOutput) batch(b *s2.ReadBatch, last s2.EventID) (bool, error) {
	return false, o.send(s2.EncodeBatchEvent(b, o.encoding, last))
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

func (o *frameOutput) started() bool { return o.begun }

func (o *frameOutput) batch(b *s2.ReadBatch, _ s2.EventID) (bool, error) {
	frame, err := s2.EncodeFrame(b.Encode(s2.Encoding{Media: s2.Session}), o.compression, o.reconnect())
	if err != nil {
		return false, err
	}
	return false, o.send(frame)
}

func (o *frameOutput) idle(tail s2.Position) error {
	_, err := o.batch(&s2.ReadBatch{Tail: &tail}, s2.EventID{})
	return err
}

func (o *frameOutput) end(*s2.Position) error { return o.send(nil) }

func (o *frameOutput) fail(err error) { _ = o.send(s2.EncodeEnd(err)) }

// lineOutput answers with lines, for people.
type lineOutput struct{ *flow }

func (o *lineOutput) started() bool { return o.begun }

func (o *lineOutput) batch(b *s2.ReadBatch, _ s2.EventID) (bool, error) {
	size := 0
	for i := range b.Records {
		size += 1 + len(b.Records[i].Body)
	}
	lines := make([]byte, 0, size)
	for i := range b.Records {
		lines = b.Records[i].AppendLine(lines, o.media)
	}
	return false, o.send(lines)
}

// idle sends the head, so that the client knows that it follows. Lines have no place for a heartbeat.
func (o *lineOutput) idle(s2.Position) error { return o.send(nil) }

func (o *lineOutput) end(*s2.Position) error { return o.send(nil) }

// fail breaks the connection off: lines have no place for an error, and must not look complete.
func (o *lineOutput) fail(error) { panic(http.ErrAbortHandler) }
