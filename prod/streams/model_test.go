package streams

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/model"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/s2"
)

// Every answer of the HTTP interface, over a real star and auditor, is that of the
// reference model. -rapid.seed=0 -rapid.checks=N draws other and more histories.
func TestHTTPAgainstTheModel(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, testHTTPAgainstTheModel)
}

func testHTTPAgainstTheModel(t *testing.T) {
	defaults := map[string]string{"rapid.seed": "1", "rapid.checks": "25", "rapid.steps": "60", "rapid.nofailfile": "true"}
	flag.Visit(func(f *flag.Flag) { delete(defaults, f.Name) })
	if os.Getenv("RAPID_CHECKS") != "" {
		delete(defaults, "rapid.checks")
	}
	for name, value := range defaults {
		must(t, flag.Set(name, value))
	}
	// Few records stay in the star's memory, and slots are rewritten at once: so short histories
	// read from memory, slots and settled objects.
	f := newFleet(t, func(d *core.Dials) { d.AbsorbEvery, d.Linger[0], d.AgeCap[0] = 10, 20, 20 })
	f.cluster.Memory.Recent = 1 << 10
	service, _ := f.service("one")
	auditor, err := auditor.Start(f.cluster, auditor.Config{ID: "a"})
	must(t, err)
	defer auditor.Kill()
	url, _ := f.stores.Serve(api.New(api.Config{Service: service}))

	histories := 0
	// The wrapper hides t.Deadline, which a bubble forbids.
	rapid.Check(struct{ rapid.TB }{t}, func(t *rapid.T) {
		histories++
		h := &history{service: service, client: &http.Client{Transport: f.transport}, url: url, name: fmt.Sprint("s", histories)}
		h.create(t)
		actions := []func(*rapid.T){h.append, h.read, h.append, h.read, h.append, h.tail, h.settle, h.recreate, h.append, h.read}
		t.Repeat(map[string]func(*rapid.T){"request": func(t *rapid.T) { actions[rapid.IntRange(0, len(actions)-1).Draw(t, "action")](t) }})
	})
}

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expect[T any](t *rapid.T, what string, want, got T) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Fatalf("%s (-model +server):\n%s", what, diff)
	}
}

// refusedWith expects an error of a type, equal in every field.
func refusedWith[E error](t *rapid.T, want E, err error) {
	t.Helper()
	got, _ := errors.AsType[E](err)
	expect(t, fmt.Sprintf("the refusal %v", err), want, got)
}

// history is one stream, on the server and in the model.
type history struct {
	service   *Service
	client    *http.Client
	url, name string
	model     model.Stream
	records   []s2.SequencedRecord // by sequence number, trimmed or not
}

func (h *history) send(t *rapid.T, method, path string, media s2.Media, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(t.Context(), method, h.url+"/v1/streams/"+h.name+path, bytes.NewReader(body))
	must(t, err)
	r.Header = http.Header{"S2-Basin": {basinName}, "S2-Format": {"base64"}, "Content-Type": {media.ContentType()}, "Accept": {media.ContentType()}}
	answer, err := h.client.Do(r)
	must(t, err)
	body, err = io.ReadAll(answer.Body)
	must(t, errors.Join(err, answer.Body.Close()))
	if answer.StatusCode >= 300 {
		return nil, s2.DecodeError(answer.StatusCode, body)
	}
	return body, nil
}

// frames returns the messages of a session, and the error that ended it.
func frames(t *rapid.T, body []byte) (messages [][]byte, _ error) {
	for rest := bytes.NewReader(body); rest.Len() > 0; {
		f, err := s2.ReadFrame(rest, nil)
		if must(t, err); f.Status != 0 {
			return messages, s2.DecodeError(f.Status, f.Body)
		}
		messages = append(messages, f.Body)
	}
	return messages, nil
}

// near draws a number up to a little beyond a bound, or an edge.
func near(bound uint64) *rapid.Generator[uint64] {
	within := rapid.Uint64Max(min(bound, 1000) + 1)
	return rapid.OneOf(within, within, within, rapid.SampledFrom([]uint64{bound, max(bound, 1) - 1, bound + 1, 0, math.MaxUint64}))
}

// sometimes draws an optional field that is mostly absent.
func sometimes[T any](t *rapid.T, label string, g *rapid.Generator[T]) *T {
	if rapid.IntRange(0, 3).Draw(t, "has "+label) < 3 {
		return nil
	}
	return new(g.Draw(t, label))
}

func (h *history) position() s2.Position {
	return s2.Position{SeqNum: h.model.Tail().Next, Timestamp: h.model.Tail().Timestamp}
}

func (h *history) create(t *rapid.T) {
	_, err := h.send(t, "PUT", "", s2.JSON, []byte(`{"timestamping":{"mode":"client-require","uncapped":true}}`))
	must(t, err)
	h.model, h.records = model.Stream{}, nil
}

func (h *history) recreate(t *rapid.T) {
	if rapid.Bool().Draw(t, "deletes") {
		_, err := h.send(t, "DELETE", "", s2.JSON, nil)
		must(t, err)
		h.model.Delete()
		h.append(t)
		h.read(t)
		h.tail(t)
		h.create(t)
	}
}

// gone expects the refusal of a deleted stream, if the model's is deleted.
func (h *history) gone(t *rapid.T, err error) bool {
	if h.model.IsDeleted() {
		expect(t, "a deleted stream", s2.CodeStreamNotFound, said(err))
	}
	return h.model.IsDeleted()
}

func (h *history) tail(t *rapid.T) {
	if body, err := h.send(t, "GET", "/records/tail", s2.JSON, nil); !h.gone(t, err) {
		var got s2.Tail
		must(t, errors.Join(err, json.Unmarshal(body, &got)))
		expect(t, "the tail", h.position(), got.Tail)
	}
}

func (h *history) drawBatch(t *rapid.T) (*s2.AppendInput, *model.Batch) {
	tail := h.model.Tail()
	tokens := rapid.SampledFrom([]string{tail.Token, "", "a", "123456789012345678901234567890123456"})
	in := &s2.AppendInput{FencingToken: sometimes(t, "token", tokens), MatchSeqNum: sometimes(t, "match", rapid.OneOf(rapid.Just(tail.Next), near(tail.Next)))}
	b := &model.Batch{ID: tail.Last + 1, Count: rapid.Uint64Range(1, 5).Draw(t, "records"), Token: in.FencingToken, MatchSeqNum: in.MatchSeqNum}
	for i := range b.Count {
		r := s2.Record{Body: rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "body")}
		timestamp := max(tail.Timestamp, 1) - 1 + rapid.Uint64Max(6).Draw(t, "later")
		switch rapid.IntRange(0, 31).Draw(t, "kind") {
		case 1:
			r.Headers = []s2.Header{{Name: []byte("name"), Value: r.Body}, {Name: []byte{0xff}}}
		case 2:
			token := tokens.Draw(t, "fence")
			r, b.Commands = s2.Command{Name: s2.Fence, Token: token}.Record(), append(b.Commands, model.Command{Record: i, Fence: &token})
		case 3:
			first := near(tail.Next+i).Draw(t, "trim")
			r, b.Commands = s2.Command{Name: s2.Trim, First: first}.Record(), append(b.Commands, model.Command{Record: i, Trim: first})
		case 20:
			timestamp = rapid.SampledFrom([]uint64{0, math.MaxUint64}).Draw(t, "timestamp")
		}
		in.Records, b.Timestamps = append(in.Records, s2.AppendRecord{Timestamp: &timestamp, Record: r}), append(b.Timestamps, timestamp)
	}
	return in, b
}

// sendBatch appends by a unary request or by a session.
func (h *history) sendBatch(t *rapid.T, in *s2.AppendInput) (ack []byte, err error) {
	if rapid.Bool().Draw(t, "unary") {
		return h.send(t, "POST", "/records", s2.Protobuf, in.EncodeProto())
	}
	frame, err := s2.EncodeFrame(in.EncodeProto(), s2.NoCompression, false)
	must(t, err)
	body, err := h.send(t, "POST", "/records", s2.Session, frame)
	acks, ended := frames(t, body)
	return bytes.Join(acks, nil), errors.Join(err, ended)
}

func (h *history) append(t *rapid.T) {
	in, batch := h.drawBatch(t)
	body, err := h.sendBatch(t, in)
	switch entry, refusal := h.model.Append(batch); {
	case h.gone(t, err):
	case refusal == model.WrongToken:
		refusedWith(t, &s2.FencingTokenMismatch{Token: h.model.Tail().Token}, err)
	case refusal == model.WrongSeqNum:
		refusedWith(t, &s2.SeqNumMismatch{Next: h.model.Tail().Next}, err)
	default:
		must(t, err)
		for i, r := range in.Records {
			h.records = append(h.records, s2.SequencedRecord{Position: s2.Position{SeqNum: entry.Before.Next + uint64(i), Timestamp: entry.Timestamps[i]}, Record: r.Record})
		}
		ack, err := s2.DecodeAppendAck(body)
		must(t, err)
		expect(t, "the acknowledgement", s2.AppendAck{Start: h.records[entry.Before.Next].Position, End: h.position(), Tail: h.position()}, ack)
		if entry.After.Trim > entry.Before.Trim { // A trim takes effect when it is absorbed.
			h.await(t, math.MaxInt)
		}
	}
}

func (h *history) settle(t *rapid.T) { h.await(t, 0) }

// await waits until every record is absorbed, and at most so many refs name slots.
func (h *history) await(t *rapid.T, spanRows int) {
	session := h.service.Session
	id, err := session.Lookup(t.Context(), basinName, h.name)
	must(t, err)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		info, err := session.Info(t.Context(), id)
		must(t, err)
		unsettled, err := session.Unsettled(t.Context(), id)
		if must(t, err); info.End == h.model.Tail().Next && unsettled <= spanRows {
			return
		}
	}
	t.Fatal("the stream has not come to rest in a minute")
}

// drawRead draws a read that does not wait. It returns where the model begins it, and whether the
// start is beyond the tail.
func (h *history) drawRead(t *rapid.T) (ask s2.Read, start uint64, beyond bool) {
	tail := h.position()
	ask = s2.Read{
		From:  rapid.SampledFrom([]s2.From{s2.FromTimestamp, s2.FromSeqNum, s2.FromTail}).Draw(t, "from"),
		Clamp: rapid.Bool().Draw(t, "clamp"), Wait: new(time.Duration(0)),
		Count: sometimes(t, "count", near(tail.SeqNum)), Bytes: sometimes(t, "bytes", near(200)), Until: sometimes(t, "until", near(tail.Timestamp)),
	}
	if ask.From == s2.FromTimestamp {
		ask.Start = near(tail.Timestamp).Draw(t, "start")
		return ask, h.model.SeekTime(ask.Start), ask.Start > tail.Timestamp
	}
	if ask.Start = near(tail.SeqNum).Draw(t, "start"); ask.From == s2.FromTail {
		return ask, tail.SeqNum - min(ask.Start, tail.SeqNum), false
	}
	return ask, min(ask.Start, tail.SeqNum), ask.Start > tail.SeqNum
}

func (h *history) read(t *rapid.T) {
	ask, start, beyond := h.drawRead(t)
	media := rapid.SampledFrom([]s2.Media{s2.JSON, s2.Protobuf, s2.Session}).Draw(t, "media")
	body, err := h.send(t, "GET", "/records?"+ask.Query().Encode(), media, nil)
	bounded := media != s2.Session || ask.Count != nil || ask.Bytes != nil || ask.Until != nil
	switch {
	case ask.From == s2.FromTimestamp && ask.Until != nil && ask.Start >= *ask.Until:
		expect(t, "a read that ends before it begins", s2.CodeInvalid, said(err))
	case h.gone(t, err):
	case beyond && !ask.Clamp || start == h.position().SeqNum && bounded:
		refusedWith(t, &s2.OutOfRange{Tail: h.position()}, err)
	default:
		must(t, err)
		got, want := decodeRead(t, media, body), within(ask, h.records[max(start, h.model.First()):])
		expect(t, "the records", want, got.Records)
		if got.Tail != nil || len(want) > 0 && ask.Count == nil && ask.Bytes == nil && ask.Until == nil {
			expect(t, "the tail of a read", new(h.position()), got.Tail)
		}
	}
}

// within returns the first records that the bounds of a read allow.
func within(ask s2.Read, records []s2.SequencedRecord) []s2.SequencedRecord {
	size := uint64(0)
	for i, r := range records {
		size += uint64(r.MeteredSize())
		if ask.Count != nil && uint64(i) == *ask.Count || ask.Bytes != nil && size > *ask.Bytes || ask.Until != nil && r.Timestamp >= *ask.Until {
			return records[:i]
		}
	}
	return records
}

func decodeRead(t *rapid.T, media s2.Media, body []byte) (all s2.ReadBatch) {
	if media == s2.JSON {
		var page struct {
			Tail    *s2.Position
			Records []struct {
				s2.Position
				Headers [][2][]byte
				Body    []byte
			}
		}
		must(t, json.Unmarshal(body, &page))
		for _, r := range page.Records {
			record := s2.SequencedRecord{Position: r.Position, Record: s2.Record{Body: r.Body}}
			for _, pair := range r.Headers {
				record.Headers = append(record.Headers, s2.Header{Name: pair[0], Value: pair[1]})
			}
			all.Records = append(all.Records, record)
		}
		return s2.ReadBatch{Records: all.Records, Tail: page.Tail}
	}
	messages := [][]byte{body}
	if media == s2.Session {
		var err error
		messages, err = frames(t, body)
		must(t, err)
	}
	for _, message := range messages {
		batch, err := s2.DecodeReadBatch(message)
		must(t, err)
		all.Records, all.Tail = append(all.Records, batch.Records...), batch.Tail
	}
	return all
}
