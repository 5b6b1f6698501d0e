package api

import (
	"net/http"

	"nova/prod/api/forward"
	"nova/prod/s2"
)

// append takes a batch, a session of them, or lines.
func (h *handler) append(w http.ResponseWriter, r *http.Request) error {
	q, err := h.newRequest(r, ToAppend, appendOps...)
	if err != nil {
		return err
	}
	e, err := s2.RequestEncoding(r.Header)
	if err != nil {
		return err
	}
	q.media = e.Media
	switch e.Media {
	case s2.Session:
		return h.appendAcrossLeaders(w, r, q, h.appendSession)
	case s2.Text, s2.Lines:
		if e.Base64 && e.Media == s2.Text {
			return s2.Errorf(s2.CodeBadHeader, `S2-Format does not apply to text: send lines like {"body": "…"} as application/x-ndjson`)
		}
		return h.appendAcrossLeaders(w, r, q, h.appendLines)
	default:
	}
	answer, err := s2.AckEncoding(r.Header)
	if err != nil {
		return err
	}
	if err := h.checkRate(r, &q); err != nil {
		return h.refuseUnread(w, r, err)
	}
	from := h.receiveBatch(w, r)
	defer func() { _ = from.Close() }()
	if forward.IsForwarded(r) { // A single batch is the only request that holds memory while it is forwarded.
		from.requests, from.bodies = h.Memory.ForwardedRequests, h.Memory.ForwardedBodies
	}
	body, err := from.readBody(r, e)
	if err != nil {
		return err
	}
	in, err := from.decode(body, e)
	if err == nil {
		err = in.ApplySkip(r.Header)
	}
	if err != nil {
		return err
	}
	if err := h.authorizeBatch(r, q.At, &in); err != nil {
		return err
	}
	q.Batch, q.OnlyBatch, q.body = &in, true, body
	return h.repeating(w, r, q, func(s Stream) error {
		appender, err := h.appender(r, &q, s)
		if err != nil {
			return err
		}
		promise, err := appender.Add(r.Context(), &in)
		if err != nil {
			return err
		}
		// The star bounds the records that wait for the store. The body and the decoded headers are kept
		// for another try, so they stay charged if they are much larger than the records.
		if size := meteredSize(&in); len(body) <= firstPiece+2*size && headersSize(&in) <= firstPiece+4*size {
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
func (h *handler) appender(r *http.Request, q *request, s Stream) (Appender, error) {
	encryption, err := encryptionOf(r, q.At, s)
	if err != nil {
		return nil, err
	}
	a := s.Appender(r.Context())
	if encryption != nil {
		a = encryptingAppender{a, encryption}
	} else if q.HasKey {
		a = commandsOnlyAppender{a}
	}
	a = &auditedAppender{h.countAppends(q.At, a), h, r, q.rights, q.At}
	if q.rights.Tenant != nil {
		a = h.limitAppends(r, q, a)
	}
	return a, nil
}
