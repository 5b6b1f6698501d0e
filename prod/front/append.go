package front

import (
	"net/http"

	"nova/prod/s2"
)

// append takes a batch, a session of them, or lines.
func (h *handler) append(w http.ResponseWriter, r *http.Request) error {
	at, rights, err := h.authorize(r, appendOps...)
	if err == nil {
		r, err = withRecordHeaders(r, at, rights)
	}
	if err != nil {
		return err
	}
	e, err := s2.RequestEncoding(r.Header)
	if err != nil {
		return err
	}
	switch e.Media {
	case s2.Session:
		return h.appendAcrossLeaders(w, r, e.Media, func(w http.ResponseWriter, r *http.Request) error { return h.appendSession(w, r, at) })
	case s2.Text, s2.Lines:
		if e.Base64 && e.Media == s2.Text {
			return s2.Errorf(s2.CodeBadHeader, `S2-Format does not apply to text: send lines like {"body": "…"} as application/x-ndjson`)
		}
		return h.appendAcrossLeaders(w, r, e.Media, func(w http.ResponseWriter, r *http.Request) error { return h.appendLines(w, r, at, e.Media) })
	}
	answer, err := s2.AckEncoding(r.Header)
	if err != nil {
		return err
	}
	from := h.receiveBatch(w, r)
	defer from.Close()
	if wasForwarded(r) { // A single batch is the only request that holds memory while it is forwarded.
		from.requests, from.bodies = h.Memory.ForwardedRequests, h.Memory.ForwardedBodies
	}
	body, err := from.readBody(r, e)
	if err != nil {
		return err
	}
	in, err := from.decode(body, e)
	if err != nil {
		return err
	}
	if err := h.authorizeBatch(r, at, &in); err != nil {
		return err
	}
	return h.repeating(w, r, func(w http.ResponseWriter, r *http.Request) error {
		s, err := h.open(w, r, at, ToAppend, intent{batch: &in}, body)
		if err != nil {
			return unlessForwarded(err)
		}
		defer s.Close()
		appender, err := h.appender(r, at, s)
		if err != nil {
			return err
		}
		promise, err := appender.Add(r.Context(), &in)
		if err != nil {
			return err
		}
		// The star bounds the records that wait for the store. The body is kept for another try, so it
		// stays charged if it is much longer than they are.
		if len(body) <= firstPiece+2*meteredSize(&in) {
			_ = from.Close()
		}
		ack, err := promise(r.Context())
		if err != nil {
			return err
		}
		h.answer(w, r, http.StatusOK, answer.Media, ack.Encode(answer))
		return nil
	})
}

func meteredSize(in *s2.AppendInput) (size int) {
	for i := range in.Records {
		size += in.Records[i].MeteredSize()
	}
	return size
}

// appender begins the appends of a request. Usage counts their plaintext.
func (h *handler) appender(r *http.Request, at Address, s Stream) (Appender, error) {
	encryption, err := encryptionOf(r, at, s)
	if err != nil {
		return nil, err
	}
	a := s.Appender(r.Context())
	if encryption != nil {
		a = encryptingAppender{a, encryption}
	}
	return h.countAppends(at, a), nil
}
