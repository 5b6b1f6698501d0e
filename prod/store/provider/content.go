package provider

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// Read asks for bytes of an object.
type Read struct {
	Key      string
	Off, Len int64 // a Len of 0 is the whole object
	Tail     bool  // the last Len bytes, or all of a shorter object
	Fresh    bool  // no cache may answer
}

// Range returns the value of HTTP's Range header, or "" for the whole object.
func (r Read) Range() string {
	switch {
	case r.Len == 0:
		return ""
	case r.Tail:
		return "bytes=-" + strconv.FormatInt(r.Len, 10)
	}
	return fmt.Sprintf("bytes=%d-%d", r.Off, r.Off+r.Len-1)
}

// Content is the answer to a Read. A server that ignores ranges gives more than was asked for.
type Content struct {
	Body io.ReadCloser
	Off  int64 // of the body in the object
	Size int64 // of the object; -1: the answer does not say
}

// ContentOf reads the successful answer to a Read. It closes the body if it fails.
func ContentOf(answer *http.Response, r Read, objects *Habit) (Content, error) {
	body, contentRange := answer.Body, answer.Header.Get("Content-Range")
	// Only the cluster's object is read fresh. Its reader judges the bytes, and so recognizes a wrong server.
	if err := objects.CheckObject(answer.Header); err != nil && !r.Fresh {
		_ = body.Close()
		return Content{}, err
	}
	if contentRange == "" && answer.StatusCode == http.StatusOK {
		return Content{Body: body, Size: answer.ContentLength}, nil
	}
	off, size, err := ParseRange(contentRange)
	if err == nil {
		return Content{body, off, size}, nil
	}
	// MinIO and Azurite answer with an empty range at the object's end, where others answer 416.
	_, total, _ := strings.Cut(contentRange, "/")
	if n, _ := strconv.ParseInt(total, 10, 64); n >= 0 && contentRange == fmt.Sprintf("bytes %d-%d/%d", n, n-1, n) {
		return Content{body, n, n}, nil
	}
	_ = body.Close()
	return Content{}, err
}

// ParseRange reads a Content-Range: "bytes 0-9/100", or "/*" for a size that the
// server does not know.
func ParseRange(h string) (off, size int64, err error) {
	span, total, whole := strings.Cut(strings.TrimPrefix(h, "bytes "), "/")
	first, end, both := strings.Cut(span, "-")
	number := func(s string) int64 { // digits, and nothing else
		n, wrong := strconv.ParseUint(s, 10, 63)
		if wrong != nil {
			err = wrong
		}
		return int64(n)
	}
	off, last := number(first), number(end)
	if size = -1; total != "*" {
		size = number(total)
	}
	if err != nil || !whole || !both || !strings.HasPrefix(h, "bytes ") || last < off || size >= 0 && size <= last {
		return 0, 0, fmt.Errorf("content range %q does not parse", h)
	}
	return off, size, nil
}
