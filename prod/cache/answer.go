package cache

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// byteRange is a range that was asked for: length bytes from offset on, or to the end if length
// is below 0. With suffix it is the last length bytes.
type byteRange struct {
	offset, length int64
	suffix         bool
}

// parseRange reads a Range header; nil is the whole object. It is false for what the cache
// does not know (several ranges, other units): the store must judge that.
func parseRange(h string) (*byteRange, bool) {
	if h == "" {
		return nil, true
	}
	first, last, ok := strings.Cut(strings.TrimPrefix(h, "bytes="), "-")
	if !ok || !strings.HasPrefix(h, "bytes=") {
		return nil, false
	}
	number := func(s string) (int64, bool) {
		n, err := strconv.ParseUint(s, 10, 62)
		return int64(n), err == nil
	}
	if first == "" {
		n, ok := number(last)
		return &byteRange{length: n, suffix: true}, ok
	}
	off, ok := number(first)
	if !ok || last == "" {
		return &byteRange{offset: off, length: -1}, ok
	}
	end, ok := number(last)
	return &byteRange{offset: off, length: end - off + 1}, ok && end >= off
}

// within is where the range lies in an object of size bytes; ok is false if it has no byte.
func (s *byteRange) within(size int64) (off, n int64, ok bool) {
	if s.suffix {
		n = min(s.length, size)
		return size - n, n, n > 0
	}
	if n = size - s.offset; s.length >= 0 {
		n = min(n, s.length)
	}
	return s.offset, n, n > 0
}

// answer writes an entry, or the range of it that was asked for.
func (e *entry) answer(w http.ResponseWriter, r *http.Request, rng *byteRange) {
	copyHeader(w.Header(), e.header)
	status, body, size := e.status, e.body, int64(len(e.body))
	if rng != nil && status == http.StatusOK {
		off, n, ok := rng.within(size)
		if !ok {
			w.Header().Set("Content-Range", fmt.Sprintf("bytes */%d", size))
			answerError(w, r, &problem{http.StatusRequestedRangeNotSatisfiable, "InvalidRange", "The requested range is not satisfiable"})
			return
		}
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", off, off+n-1, size))
		status, body = http.StatusPartialContent, body[off:off+n]
	}
	if status == http.StatusOK || status == http.StatusPartialContent {
		w.Header().Set("Accept-Ranges", "bytes")
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // the client went: nothing to tell it
	}
}

// reusableHeader is the part of an answer's header that later answers may have too. It leaves
// out what belongs to one request or one connection, and checksums, which are wrong for a
// range of the object.
func reusableHeader(h http.Header) http.Header {
	out := h.Clone()
	for name := range out {
		if strings.HasPrefix(name, "X-Amz-Checksum-") || strings.HasPrefix(name, "X-Amz-Id-") {
			delete(out, name)
		}
	}
	for _, name := range append([]string{"Date", "Content-Length", "Content-Range", "Accept-Ranges", "X-Amz-Request-Id", "Server", cacheHeader}, hops...) {
		out.Del(name)
	}
	return out
}

func copyHeader(to, from http.Header) {
	for name, vals := range from {
		to[name] = vals
	}
}

// answerError answers with one of S3's errors.
func answerError(w http.ResponseWriter, r *http.Request, p *problem) {
	body := p.body(r.URL.Path)
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(p.status)
	if r.Method != http.MethodHead {
		_, _ = w.Write(body)
	}
}

func (p *problem) body(resource string) []byte {
	var b bytes.Buffer
	b.WriteString(xml.Header)
	_ = xml.NewEncoder(&b).Encode(struct { // into memory, of strings: it does not fail
		XMLName  xml.Name `xml:"Error"`
		Code     string
		Message  string
		Resource string
	}{Code: p.code, Message: p.text, Resource: resource})
	return b.Bytes()
}

// noAnswer is what clients get when the store did not answer. It says nothing about the object.
func (p *Proxy) noAnswer(err error) *entry {
	p.log.Warn("the store does not answer the cache", "err", err)
	return &entry{status: http.StatusBadGateway, header: http.Header{"Content-Type": {"application/xml"}}, body: noStore.body("")}
}

var noStore = &problem{http.StatusBadGateway, "InternalError", "the store does not answer the cache"}

// forward sends a request on and its answer back. It calls answered once, with
// the status, before any of the answer is sent.
func (p *Proxy) forward(w http.ResponseWriter, r *http.Request, c *signature, answered func(status int)) {
	resp, err := p.sendToStore(r.Context(), r, c, r.Body, r.ContentLength)
	if err != nil {
		p.log.Warn("the store does not answer the cache", "err", err)
		answered(noStore.status)
		answerError(w, r, noStore)
		return
	}
	defer func() { _ = resp.Body.Close() }()
	_ = p.described.CheckObject(resp.Header) // The client judges this answer. The cache only learns from it.
	answered(resp.StatusCode)
	relayAnswer(w, resp, resp.Body)
}

// relayAnswer sends a store's answer to the client. If the body ends early, the connection is cut, so
// that the client does not take the answer for whole.
func relayAnswer(w http.ResponseWriter, resp *http.Response, body io.Reader) {
	h := resp.Header.Clone()
	for _, name := range hops {
		h.Del(name)
	}
	copyHeader(w.Header(), h)
	w.WriteHeader(resp.StatusCode)
	if _, err := io.Copy(w, body); err != nil {
		panic(http.ErrAbortHandler)
	}
}
