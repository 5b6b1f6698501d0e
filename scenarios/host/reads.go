package host

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"nova/prod/s2"
)

// look asks for a tail, reads once, or reads page by page.
func (u *user) look(t *topic) {
	switch u.rng.IntN(6) {
	case 0:
		u.tail(t, nil)
	case 1:
		u.readPages(t)
	default:
		u.read(t, nil, u.drawRead(t), pick(u.rng, s2.JSON, s2.Protobuf, s2.Session, s2.Events, s2.Lines, s2.Text))
	}
}

func (u *user) tail(t *topic, at *node) *exchange {
	var got s2.Tail
	x := call(u, request{method: http.MethodGet, path: streamPath(t.name) + "/records/tail", to: at}, "", &got)
	x.judge(func(l *ledger, w window) {
		if x.err != nil {
			x.judgeError(l, w, basin, t.name, x.err)
		} else {
			x.record(l, w, t.name, tailAnswer(got.Tail))
		}
	})
	return x
}

// drawRead draws a read that ends by itself.
func (u *user) drawRead(t *topic) s2.Read {
	var end uint64
	u.r.s.locked(func() { end = u.r.told.endOf(t) })
	someTime := func() uint64 { return uint64(now()) + 100 - u.rng.Uint64N(2000) }
	ask := s2.Read{From: s2.FromSeqNum, Start: u.rng.Uint64N(end + 3), Clamp: u.oneIn(3), Wait: new(time.Duration(0))}
	switch {
	case u.oneIn(3):
		ask.From, ask.Start = s2.FromTail, u.rng.Uint64N(8)
	case t.stamped && u.oneIn(2):
		ask.From, ask.Start = s2.FromTimestamp, someTime()
	}
	if u.oneIn(3) {
		ask.Count = new(1 + u.rng.Uint64N(12))
	}
	if u.oneIn(5) {
		ask.Bytes = new(1 + u.rng.Uint64N(2000))
	}
	if until := someTime(); t.stamped && until > ask.Start && u.oneIn(4) {
		ask.Until = &until
	}
	return ask
}

// follow waits at the tail for some records.
func (u *user) follow(t *topic) {
	ask := s2.Read{From: s2.FromTail, Start: u.rng.Uint64N(2), Count: new(1 + u.rng.Uint64N(20)), Wait: new(time.Second)}
	u.read(t, nil, ask, pick(u.rng, s2.JSON, s2.Session, s2.Session, s2.Events, s2.Lines))
}

// readPages reads a few pages in a row, so that the star reads ahead.
func (u *user) readPages(t *topic) {
	ask, star := s2.Read{From: s2.FromSeqNum, Count: new(2 + u.rng.Uint64N(4))}, u.anyStar()
	for range 5 {
		d := u.read(t, star, ask, s2.Protobuf)
		if len(d.records) == 0 {
			return
		}
		ask.Start = d.records[len(d.records)-1].SeqNum + 1
	}
}

// read reads a stream, and keeps the answer for the reference model.
func (u *user) read(t *topic, at *node, ask s2.Read, media s2.Media) *reading {
	d := &reading{ask: ask, media: media, began: time.Now(), prompt: u.r.shape.weather == calm}
	header := []string{"Accept", media.ContentType(), "S2-Format", "base64"}
	if media == s2.Session {
		header = []string{"Content-Type", media.ContentType()}
	}
	x := u.send(request{method: http.MethodGet, path: streamPath(t.name) + "/records?" + ask.Query().Encode(), header: header, to: at})
	defer x.close()
	if d.err = x.err; d.err == nil {
		d.err = d.receive(x.body)
	}
	d.ended = time.Now()
	out, outOfRange := errors.AsType[*s2.OutOfRange](d.err)
	if outOfRange {
		d.tails = append(d.tails, out.Tail)
	}
	x.judge(func(l *ledger, w window) {
		d.prompt = d.prompt && !u.r.disturbed[t.name]
		if d.err != nil && !outOfRange {
			x.judgeError(l, w, basin, t.name, d.err)
		}
		if x.err == nil || outOfRange {
			x.record(l, w, t.name, d.answer())
		}
	})
	return d
}

func (d *reading) take(b s2.ReadBatch) {
	for _, r := range b.Records {
		d.records, d.arrived = append(d.records, r), append(d.arrived, time.Now())
	}
	if b.Tail != nil {
		d.tails = append(d.tails, *b.Tail)
	}
}

// receive takes an answer to its end.
func (d *reading) receive(body io.Reader) error {
	switch d.media {
	case s2.JSON, s2.Protobuf:
		text, err := io.ReadAll(body)
		if err != nil {
			return err
		}
		if d.media == s2.JSON {
			return d.takeJSON(text)
		}
		return d.takeMessage(text)
	case s2.Session:
		for {
			message, err := nextMessage(body)
			if err == nil {
				err = d.takeMessage(message)
			}
			if errors.Is(err, errEnded) {
				return nil
			} else if err != nil {
				return err
			}
		}
	case s2.Events, s2.Text, s2.Lines:
	}
	return d.receiveLines(bufio.NewReader(body))
}

func (d *reading) takeMessage(message []byte) error {
	b, err := s2.DecodeReadBatch(message)
	d.take(b)
	return malformed(err)
}

func (j jsonRecord[T]) decoded() (r s2.SequencedRecord) {
	r.SeqNum, r.Body = j.SeqNum, []byte(j.Body)
	if j.Timestamp != nil {
		r.Timestamp = *j.Timestamp
	}
	for _, h := range j.Headers {
		r.Headers = append(r.Headers, s2.Header{Name: []byte(h[0]), Value: []byte(h[1])})
	}
	return r
}

func (d *reading) takeJSON(text []byte) error {
	var page struct {
		Records []jsonRecord[[]byte]
		Tail    *s2.Position
	}
	err := json.Unmarshal(text, &page)
	b := s2.ReadBatch{Tail: page.Tail}
	for _, r := range page.Records {
		b.Records = append(b.Records, r.decoded())
	}
	d.take(b)
	return malformed(err)
}

// receiveLines takes text, lines of JSON, or events.
func (d *reading) receiveLines(body *bufio.Reader) error {
	for event := ""; ; {
		line, err := body.ReadBytes('\n')
		switch {
		case errors.Is(err, io.EOF) && (len(line) > 0 || d.media == s2.Events):
			return malformed(errors.New("it ends too soon"))
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("the answer broke off: %w", err)
		}
		line = line[:len(line)-1]
		switch field, value, _ := bytes.Cut(line, []byte(": ")); {
		case d.media != s2.Events:
			err = d.takeLine(line)
		case string(field) == "event":
			event = string(value)
		case string(field) != "data":
		case string(value) == "[DONE]":
			return nil
		case event == "error":
			err = eventError(value)
		default:
			err = d.takeJSON(value)
		}
		if err != nil {
			return err
		}
	}
}

// eventError is the error in an event, which has no status.
func eventError(data []byte) error {
	var told struct {
		Code    s2.Code
		Message string
	}
	if err := json.Unmarshal(data, &told); err != nil {
		return malformed(err)
	}
	return s2.Errorf(told.Code, "%s", told.Message)
}

func (d *reading) takeLine(line []byte) (err error) {
	r := s2.SequencedRecord{Record: s2.Record{Body: line}}
	if d.media == s2.Lines {
		var j struct {
			jsonRecord[string]
			Base64 []byte
		}
		err = json.Unmarshal(line, &j)
		r = j.decoded()
		r.Body = append(r.Body, j.Base64...)
	}
	d.take(s2.ReadBatch{Records: []s2.SequencedRecord{r}})
	return malformed(err)
}
