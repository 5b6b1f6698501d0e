package host

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"nova/core/keys"
	"nova/prod/client"
	"nova/prod/s2"
)

// basin is that of a run's streams.
const basin = client.DefaultBasin

// user is one client of the cluster. It speaks HTTP itself and sends no request twice, so that the
// judges see every answer.
type user struct {
	r    *run
	rng  *rand.Rand
	over *http.Transport
	credential
}

// credential is a token, with its id if it was issued.
type credential struct{ token, tokenID string }

func (r *run) newUser(number int) *user {
	u := &user{r: r, rng: rand.New(rand.NewPCG(r.seed, uint64(100+number))), credential: r.admin}
	u.over = r.toStars(nil, u.oneIn(2))
	return u
}

func (u *user) oneIn(n int) bool { return u.rng.IntN(n) == 0 }

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

func (u *user) anyStar() *node { return pick(u.rng, *cmp.Or(u.r.balanced.Load(), &u.r.stars)...) }

func (u *user) pause(most time.Duration) { time.Sleep(time.Duration(u.rng.Int64N(int64(most)))) }

// work does one thing after another until a context ends.
func (u *user) work(until context.Context, pause time.Duration, do func()) {
	for until.Err() == nil {
		do()
		u.pause(2 * pause)
	}
	u.over.CloseIdleConnections()
}

// request is what a user sends.
type request struct {
	method, path string // below /v1
	basin        string // "": that of the run's streams
	header       []string
	body         io.Reader
	to           *node // nil: any star
}

func streamPath(name string) string { return "/streams/" + url.PathEscape(name) }

// exchange is a request and its answer.
type exchange struct {
	window
	user   *user
	what   string
	err    error // the refusal, or why there is no answer
	header http.Header
	body   io.Reader // if err is nil
	stream uint64    // by the answer's header; or 0
	close  func()
	// cutShort says that the answer ended while the body was still sent. A write that fails makes
	// net/http close an HTTP/1 connection, perhaps before the refusal on it is read.
	cutShort bool
}

// patience is how long a user waits for an answer.
const patience = 12 * time.Second

// send sends a request. The caller closes the exchange.
func (u *user) send(q request) *exchange {
	to, within := q.to, patience
	if to == nil {
		to = u.anyStar()
	}
	if u.r.net.strikes(clientLeft) {
		within = time.Duration(1+u.rng.IntN(60)) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), within)
	x := &exchange{user: u, what: fmt.Sprintf("%s %s at star %s", q.method, q.path, to.name), close: cancel}
	if body, ok := q.body.(io.Closer); ok { // net/http does not give up a request while it waits for its body.
		context.AfterFunc(ctx, func() { _ = body.Close() })
	}
	u.r.s.locked(func() { x.window = u.r.told.begin() })
	sent, err := http.NewRequestWithContext(ctx, q.method, "http://"+to.name+"/v1"+q.path, q.body)
	if err != nil {
		panic(err)
	}
	sent.Header.Set("S2-Basin", basin)
	if q.basin != "" {
		sent.Header.Set("S2-Basin", q.basin)
	}
	if u.token != "" {
		sent.Header.Set("Authorization", "Bearer "+u.token)
	}
	if strings.Contains(q.path, "/records") {
		if u.r.shape.encrypted {
			sent.Header.Set(s2.EncryptionKeyHeader, usersKey.Base64())
		}
		if q.basin != "" || x.call%4 == 0 {
			sent.Header.Set(s2.StreamConfigHeader, settings{maxAge: headerAge}.json())
		}
	}
	for i := 0; i < len(q.header); i += 2 {
		sent.Header.Set(q.header[i], q.header[i+1])
	}
	got, err := u.over.RoundTrip(sent)
	if err != nil {
		x.err = err
		return x
	}
	x.close = func() { cancel(); _ = got.Body.Close() }
	x.header, x.body = got.Header, got.Body
	x.stream, _ = strconv.ParseUint(got.Header.Get("Nova-Stream-Id"), 10, 64) // Not every answer has one.
	if got.StatusCode >= http.StatusMultipleChoices {
		text, err := io.ReadAll(got.Body)
		x.body, x.err = bytes.NewReader(text), err
		if err == nil {
			x.err = s2.DecodeError(got.StatusCode, text)
		}
	}
	return x
}

// call sends a request with a body of JSON, and decodes the answer into result unless that is nil.
func call[T any](u *user, q request, body string, result *T) *exchange {
	if body != "" {
		q.body = bytes.NewReader([]byte(body))
	}
	x := u.send(q)
	defer x.close()
	if x.err == nil && result != nil {
		var text []byte
		if text, x.err = io.ReadAll(x.body); x.err == nil {
			x.err = malformed(json.Unmarshal(text, result))
		}
	}
	return x
}

// errMalformed is wrapped by the error of an answer that arrived whole, and does not decode.
var errMalformed = errors.New("the answer is malformed")

func malformed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errMalformed, err)
}

// judge calls f under the lock of the stores, with the window of the exchange so far.
func (x *exchange) judge(f func(l *ledger, w window)) {
	r := x.user.r
	r.s.locked(func() { f(r.told, r.told.end(x.window)) })
}

// isTransient reports whether an error says nothing about the request: it may succeed later.
func isTransient(err error) bool {
	if coded, ok := errors.AsType[*s2.Error](err); ok {
		return coded.Retryable()
	}
	_, outOfRange := errors.AsType[*s2.OutOfRange](err)
	return s2.Undecided(err) && !outOfRange && !errors.Is(err, errMalformed)
}

// judgeError judges an error that the model of a stream does not explain. The request was about a
// basin, and about a stream unless the name is empty.
func (x *exchange) judgeError(l *ledger, w window, basin, name string, err error) {
	justified := false
	switch {
	case s2.HasCode(err, s2.CodeStreamNotFound):
		justified = l.had(keys.Name(basin, name), w, absent)
	case s2.HasCode(err, s2.CodeBasinNotFound):
		justified = l.had(keys.Basin(basin), w, absent)
	case s2.HasCode(err, s2.CodeBasinDeletionPending):
		justified = l.had(keys.Basin(basin), w, isMarked)
	case s2.HasCode(err, s2.CodeAuthn):
		justified = x.user.tokenID != "" && l.had(keys.Token(x.user.tokenID), w, absent)
	case isTransient(err):
		justified = x.mayFail(name, err)
	}
	if !justified {
		l.sayf("%s: nothing justifies the answer: %v", x.what, err)
	}
}

// mayFail reports whether the run has a cause for a transient error. Without faults a star may send
// a client elsewhere, but it knows what became of each request.
func (x *exchange) mayFail(name string, err error) bool {
	r := x.user.r
	restarting := r.shape.weather == restarts
	reading := strings.HasPrefix(x.what, http.MethodGet)
	_, answered := errors.AsType[*s2.Error](err)
	switch {
	case r.shape.weather == stormy, x.cutShort && s2.Undecided(err):
		return true
	case s2.HasCode(err, s2.CodeHotServer), reading && !answered: // Lines have no other way to end with an error.
		return restarting || r.disturbed[name]
	case s2.HasCode(err, s2.CodeUnavailable): // A forwarded read ends so when its leader closes.
		return restarting && reading
	}
	return restarting && (!answered || s2.HasCode(err, s2.CodeServerDraining))
}

// record keeps an answer for the reference model. It must be of a stream that had the name.
// Where streams are created on use, a refusal may be of none: the model's stream 0, which is always empty.
func (x *exchange) record(l *ledger, w window, name string, a answer) {
	named := x.window
	named.ret = w.ret
	fits := func(v version) bool { return (v.exists || l.onUse && x.err != nil) && v.streamID() == x.stream }
	if !l.had(keys.Name(basin, name), named, fits) {
		l.sayf("%s: %s is of stream %d, which did not have the name", x.what, a.what, x.stream)
	}
	a.window = w
	l.stream(x.stream).answers = append(l.stream(x.stream).answers, a)
}
