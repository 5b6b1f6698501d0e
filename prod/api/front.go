package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"nova/prod/access"
	"nova/prod/api/forward"
	"nova/prod/budget"
	"nova/prod/roster"
	"nova/prod/s2"
)

// Config is what the API is made of. Only Service must be there.
type Config struct {
	Service Service
	Memory  Memory
	Tokens  *Tokens // nil: everybody may do everything
	Usage   Usage   // nil: nothing is counted
	Storage Storage // nil: the service keeps no objects
	// Domain is the host name below which a basin's name may stand: with "nova.example.com",
	// the host "my-basin.nova.example.com" names the basin my-basin.
	Domain string
	// Ending is over when the process begins to end. Whoever is served for long is told so then.
	Ending context.Context
	// Stars carries requests to other stars; nil: HTTP/1.1.
	Stars http.RoundTripper
	Log   *slog.Logger
	// Location is the name of the cluster as a location of basins; "": DefaultLocation.
	Location string
	// Headers, unless nil, counts each request header that begins with S2- and is not known.
	Headers interface{ CountUnknownHeader() }
	// Roster has the processes of the cluster, which alone may forward requests. nil: anybody may.
	Roster *roster.Roster
	// Tenants counts and limits the holders of issued tokens. nil: no limits.
	Tenants *access.Tenants
}

// Memory is the pools from which clients draw what they hold. A pool that is nil gets the size
// that suits a process of 512 MiB.
type Memory struct {
	Requests *budget.Pool // batches that have arrived, until they are appended
	Bodies   *budget.Pool // long bodies, frames and lines that are arriving
	Answers  *budget.Pool // records on their way to those who read
	// These replace Requests and Bodies for the single batches that other stars forward. Those stars
	// hold their own memory meanwhile: with shared pools, two of them could wait for each other.
	ForwardedRequests, ForwardedBodies *budget.Pool
	Sessions                           *budget.Pool // append sessions and bodies of lines, for as long as they are open
}

type handler struct {
	Config
	// heartbeat draws how long a client that waits for records hears nothing.
	heartbeat func() time.Duration
	forwarder forward.Forwarder
	unknown   unknownHeaders
	// decoders has a token for each long batch that is being decoded. They leave one core to small requests.
	decoders   chan struct{}
	windows    windows
	refusals   *rate.Limiter
	lateConfig rate.Sometimes // logs that S2-Stream-Config is ignored
	dropping   rate.Sometimes // and that a client may drop a batch
	strangers  rate.Sometimes // logs that a forwarded request is refused
	badLines   rate.Sometimes // and that a line is
	replayed   atomic.Int64   // see replayAll
}

// New returns the handler of all requests of clients.
func New(c Config) http.Handler { return newHandler(c).routes() }

func newHandler(c Config) *handler {
	for _, p := range []struct {
		pool **budget.Pool
		size int64
	}{
		{&c.Memory.Requests, 32 << 20}, {&c.Memory.Bodies, 64 << 20}, {&c.Memory.Answers, 64 << 20},
		{&c.Memory.ForwardedRequests, 16 << 20}, {&c.Memory.ForwardedBodies, 8 << 20}, {&c.Memory.Sessions, 32 << 20},
	} {
		if *p.pool == nil {
			*p.pool = budget.NewPool(p.size)
		}
	}
	if c.Ending == nil {
		c.Ending = context.Background()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Stars == nil {
		c.Stars = forward.NewTransport()
	}
	c.Location, c.Roster = cmp.Or(c.Location, DefaultLocation), cmp.Or(c.Roster, roster.Solitary())
	c.Tenants = cmp.Or(c.Tenants, &access.Tenants{})
	return &handler{
		forwarder: forward.Forwarder{Transport: c.Stars, Roster: c.Roster, Gone: c.Service.Gone, Ending: c.Ending, Log: c.Log},
		Config:    c, heartbeat: func() time.Duration { return 5*time.Second + rand.N(10*time.Second) },
		unknown: unknownHeaders{logged: map[string]bool{}}, refusals: newRefusalLimiter(),
		decoders:   make(chan struct{}, max(runtime.GOMAXPROCS(0)-1, 1)),
		badLines:   rate.Sometimes{First: 10, Interval: time.Minute},
		dropping:   rate.Sometimes{Interval: logWarningsEvery},
		lateConfig: rate.Sometimes{Interval: logWarningsEvery}, strangers: rate.Sometimes{Interval: time.Minute},
	}
}

// Routes returns the patterns of the API's routes, as http.ServeMux reads them.
func Routes() []string { return slices.Sorted(maps.Keys(new(handler).table())) }

const readPattern = "GET /v1/streams/{stream}/records"

func (h *handler) table() map[string]route {
	return map[string]route{
		"GET /v1/basins":            h.listBasins,
		"POST /v1/basins":           h.createBasin,
		"PUT /v1/basins/{basin}":    h.ensureBasin,
		"GET /v1/basins/{basin}":    h.basinConfig,
		"PATCH /v1/basins/{basin}":  h.changeBasin,
		"DELETE /v1/basins/{basin}": h.deleteBasin,

		"GET /v1/streams":             h.listStreams,
		"POST /v1/streams":            h.createStream,
		"PUT /v1/streams/{stream}":    h.ensureStream,
		"GET /v1/streams/{stream}":    h.streamConfig,
		"PATCH /v1/streams/{stream}":  h.changeStream,
		"DELETE /v1/streams/{stream}": h.deleteStream,

		"POST /v1/streams/{stream}/records":     h.append,
		readPattern:                             h.readAcrossLeaders,
		"GET /v1/streams/{stream}/records/tail": h.tail,

		"GET /v1/access-tokens":         h.listTokens,
		"POST /v1/access-tokens":        h.issueToken,
		"DELETE /v1/access-tokens/{id}": h.revokeToken,

		"GET /v1/locations":         h.listLocations,
		"GET /v1/locations/default": h.defaultLocation,
		"PUT /v1/locations/default": h.setDefaultLocation,

		"/v1/metrics":  notHere,
		"/v1/metrics/": notHere,
		"/":            noRoute,
	}
}

func (h *handler) routes() http.Handler {
	mux, routes := http.NewServeMux(), h.table()
	for pattern, serve := range routes {
		if !strings.HasPrefix(pattern, "/") && pattern != readPattern { // A read checks its token anew for each try, and counts then.
			routes[pattern] = h.counted(serve)
		}
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			h.noteUnknownHeaders(r)
			err := h.admit(w, r)
			if err == nil {
				err = dispatch(routes, w, r)
			}
			if err != nil {
				h.refuse(w, r, err)
			}
		})
	}
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("OK\n")) })
	return s2.RefuseEmptyNames(mux)
}

func notHere(_ http.ResponseWriter, r *http.Request) error {
	return s2.Errorf(s2.CodeNotImplemented, "%s is a part of S2's interface that Nova does not have", r.URL.Path)
}

// otherPlaces says where to find what people look for at the address of the API, by a path's first segment.
var otherPlaces = map[string]string{
	"":        "the page for streams is at /ui/, the API at /v1/, and the console at the address of --metrics-listen",
	"console": "the console is at the address of --metrics-listen of a process with an auditor, and the page for streams is here at /ui/",
	"metrics": "metrics are at the address of --metrics-listen",
	"debug":   "profiles are at the address of --metrics-listen, with --pprof",
	"ping":    "ask /healthz whether the process runs, and /readyz whether it can serve",
}

func noRoute(w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodGet && r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html") {
		w.Header().Set("Location", "ui/") // A relative address also works below a proxy's prefix.
		w.WriteHeader(http.StatusFound)
		return nil
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if place, ok := otherPlaces[first]; ok {
		return s2.Errorf(s2.CodeBadPath, "there is no %s %.200s here: %s", r.Method, r.URL.Path, place)
	}
	return s2.Errorf(s2.CodeBadPath, "there is no %s %.200s: streams are at /v1/streams, their records at /v1/streams/NAME/records, with each / in NAME written as %%2F", r.Method, r.URL.Path)
}

// refuse answers with an error.
func (h *handler) refuse(w http.ResponseWriter, r *http.Request, err error) {
	status, body := s2.EncodeError(h.explainUnknownToken(r, err))
	h.logFailure(r, err)
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	if r.ProtoMajor == 1 && r.ContentLength < 0 { // Otherwise net/http holds the answer until an idle body ends.
		w.Header().Set("Connection", "close")
	}
	var lines *s2.LinesError
	partly := errors.As(err, &lines) && lines.Done.Records > 0
	if limit, ok := errors.AsType[*access.LimitError](err); ok && !partly {
		h.paceTenant(w, r, limit)
	} else if status == http.StatusTooManyRequests && !partly {
		w.Header().Set("Retry-After", "1")
		h.delayRefusal(r)
	}
	h.answer(w, r, status, s2.JSON, body)
}

// logFailure tells the operator of an error that is not the client's. The query stays out: a
// proxy before the star may want a secret there.
func (h *handler) logFailure(r *http.Request, err error) {
	askedAgain := forward.DidNothing(err) && (forward.IsForwarded(r) || h.Ending.Err() != nil)
	if askedAgain || s2.HasCode(err, s2.CodeServerDraining) { // These only send the request elsewhere.
		return
	}
	status, _ := s2.EncodeError(err)
	h.countFailure(r, status, err)
	if status >= 500 && status != http.StatusNotImplemented && r.Context().Err() == nil {
		h.Log.Warn("a request failed", "method", r.Method, "path", r.URL.Path, "basin", r.Header.Get("S2-Basin"), "err", err)
	}
}

// bufferedAnswer is a length of body that fits into the buffers of net/http.
const bufferedAnswer = 1 << 10

// answer sends a whole body, compressed if the client likes that.
func (h *handler) answer(w http.ResponseWriter, r *http.Request, status int, m s2.Media, body []byte) {
	c := s2.NoCompression
	if len(body) >= bufferedAnswer {
		body, c = s2.AnswerCompression(r.Header).Compress(body)
	}
	_ = sendAnswer(w, r, status, m, body, c) // An error means that the client has gone.
}

// sendAnswer sends a whole body, which has been compressed as c says.
func sendAnswer(w http.ResponseWriter, r *http.Request, status int, m s2.Media, packed []byte, c s2.Compression) error {
	header := w.Header()
	if r.ProtoMajor == 1 && r.Context().Err() != nil { // After a read has timed out, net/http cancels the connection's later requests too.
		header.Set("Connection", "close")
	}
	if c != s2.NoCompression {
		header.Set("Content-Encoding", c.String())
	}
	header.Add("Vary", "Accept, Accept-Encoding")
	header.Set("Cache-Control", "no-store") // The answer also depends on the token, S2-Basin and other headers.
	header.Set("Content-Type", m.ContentType())
	header.Set("Content-Length", strconv.Itoa(len(packed)))
	w.WriteHeader(status)
	if status < http.StatusMultipleChoices && len(packed) <= bufferedAnswer {
		_, err := w.Write(packed) // It cannot block: the server sends it when the handler has returned.
		return err
	}
	return write(r.Context(), w, packed)
}

func (h *handler) answerJSON(w http.ResponseWriter, r *http.Request, status int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	h.answer(w, r, status, s2.JSON, body)
	return nil
}

// answerFound answers with what was asked for, unless err says why there is nothing.
func (h *handler) answerFound(w http.ResponseWriter, r *http.Request, v any, err error) error {
	if err != nil {
		return err
	}
	return h.answerJSON(w, r, http.StatusOK, v)
}
