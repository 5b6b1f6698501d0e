package api

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"nova/prod/api/duplex"
	"nova/prod/api/forward"
	"nova/prod/api/resolve"
	"nova/prod/s2"
)

// In the query of a rest, these stand for the headers Last-Event-ID and If-Match.
const lastEventParameter, streamParameter = "_last_event", "_stream"

// handOn returns the rest of a read that has found its start, and then lost its leader. After any other
// end there is none.
func (d *reading) handOn(r *http.Request, m s2.Media, began time.Time, err error) forward.Rest {
	moved := forward.DidNothing(err) || errors.Is(err, errLeaderClosing)
	delivered := d.positioned && d.gathered == 0 // The client has every record below d.next.
	if !moved || !delivered || d.complete() || (!d.out.started() && !d.ask.Follows()) {
		return ""
	}
	rest := d.ask
	rest.From, rest.Start, rest.Clamp = s2.FromSeqNum, d.next, false
	if d.single && rest.Wait != nil {
		rest.Wait = new(max(*rest.Wait-time.Since(began).Truncate(time.Second), time.Second))
	}
	count, size := d.bounds.Left()
	if m != s2.Events && rest.Count != nil {
		rest.Count = &count
	}
	if m != s2.Events && rest.Bytes != nil {
		rest.Bytes = &size
	}
	query := rest.Query()
	if _, last := d.bounds.Batch(); m == s2.Events && last != (s2.EventID{}) { // Ids count from the read's start.
		query.Set(lastEventParameter, last.String())
	}
	query.Set(streamParameter, d.stream.ID())
	return forward.Rest(query.Encode())
}

// requestFor returns the request for the rest of a read.
func requestFor(rest forward.Rest, r *http.Request) *http.Request {
	query, _ := url.ParseQuery(string(rest)) // handOn has written it.
	r = r.Clone(r.Context())
	r.URL.RawQuery = string(rest)
	r.Header.Set("If-Match", query.Get(streamParameter))
	r.Header.Set("Last-Event-ID", query.Get(lastEventParameter))
	return r
}

// readAcrossLeaders is read for a stream that may move meanwhile.
func (h *handler) readAcrossLeaders(w http.ResponseWriter, r *http.Request) error {
	var t tries
	query := r.URL.Query() // of r, which each try may replace
	e, err := s2.AnswerEncoding(r.Header)
	if err != nil || forward.IsForwarded(r) {
		_, err = h.read(w, r, query, t.begin(r))
		return err
	}
	out := &readAnswer{continued: continued{ResponseWriter: w}, media: e.Media, whole: true}
	client := r.Context()
	if out.mayLast(query) {
		rights, err := h.authorizeRead(r, &t)
		if err != nil {
			h.countOutcome(client, t.since, err)
			return err
		}
		var stop func()
		r, stop = h.withinTrust(r, rights)
		defer stop()
	}
	for ; ; out.nextTry() {
		began := time.Now()
		var rest forward.Rest
		rest, err = h.tryRead(out, r, query, t.begin(r))
		if err = out.failure(err); rest != "" {
			if string(rest) != r.URL.RawQuery || time.Since(began) > time.Second {
				t.progressed()
			}
			r = requestFor(rest, r)
			query = r.URL.Query()
		}
		if out.cut && out.single() { // It may wait one more second, and so end without an error.
			query.Set("wait", "1")
			r, out.cut = withQuery(query, r), false
			t.progressed()
			continue
		}
		if out.cut {
			err = errClosing
		}
		if !forward.DidNothing(err) || !t.await(h, r) {
			break
		}
	}
	if why := lapsed(r.Context()); why != nil && err != nil {
		err = why
	}
	if err == nil || (!query.Has("wait") && out.status == 0) {
		h.countOutcome(client, t.since, err)
	}
	if err == nil || out.status == 0 {
		return err
	}
	if errors.As(err, new(*s2.OutOfRange)) { // The client's own start was in range.
		err = forward.ErrMoved
	}
	h.logFailure(r, err)
	out.fail(client, err)
	return nil
}

// authorizeRead tries again while the token cannot be checked, as the read itself would.
func (h *handler) authorizeRead(r *http.Request, t *tries) (Rights, error) {
	for {
		t.begin(r)
		_, rights, err := h.authorize(r, s2.OpRead)
		if !forward.DidNothing(err) || !t.await(h, r) {
			return rights, err
		}
	}
}

func withQuery(query url.Values, r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
	return r
}

// tryRead is one try. Soon after the process begins to end, it cuts a read that may go on for long: a
// leader elsewhere knows nothing of that end.
func (h *handler) tryRead(out *readAnswer, r *http.Request, query url.Values, try resolve.Try) (forward.Rest, error) {
	if !out.mayLast(query) {
		return h.read(out, r, query, try)
	}
	ctx, cancel := context.WithCancel(r.Context())
	forget := duplex.OnEnd(h.Ending, func() {
		select {
		case <-time.After(duplex.LastWords):
			out.cutWhenWhole(cancel)
		case <-ctx.Done():
		}
	})
	defer out.outlastAbort()
	defer forget()
	defer cancel()
	return h.read(out, r.WithContext(ctx), query, try)
}

// readAnswer is the answer to a read, which can be cut between two frames or events.
type readAnswer struct {
	continued
	media s2.Media

	mu     sync.Mutex
	frames s2.FrameCursor
	whole  bool   // an error may follow what has been written
	stop   func() // unless nil, the answer is to be cut; it ends the try
	cut    bool   // the rest of the try is dropped
}

func (a *readAnswer) single() bool { return a.media == s2.JSON || a.media == s2.Protobuf }

// mayLast reports whether a read may go on for more than a second.
func (a *readAnswer) mayLast(query url.Values) bool {
	if !a.single() {
		return true
	}
	if !query.Has("wait") {
		return false
	}
	ask, _ := s2.ParseRead(query) // The try reports a bad query.
	return ask.Wait != nil && *ask.Wait > time.Second
}

func (a *readAnswer) cutWhenWhole(stop func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stop = stop
	a.cutIfDue()
}

// outlastAbort is deferred by a try that can be cut. A cut cancels the try, and both the proxy and a
// read of lines then abort the handler, although the answer is whole.
func (a *readAnswer) outlastAbort() {
	a.stop = nil
	if a.cut {
		if p := recover(); p != nil && p != any(http.ErrAbortHandler) {
			panic(p)
		}
	}
}

func (a *readAnswer) cutIfDue() {
	if a.stop != nil && a.whole {
		a.cut = true
		a.stop()
	}
}

func (a *readAnswer) WriteHeader(status int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.cut {
		a.continued.WriteHeader(status)
		a.whole = a.status == http.StatusOK && !a.single()
	}
}

func (a *readAnswer) Write(b []byte) (int, error) {
	if !a.take(b) {
		return len(b), nil
	}
	return a.continued.Write(b)
}

// take reports whether the next bytes are to be written.
func (a *readAnswer) take(b []byte) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cut || !a.flows() || a.single() || len(b) == 0 {
		return !a.cut
	}
	switch a.media {
	case s2.Session:
		a.frames.Skip(b)
		a.whole = a.frames.Between() && !a.frames.Ended()
	case s2.Events:
		a.whole = bytes.HasSuffix(b, []byte("\n\n")) && !bytes.HasSuffix(b, []byte(s2.EventDone))
	default:
		a.whole = b[len(b)-1] == '\n'
	}
	a.cutIfDue()
	return true
}

// FlushError is for http.ResponseController. It sends no header that the cut has dropped.
func (a *readAnswer) FlushError() error {
	if a.status == 0 {
		return nil
	}
	return http.NewResponseController(a.ResponseWriter).Flush()
}

// fail ends an answer that has begun.
func (a *readAnswer) fail(ctx context.Context, err error) {
	switch a.media {
	case s2.Session:
		_ = write(ctx, a.ResponseWriter, s2.EncodeEnd(err)) // An error means that the client has gone.
	case s2.Events:
		_ = write(ctx, a.ResponseWriter, s2.EncodeErrorEvent(err))
	default:
		panic(http.ErrAbortHandler) // Lines have no place for an error, and must not look complete.
	}
}
