package keys

import (
	"fmt"
	"strings"
)

// Names come from people and may hold any bytes. In a key, letters, digits, '-',
// '_' and '.' stand for themselves; every other byte, and a '.' at the beginning
// of a component, becomes '=' and two hex digits. The empty name is '='. A name
// that is too long for one component is split over several: each but the last
// ends in '+', so that no key is a directory of another.

// maxComponent is the most bytes between two slashes of a key. Some stores keep an
// object as a file, and a file's name has no more.
const maxComponent = 255

// MaxName is the most bytes of a stream's name.
const MaxName = 1024

// CheckStar refuses a star's name that is empty or does not fit one component of
// an object key. Registration calls it.
func CheckStar(star string) error { return checkComponent("server", star) }

// CheckBucket refuses a bucket's name that is empty or does not fit one
// component of an object key. Stream creation calls it.
func CheckBucket(bucket string) error { return checkComponent("bucket", bucket) }

// CheckName refuses a stream's name that is empty or longer than MaxName.
// Stream creation calls it.
func CheckName(name string) error {
	if name == "" || len(name) > MaxName {
		return fmt.Errorf("stream name has %d bytes: choose one of 1 to %d", len(name), MaxName)
	}
	return nil
}

func checkComponent(what, name string) error {
	if n := len(escape(name)); name == "" || n > maxComponent {
		return fmt.Errorf("%s name %.40q has %d bytes (%d once escaped): choose one of 1 to %d", what, name, len(name), n, maxComponent)
	}
	return nil
}

func isSafe(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '.'
}

// isPlain reports whether a name is its own escaped form.
func isPlain(name string) bool {
	if name == "" || len(name) > maxComponent || name[0] == '.' {
		return false
	}
	for i := range len(name) {
		if !isSafe(name[i]) {
			return false
		}
	}
	return true
}

func escape(name string) string {
	if isPlain(name) {
		return name
	}
	if name == "" {
		return "="
	}
	if e := escapeBytes(name, false); len(e) <= maxComponent {
		return e
	}
	// Any byte may begin a component now, so every '.' is escaped.
	e := escapeBytes(name, true)
	var b strings.Builder
	for len(e) > maxComponent {
		b.WriteString(e[:maxComponent-1])
		b.WriteString("+/")
		e = e[maxComponent-1:]
	}
	b.WriteString(e)
	return b.String()
}

func escapeBytes(name string, dots bool) string {
	b := make([]byte, 0, len(name)+16)
	for i := range len(name) {
		if c := name[i]; !isSafe(c) || c == '.' && (dots || i == 0) {
			b = append(b, '=', hexDigits[c>>4], hexDigits[c&15])
		} else {
			b = append(b, c)
		}
	}
	return string(b)
}

// nameEnd is the index in s at which an escaped name ends: of the first sep that
// does not continue the name in another component. It is -1 if there is none.
func nameEnd(s string, sep byte) int {
	for i := range len(s) {
		if s[i] == sep && (sep != '/' || i == 0 || s[i-1] != '+') {
			return i
		}
	}
	return -1
}

// unescape is the inverse of escape. It refuses what escape does not make: a name
// has only one key.
func unescape(s string) (string, bool) {
	if isPlain(s) {
		return s, true
	}
	if s == "=" {
		return "", true
	}
	e := strings.ReplaceAll(s, "+/", "")
	b := make([]byte, 0, len(e))
	for i := 0; i < len(e); i++ {
		if e[i] != '=' {
			b = append(b, e[i])
			continue
		}
		if i+2 >= len(e) {
			return "", false
		}
		hi, lo := strings.IndexByte(hexDigits, e[i+1]), strings.IndexByte(hexDigits, e[i+2])
		if hi < 0 || lo < 0 {
			return "", false
		}
		b = append(b, byte(hi<<4|lo))
		i += 2
	}
	name := string(b)
	return name, escape(name) == s
}
