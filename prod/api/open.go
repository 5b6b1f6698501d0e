package api

import (
	"errors"
	"net/http"
	"strings"
	"sync"

	"nova/prod/api/forward"
	"nova/prod/api/resolve"
	"nova/prod/s2"
)

// request is what an append, a read or a tail asks of its stream.
type request struct {
	resolve.Request
	rights        Rights   // as they were when the request began
	configIgnored bool     // the sender may not use its S2-Stream-Config
	media         s2.Media // of an append's body
	body          []byte   // what has been read of the body, unpacked; nil: nothing
}

// newRequest checks the token and the headers of an append, a read or a tail, as far as that does not
// depend on the stream.
func (h *handler) newRequest(r *http.Request, purpose Purpose, anyOf ...s2.Op) (q request, err error) {
	at, rights, err := h.authorize(r, anyOf...)
	if err != nil {
		return q, err
	}
	if err := h.checkGeneration(r); err != nil {
		return q, err
	}
	q.At, q.Purpose, q.OnlyTail = at, purpose, anyOf[0] == s2.OpCheckTail
	q.rights, q.Tenant = rights, rights.Tenant
	if id := rights.Tenant; h.Tenants.LimitsCreates(id) {
		q.AdmitNew = sync.OnceValue(func() error { return h.Tenants.Create(id) })
	}
	if !q.OnlyTail {
		if _, err := s2.RequestKey(r.Header, ""); err != nil {
			return q, err
		}
		q.HasKey = r.Header.Get(s2.EncryptionKeyHeader) != ""
	}
	switch c, err := s2.RequestStreamConfig(r.Header); {
	case c == nil || err != nil:
		return q, err
	case rights.Check(at.Basin, at.Stream, s2.OpAppend, s2.OpCreateStream) != nil:
		q.configIgnored = true // A reader must not decide how long a producer's records are kept.
	default:
		q.NewConfig = *c
	}
	return q, nil
}

// withStream is one try of a request. It calls serve with the open stream, or forwards the request to
// the server that leads the stream.
func (h *handler) withStream(w http.ResponseWriter, r *http.Request, q request, serve func(Stream) error) error {
	_, err := h.withStreamOrRest(w, r, q, func(s Stream) (forward.Rest, error) { return "", serve(s) })
	return err
}

// withStreamOrRest is withStream for a read, which may leave a rest for the stream's next leader.
func (h *handler) withStreamOrRest(w http.ResponseWriter, r *http.Request, q request, serve func(Stream) (forward.Rest, error)) (forward.Rest, error) {
	q.Header, q.WantedID = r.Header, wantedID(r.Header)
	s, to, err := h.Service.Resolve(r.Context(), q.Request)
	if to != nil {
		if rest, err := h.forwarder.Send(w, r, *to, q.body); !errors.As(err, &forward.RefusedError{}) {
			return rest, err
		}
		h.Service.Refused(to.URL)
		if s, to, err = h.Service.Resolve(r.Context(), q.Request); to != nil {
			return h.forwarder.Send(w, r, *to, q.body)
		}
	}
	if err != nil {
		return "", err
	}
	defer s.Close()
	w.Header().Set(streamIDHeader, s.ID())
	if generation := h.generation(); generation != "" {
		w.Header().Set(s2.GenerationHeader, generation)
	}
	if q.WantedID != "" && q.WantedID != s.ID() {
		return "", s2.Errorf(s2.CodeStreamNotFound, "the stream with the id %.20q is deleted: another has its name", q.WantedID)
	}
	if !q.OnlyTail {
		s.Keep()
	}
	h.warnOfIgnored(w, &q, s)
	return serve(s)
}

// streamIDHeader tells the stream's id, by which a client can delete this stream and no
// successor: it sends the id back as If-Match.
const streamIDHeader = "Nova-Stream-Id"

// wantedID returns the id in If-Match, or "" if any stream of the name will do. A session that
// goes on at another leader has the id in streamIDHeader, because an append takes no If-Match.
func wantedID(h http.Header) string {
	if id := h.Get(streamIDHeader); id != "" {
		return id
	}
	if id := strings.Trim(h.Get("If-Match"), `"`); id != "*" {
		return id
	}
	return ""
}

func (h *handler) tail(w http.ResponseWriter, r *http.Request) error {
	q, err := h.newRequest(r, ToRead, s2.OpCheckTail)
	if err != nil {
		return err
	}
	return h.repeating(w, r, q, func(s Stream) error {
		tail, err := s.Tail(r.Context())
		if err == nil {
			h.answer(w, r, http.StatusOK, s2.JSON, s2.Tail{Tail: tail}.Encode())
		}
		return err
	})
}
