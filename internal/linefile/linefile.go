// Package linefile reads text that has one item a line, whichever editor or system saved it.
package linefile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"nova/internal/wholefile"
)

// BOM is the byte order mark of UTF-8.
const BOM = "\ufeff"

var (
	// ErrTooLong refuses a line that is longer than Options.MaxBytes. The next call of Next skips its rest.
	ErrTooLong = errors.New("the line is too long")
	// ErrUTF16 refuses text in UTF-16.
	ErrUTF16 = errors.New("the text looks like UTF-16: save it as UTF-8, or convert it with iconv -f UTF-16 -t UTF-8")
)

// Options configure a Reader.
type Options struct {
	// Raw keeps every line and every byte but LF. Otherwise CR and CRLF end a line too, white space
	// and byte order marks around a line are dropped, and blank lines are skipped.
	Raw bool
	// MaxBytes bounds a line; 0: no bound.
	MaxBytes int
	// Grow, if set, is asked before a line outgrows BufferBytes.
	Grow        func() error
	BufferBytes int
}

// Reader reads lines as they arrive. The last one needs no line end.
type Reader struct {
	from    *bufio.Reader
	options Options
	number  int
	utf16   bool
	midLine bool // the rest of a line that was too long is unread
}

// NewReader returns a reader of lines.
func NewReader(r io.Reader, o Options) *Reader {
	if !o.Raw {
		r = &lineEnds{from: r}
	}
	return &Reader{from: bufio.NewReaderSize(r, max(o.BufferBytes, 4096)), options: o}
}

// Number returns the number of the last line, as an editor counts.
func (r *Reader) Number() int { return r.number }

// IsUTF16 reports whether the first line looked like UTF-16.
func (r *Reader) IsUTF16() bool { return r.utf16 }

func isUTF16(b []byte) bool {
	alternates := len(b) >= 4 && (b[0] == 0) != (b[1] == 0) && (b[0] == 0) == (b[2] == 0) && (b[1] == 0) == (b[3] == 0)
	return alternates || bytes.HasPrefix(b, []byte("\xff\xfe")) || bytes.HasPrefix(b, []byte("\xfe\xff"))
}

func isPadding(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' }

// Ready reports whether Next can return a line without waiting.
func (r *Reader) Ready() bool {
	arrived, _ := r.from.Peek(r.from.Buffered())
	if r.midLine {
		_, arrived, _ = bytes.Cut(arrived, []byte("\n"))
	}
	if !r.options.Raw {
		arrived = bytes.TrimLeftFunc(arrived, isPadding)
	}
	return bytes.IndexByte(arrived, '\n') >= 0
}

// Next returns the next line in memory of its own, or io.EOF after the last.
func (r *Reader) Next() ([]byte, error) {
	for {
		line, err := r.line()
		if r.number++; r.number == 1 {
			r.utf16 = isUTF16(line)
		}
		if err != nil || r.options.Raw {
			return line, err
		}
		if r.utf16 {
			return nil, ErrUTF16
		}
		if line = bytes.TrimFunc(line, isPadding); len(line) > 0 {
			return line, nil
		}
	}
}

func (r *Reader) line() (line []byte, _ error) {
	for r.midLine {
		_, err := r.from.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return nil, err
		}
		r.midLine = err != nil
	}
	for {
		part, err := r.from.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case r.options.MaxBytes > 0 && len(line) > r.options.MaxBytes:
			r.midLine = err != nil
			return nil, ErrTooLong
		case err == nil:
			return line[:len(line)-1], nil
		case errors.Is(err, io.EOF) && len(line) > 0:
			return line, nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		case len(line) == len(part) && r.options.Grow != nil:
			if err := r.options.Grow(); err != nil {
				return nil, err
			}
		}
	}
}

// ReadFile returns a whole file without its byte order mark, and with LF for each line end. It converts UTF-16 that
// has such a mark, as Windows PowerShell writes it.
func ReadFile(path string, kind wholefile.Kind) ([]byte, error) {
	text, err := kind.Read(path)
	if err != nil {
		return nil, err
	}
	text, _, err = transform.Bytes(encoding.BOMOverride(transform.Nop), text)
	if err != nil || isUTF16(text) {
		return nil, fmt.Errorf("%s: %w", path, ErrUTF16)
	}
	return new(lineEnds).convert(text), nil
}

// lineEnds turns CRLF and CR into LF, without waiting for the byte after a CR.
type lineEnds struct {
	from    io.Reader
	afterCR bool
}

func (l *lineEnds) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	return len(l.convert(p[:n])), err
}

// convert changes the next bytes in place.
func (l *lineEnds) convert(p []byte) []byte {
	if !l.afterCR && bytes.IndexByte(p, '\r') < 0 {
		return p
	}
	out := p[:0]
	for _, c := range p {
		if c == '\r' {
			out = append(out, '\n')
		} else if c != '\n' || !l.afterCR {
			out = append(out, c)
		}
		l.afterCR = c == '\r'
	}
	return out
}
