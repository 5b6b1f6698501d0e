package host

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/s2"
)

// topic is a name that a run's users append to and read. Its stream may be deleted and created again.
type topic struct {
	name    string
	class   core.Class
	maxAge  int  // seconds
	stamped bool // clients choose the timestamps
}

// endOf is how far answers have shown a topic's stream to be. The lock of the stores is held.
func (l *ledger) endOf(t *topic) (end uint64) {
	for _, a := range l.stream(l.id(t.name)).answers {
		end = max(end, a.reaches)
	}
	return end
}

// drawRecord draws a record of text. A timestamp lies in the past, and may fall.
func (u *user) drawRecord(t *topic) (r s2.AppendRecord) {
	size := u.rng.IntN(300)
	switch {
	case u.oneIn(12):
		size = u.rng.IntN(5000)
	case u.oneIn(300):
		size = s2.SmallBody + u.rng.IntN(1000)
	}
	r.Body = bytes.Repeat([]byte{'a' + byte(u.rng.IntN(26))}, size)
	if t.stamped {
		r.Timestamp = new(uint64(now()-u.r.dials.Skew) - u.rng.Uint64N(200))
	}
	return r
}

// newBatch draws a batch, at times with conditions or a command, and notes it in the ledger.
func (u *user) newBatch(t *topic, previous *sentBatch) (b *sentBatch) {
	var in s2.AppendInput
	for range 1 + u.rng.IntN(4) {
		in.Records = append(in.Records, u.drawRecord(t))
	}
	if u.oneIn(5) {
		in.Records[0].Headers = []s2.Header{{Name: []byte("name"), Value: []byte("value")}}
	}
	command := func(c s2.Command) {
		r := u.drawRecord(t)
		r.Record = c.Record()
		in.Records = append(in.Records, r)
	}
	u.r.s.locked(func() {
		l := u.r.told
		switch end := l.endOf(t); u.rng.IntN(24) {
		case 0, 1:
			in.MatchSeqNum = &end
		case 2, 3:
			in.FencingToken = new(pick(u.rng, "", "", "a", "ab"))
		case 4:
			command(s2.Command{Name: s2.Fence, Token: pick(u.rng, "", "a", "ab")})
		case 5:
			command(s2.Command{Name: s2.Trim, First: u.rng.Uint64N(end/2 + 2)})
		}
		b = l.sends(in, previous)
	})
	return b
}

// append appends in one of the forms.
func (u *user) append(t *topic) {
	pick(u.rng, u.appendBatch, u.appendBatch, u.appendBatch, u.appendSession, u.appendSession, u.appendLines)(t)
}

// jsonRecord is a record in JSON, with text or with base64.
type jsonRecord[T string | []byte] struct {
	SeqNum    uint64  `json:"seq_num,omitempty"`
	Timestamp *uint64 `json:"timestamp,omitempty"`
	Headers   [][2]T  `json:"headers,omitempty"`
	Body      T       `json:"body"`
}

func encodeJSON[T any](v T) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

func (b *sentBatch) encodeJSON() []byte {
	in := struct {
		Records []jsonRecord[[]byte] `json:"records"`
		Match   *uint64              `json:"match_seq_num"`
		Token   *string              `json:"fencing_token"`
	}{Match: b.MatchSeqNum, Token: b.FencingToken}
	for _, r := range b.Records {
		j := jsonRecord[[]byte]{Timestamp: r.Timestamp, Body: append([]byte{}, r.Body...)}
		for _, h := range r.Headers {
			j.Headers = append(j.Headers, [2][]byte{append([]byte{}, h.Name...), h.Value})
		}
		in.Records = append(in.Records, j)
	}
	return encodeJSON(in)
}

func (u *user) appendBatch(t *topic) { u.sendBatch(t, u.newBatch(t, nil), nil) }

// sendBatch sends a batch to a star; nil is any.
func (u *user) sendBatch(t *topic, b *sentBatch, to *node) *exchange {
	body, header := b.EncodeProto(), []string{"Content-Type", s2.Protobuf.ContentType()}
	if u.oneIn(2) {
		body, header = b.encodeJSON(), []string{"Content-Type", s2.JSON.ContentType(), "S2-Format", "base64"}
	}
	if u.oneIn(10) {
		var packed bytes.Buffer
		w, _ := gzip.NewWriterLevel(&packed, gzip.NoCompression) // The level is valid, and a buffer takes all.
		_, _ = w.Write(body)
		_ = w.Close()
		body, header = packed.Bytes(), append(header, "Content-Encoding", "gzip")
	}
	var ack s2.AppendAck
	x := call(u, request{method: http.MethodPost, path: streamPath(t.name) + "/records", header: header, to: to}, string(body), &ack)
	x.judgeAppend(t, b, ack, x.err)
	return x
}

// judgeAppend judges the answer to one batch.
func (x *exchange) judgeAppend(t *topic, b *sentBatch, ack s2.AppendAck, err error) {
	x.judge(func(l *ledger, w window) {
		own := l.end(b.sent)
		if err == nil {
			l.acknowledges(b, x.stream)
			x.record(l, own, t.name, ackAnswer(b, b, ack))
			return
		}
		if !s2.Undecided(err) {
			b.fate, b.told = refused, err
		}
		switch a, mismatch := mismatchAnswer(b, err); {
		case !mismatch:
			x.judgeError(l, w, basin, t.name, err)
		case x.stream != 0 && !l.had(keys.Stream(x.stream), own, isLive):
			l.sayf("batch %d fails a condition of stream %d, which was deleted before it was sent", b.id, x.stream)
		default:
			x.record(l, own, t.name, a)
		}
	})
}

// upload is a body that a user writes while the answer comes.
type upload struct {
	mu      sync.Mutex
	batches []*sentBatch // that were begun
	spoilt  bool         // it has ended with something that is no batch
	cut     bool         // it was not sent whole
	done    chan struct{}
	body    *io.PipeReader
}

// startUpload writes some batches with pauses, and at times then a piece of garbage.
func (u *user) startUpload(next func(u *user, previous *sentBatch) (*sentBatch, []byte), garbage string) *upload {
	body, to := io.Pipe()
	up := &upload{done: make(chan struct{}), body: body}
	writer := &user{r: u.r, rng: newRand(u.rng.Uint64(), 0)}
	go func() {
		defer close(up.done)
		defer func() { _ = to.Close() }()
		var b *sentBatch
		pause := pick(writer.rng, time.Millisecond, 20*time.Millisecond, 200*time.Millisecond)
		for range 1 + writer.rng.IntN(8) {
			var text []byte
			b, text = next(writer, b)
			up.mu.Lock()
			up.batches = append(up.batches, b)
			up.mu.Unlock()
			for _, half := range [][]byte{text[:len(text)/2], text[len(text)/2:]} {
				if _, err := to.Write(half); err != nil {
					up.cut = true
					return
				}
				writer.pause(pause)
			}
		}
		if garbage != "" && writer.oneIn(8) {
			up.spoilt = true
			_, _ = io.WriteString(to, garbage) // The answer shows whether it arrived.
		}
	}()
	return up
}

// batch returns the nth batch, or nil if it has not been begun.
func (up *upload) batch(n int) *sentBatch {
	up.mu.Lock()
	defer up.mu.Unlock()
	if n >= len(up.batches) {
		return nil
	}
	return up.batches[n]
}

// stop returns when nothing more is sent, and reports whether the body may not have ended in good order.
func (up *upload) stop() (cutShort bool) {
	_ = up.body.Close()
	<-up.done
	return up.cut || up.spoilt
}

// appendSession sends batches without waiting for their acknowledgements.
func (u *user) appendSession(t *topic) {
	up := u.startUpload(func(u *user, previous *sentBatch) (*sentBatch, []byte) {
		b := u.newBatch(t, previous)
		frame, err := s2.EncodeFrame(b.EncodeProto(), s2.NoCompression, false)
		if err != nil {
			panic(err)
		}
		return b, frame
	}, pick(u.rng, "\x00\x00\x09\x00half", "\x00\x00\x02\x00\xff"))
	header := []string{"Content-Type", s2.Session.ContentType()}
	x := u.send(request{method: http.MethodPost, path: streamPath(t.name) + "/records", header: header, body: up.body})
	defer x.close()
	acked, err := 0, x.err
	for err == nil {
		var message []byte
		var ack s2.AppendAck
		if message, err = nextMessage(x.body); err != nil {
			break
		}
		if ack, err = s2.DecodeAppendAck(message); err != nil || up.batch(acked) == nil {
			err = malformed(errors.Join(err, errors.New("no batch has this acknowledgement")))
			break
		}
		x.judgeAppend(t, up.batch(acked), ack, nil)
		acked++
	}
	x.cutShort = up.stop()
	switch b := up.batch(acked); {
	case errors.Is(err, errEnded) && (b != nil || up.spoilt):
		u.r.s.blame(x.what + ": the session has ended in good order before its last frame was answered")
	case b != nil:
		x.judgeAppend(t, b, s2.AppendAck{}, err) // Later batches cannot be in without this one.
	case errors.Is(err, errEnded):
	case up.spoilt && (s2.HasCode(err, s2.CodeBadFrame) || s2.HasCode(err, s2.CodeBadProto)):
	default:
		x.judge(func(l *ledger, w window) { x.judgeError(l, w, basin, t.name, err) })
	}
}

// errEnded is the end of an answer in good order.
var errEnded = errors.New("the answer has ended")

// nextMessage reads a frame of a session.
func nextMessage(body io.Reader) ([]byte, error) {
	watched := &watchedBody{Reader: body}
	f, err := s2.ReadFrame(watched, nil)
	switch {
	case watched.broken != nil && err != nil:
		return nil, watched.broken
	case errors.Is(err, io.EOF):
		return nil, errEnded
	case err != nil:
		return nil, malformed(err)
	case f.Status != 0:
		return nil, s2.DecodeError(f.Status, f.Body)
	}
	return f.Body, nil
}

// watchedBody tells a connection that broke from an answer that is wrong.
type watchedBody struct {
	io.Reader
	broken error
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		b.broken = errors.New("the answer broke off: " + err.Error())
	}
	return n, err
}

// appendLines sends lines, as somebody does with curl.
func (u *user) appendLines(t *topic) {
	media, garbage := s2.Lines, "{\"nothing\":1}\n"
	if !t.stamped && u.oneIn(2) {
		media, garbage = s2.Text, ""
	}
	up := u.startUpload(func(u *user, previous *sentBatch) (b *sentBatch, line []byte) {
		in := s2.AppendInput{Records: []s2.AppendRecord{u.drawRecord(t)}}
		u.r.s.locked(func() { b = u.r.told.sends(in, previous) })
		r := &b.Records[0]
		if line = bytes.Clone(r.Body); media == s2.Lines {
			line = encodeJSON(jsonRecord[string]{Timestamp: r.Timestamp, Body: string(r.Body)})
		}
		return b, append(line, '\n')
	}, garbage)
	header := []string{"Content-Type", media.ContentType()}
	x := u.send(request{method: http.MethodPost, path: streamPath(t.name) + "/records", header: header, body: up.body})
	defer x.close()
	var told linesAnswer
	if x.body != nil {
		if text, err := io.ReadAll(x.body); err != nil {
			x.err = err
		} else if err := json.Unmarshal(text, &told); err != nil && x.err == nil {
			x.err = malformed(err)
		}
	}
	x.cutShort = up.stop()
	x.judge(func(l *ledger, w window) { x.judgeLines(l, w, t, up, told) })
}

// linesAnswer is the answer to lines, with or without an error.
type linesAnswer struct {
	s2.AppendAck
	Records   *int // nil: the answer does not count them
	Undecided int
}

func (x *exchange) judgeLines(l *ledger, w window, t *topic, up *upload, told linesAnswer) {
	in, unsure := 0, 0
	if told.Records != nil {
		in, unsure = *told.Records, told.Undecided
	} else if s2.Undecided(x.err) {
		unsure = len(up.batches)
	}
	if in+unsure > len(up.batches) || x.err == nil && (in < len(up.batches) || up.spoilt) {
		l.sayf("%s: of %d lines, %d are in and %d undecided (%v)", x.what, len(up.batches), in, unsure, x.err)
		return
	}
	for _, b := range up.batches[:in] {
		l.acknowledges(b, x.stream)
	}
	if in > 0 {
		x.record(l, l.end(up.batches[0].sent), t.name, ackAnswer(up.batches[0], up.batches[in-1], told.AppendAck))
	}
	for _, b := range up.batches[in+unsure:] {
		b.fate, b.told = refused, x.err
	}
	atGarbage := up.spoilt && in == len(up.batches) && s2.HasCode(x.err, s2.CodeBadJSON)
	if x.err != nil && !atGarbage {
		x.judgeError(l, w, basin, t.name, x.err)
	}
}
