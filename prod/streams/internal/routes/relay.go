package routes

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"nova/prod/front"
	"nova/prod/s2"
)

// translate returns a request to today's API about a stream, with the sender's token and no body.
func translate(r *http.Request, method string, at front.Address, suffix string) *http.Request {
	const streams = "/v1/streams/"
	out := r.Clone(r.Context())
	out.Method, out.Body, out.ContentLength, out.TransferEncoding = method, http.NoBody, 0, nil
	out.URL = &url.URL{Path: streams + at.Stream + suffix, RawPath: streams + url.PathEscape(at.Stream) + suffix}
	out.Header = http.Header{"S2-Basin": {at.Basin}, "Authorization": r.Header["Authorization"], "X-Forwarded-For": r.Header["X-Forwarded-For"]}
	return out
}

// translateRead is translate for a GET about the stream with an id. If that stream has been deleted
// meanwhile, the request creates no other.
func translateRead(r *http.Request, at front.Address, id uint64, suffix string) *http.Request {
	out := translate(r, http.MethodGet, at, suffix)
	out.Header.Set("If-Match", strconv.FormatUint(id, 10))
	return out
}

// relay sends a request to today's handler and returns the body of the answer. If records is not
// nil, a successful answer goes there instead.
func (h *handler) relay(w http.ResponseWriter, r *http.Request, records io.Writer) ([]byte, error) {
	c := &capture{client: w, header: http.Header{}, status: http.StatusOK, records: records}
	h.today.ServeHTTP(c, r)
	w.Header()["Connection"] = c.header["Connection"]
	if c.status >= http.StatusMultipleChoices {
		return c.body.Bytes(), s2.DecodeError(c.status, c.body.Bytes())
	}
	return c.body.Bytes(), nil
}

// tail returns the sequence number after a stream's last acknowledged record.
func (h *handler) tail(w http.ResponseWriter, r *http.Request, at front.Address, id uint64) (uint64, error) {
	var t s2.Tail
	body, err := h.relay(w, translateRead(r, at, id, "/records/tail"), nil)
	if err == nil {
		err = json.Unmarshal(body, &t)
	}
	return t.Tail.SeqNum, err
}

// capture takes the answer of today's handler.
type capture struct {
	client  http.ResponseWriter
	header  http.Header
	status  int
	records io.Writer
	body    bytes.Buffer
}

func (c *capture) Header() http.Header    { return c.header }
func (c *capture) WriteHeader(status int) { c.status = status }

func (c *capture) Write(b []byte) (int, error) {
	if c.records != nil && c.status == http.StatusOK {
		return c.records.Write(b)
	}
	return c.body.Write(b)
}

// Flush does nothing: it would send the client a status that is not translated yet.
func (*capture) Flush() {}

// Unwrap lets the handler set deadlines on the client's connection.
func (c *capture) Unwrap() http.ResponseWriter { return c.client }
