package host

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"nova/prod/s2"
)

// appendLines sends lines, as somebody does with curl.
func (u *user) appendLines(t *topic) {
	media, format, garbage := s2.Lines, pick(u.rng, "", "", "base64"), "{\"nothing\":1}\n"
	if !t.stamped && u.oneIn(2) {
		media, format, garbage = s2.Text, "", ""
	}
	up := u.startUpload(func(u *user, previous *sentBatch) (b *sentBatch, line []byte) {
		r := u.drawRecord(t)
		if media == s2.Text {
			r.Timestamp, r.Headers = nil, nil
		}
		u.r.s.locked(func() { b = u.r.told.sends(s2.AppendInput{Records: []s2.AppendRecord{r}}, previous) })
		if line = bytes.Clone(b.Records[0].Body); media == s2.Lines {
			line = append(encodeLine(b.Records[0], format), pick(u.rng, "", "", "\r", "\n")...)
		}
		return b, append(line, '\n')
	}, garbage)
	q := u.appendTo(t, "Content-Type", media.ContentType(), "S2-Format", format)
	q.body = up.body
	u.sendLines(q, up)
}

// appendManyLines sends lines at once. The last may lack its end.
func (u *user) appendManyLines(t *topic, n int) {
	var up upload
	var body []byte
	var b *sentBatch
	for range n {
		u.r.s.locked(func() { b = u.r.told.sends(s2.AppendInput{Records: make([]s2.AppendRecord, 1)}, b) })
		up.batches, body = append(up.batches, b), append(append(body, b.Records[0].Body...), '\n')
	}
	body, packed := u.drawCompression().Compress(body[:len(body)-u.rng.IntN(2)])
	q := u.appendTo(t, "Content-Type", s2.Text.ContentType(), "Content-Encoding", packed.String())
	q.body = bytes.NewReader(body)
	u.sendLines(q, &up)
}

func (u *user) sendLines(q request, up *upload) {
	x := u.send(q)
	defer x.close()
	var told linesAnswer
	if x.body != nil {
		if text, err := io.ReadAll(x.body); err != nil {
			x.err = err
		} else if err := json.Unmarshal(text, &told); err != nil && x.err == nil {
			x.err = malformed(err)
		}
	}
	// A star that stops cuts off the lines which it forwards a second later, perhaps just before their end (docs/servers.md).
	x.slowLines = up.body != nil
	x.cutShort = x.slowLines && (up.stop() || up.ended.Sub(x.began) >= time.Second)
	x.judge(func(l *ledger, w window) { x.judgeLines(l, w, up, told) })
}

// sendBeyondARefusal requires that a star reads on for a moment after it has refused lines. A connection that
// is closed with unread bytes is reset, and the refusal may be lost.
func (u *user) sendBeyondARefusal(t *topic) {
	conn, err := u.anyStar().dial(context.Background(), nil)
	if err == nil {
		defer func() { _ = conn.Close() }()
		const head = "POST /v1%s/records HTTP/1.1\r\nHost: star\r\nS2-Basin: %s\r\nContent-Type: %s\r\nTransfer-Encoding: chunked\r\n\r\n"
		_, err = fmt.Fprintf(conn, head, u.streamPath(t.name), t.in(), s2.Lines.ContentType())
	}
	for i := 0; i < 3 && err == nil; i++ {
		_, err = io.WriteString(conn, "2\r\n?\n\r\n")
		time.Sleep(100 * time.Millisecond)
	}
	u.require(err == nil, "a client cannot send on while its lines are refused: %v", err)
}

// linesAnswer is the answer to lines, with or without an error.
type linesAnswer struct {
	s2.AppendAck
	Records   *int // nil: the answer does not count them
	Undecided int
}

func (x *exchange) judgeLines(l *ledger, w window, up *upload, told linesAnswer) {
	in, unsure := 0, 0
	if told.Records != nil {
		in, unsure = *told.Records, told.Undecided
	} else if s2.Undecided(x.err) {
		unsure = len(up.batches)
	}
	if x.denied = !x.user.may("append", x.target); x.denied && in > 0 || in+unsure > len(up.batches) || x.err == nil && (in < len(up.batches) || up.spoilt) {
		l.sayf("%s: of %d lines, %d are in and %d undecided (%v)", x.what, len(up.batches), in, unsure, x.err)
		return
	}
	for _, b := range up.batches[:in] {
		l.acknowledges(b, x.stream)
	}
	if in > 0 {
		x.record(l, l.end(up.batches[0].sent), ackAnswer(up.batches[0], up.batches[in-1], told.AppendAck))
	}
	for _, b := range up.batches[in+unsure:] {
		b.fate, b.told = refused, x.err
	}
	atGarbage := up.spoilt && in == len(up.batches) && s2.HasCode(x.err, s2.CodeBadJSON)
	if x.err != nil && !atGarbage && !x.lacksTimestamp(l, w, x.err, up.batches[in:]...) {
		x.judgeError(l, w, x.err)
	}
}
