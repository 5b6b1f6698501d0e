package api_test

import (
	"io"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
)

// linkFault is what happens to a forwarded request.
type linkFault struct {
	breaks  int  // after so many reads of the answer, plus 1; 0: never
	cleanly bool // a proxy ends its answer there as if it were whole
	// A proxy or another program answers in place of the server.
	status      int
	page        string
	chunked     bool
	afterwards  bool // the server has acted by then
	keepsHeader bool // of the server's answer
}

// ownRefusals are the statuses that a proxy gives only instead of forwarding a request.
var ownRefusals = []int{413, 414, 429, 431}

func (s *seed) disturbLink() {
	f := linkFault{breaks: s.Below("breaks at read", 4), cleanly: s.either("cleanly")}
	if f.breaks == 0 || s.either("both") {
		f.status, f.chunked = steptest.Pick(s.Case, "status", 502, 400, 404, 200, 200+s.Below("any status", 400)), s.rarely("chunked")
		f.page = steptest.Pick(s.Case, "page", "<html>", `{"error":"no upstream"}`, strings.Repeat("<p>", 3000), "", `{"code":"no_route","message":"none"}`)
		f.afterwards = s.either("afterwards") && !slices.Contains(ownRefusals, f.status)
		f.keepsHeader = f.afterwards && f.status != http.StatusOK && !strings.Contains(f.page, "code") && s.rarely("keeps the header")
	}
	s.link = f
}

// RoundTrip is the link between the servers.
func (s *seed) RoundTrip(r *http.Request) (answer *http.Response, err error) {
	var f linkFault
	s.Locked(func() {
		f, s.link = s.link, linkFault{}
		if f != s.link {
			s.Disturb()
		}
	})
	if s.ask(r.Context(), "dial") != nil {
		return nil, steptest.ErrFault
	}
	header := http.Header{}
	if f.status == 0 || f.afterwards {
		if answer, err = s.stars.RoundTrip(r); err != nil {
			return nil, err
		}
	}
	if f.afterwards {
		_ = answer.Body.Close()                           // The proxy has no use for it.
		if f.keepsHeader && r.Method != http.MethodHead { // Nothing else shows whose answer that is.
			header = answer.Header
			header.Del("Content-Length")
		}
		s.Locked(s.Disturb)
	}
	if f.status != 0 {
		httptrace.ContextClientTrace(r.Context()).WroteHeaders()
		answer = &http.Response{StatusCode: f.status, Header: header, Request: r, Body: io.NopCloser(strings.NewReader(f.page))}
		answer.ContentLength = map[bool]int64{false: int64(len(f.page)), true: -1}[f.chunked]
	}
	body := &linkBody{ReadCloser: answer.Body, piece: s.piece, breaks: f.breaks, end: io.ErrUnexpectedEOF}
	if f.cleanly && answer.Header.Get("Nova-Pieces") != "" { // Only an answer in pieces can show that.
		body.end = io.EOF
	}
	answer.Body = body
	return answer, nil
}

type linkBody struct {
	io.ReadCloser
	piece, breaks, reads int
	end                  error // of an answer that breaks
}

func (b *linkBody) Read(p []byte) (int, error) {
	b.reads++
	if b.reads == 1 {
		time.Sleep(time.Microsecond) // See memstores.Conn.Read.
	}
	if b.breaks > 0 && b.reads >= b.breaks {
		return 0, b.end
	}
	if b.reads < 4 {
		p = p[:min(len(p), b.piece)]
	}
	return b.ReadCloser.Read(p)
}
