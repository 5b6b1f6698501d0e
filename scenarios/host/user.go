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
	"slices"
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
	r       *run
	name    string
	rng     *rand.Rand
	over    *http.Transport
	staysAt *node // gets all its requests; or nil
	ofS2    bool  // it says that it is one of S2's libraries
	credential
}

// credential is a token, with its id if it was issued.
type credential struct {
	token, tokenID string
	limits         *s2.TokenInfo // nil: it allows everything
	tenant         *flood        // nil: no limit may refuse it
}

// as returns a user with another token and the same connections, who may work beside this one.
func (u *user) as(c credential) *user {
	return &user{r: u.r, name: u.name, rng: newRand(u.rng.Uint64(), 0), over: u.over, staysAt: u.staysAt, ofS2: u.ofS2, credential: c}
}

func (r *run) newUser(number int) *user {
	u := &user{r: r, name: fmt.Sprint("client ", number), rng: rand.New(rand.NewPCG(r.seed, uint64(100+number))), credential: r.admin}
	u.over, u.ofS2 = r.toStars(u.oneIn(2)), (r.seed+uint64(number))%3 == 0
	return u
}

func (u *user) oneIn(n int) bool { return u.rng.IntN(n) == 0 }

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

func (u *user) anyStar() *node {
	return cmp.Or(u.staysAt, pick(u.rng, *cmp.Or(u.r.balanced.Load(), &u.r.stars)...))
}

func (u *user) pause(most time.Duration) { time.Sleep(time.Duration(u.rng.Int64N(int64(most)))) }

// work does one thing after another until a context ends.
func (u *user) work(until context.Context, pause time.Duration, do func()) {
	for until.Err() == nil && u.r.net.has(u.name) {
		do()
		u.pauseForAim(2 * pause)
	}
	u.over.CloseIdleConnections()
}

// request is what a user sends.
type request struct {
	method, path string        // below /v1
	basin        string        // "": that of the run's streams
	header       []string      // names and values; an empty value removes the header
	text         string        // the body, if it is known
	patience     time.Duration // beyond the usual
	body         io.Reader
	length       int64 // of the body, if net/http cannot tell; or 0
	to           *node // nil: any star
}

func (u *user) streamPath(name string) string { return "/streams/" + url.PathEscape(u.nameOf(name)) }

// exchange is a request and its answer.
type exchange struct {
	window
	meaning
	edit    *edit
	status  int // 0: there is no answer
	user    *user
	to      *node
	began   time.Time
	left    *injection // by which its client leaves early; or nil
	givesUp time.Time  // when its client cancels it
	led     leadership // of its stream, when it began
	what    string
	err     error // the refusal, or why there is no answer
	header  http.Header
	body    io.Reader // if err is nil
	text    []byte    // the body, once call has read it
	stream  uint64    // by the answer's header; or 0
	close   func()
	noted   bool // the history has its answer
	hasKey  bool // the request has an encryption key
	// slowLines says that the body is lines with pauses, and cutShort that a stop may have cut them off.
	slowLines, cutShort bool
}

// patience is how long a user waits for an answer.
const patience = 12 * time.Second

// send sends a request. The caller closes the exchange.
func (u *user) send(q request) *exchange {
	to, within := q.to, patience+q.patience
	if to == nil {
		to = u.anyStar()
	}
	left := u.r.net.at(nil, toStar, q.path).draw(clientLeft)
	if left != nil {
		within = time.Duration(1+u.rng.IntN(60)) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), within)
	x := &exchange{user: u, to: to, began: time.Now(), left: left, givesUp: time.Now().Add(within), meaning: u.meaningOf(q), what: fmt.Sprintf("%s %s at star %s", q.method, q.path, to.name), close: cancel}
	if body, ok := q.body.(io.Closer); ok { // net/http does not give up a request while it waits for its body.
		context.AfterFunc(ctx, func() { _ = body.Close() })
	}
	sent, err := http.NewRequestWithContext(ctx, q.method, "http://"+to.name+"/v1"+q.path, q.body)
	if err != nil {
		panic(err)
	}
	sent.ContentLength = max(sent.ContentLength, q.length)
	u.setHeaders(sent, q)
	x.hasKey = sent.Header.Get(s2.EncryptionKeyHeader) != ""
	u.r.s.locked(func() {
		x.window, x.led = u.r.told.begin(), u.r.told.leadershipOf(x.target)
		x.edit = u.r.told.noteEdit(x, q, sent.Header)
		u.r.net.writeTrace(fmt.Sprintf("%s sends %s %.100s", u.name, x.what, q.text))
	})
	got, err := u.over.RoundTrip(sent)
	if err != nil {
		x.err = err
		u.r.s.locked(x.noteStatus)
		return x
	}
	x.close = func() {
		cancel()
		_ = got.Body.Close()
		u.r.s.locked(func() {
			x.edit.noteAnswer(x.began, x.status)
			x.noteStatus()
		})
	}
	x.receive(got)
	if x.err == nil {
		u.r.s.locked(func() { u.r.told.noteDrawn(x.meaning, sent) })
	}
	if x.denied && x.status != http.StatusForbidden && x.status != http.StatusUnauthorized && !x.isUnavailable() {
		u.r.s.blame(fmt.Sprintf("%s, basin %s: the token %s forbids %s, and the status is %d", x.what, x.basin, encodeJSON(u.limits), q.text, x.status))
	}
	return x
}

// domain is that below which a host name is a basin's.
const domain = "nova.test"

func (u *user) setHeaders(sent *http.Request, q request) {
	switch in := cmp.Or(q.basin, basin); {
	case u.oneIn(8):
		sent.Host = in + "." + domain
	default:
		sent.Header.Set("S2-Basin", in)
	}
	if u.ofS2 {
		sent.Header.Set("User-Agent", "s2-sdk-test")
	}
	if u.token != "" {
		sent.Header.Set("Authorization", "Bearer "+u.token)
	}
	if strings.Contains(q.path, "/records") {
		if u.sendsKey(q) {
			sent.Header.Set(s2.EncryptionKeyHeader, usersKey.Base64())
		}
		if u.oneIn(3) {
			sent.Header.Set(s2.StreamConfigHeader, u.drawSettings(false).json())
		}
	}
	for pair := range slices.Chunk(q.header, 2) {
		if sent.Header.Set(pair[0], pair[1]); pair[1] == "" {
			sent.Header.Del(pair[0])
		}
	}
}

func (x *exchange) receive(got *http.Response) {
	x.status, x.header, x.body = got.StatusCode, got.Header, got.Body
	x.stream, _ = strconv.ParseUint(got.Header.Get("Nova-Stream-Id"), 10, 64) // Not every answer has one.
	if encoding := got.Header.Get("Content-Encoding"); encoding != "" {
		x.body, x.err = decompress(x.body, encoding)
	}
	if x.err == nil && x.status >= http.StatusMultipleChoices {
		text, err := io.ReadAll(x.body)
		x.body, x.err = bytes.NewReader(text), err
		if err == nil {
			x.err = s2.DecodeError(x.status, text)
		}
	}
}

// call sends a request with a body of JSON, and decodes the answer into result unless that is nil.
func call[T any](u *user, q request, body string, result *T) *exchange {
	if body != "" {
		q.body, q.text = strings.NewReader(body), body
	}
	x := u.send(q)
	defer x.close()
	if x.err == nil && result != nil {
		var text []byte
		if text, x.err = io.ReadAll(x.body); x.err == nil {
			x.text, x.err = text, malformed(json.Unmarshal(text, result))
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

// judgeError judges an error that the model of a stream does not explain.
func (x *exchange) judgeError(l *ledger, w window, err error) {
	basin, name, justified := x.basin, x.name, false
	switch {
	case s2.HasCode(err, s2.CodeStreamNotFound):
		justified = l.had(keys.Name(basin, name), w, absent) && !x.mustCreate(l, w)
	case s2.HasCode(err, s2.CodeBasinNotFound):
		justified = l.had(keys.Basin(basin), w, absent)
	case s2.HasCode(err, s2.CodeBasinDeletionPending):
		justified = l.had(keys.Basin(basin), w, isMarked)
	case s2.HasCode(err, s2.CodeAuthn):
		justified = x.user.tokenID != "" && l.wasAbsentOrDead(keys.Token(x.user.tokenID), w)
	case s2.HasCode(err, s2.CodePermissionDenied):
		justified = x.denied
	case s2.HasCode(err, s2.CodeBadHeader):
		justified = x.route == appendRoute && x.mistakesCipher(l, w)
	case x.user.tenant != nil && x.user.tenant.explains(err):
		justified = true
	case isTransient(err):
		justified = x.mayFail(err)
	}
	if !justified {
		x.fail("nothing justifies the answer: " + err.Error())
	}
}

// mustCreate reports whether the request is the first use of a name, in a basin that creates streams for such.
func (x *exchange) mustCreate(l *ledger, w window) bool {
	return x.edit.needs != "" &&
		!slices.ContainsFunc(l.during(keys.Basin(x.basin), w), func(v version) bool { return v.basinSettings()[x.edit.needs] != "true" }) &&
		!x.excused(notCreated, func(i *injection) bool {
			deleted := i.fault == streamDeleted && i.touched == keys.Name(x.basin, x.name)
			return (deleted && x.overlaps(l, i)) || i.fault == metastoreLost
		})
}

// overlaps reports whether a stream was deleted during the request, or during the first use that created it. A
// request waits for such a one, and gets its stream.
func (x *exchange) overlaps(l *ledger, deletion *injection) bool {
	return !deletion.from.Before(x.began) || slices.ContainsFunc(l.edits[deletion.touched], func(e *edit) bool {
		names := l.during(deletion.touched, l.end(e.window))
		running := !e.decided || !e.answered.to.Before(x.began)
		return e.needs != "" && running && slices.ContainsFunc(names[:len(names)-1], absent)
	})
}

// record keeps an answer for the reference model. It must be of a stream that had the name.
// Where streams are created on use, a refusal may be of none: the model's stream 0, which is always empty.
func (x *exchange) record(l *ledger, w window, a answer) {
	x.noteAnswer(fmt.Sprintf("stream %d: %s", x.stream, cmp.Or(a.shows, a.what)))
	named := x.window
	named.ret = w.ret
	fits := func(v version) bool { return v.exists && v.streamID() == x.stream }
	ofNone := x.stream == 0 && x.err != nil && x.wouldCreate(l, named, func(settings) bool { return true })
	if !ofNone && !l.had(keys.Name(x.basin, x.name), named, fits) {
		x.fail(fmt.Sprintf("%s is of stream %d, which did not have the name", a.what, x.stream))
	}
	a.window, a.came = w, time.Now()
	a.what += fmt.Sprintf(" at star %s, sent at %s", x.to.name, x.began.Format(clock))
	l.stream(x.stream).answers = append(l.stream(x.stream).answers, a)
}
