package api

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"nova/internal/via"
	"nova/prod/api/duplex"
	"nova/prod/api/forward"
	"nova/prod/s2"
)

// shedPause slows down clients that connect to the same server again: they do not pause by themselves.
const shedPause = 250 * time.Millisecond

// admit refuses the requests of another cluster's servers. If this process stops or cannot work, it
// makes clients give up their connections, which a balancer would keep.
func (h *handler) admit(w http.ResponseWriter, r *http.Request) error {
	if forward.IsForwarded(r) {
		if err := h.Roster.Admit(r.Context(), r.Header); err != nil {
			h.strangers.Do(func() { h.Log.Warn("a forwarded request is refused", "from", r.RemoteAddr, "err", err) })
			w.Header().Set(forward.StrangerHeader, "1")
			return s2.Errorf(s2.CodeHotServer, "%v: ask again", err)
		}
		h.Roster.Accept(r, w.Header())
		return nil
	}
	via.Mark(w, r)
	ending, self := h.Ending.Err() != nil, h.Roster.View().Self
	unable := self.Aside != "" || self.Isolated
	switch {
	case !ending && !unable && (!self.Stopping || r.ProtoMajor > 1):
	case r.ProtoMajor == 1 || !isS2Client(r) || r.Header.Get("X-Forwarded-For") != "":
		w.Header().Set("Connection", "close") // In HTTP/2 this sends GOAWAY.
		w.Header().Set(duplex.DrainingHeader, "true")
	case ending: // S2's client for Python loses every answer that follows a GOAWAY.
		return errClosing
	default:
		time.Sleep(shedPause)
		return s2.Errorf(s2.CodeServerDraining, "this server cannot work now: ask another")
	}
	return nil
}

// A read ends with one of these when the process ends.
var (
	errClosing       = s2.Errorf(s2.CodeServerDraining, "this server is stopping: send the request to another")
	errLeaderClosing = s2.Errorf(s2.CodeUnavailable, "the server that leads the stream is stopping: try again")
)

// advisesReconnect reports whether a request's client should give up its connection. That of a
// forwarded request is connected to another star. If it closed that connection, it could cut off the
// requests that it has just moved there.
func (h *handler) advisesReconnect(r *http.Request) bool {
	return h.Ending.Err() != nil && !forward.IsForwarded(r)
}

// isS2Client reports whether a request is from one of S2's libraries. They take server_draining to mean
// that nothing was done, and go on over a new connection.
func isS2Client(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "s2-sdk") }

// explainUnknownToken names this server in the refusal of a token that others may accept.
func (h *handler) explainUnknownToken(r *http.Request, err error) error {
	refusal, ok := errors.AsType[*s2.Error](err)
	if !ok || refusal.Code != s2.CodeAuthn || bearer(r) == "" || errors.As(err, new(*s2.LinesError)) {
		return err
	}
	switch view := h.Roster.View(); {
	case forward.IsForwarded(r):
		return s2.Errorf(s2.CodeAuthn, "%s. Server %s, which leads the stream, refuses a token that another server has accepted: their --tokens files may differ", refusal.Message, view.Self.Name)
	case view.TokensDiffer():
		return s2.Errorf(s2.CodeAuthn, "%s. The --tokens file of server %s differs from that of another server", refusal.Message, view.Self.Name)
	}
	return err
}
