package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"nova/prod/internal/foreign"
	"nova/prod/s2"
)

// success is the response of a star that has done a request. Any other one is an error, whatever its
// status.
type success struct {
	status int      // 0: 200. With 202 and 204 there is no body
	media  s2.Media // of the body
	field  string   // one that a JSON body always has
}

var (
	created      = success{status: http.StatusCreated, field: "created_at"}
	deleted      = success{status: http.StatusAccepted}
	basinConfig  = success{field: "create_stream_on_append"}
	streamConfig = success{field: "retention_policy"}
	hasTail      = success{field: "tail"}
	frames       = success{media: s2.Session}
)

func (s success) matchesHeader(answer *http.Response) bool {
	if answer.StatusCode != max(s.status, http.StatusOK) {
		return false
	}
	return s.isEmpty() || strings.HasPrefix(answer.Header.Get("Content-Type"), s.media.ContentType())
}

func (s success) isEmpty() bool {
	return s.status == http.StatusAccepted || s.status == http.StatusNoContent
}

func (s success) matchesBody(body []byte) bool {
	if s.field == "" {
		return !s.isEmpty() || len(bytes.TrimSpace(body)) == 0
	}
	var fields map[string]json.RawMessage
	return json.Unmarshal(body, &fields) == nil && fields[s.field] != nil
}

// failure returns the error of a response that is no success.
func failure(answer *http.Response, body []byte) error {
	err := s2.DecodeError(answer.StatusCode, body)
	if e, ok := errors.AsType[*s2.Error](err); ok && e.Code == "" || answer.StatusCode < http.StatusBadRequest {
		return notAStar(answer, body)
	}
	return err
}

// notAStar is an *s2.Error without a code.
func notAStar(answer *http.Response, body []byte) error {
	return &s2.Error{Status: answer.StatusCode, Message: foreign.Describe(answer, body)}
}

// isHalfDuplex reports whether a response has passed a proxy that may hold back a request's body, or
// stop passing it on once the response has begun. nginx's proxy_pass does one or the other. A star
// sets none of these headers.
func isHalfDuplex(h http.Header) bool {
	return (h.Get("Server") != "" || h.Get("Via") != "") && h.Get("Nova-Full-Duplex") != "true"
}

// maxProxied is the metered size of a batch that fits, encoded, into nginx's default limit of 1 MiB.
const maxProxied = 768 << 10

// appendEach is a session for a half-duplex proxy: one batch after another, each in a request of its own.
func (w *Writer) appendEach() error {
	for in := w.takeSmall(); in != nil; in = w.takeSmall() {
		answer, body, err := w.s.c.attempt(w.ctx, w.s.appendRequest(in))
		if err != nil {
			return err
		}
		ack, err := decodeAck(answer, body, in)
		if err != nil {
			return err
		}
		w.acked(ack.Start, ack.End)
	}
	return nil
}

// takeSmall is take for appendEach: it splits a large batch, and does not wait for one.
func (w *Writer) takeSmall() *s2.AppendInput {
	w.mu.Lock()
	if len(w.queue) == 0 {
		w.mu.Unlock()
		return nil
	}
	if p := w.queue[0]; p.size > maxProxied && !p.risk && len(p.in.Records) > 1 {
		n, size := 1, p.in.Records[0].MeteredSize()
		for ; size+p.in.Records[n].MeteredSize() <= maxProxied; n++ {
			size += p.in.Records[n].MeteredSize()
		}
		rest := &piece{in: s2.AppendInput{Records: p.in.Records[n:], FencingToken: w.token}, size: p.size - size}
		p.in.Records, p.size = p.in.Records[:n:n], size
		w.queue = slices.Insert(w.queue, 1, rest)
	}
	w.mu.Unlock()
	return w.take()
}
