package api_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/access/tenant"
	"nova/prod/s2"
)

// writer is a client that appends.
type writer struct {
	*call
	seed   *seed
	media  s2.Media
	prefix string   // of its records
	sent   []string // the valid ones, before any mistake
	parts  [][]byte // of the body, that are yet to be sent
	pause  time.Duration
	paused bool // before the first of them

	acks      []s2.AppendAck
	lines     int  // that are acknowledged
	undecided *int // lines

	sending      time.Duration // the sum of its pauses, at most
	retryAfterMs string
	size         int // of the body
}

func (s *seed) newWriter(media s2.Media) *writer {
	w := &writer{call: s.newCall("POST"), seed: s, media: media, prefix: fmt.Sprint("w", len(s.calls), "."), paused: true}
	w.judge, s.writers = w.check, append(s.writers, w)
	w.Header.Set("Content-Type", w.media.ContentType())
	w.Header.Set("Accept", s2.JSON.ContentType())
	return w
}

func (s *seed) append() {
	w := s.newWriter(steptest.Pick(s.Case, "media", s2.Session, s2.Text, s2.Session, s2.Protobuf, s2.Lines, s2.JSON))
	single := w.media == s2.JSON || w.media == s2.Protobuf
	batches := 1
	if !single {
		batches = steptest.Pick(s.Case, "batches", 1, 3, 5, 0)
		w.pause = steptest.Pick(s.Case, "pause", 0, 20*time.Millisecond, 450*time.Millisecond, 4500*time.Millisecond)
	}
	for range batches {
		w.parts = append(w.parts, s.drawBatch(w))
	}
	s.drawEnd(w, single)
	body := bytes.Join(w.parts, nil)
	if s.rarely("compressed") {
		w.Header.Set("Content-Encoding", "gzip")
		var packed bytes.Buffer
		packer.Reset(&packed)
		_, err := packer.Write(body)
		s.must(errors.Join(err, packer.Close()))
		body, w.repeatable = packed.Bytes(), single
		if s.Below("not really", 3) == 2 {
			body, w.mistaken, w.sent = []byte("this is no gzip"), true, nil
		}
		w.parts = [][]byte{body}
	} else if len(body) > 0 && s.either("cut anywhere") {
		cut := s.Below("at", len(body))
		w.parts = [][]byte{body[:len(body)-cut], body[len(body)-cut:]}
	}
	w.Body, w.ContentLength = io.NopCloser(w), steptest.Pick(s.Case, "length", -1, int64(len(body)))
	if w.ContentLength == 0 {
		w.Body = http.NoBody
	} else if s.rarely("expects 100") {
		w.Header.Set("Expect", "100-continue")
	}
	w.sending, w.size = w.pause*time.Duration(max(len(w.parts)-1, 0)), len(body)
	w.repeatable = w.repeatable && (single || w.media == s2.Session)
	s.send(w.call, w.take)
}

var packer, _ = gzip.NewWriterLevel(nil, gzip.NoCompression) // The level is valid.

// A record has manyHeaders if its body ends with headersMark.
const manyHeaders, headersMark = 5000, "+h"

// withHeaders returns a record's body. It spoils that if the headers are not those which the body announces.
func withHeaders(body string, headers int) string {
	if strings.HasSuffix(body, headersMark) != (headers == manyHeaders) {
		return fmt.Sprintf("%d headers with %s", headers, body)
	}
	return body
}

func (s *seed) drawBatch(w *writer) (part []byte) {
	records, size, filling, headers := 1+s.Below("further records", 3), 0, "x", 0
	switch s.Below("shape", 32) {
	case 9, 10, 11:
		records = 40
	case 12, 13, 14, 15:
		size = 6 << 10
	case 16:
		records, size = 1, steptest.Pick(s.Case, "size", 70<<10, 130<<10)
	case 17: // JSON makes it six times as long.
		records, size, filling = 1, 20<<10, "\x01"
	case 18: // Decoded, they take sixteen times their metered size.
		records, headers = 1, manyHeaders
	}
	if w.media == s2.Text {
		headers = 0
	}
	pairs := strings.TrimSuffix(strings.Repeat(`["a",""],`, headers), ",")
	var bodies, objects []string
	for i := range records {
		bodies = append(bodies, fmt.Sprint(w.prefix, len(w.sent)+i, strings.Repeat(filling, size), strings.Repeat(headersMark, min(headers, 1))))
		objects = append(objects, `{"headers":[`+pairs+`],"body":"`+strings.ReplaceAll(bodies[i], "\x01", `\u0001`)+`"}`)
	}
	w.sent = append(w.sent, bodies...)
	in := batch(bodies...)
	in.Records[0].Headers = slices.Repeat([]s2.Header{{Name: []byte("a")}}, headers)
	if size == 0 && headers == 0 && s.rarely("a fence") {
		in.Records[0].Record = s2.Command{Name: s2.Fence, Token: bodies[0]}.Record()
	}
	switch w.media {
	case s2.Text:
		return []byte(strings.Join(bodies, "\n") + "\n")
	case s2.Lines:
		return []byte(strings.Join(objects, "\n") + "\n")
	case s2.JSON:
		return []byte(`{"records":[` + strings.Join(objects, ",") + strings.Repeat(" ", steptest.Pick(s.Case, "blanks", 0, 0, 5000)) + "]}")
	case s2.Protobuf:
		return in.EncodeProto()
	default:
		return s.frame(in.EncodeProto())
	}
}

func (s *seed) frame(message []byte) []byte {
	frame, err := s2.EncodeFrame(message, s2.NoCompression, false)
	s.must(err)
	return frame
}

// drawEnd may add what ends an append early, and a record that must not be stored after it.
func (s *seed) drawEnd(w *writer, single bool) {
	if w.media == s2.Text || len(w.parts) > 0 && !s.rarely("ends early") {
		return
	}
	late := s.frame(batch(w.prefix + "late").EncodeProto())
	switch end := s.Below("by", 4); {
	case single:
		w.parts[0], w.sent = w.parts[0][:len(w.parts[0])-1], nil
	case w.media == s2.Lines:
		w.parts = append(w.parts, []byte("{\"body\":1}\n{\"body\":\""+w.prefix+"late\"}\n"))
	case end == 0:
		w.parts = append(w.parts, s.frame([]byte{0xff}), late)
	case end == 1:
		w.parts = append(w.parts, late[:len(late)-1])
	case end == 2:
		w.parts = append(w.parts, append(s2.EncodeEnd(errTestMove), late...))
		return
	default:
		return
	}
	w.mistaken = true
}

// Read sends the body.
func (w *writer) Read(p []byte) (n int, err error) {
	if len(w.parts) > 0 {
		if !w.paused {
			time.Sleep(w.pause)
		}
		n = copy(p, w.parts[0])
		w.parts[0], w.paused = w.parts[0][n:], n < len(w.parts[0])
		if !w.paused {
			w.parts = w.parts[1:]
		}
	}
	if len(w.parts) == 0 {
		err = io.EOF
	}
	return n, err
}

func (w *writer) take(answer *http.Response, body []byte) error {
	w.retryAfterMs = answer.Header.Get("retry-after-ms")
	if w.media == s2.Session && answer.StatusCode == http.StatusOK {
		all, end := messages(body)
		for _, message := range all {
			ack, err := s2.DecodeAppendAck(message)
			w.acks, end = append(w.acks, ack), errors.Join(end, err)
		}
		return end
	}
	var ack struct {
		s2.AppendAck
		Records   int
		Undecided *int
	}
	err := json.Unmarshal(body, &ack)
	if ack.End.SeqNum > ack.Start.SeqNum {
		w.acks = append(w.acks, ack.AppendAck)
	}
	w.lines, w.undecided = ack.Records, ack.Undecided
	return err
}

// check requires that the stream has what is acknowledged, once and in order, and beyond that only what is undecided.
func (w *writer) check(stored []s2.SequencedRecord) error {
	own := slices.DeleteFunc(slices.Clone(stored), func(r s2.SequencedRecord) bool { return !bytes.HasPrefix(r.Body, []byte(w.prefix)) })
	for i, r := range own {
		if i >= len(w.sent) || string(r.Body) != w.sent[i] || w.outlivesToken(&r) {
			return fmt.Errorf("its record %d of %d is stored as %.30q; revoked: %v", i, len(w.sent), r.Body, w.revoked)
		}
	}
	acknowledged := 0
	for _, ack := range w.acks {
		first := acknowledged
		acknowledged += int(ack.End.SeqNum - ack.Start.SeqNum)
		if w.lines > 0 { // The records of others may lie between them.
			acknowledged = w.lines
		}
		if acknowledged > len(own) || own[first].Position != ack.Start || own[acknowledged-1].SeqNum+1 != ack.End.SeqNum {
			return fmt.Errorf("its records %d to %d are not at %+v; %d are stored", first, acknowledged, ack, len(own))
		}
	}
	most := acknowledged
	if w.undecided != nil {
		most += *w.undecided
	} else if w.err != nil && s2.Undecided(w.err) {
		most = len(w.sent)
	}
	if len(own) > most || w.err == nil && acknowledged != len(w.sent) {
		return fmt.Errorf("of %d records, %d are acknowledged and %d stored, where at most %d may be", len(w.sent), acknowledged, len(own), most)
	}
	return errors.Join(w.checkRate(len(own)), w.checkPace(own), w.checkWindow(), w.checkStops())
}

// reader is a client that reads.
type reader struct {
	*call
	media s2.Media
	ask   s2.Read
	slow  bool
	got   []string
}

func (s *seed) read() {
	r := &reader{call: s.newCall("GET"), ask: s2.Read{From: steptest.Pick(s.Case, "from", s2.FromSeqNum, s2.FromSeqNum, s2.FromTail)}}
	r.media, r.judge = steptest.Pick(s.Case, "media", s2.Session, s2.Events, s2.Text, s2.JSON, s2.Lines, s2.Protobuf), r.check
	r.Header.Set(map[bool]string{false: "Accept", true: "Content-Type"}[r.media == s2.Session], r.media.ContentType())
	r.ask.Start = uint64(s.Below("records back", min(r.tailBefore, 12)+1))
	if r.ask.From == s2.FromSeqNum {
		r.ask.Start = uint64(r.tailBefore) - r.ask.Start
	}
	r.ask.Count = steptest.Pick(s.Case, "count", nil, nil, new(uint64(2)), new(uint64(9)))
	r.ask.Bytes = steptest.Pick(s.Case, "bytes", nil, nil, new(uint64(100)))
	r.ask.Wait = steptest.Pick(s.Case, "wait", new(3*time.Second), nil, new(time.Duration(0)), new(7*time.Second))
	r.URL.RawQuery, r.patience, r.slow = r.ask.Query().Encode(), min(r.patience, 9*time.Second), s.Below("slow", 4) == 3
	if r.slow {
		r.Header.Set(slowHeader, steptest.Pick(s.Case, "by", "700ms", "6s"))
	}
	if s.rarely("only the head") {
		r.Method = "HEAD"
	}
	r.kind = tenant.Read
	s.send(r.call, r.take)
}

func (r *reader) take(answer *http.Response, body []byte) (end error) {
	if answer.StatusCode != http.StatusOK || r.Method == "HEAD" {
		return nil
	}
	batches := [][]byte{body}
	switch r.media {
	case s2.Session:
		batches, end = messages(body)
	case s2.Protobuf:
	case s2.JSON:
		return r.takeJSON(string(body))
	default:
		return r.takeLines(string(body))
	}
	for _, message := range batches {
		b, err := s2.DecodeReadBatch(message)
		if err != nil {
			return io.ErrUnexpectedEOF
		}
		for _, record := range b.Records {
			r.got = append(r.got, withHeaders(string(record.Body), len(record.Headers)))
		}
	}
	return end
}

func (r *reader) takeJSON(text string) error {
	var b struct {
		Records []struct {
			Headers [][2]string
			Body    string
		}
		Code    s2.Code
		Message string
	}
	err := json.Unmarshal([]byte(text), &b)
	for _, record := range b.Records {
		r.got = append(r.got, withHeaders(record.Body, len(record.Headers)))
	}
	if b.Code != "" {
		return s2.Errorf(b.Code, "%s", b.Message)
	}
	return err
}

func (r *reader) takeLines(text string) (err error) {
	for line := range strings.Lines(text) {
		switch line, whole := strings.CutSuffix(line, "\n"); {
		case !whole:
			return io.ErrUnexpectedEOF
		case r.media == s2.Text:
			r.got = append(r.got, line)
		case r.media == s2.Lines:
			err = errors.Join(err, r.takeJSON(`{"records":[`+line+`]}`))
		case strings.HasPrefix(line, "data: {"):
			err = errors.Join(err, r.takeJSON(strings.TrimPrefix(line, "data:")))
		}
	}
	if err == nil && r.media == s2.Events && !strings.HasSuffix(text, s2.EventDone) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// check requires that the answer is right for one of the tails that the stream had during the request.
func (r *reader) check(stored []s2.SequencedRecord) (err error) {
	if !r.revoked.IsZero() && !r.answered.IsZero() && !r.slow && min(r.ended.Sub(r.revoked), r.ended.Sub(r.answered)) > 5*time.Second {
		return errors.New("it outlives the trust in its token")
	}
	if r.media == s2.Text {
		stored = slices.DeleteFunc(slices.Clone(stored), func(r s2.SequencedRecord) bool { return len(r.Headers) == 1 })
	}
	indexOf := func(seqNum int) int {
		i, _ := slices.BinarySearchFunc(stored, seqNum, func(r s2.SequencedRecord, n int) int { return int(r.SeqNum) - n })
		return i
	}
	if r.ask.From == s2.FromSeqNum {
		return r.checkFrom(stored[indexOf(int(r.ask.Start)):])
	}
	for tail := r.tailAfter; tail >= r.tailBefore; tail-- {
		err = r.checkFrom(stored[max(indexOf(tail)-int(r.ask.Start), 0):])
		if err == nil {
			break
		}
	}
	return err
}

func (r *reader) checkFrom(stored []s2.SequencedRecord) error {
	single, waits := r.media == s2.JSON || r.media == s2.Protobuf, r.ask.Wait != nil && *r.ask.Wait > 0
	follows := waits && !r.slow && !r.disturbed && r.moves < 4 && r.revoked.IsZero()
	within, due, size := 0, 0, uint64(0) // records within the bounds; and those of them that a whole answer has
	for _, record := range stored {
		size += uint64(record.MeteredSize())
		if r.ask.Count != nil && within == int(*r.ask.Count) || r.ask.Bytes != nil && size > *r.ask.Bytes || r.outlivesToken(&record) {
			break
		}
		within++
		if int(record.SeqNum) < r.tailBefore || follows && r.ended.Sub(time.UnixMilli(int64(record.Timestamp))) > time.Second {
			due = within
		}
	}
	if single && (r.disturbed || r.moves > 0 || r.slow) {
		due = min(due, 1)
	}
	equal := func(body string, record s2.SequencedRecord) bool { return body == string(record.Body) }
	whole := r.err == nil || r.isOutOfRange() || r.left && follows && r.patience > time.Second
	switch {
	case r.Method == "HEAD":
	case len(r.got) > within || !slices.EqualFunc(r.got, stored[:len(r.got)], equal) || whole && len(r.got) < due:
		return fmt.Errorf("it has got %.10q, where the first %d to %d records from its start are due", r.got, due, within)
	case waits && whole && !r.disturbed && len(stored) == 0 && r.ended.Sub(r.began) < *r.ask.Wait:
		return errors.New("it ends before its wait is over")
	case !single && r.err == nil && r.endsEarly():
		return errors.New("it looks complete, but has reached neither a bound nor the end of its wait")
	}
	return nil
}

// endsEarly reports whether a read that follows its stream had no reason to end when it did.
func (r *reader) endsEarly() bool {
	counted := r.ask.Count != nil && len(r.got) == int(*r.ask.Count)
	if counted || r.ask.Bytes != nil {
		return false
	}
	if r.ask.Wait == nil {
		return r.ask.Count == nil && (r.media == s2.Session || r.media == s2.Events)
	}
	return r.ended.Sub(r.began) < *r.ask.Wait
}

func (c *call) isOutOfRange() bool {
	status, _ := s2.EncodeError(errors.Join(c.err, io.EOF))
	return status == http.StatusRequestedRangeNotSatisfiable
}
