package linefile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"nova/internal/wholefile"
)

// However the bytes arrive, the lines and their numbers are those of a plain split.
func FuzzReader(f *testing.F) {
	f.Add(BOM + "a\r\n\r\n b \rc\n\t\n" + BOM + "d")
	ends := regexp.MustCompile("\r\n|\r|\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, from := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			r := NewReader(from, Options{})
			for i, want := range ends.Split(text, -1) {
				if want = strings.TrimFunc(want, isPadding); want == "" {
					continue
				}
				if got, err := r.Next(); errors.Is(err, ErrUTF16) {
					return
				} else if err != nil || string(got) != want || r.Number() != i+1 {
					t.Fatalf("line %d is %q, %v; want line %d, %q", r.Number(), got, err, i+1, want)
				}
			}
			if got, err := r.Next(); !errors.Is(err, io.EOF) {
				t.Fatalf("after the end: %q, %v", got, err)
			}
		}
	})
}

// A caller that takes Ready at its word would hold back records until more input comes.
func TestABlankLineIsNotReady(t *testing.T) {
	r := NewReader(strings.NewReader("a\r\n\r\nb\r\n \r\nc"), Options{})
	for _, want := range []bool{true, false} {
		if line, err := r.Next(); err != nil || r.Ready() != want {
			t.Errorf("after %q, %v: ready is %t", line, err, r.Ready())
		}
	}
}

// The line ends before, at and after the end of the buffer in which it becomes too long.
func TestTheRestOfALongLineIsSkipped(t *testing.T) {
	for _, size := range []int{5000, 8190, 8191, 8192, 8193, 50_000} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			long := strings.Repeat("x", size)
			r := NewReader(strings.NewReader(long+end+"b"+end+long), Options{Raw: end == "\n", MaxBytes: 4999})
			for i, want := range []error{ErrTooLong, nil, ErrTooLong, io.EOF} {
				if line, err := r.Next(); !errors.Is(err, want) || r.Number() != i+1 || (err == nil && string(line) != "b") {
					t.Fatalf("with %d bytes and %q, line %d is %.9q, %v; want line %d, %v", size, end, r.Number(), line, err, i+1, want)
				}
			}
		}
	}
}

func TestAFileIsTheSameHoweverItWasSaved(t *testing.T) {
	for saved, want := range map[string]error{
		"é\n": nil, BOM + "é\r\n": nil, "\xff\xfe\xe9\x00\r\x00\n\x00": nil, "\xfe\xff\x00\xe9\x00\n": nil, "\xe9\x00\n\x00": ErrUTF16,
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if text, err := ReadFile(path, wholefile.Secret); !errors.Is(err, want) || (err == nil && string(text) != "é\n") {
			t.Errorf("%q is read as %q, %v; want %v", saved, text, err, want)
		}
	}
}
