package host

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/bodies"
	"nova/prod/s2"
)

// topic is a name that a run's users append to and read. Its stream may be deleted and created again.
type topic struct {
	basin   string // "": that of the run's streams
	name    string
	class   core.Class
	maxAge  int  // seconds
	stamped bool // clients choose the timestamps
}

func (t *topic) in() string { return cmp.Or(t.basin, basin) }

func (t *topic) settings() settings {
	return settings{storageClass: fmt.Sprintf("%q", t.class), retention: keepFor(t.maxAge)}
}

func (u *user) appendTo(t *topic, header ...string) request {
	return request{method: http.MethodPost, path: u.streamPath(t.name) + "/records", basin: t.basin, header: header}
}

// endOf is how far answers have shown a topic's stream to be. The lock of the stores is held.
func (l *ledger) endOf(t *topic) (end uint64) {
	for _, a := range l.stream(l.idOf(t)).answers {
		end = max(end, a.reaches)
	}
	return end
}

// drawRecord draws a record whose body is one line. Most timestamps lie in the past, and may fall.
func (u *user) drawRecord(t *topic) (r s2.AppendRecord) {
	size := u.rng.IntN(300)
	switch {
	case u.oneIn(12):
		size = u.rng.IntN(5000)
	case u.oneIn(300):
		size = s2.SmallBody + u.rng.IntN(1000)
	}
	if letter := u.rng.IntN(26); letter%2 == 0 { // Half of the bodies compress.
		r.Body = bytes.Repeat([]byte{'a' + byte(letter)}, size)
	} else {
		r.Body = []byte(bodies.NumberedText(uint64(size*26+letter), size))
	}
	odd := func() []byte {
		return []byte(pick(u.rng, "name", "trim", " ", "\r", "\x00\"\\<\t", "é\u2028😀", "\xff\xfe\xfb"))
	}
	switch u.rng.IntN(12) {
	case 0:
		r.Body = nil
	case 1, 2:
		r.Body = append(r.Body, odd()...)
	}
	for u.oneIn(4) {
		r.Headers = append(r.Headers, s2.Header{Name: odd(), Value: pick(u.rng, odd(), odd(), []byte("\n\n"), nil)})
	}
	switch {
	case t.stamped == u.oneIn(20):
	case u.oneIn(200):
		r.Timestamp = new(pick[uint64](u.rng, 1<<53+1, 1<<63, math.MaxUint64))
	case u.oneIn(8):
		r.Timestamp = new(pick(u.rng, 0, uint64(now())+300))
	default:
		r.Timestamp = new(uint64(now()) - u.rng.Uint64N(200))
	}
	return r
}

// newBatch draws a batch, at times with conditions or a command, and notes it in the ledger.
func (u *user) newBatch(t *topic, previous *sentBatch) (b *sentBatch) {
	var in s2.AppendInput
	for range 1 + u.rng.IntN(4) {
		in.Records = append(in.Records, u.drawRecord(t))
	}
	var end uint64
	u.r.s.locked(func() { end = u.r.told.endOf(t) })
	if u.oneIn(10) {
		in.MatchSeqNum = new(pick(u.rng, end, end, end, end+1, 0, math.MaxUint64))
	}
	if u.oneIn(10) || in.MatchSeqNum != nil && u.oneIn(3) {
		in.FencingToken = new(pick(u.rng, "", "", "a", "ab"))
	}
	for more := u.oneIn(12); more; more = u.oneIn(3) {
		in.Records = slices.Insert(in.Records, 1+u.rng.IntN(len(in.Records)), u.drawCommand(t, end))
	}
	if u.oneIn(4) {
		in.Tag = u.rng.Uint64()
	}
	namesEpoch := u.oneIn(8) && len(u.r.shape.disasters) == 0 // The ledger does not see the claims of a second metastore.
	u.r.s.locked(func() {
		b = u.r.told.sends(in, previous)
		if id := u.r.told.idOf(t); namesEpoch && id != 0 {
			b.epochOf, b.Epoch = id, u.r.told.stream(id).epoch
		}
	})
	return b
}

func (u *user) drawCommand(t *topic, end uint64) s2.AppendRecord {
	c := s2.Command{Name: pick(u.rng, s2.Fence, s2.Trim), Token: pick(u.rng, "", "a", "ab"), First: u.rng.Uint64N(end/2 + 2)}
	if u.oneIn(6) {
		c.First = pick(u.rng, end, end+3, math.MaxUint64)
	}
	return s2.AppendRecord{Timestamp: u.drawRecord(t).Timestamp, Record: c.Record()}
}

// batchOf notes a batch in the ledger. Its first record must be no command.
func (u *user) batchOf(records ...s2.AppendRecord) (b *sentBatch) {
	u.r.s.locked(func() { b = u.r.told.sends(s2.AppendInput{Records: records}, nil) })
	return b
}

// appendCommands sends commands behind a record: alone, or as the second batch of a session.
func (u *user) appendCommands(t *topic) {
	b := u.batchOf(u.drawRecord(t), u.drawCommand(t, 0), u.drawCommand(t, 0))
	if u.oneIn(2) {
		u.sendBatch(t, b, nil)
		return
	}
	s := u.openSession(t)
	defer s.close()
	_, _ = s.add(u.batchOf(u.drawRecord(t))), s.add(b) // Both are judged.
}

// append appends in one of the forms.
func (u *user) append(t *topic) {
	if u.oneIn(20) {
		u.appendManyLines(t, 3)
		return
	}
	pick(u.rng, u.appendBatch, u.appendBatch, u.appendBatch, u.appendSession, u.appendSession, u.appendLines)(t)
}

func (u *user) appendBatch(t *topic) { u.sendBatch(t, u.newBatch(t, nil), nil) }

// sendBatch sends a batch to a star; nil is any.
func (u *user) sendBatch(t *topic, b *sentBatch, to *node) *exchange {
	body, media, format := b.EncodeProto(), s2.Protobuf, ""
	switch {
	case b.Tag != 0, b.Epoch != 0, u.oneIn(2):
	case u.oneIn(2) || slices.ContainsFunc(b.Records, isBinary):
		body, media, format = encodeBatch[[]byte](b), s2.JSON, "base64"
	default:
		body, media, format = encodeBatch[string](b), s2.JSON, pick(u.rng, "", "raw")
	}
	body, packed := u.drawCompression().Compress(body)
	accept := pick(u.rng, s2.JSON, s2.Protobuf)
	q := u.appendTo(t, "Content-Type", media.ContentType(), "S2-Format", format, "Content-Encoding", packed.String(), "Accept", accept.ContentType())
	q.to, q.body = to, bytes.NewReader(body)
	x := u.send(q)
	defer x.close()
	var ack s2.AppendAck
	if x.err == nil {
		body, x.err = io.ReadAll(x.body)
	}
	if x.err == nil && accept == s2.JSON {
		x.err = malformed(json.Unmarshal(body, &ack))
	} else if x.err == nil {
		ack, x.err = s2.DecodeAppendAck(body)
		x.err = malformed(x.err)
	}
	x.judgeAppend(b, ack, x.err)
	return x
}

// judgeAppend judges the answer to one batch.
func (x *exchange) judgeAppend(b *sentBatch, ack s2.AppendAck, err error) {
	x.judge(func(l *ledger, w window) {
		own := l.end(b.sent)
		if x.denied = x.forbids(b); x.denied {
			b.fate, b.told = refused, errors.New("its token forbids it")
			if err == nil {
				l.sayf("%s: batch %d is acknowledged, and %v", x.what, b.id, b.told)
			}
		}
		if err == nil {
			l.acknowledges(b, x.stream)
			x.record(l, own, ackAnswer(b, b, ack))
			return
		}
		if !s2.Undecided(err) {
			b.fate, b.told = refused, err
		}
		switch a, mismatch := mismatchAnswer(b, err); {
		case x.lacksTimestamp(l, w, err, b):
		case !mismatch:
			x.judgeError(l, w, err)
		case x.stream != 0 && !l.had(keys.Stream(x.stream), own, isLive):
			l.sayf("batch %d fails a condition of stream %d, which was deleted before it was sent", b.id, x.stream)
		default:
			x.record(l, own, a)
		}
	})
}

// upload is a body that a user writes while the answer comes.
type upload struct {
	mu      sync.Mutex
	batches []*sentBatch // that were begun
	spoilt  bool         // it has ended with something that is no batch
	cut     bool         // it was not sent whole
	ended   time.Time
	done    chan struct{}
	body    *io.PipeReader
}

// startUpload writes some batches with pauses, and at times then a piece of garbage.
func (u *user) startUpload(next func(u *user, previous *sentBatch) (*sentBatch, []byte), garbage string) *upload {
	body, to := io.Pipe()
	up := &upload{done: make(chan struct{}), body: body}
	writer := u.as(u.credential)
	go func() {
		defer close(up.done)
		defer func() { up.ended, _ = time.Now(), to.Close() }()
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
				writer.pauseForAim(pause)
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
		return b, u.frameOf(b)
	}, pick(u.rng, "\x00\x00\x09\x00half", "\x00\x00\x02\x00\xff"))
	q := u.appendTo(t, "Content-Type", s2.Session.ContentType())
	q.body = up.body
	x := u.send(q)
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
		x.judgeAppend(up.batch(acked), ack, nil)
		acked++
	}
	up.stop()
	switch b := up.batch(acked); {
	case errors.Is(err, errEnded) && (b != nil || up.spoilt):
		u.r.s.blame(x.what + ": the session has ended in good order before its last frame was answered")
	case b != nil:
		x.judgeAppend(b, s2.AppendAck{}, err) // Later batches cannot be in without this one.
	case errors.Is(err, errEnded):
	case up.spoilt && (s2.HasCode(err, s2.CodeBadFrame) || s2.HasCode(err, s2.CodeBadProto)):
	default:
		x.judge(func(l *ledger, w window) { x.judgeError(l, w, err) })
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
