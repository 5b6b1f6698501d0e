package s2

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"nova/internal/linefile"
)

// Lines are for people with curl: a body of Text or Lines has a record on each
// line, and may go on for ever. The server cuts it into batches.

// LineReader reads the records of such a body.
type LineReader struct {
	// Base64 says that the fields body and headers of Lines are in base64. Set it before the first Next.
	Base64 bool
	// Decoding is asked for the DecodingSize of a line that has unusually many headers.
	Decoding Room

	numbered bool // a line had a sequence number
	lines    *linefile.Reader
	media    Media
	most     int // bytes of a line
}

// NewLineReader begins to read a body of Text or Lines. Text is bytes, split at LF. Lines may have
// any line ends, a byte order mark and blank lines.
func NewLineReader(r io.Reader, m Media, room Room) *LineReader {
	l := &LineReader{media: m, most: MaxBatchSize}
	if m == Lines {
		l.most = maxJSONBody
	}
	l.lines = linefile.NewReader(r, linefile.Options{Raw: m == Text, MaxBytes: l.most, BufferBytes: SmallBody, Grow: func() error { return room.ask(l.most) }})
	return l
}

// Ready reports whether the next line has arrived whole: Next does not wait for it.
func (l *LineReader) Ready() bool { return l.lines.Ready() }

// Warning says why the records so far may not be what their sender meant, or is empty.
func (l *LineReader) Warning() string {
	if l.media == Text && l.lines.IsUTF16() {
		return "lines are stored as bytes, and " + linefile.ErrUTF16.Error()
	}
	if l.numbered {
		return "the lines' seq_num is ignored, so their records may get other numbers, and a second run appends them again: nova copy keeps the numbers, and resumes"
	}
	return ""
}

// ErrCopiedCommand is wrapped by the error of a line that has both a command and a sequence number.
// Such a line comes from a read: its trim or fence was meant for another stream. The caller may
// skip the line and call Next again.
var ErrCopiedCommand = errors.New("a trim or fence that was copied from a read would act on this stream: leave the line out, or remove its seq_num if you mean it")

type copiedCommand struct{ error }

func (c copiedCommand) Unwrap() []error { return []error{c.error, ErrCopiedCommand} }

// RefusedLine is the error of a line that cannot be appended. It wraps an *Error. The caller may skip the line and
// call Next again.
type RefusedLine struct {
	Number  int  // as an editor counts
	TooLong bool // the line or its record exceeds the size of a record
	Err     error
}

func (e *RefusedLine) Error() string { return e.Err.Error() }
func (e *RefusedLine) Unwrap() error { return e.Err }

func (l *LineReader) refuse(size int, err error) error {
	return &RefusedLine{Number: l.lines.Number(), TooLong: size > MaxBatchSize, Err: err}
}

// Next returns the next record, or io.EOF after the last. An empty line of text is
// a record without a body, and a last line needs no newline.
func (l *LineReader) Next() (AppendRecord, error) {
	line, err := l.line()
	if err != nil {
		return AppendRecord{}, err
	}
	if err := l.askForHeaders(line); err != nil {
		return AppendRecord{}, err
	}
	var r AppendRecord
	if l.media == Text {
		r.Body = line
	} else if r, err = l.decodeLine(line); errors.Is(err, ErrCopiedCommand) {
		return AppendRecord{}, l.refuse(len(line), copiedCommand{Errorf(CodeInvalid, "line %d: %v", l.lines.Number(), err)})
	} else if err != nil {
		return AppendRecord{}, l.refuse(len(line), Errorf(CodeBadJSON, "line %d is not a record: %v", l.lines.Number(), err))
	}
	if err := r.check(); err != nil {
		return AppendRecord{}, l.refuse(max(len(line), r.MeteredSize()), Errorf(CodeInvalid, "line %d: %v", l.lines.Number(), err))
	}
	return r, nil
}

func (l *LineReader) askForHeaders(line []byte) error {
	if l.media == Text || len(line) <= SmallBody/elementSize {
		return nil
	}
	if size := DecodingSize(line, Encoding{Media: Lines}); size > fewElements*len(line) {
		return l.Decoding.ask(size)
	}
	return nil
}

// line returns the next line without its newline, in memory of its own.
func (l *LineReader) line() ([]byte, error) {
	switch line, err := l.lines.Next(); {
	case err == nil || errors.Is(err, io.EOF):
		return line, err
	case errors.Is(err, linefile.ErrTooLong):
		return nil, l.refuse(l.most+1, Errorf(CodeInvalid, "line %d is longer than %d bytes: split it", l.lines.Number(), l.most))
	case errors.Is(err, linefile.ErrUTF16):
		return nil, l.refuse(0, Errorf(CodeBadJSON, "%v", err))
	default:
		return nil, fmt.Errorf("read line %d: %w", l.lines.Number(), err)
	}
}

// lineForm is the remedy for a line that is not in the form of a record.
const lineForm = `each line must be one object like {"body": "…"}; to store lines as they are, such as those of a log, send them as text/plain (nova stream append: without --json)`

// jsonLine is a record on a line of its own. Text stands as it is, other bytes are
// base64, in fields of other names.
type jsonLine struct {
	SeqNum        *uint64    `json:"seq_num,omitempty"`
	Timestamp     *uint64    `json:"timestamp,omitempty"`
	Headers       [][]string `json:"headers,omitempty"`
	Base64Headers [][][]byte `json:"base64_headers,omitempty"`
	Body          *string    `json:"body,omitempty"`
	Base64        []byte     `json:"base64,omitempty"`
}

// decodeLine decodes a record. A sequence number is passed over: so the lines of a
// read can be appended to another stream, except its commands.
func (l *LineReader) decodeLine(line []byte) (AppendRecord, error) {
	if !bytes.HasPrefix(line, []byte("{")) {
		return AppendRecord{}, errors.New(lineForm)
	}
	if err := checkElements(line, maxBatchElements, maxBatchElements); err != nil {
		return AppendRecord{}, err
	}
	var sent jsonLine
	if err := decodeOne(line, &sent, onlyKnownFields); errors.Is(err, errTrailing) {
		return AppendRecord{}, fmt.Errorf("%w: send one object a line (curl -d removes newlines: use --data-binary)", err)
	} else if err != nil {
		return AppendRecord{}, fmt.Errorf("%w: %s", err, lineForm)
	}
	if sent.Body != nil && sent.Base64 != nil || sent.Headers != nil && sent.Base64Headers != nil {
		return AppendRecord{}, errors.New("it has both text and base64: send one of body and base64, and one of headers and base64_headers")
	}
	if l.Base64 {
		if err := sent.fromBase64(); err != nil {
			return AppendRecord{}, fmt.Errorf("its body and headers must be base64: %w", err)
		}
	}
	headers, err := decodeHeaders(sent.Headers)
	if sent.Base64Headers != nil {
		headers, err = decodeHeaders(sent.Base64Headers)
	}
	body := sent.Base64
	if sent.Body != nil {
		body = []byte(*sent.Body)
	}
	r := AppendRecord{Timestamp: sent.Timestamp, Record: Record{Headers: headers, Body: body}}
	if sent.SeqNum != nil && r.isCommand() {
		return AppendRecord{}, ErrCopiedCommand
	}
	l.numbered = l.numbered || sent.SeqNum != nil
	return r, err
}

// fromBase64 decodes the fields that otherwise hold text.
func (j *jsonLine) fromBase64() (err error) {
	decode := func(text *string) {
		raw, bad := base64.StdEncoding.DecodeString(*text)
		*text, err = string(raw), cmp.Or(err, bad)
	}
	if j.Body != nil {
		decode(j.Body)
	}
	for _, header := range j.Headers {
		for i := range header {
			decode(&header[i])
		}
	}
	return err
}

// LinesAck answers an append of lines.
type LinesAck struct {
	AppendAck        // of the records that are in
	Records   uint64 `json:"records"` // how many lines are in, from the first on
}

// LinesError is the error of an append of lines that failed half-way.
type LinesError struct {
	Err       error
	Done      LinesAck
	Undecided uint64 // how many of the next lines may be in, or come in yet; no others are in
}

func (e *LinesError) Error() string {
	return fmt.Sprintf("%d lines are in, the next %d may be: %v", e.Done.Records, e.Undecided, e.Err)
}

func (e *LinesError) Unwrap() error { return e.Err }
