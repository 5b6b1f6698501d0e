package routes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/daemon"
	"nova/prod/format0/client"
	"nova/prod/s2"
)

func (h *handler) append(w http.ResponseWriter, r *http.Request) error {
	at, err := h.address(r, s2.OpAppend)
	if err != nil {
		return err
	}
	ask := translate(r, http.MethodPost, at, "/records")
	ask.Body, ask.ContentLength = r.Body, r.ContentLength
	ask.Header["Content-Encoding"] = r.Header["Content-Encoding"]
	ask.Header[s2.EncryptionKeyHeader] = r.Header[s2.EncryptionKeyHeader]
	ask.Header.Set("Content-Type", s2.Text.ContentType())
	if strings.HasPrefix(r.Header.Get("Content-Type"), client.TypeLines) {
		ask.Header.Set("Content-Type", s2.Lines.ContentType())
	}
	body, err := h.relay(w, ask, nil)
	var ack struct { // An error says with the same fields how far the append came.
		Start, End         s2.Position
		Records, Undecided uint64
	}
	if bad := json.Unmarshal(body, &ack); bad != nil {
		return errors.Join(err, bad)
	}
	done := client.Appended{First: ack.Start.SeqNum, End: ack.End.SeqNum, Records: ack.Records}
	if err != nil {
		_, p := problem(err)
		if p.Appended = &done; ack.Undecided > 0 {
			p.Code = client.CodeUnknown
		}
		return p
	}
	answer(w, http.StatusOK, done)
	return nil
}

func (h *handler) read(w http.ResponseWriter, r *http.Request) error {
	at, info, err := h.find(r, s2.OpRead)
	if err != nil {
		return err
	}
	from, badFrom := number(r, "from")
	limit, badLimit := number(r, "limit")
	if err := errors.Join(badFrom, badLimit); err != nil {
		return err
	}
	if from < info.First {
		return trimmed(info.First)
	}
	read := s2.Read{From: s2.FromSeqNum, Start: from}
	if limit > 0 {
		read.Count = &limit
	}
	ask := translateRead(r, at, info.ID, "/records")
	ask.URL.RawQuery = read.Query().Encode()
	ask.Header.Set("Accept", s2.Lines.ContentType())
	out := &lineWriter{to: w, next: from, media: client.TypeLines}
	out.mayBeginLater = from == info.First && info.Stream.MaxAge > 0
	if r.Header.Get("Accept") == client.TypeText {
		out.media = client.TypeText
	}
	w.Header().Set("Content-Type", out.media)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if _, err = h.relay(w, ask, out); errors.As(err, new(*s2.OutOfRange)) {
		return nil
	}
	return err
}

func trimmed(first uint64) error {
	return fmt.Errorf("the records asked for are trimmed: %w", &daemon.Trimmed{First: first})
}

// lineWriter turns the JSON lines of a read into the old ones. It leaves out headers and commands.
type lineWriter struct {
	to    io.Writer
	media string
	next  uint64 // sequence number of the next line
	line  []byte // as far as it has arrived

	// mayBeginLater holds until the first line of a read from the stream's advertised first record,
	// which may have expired.
	mayBeginLater bool
}

func (l *lineWriter) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		if l.line = append(l.line, part...); part[len(part)-1] != '\n' {
			break
		}
		if err := l.writeLine(); err != nil {
			return 0, err
		}
		l.line = nil
	}
	return len(b), nil
}

func (l *lineWriter) writeLine() (err error) {
	var record struct {
		s2.Position
		Headers [1][2]string // Further ones are skipped.
		Body    string
		Base64  []byte
	}
	if err := json.Unmarshal(l.line, &record); err != nil {
		return err
	}
	if l.mayBeginLater {
		l.next, l.mayBeginLater = record.SeqNum, false
	}
	if record.SeqNum != l.next { // Old clients count on an error where records were trimmed meanwhile.
		return trimmed(record.SeqNum)
	}
	if l.next++; record.Headers[0][0] == "" && record.Headers[0][1] != "" { // Only a command has a header without a name.
		return nil
	}
	line := append(record.Base64, record.Body...)
	if l.media == client.TypeLines {
		if line, err = (client.Record{Seq: record.SeqNum, TimeMs: int64(record.Timestamp), Data: line}).MarshalJSON(); err != nil {
			return err
		}
	}
	_, err = l.to.Write(append(line, '\n'))
	return err
}

// absorbWithin is how long a trim waits for acknowledged records to be absorbed. A busy star begins
// an absorb every 45 seconds.
const absorbWithin = 70 * time.Second

// trim raises the watermark. Today's trim is a record, and would shift the sequence numbers that
// an old client expects.
func (h *handler) trim(w http.ResponseWriter, r *http.Request) error {
	at, info, err := h.find(r, s2.OpTrim)
	if err != nil {
		return err
	}
	before, err := number(r, "before")
	if err != nil {
		return err
	}
	if err := h.session.Pressure().Admit(core.RefuseTrims); err != nil {
		return s2.Errorf(s2.CodeUnavailable, "%v", err)
	}
	rights, err := h.authenticate(r)
	if err != nil {
		return err
	}
	for deadline := time.Now().Add(absorbWithin); ; h.session.Pause(r.Context()) {
		if _, err = h.session.Trim(r.Context(), info.ID, before); daemon.Reason(err) != serve.BeyondEnd {
			rights.Audit(h.config.Log, r, s2.OpTrim, err,
				slog.String("basin", at.Basin), slog.String("stream", at.Stream), slog.Uint64("before", before))
			return noContent(w, err)
		}
		if end, failed := h.tail(w, r, at, info.ID); failed == nil && before > end {
			return badRequest("%d is beyond the end of the stream, which is at %d", before, end)
		}
		if time.Now().After(deadline) {
			return s2.Errorf(s2.CodeUnavailable, "the records below %d are not all absorbed yet: try again", before)
		}
	}
}
