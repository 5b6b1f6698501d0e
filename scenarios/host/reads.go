package host

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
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
		u.read(t, nil, u.drawRead(t), u.anyMedia())
	}
}

func (u *user) anyMedia() s2.Media {
	return pick(u.rng, s2.JSON, s2.Protobuf, s2.Session, s2.Events, s2.Lines, s2.Text)
}

func (u *user) tail(t *topic, at *node) *exchange {
	var got s2.Tail
	x := call(u, request{method: http.MethodGet, path: u.streamPath(t.name) + "/records/tail", basin: t.basin, to: at}, "", &got)
	x.judge(func(l *ledger, w window) {
		if x.err != nil {
			x.judgeError(l, w, x.err)
		} else {
			x.record(l, w, tailAnswer(got.Tail))
		}
	})
	return x
}

// drawRead draws a read that ends by itself. Many of its bounds are at stored records, or just beside them.
func (u *user) drawRead(t *topic) s2.Read {
	ask := s2.Read{From: s2.FromSeqNum, Clamp: u.oneIn(3), Wait: new(time.Duration(0))}
	times, size := []uint64{uint64(now()) + 100 - u.rng.Uint64N(2000)}, 1+u.rng.Uint64N(2000)
	u.r.s.locked(func() {
		j, end := u.r.told.stream(u.r.told.idOf(t)), u.r.told.endOf(t)
		ask.Start = u.rng.Uint64N(end + 3)
		if p := j.placeAt(ask.Start); p.batch != nil {
			size = pick(u.rng, size, uint64(meteredSize(p.batch.Records[0].Record)-u.rng.IntN(2)))
		}
		for range 8 {
			times = append(times, j.placeAt(u.rng.Uint64N(end+1)).stamps...)
		}
	})
	someTime := func() uint64 { return pick(u.rng, times...) + pick[uint64](u.rng, 0, 0, 1) }
	orExtreme := func(n uint64) uint64 {
		if u.oneIn(10) {
			return pick[uint64](u.rng, 0, 1<<32, 1<<63, math.MaxUint64)
		}
		return n
	}
	switch {
	case u.oneIn(3):
		ask.From, ask.Start = s2.FromTail, u.rng.Uint64N(8)
	case u.oneIn(2):
		ask.From, ask.Start = s2.FromTimestamp, someTime()
	}
	if ask.Start = orExtreme(ask.Start); u.oneIn(3) {
		ask.Count = new(orExtreme(1 + u.rng.Uint64N(12)))
	}
	if u.oneIn(5) {
		ask.Bytes = new(orExtreme(size))
	}
	if until := orExtreme(someTime()); until > ask.Start && u.oneIn(4) {
		ask.Until = &until
	}
	return ask
}

// follow waits at the tail for some records.
func (u *user) follow(t *topic) {
	ask := s2.Read{From: s2.FromTail, Start: u.rng.Uint64N(2), Count: new(1 + u.rng.Uint64N(20)), Wait: new(time.Second)}
	switch u.rng.IntN(8) {
	case 0:
		ask.Bytes = new(u.rng.Uint64N(3000))
	case 1:
		ask.Until = new(uint64(now()) + u.rng.Uint64N(500))
	case 2:
		ask.From, ask.Start, ask.Clamp = s2.FromSeqNum, 1<<40, true
	}
	u.read(t, nil, ask, pick(u.rng, s2.Session, u.anyMedia()))
}

// readPages reads a few pages in a row, so that the star reads ahead.
func (u *user) readPages(t *topic) {
	ask, star := s2.Read{From: s2.FromSeqNum, Count: new(2 + u.rng.Uint64N(4)), Tags: u.oneIn(2)}, u.anyStar()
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
	d := &reading{ask: ask, media: media, began: time.Now()}
	q := request{method: http.MethodGet, basin: t.basin, to: at, header: []string{"Accept", media.ContentType(), "S2-Format", "base64"}}
	resumes := false
	switch {
	case media == s2.Session:
		q.header = []string{"Content-Type", media.ContentType()}
	case media == s2.JSON && u.oneIn(2):
		d.raw, q.header = true, nil
	case media == s2.Events && ask.From == s2.FromSeqNum && ask.Start > 0 && u.oneIn(2):
		ask, resumes = d.resume(), true
	}
	q.path, q.header = u.streamPath(t.name)+"/records?"+ask.Query().Encode(), append(q.header, "Accept-Encoding", u.drawCompression().String())
	if ask.Wait != nil && ask.Count == nil {
		q.patience = *ask.Wait
	}
	wanted := pick(u.rng, 0, 0, 0, u.r.streamOf(t))
	switch {
	case resumes && wanted != 0:
		q.header = append(q.header, "Last-Event-ID", fmt.Sprint(d.lastEvent(), ",", wanted))
	case resumes:
		q.header = append(q.header, "Last-Event-ID", d.lastEvent())
	case wanted != 0:
		q.header = append(q.header, "If-Match", fmt.Sprint(wanted))
	}
	x := u.send(q)
	u.require(x.err != nil || wanted == 0 || x.stream == wanted, "%s: it names stream %d, and gets %d", x.what, wanted, x.stream)
	defer x.close()
	if d.err = x.err; d.err == nil {
		d.stream = x.stream
		d.err = d.receive(x.body)
	}
	d.ended = time.Now()
	out, outOfRange := errors.AsType[*s2.OutOfRange](d.err)
	if outOfRange {
		d.tails = append(d.tails, out.Tail)
	}
	x.judge(func(l *ledger, w window) {
		d.metStop = func() bool { return l.faults.excuses(sentElsewhere, span{d.began, d.ended}, x.meetsStop) }
		d.mayBeLate = func() bool {
			return l.faults.excuses(lateRecords, span{d.began, d.ended}, func(i *injection) bool {
				return i.hindersStars() || x.isDisturbedBy(i) || i.fault == starRestarted && u.r.shape.weather != calm
			})
		}
		if d.err != nil && !outOfRange {
			x.judgeError(l, w, d.err)
		}
		if x.err == nil || outOfRange {
			x.record(l, w, d.answer())
		}
	})
	return d
}

// resume returns a read of which the reading is the rest, after an event of 2 records and 100 bytes.
func (d *reading) resume() s2.Read {
	d.resumed, d.event = true, s2.EventID{SeqNum: d.ask.Start - 1, Count: 2, Bytes: 100}
	plus := func(bound *uint64, n uint64) *uint64 {
		if bound == nil {
			return nil
		}
		return new(max(*bound, *bound+n))
	}
	whole := d.ask
	whole.Start, whole.Count, whole.Bytes = 0, plus(whole.Count, d.event.Count), plus(whole.Bytes, d.event.Bytes)
	return whole
}

func (d *reading) lastEvent() string {
	return fmt.Sprintf("%d,%d,%d", d.event.SeqNum, d.event.Count, d.event.Bytes)
}

func (d *reading) take(b s2.ReadBatch) {
	before := d.event.Bytes
	for _, r := range b.Records {
		d.event = s2.EventID{SeqNum: r.SeqNum, Count: d.event.Count + 1, Bytes: d.event.Bytes + uint64(meteredSize(r.Record))}
		d.records, d.arrived, d.tags = append(d.records, r), append(d.arrived, time.Now()), append(d.tags, b.Tags[r.SeqNum])
	}
	d.oversized = d.oversized || len(b.Records) > 1000 || d.event.Bytes-before > 1<<20
	if n := len(b.Records); n > 0 && d.media != s2.Text {
		d.reached = max(d.reached, b.Records[n-1].SeqNum+1)
	}
	if b.Tail != nil {
		if b.Tail.SeqNum < d.reached {
			d.fell = fmt.Errorf("its tail falls from %d to %d", d.reached, b.Tail.SeqNum)
		}
		d.reached = max(d.reached, b.Tail.SeqNum)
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
		if d.raw {
			return takeJSON[string](d, text)
		} else if d.media == s2.JSON {
			return takeJSON[[]byte](d, text)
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

func takeJSON[T string | []byte](d *reading, text []byte) error {
	var page struct {
		Records []jsonRecord[T]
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
	for event, id := "", ""; ; {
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
		case string(field) == "id":
			id = string(value)
		case string(field) != "data":
		case string(value) == "[DONE]":
			return nil
		case event == "error":
			err = eventError(value)
		default:
			if err = takeJSON[[]byte](d, value); event == "batch" && id != fmt.Sprint(d.lastEvent(), ",", d.stream) {
				err = malformed(fmt.Errorf("event %s has the id %s", d.lastEvent(), id))
			}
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
		var j jsonRecord[string]
		err = json.Unmarshal(line, &j)
		r = j.decoded()
	}
	d.take(s2.ReadBatch{Records: []s2.SequencedRecord{r}})
	return malformed(err)
}
