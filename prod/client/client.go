package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"nova/internal/human"
	"nova/prod/client/foreign"
	"nova/prod/s2"
)

// Client calls the servers of a cluster. Many goroutines may use it at the same time.
type Client struct {
	stars    []string
	over     http.RoundTripper
	token    string
	key      *s2.EncryptionKey
	cluster  string // the id that servers must have; "": any
	recovery string // see s2.RecoveryHeader
	patience time.Duration
	warn     func(string) // nil: warnings are dropped
	undo     func(before time.Time, window time.Duration)
	held     func(error)                             // nil: back-pressure is waited out only within the patience
	waiting  func(cause error, waited time.Duration) // see OnWait; or nil

	turn    atomic.Int64 // the index of the star that is asked
	reached atomic.Bool  // one of them has answered
	route   route
}

// Option is a choice for a new client.
type Option func(*Client)

// Token sends a token with each request.
func Token(token string) Option { return func(c *Client) { c.token = token } }

// OnWarning calls warn with each warning in a server's answers, such as that the last record has another key,
// and if a read cannot check its position after a restore. Calls may be concurrent, and repeat a warning.
func OnWarning(warn func(text string)) Option { return func(c *Client) { c.warn = warn } }

// UndoHeader is Nova's own. A request that has it gets it back with two numbers of milliseconds: the
// last time before the request took effect, by the server's clock, and the undo window.
const UndoHeader = "Nova-Undo"

// OnUndo calls undo for each successful request to a Nova that can undo it: with the last time before
// the request took effect, and for how long that time can be recovered. Calls may be concurrent.
func OnUndo(undo func(before time.Time, window time.Duration)) Option {
	return func(c *Client) { c.undo = undo }
}

// Over sends requests over a transport. Sessions of appends need one that sends and receives at
// the same time.
func Over(t http.RoundTripper) Option { return func(c *Client) { c.over = t } }

// Authorities makes the client trust these certificate authorities, instead of the system's. Like
// Over it replaces the transport.
func Authorities(pool *x509.CertPool) Option {
	t := newTransport()
	t.TLSClientConfig = &tls.Config{RootCAs: pool}
	return Over(t)
}

// Patience is how long a request is tried again while no server can do it. It outlasts the lease of
// a server that has died. To outlast back-pressure, give twice the interval at which etcd compacts its history.
func Patience(d time.Duration) Option { return func(c *Client) { c.patience = d } }

// OnBackPressure makes requests wait for as long as a server answers rate_limited, whatever the
// patience. It calls held with each such answer. Calls may be concurrent.
func OnBackPressure(held func(answer error)) Option { return func(c *Client) { c.held = held } }

// OnWait makes the patience apply also before any server has answered, as for a program that starts with its server,
// and to servers that take requests and never answer.
// It calls waiting before each further attempt, with the last failure and the time since the first. Calls may be concurrent.
func OnWait(waiting func(cause error, waited time.Duration)) Option {
	return func(c *Client) { c.waiting = waiting }
}

// New makes a client for the servers at the given addresses, separated by commas. The scheme http:// may
// be left out.
func New(addresses string, options ...Option) (*Client, error) {
	c := &Client{over: newTransport(), patience: 20 * time.Second}
	for _, address := range human.Addresses(addresses) {
		star, err := human.StarURL(address, "http")
		if err != nil {
			return nil, err
		}
		c.stars = append(c.stars, star)
	}
	if len(c.stars) == 0 {
		return nil, errors.New("no server's address is given: give one like http://127.0.0.1:7070")
	}
	c.route.redirects = make([]atomic.Pointer[int], len(c.stars))
	for _, o := range options {
		o(c)
	}
	return c, nil
}

// newTransport gives each session a connection of its own, by HTTP/1.1. In HTTP/2 all share one,
// and a session that has to wait keeps up the others.
func newTransport() *http.Transport {
	var p http.Protocols
	p.SetHTTP1(true)
	return &http.Transport{
		Protocols: &p, DisableCompression: true, Proxy: http.ProxyFromEnvironment,
		IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: prefixWidth,
		DialContext: (&net.Dialer{Timeout: 2 * time.Second}).DialContext,
	}
}

// request is what goes to a star.
type request struct {
	method, path string // below /v1
	basin        string
	query        url.Values
	fields       []string  // of the header: names and values in turn
	body         []byte    // it is sent anew with each attempt
	upload       io.Reader // instead of body, for a single attempt
	repeatable   bool      // doing it twice is like doing it once
	conditional  bool      // it expects a sequence number, so a star refuses to do it twice
	noKey        bool      // see Stream.WithoutKey
	want         success
	onHeader     func(http.Header) // is told of each answer, also of a refusal; or nil
	only         *int64            // the index of the star that must answer; nil: the one whose turn it is
	// isGone reads back whether a DELETE has taken effect. A request whose success has no body needs it.
	isGone func(context.Context) bool

	// send sets these for each attempt.
	server int64 // the index of the star
	resent bool  // a star may have done it before a redirect: see Client.follow
}

// send sends a request to one star, once. The caller closes the answer's body.
func (c *Client) send(ctx context.Context, r *request) (*http.Response, error) {
	r.server, r.resent = c.turn.Load(), false
	if r.only != nil {
		r.server = *r.only
	}
	star := c.stars[r.server]
	upload := r.upload
	if upload == nil {
		upload = bytes.NewReader(r.body)
	}
	address := star + "/v1" + r.path
	if len(r.query) > 0 {
		address += "?" + r.query.Encode()
	}
	connected := false
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = true }}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), r.method, address, upload)
	if err != nil {
		return nil, s2.Errorf(s2.CodeBadPath, "make a request to %s: %v", star, err)
	}
	// Go's HTTP/1 server drops nothing of a request that ends its connection: see Writer.session.
	req.Close = r.upload != nil && !c.route.http2.Load()
	if c.recovery != "" {
		req.Header.Set(s2.RecoveryHeader, c.recovery)
	}
	for i := 0; i < len(r.fields); i += 2 {
		req.Header.Set(r.fields[i], r.fields[i+1])
	}
	c.addKey(req.Header, r)
	if r.basin != "" {
		req.Header.Set("S2-Basin", r.basin)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if c.undo != nil {
		req.Header.Set(UndoHeader, "?")
	}
	if c.cluster != "" && req.Header.Get(ClusterHeader) != "?" {
		req.Header.Set(ClusterHeader, c.cluster)
	}
	answer, err := (&http.Client{Transport: c.over, CheckRedirect: c.follow(r)}).Do(req)
	switch {
	case ctx.Err() != nil && err != nil:
		return nil, fmt.Errorf("%s %s at %s: %w", r.method, r.path, star, context.Cause(ctx))
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return nil, &unreached{s2.Errorf(s2.CodeHotServer, "the certificate of %s is not trusted: %v", star, err), err}
	case err != nil && !connected:
		return nil, &unreached{s2.Errorf(s2.CodeHotServer, "the server at %s cannot be reached (does it run?): %v", star, err), err}
	case err != nil:
		return nil, fmt.Errorf("%s %s at %s: %w", r.method, r.path, star, err)
	}
	c.reached.Store(true)
	if r.onHeader != nil {
		r.onHeader(answer.Header)
	}
	c.route.learn(answer)
	if r.want.matchesHeader(answer) {
		if r.want == frames { // Other types of content prove no star.
			c.route.confirm(r.server, answer)
		}
		if c.warn != nil {
			for _, text := range answer.Header.Values(s2.WarningHeader) {
				c.warn(text)
			}
		}
		if c.undo != nil {
			if clock, ok := clockIn(answer.Header); ok {
				c.undo(clock.Before, clock.UndoWindow)
			}
		}
		return answer, nil
	}
	defer answer.Body.Close()
	var text []byte
	if answer.StatusCode >= 300 || foreign.IsPage(answer) { // Another body may never end.
		if text, err = io.ReadAll(io.LimitReader(answer.Body, 64<<10)); err != nil {
			return nil, fmt.Errorf("%s %s at %s: the answer broke off: %w", r.method, r.path, star, err)
		}
	}
	return nil, c.failure(r, answer, text)
}

// unreached is the error of a star that took no connection.
type unreached struct {
	error
	cause error
}

func (u *unreached) Unwrap() error { return u.error }

// Error leaves out the code and the status, which only tell programs that nothing was done: no server has sent them.
func (u *unreached) Error() string {
	if coded, ok := errors.AsType[*s2.Error](u.error); ok {
		return human.EscapeLine(coded.Message)
	}
	return u.error.Error()
}

// As also finds a certificate's error.
func (u *unreached) As(target any) bool {
	certificate, ok := target.(**tls.CertificateVerificationError)
	return ok && errors.As(u.cause, certificate)
}

// retryable reports whether another attempt may do better.
func retryable(err error) bool {
	var (
		seqNum *s2.SeqNumMismatch
		token  *s2.FencingTokenMismatch
		out    *s2.OutOfRange
		coded  *s2.Error
	)
	if errors.As(err, &seqNum) || errors.As(err, &token) || errors.As(err, &out) || errors.Is(err, ErrDiverged) {
		return false
	}
	return !errors.As(err, &coded) || coded.Retryable() || errors.As(err, new(outage))
}

const (
	// answerWithin is how long a star may take for an answer. A star whose process stands still
	// takes requests, and never answers.
	answerWithin = 25 * time.Second
	// ackWithin is the same for an append, which may wait for a store to be back.
	ackWithin = time.Minute
)

// errSilent is the error of a star that has not answered for so long.
type errSilent time.Duration

func (e errSilent) Error() string {
	return fmt.Sprintf("the server has not answered for %v", time.Duration(e))
}

// attempt sends a request once, and reads the whole answer.
func (c *Client) attempt(ctx context.Context, r *request) (answer *http.Response, body []byte, err error) {
	within := answerWithin
	if r.method == http.MethodPost && strings.HasSuffix(r.path, "/records") {
		within = ackWithin
	}
	bounded, cancel := context.WithTimeoutCause(ctx, within, errSilent(within))
	defer cancel()
	if answer, err = c.send(bounded, r); err == nil {
		body, err = readBody(answer)
		_ = answer.Body.Close()
	}
	if err == nil && !r.hasSucceeded(bounded, answer, body) {
		err = c.notAStar(answer, body)
	} else if err == nil {
		c.route.confirm(r.server, answer)
	}
	if err != nil && r.resent {
		err = afterRedirect{err}
	}
	c.leaveAfter(ctx, r, err)
	return answer, body, err
}

// readBody reads an answer into one allocation, if its length is known and no more than that of a batch.
func readBody(answer *http.Response) ([]byte, error) {
	expected := min(max(answer.ContentLength, 0), 2*s2.MaxBatchSize)
	body := bytes.NewBuffer(make([]byte, 0, expected+bytes.MinRead))
	_, err := body.ReadFrom(answer.Body)
	return body.Bytes(), err
}

// leaveAfter sends later requests to the next star, if that may do better than the one at which r has failed.
func (c *Client) leaveAfter(ctx context.Context, r *request, err error) {
	if err != nil && retryable(err) && ctx.Err() == nil && r.only == nil {
		c.leave(r.server)
	}
}

// leave does nothing if another request has left the star already. A slow failure would otherwise lead back to it.
func (c *Client) leave(server int64) {
	c.turn.CompareAndSwap(server, (server+1)%int64(len(c.stars)))
}

// attempts counts how often something was tried in vain.
type attempts struct {
	c     *Client
	first time.Time // zero: nothing has failed
	count int
	// unreached counts the attempts that got no connection. Any other shows that a star exists.
	unreached int
}

// again waits before the next attempt. It returns err if there is to be none.
func (a *attempts) again(ctx context.Context, err error) error {
	a.count++
	// A star that is waited for has not failed. With OnWait the patience bounds that too, once each has had a try.
	awaited := errors.As(err, new(errSilent)) && (a.c.waiting == nil || a.count < len(a.c.stars))
	if a.first.IsZero() || awaited {
		a.first = time.Now()
	}
	held := a.c.held != nil && s2.HasCode(err, s2.CodeRateLimited)
	if held {
		a.first = time.Now()
		a.c.held(err)
	}
	if errors.As(err, new(*unreached)) {
		a.unreached++
	}
	nobody := a.unreached == a.count && !a.c.reached.Load() && a.count >= len(a.c.stars)
	if a.c.waiting != nil && !errors.As(err, new(*tls.CertificateVerificationError)) {
		nobody = false
	}
	if !retryable(err) || nobody || !held && time.Since(a.first) > a.c.patience || ctx.Err() != nil {
		return err
	}
	if a.c.waiting != nil {
		a.c.waiting(err, time.Since(a.first))
	}
	pause := min(10*time.Millisecond<<min(a.count, 6), 500*time.Millisecond)
	if coded := (*s2.Error)(nil); errors.As(err, &coded) && coded.Code == s2.CodeRateLimited {
		pause = time.Second + rand.N(time.Second/2) // A star's Retry-After, which a session's frames cannot carry.
	}
	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		return err
	}
}

// undecidedChange is ErrUndecided for a request that has no records.
type undecidedChange struct{}

func (undecidedChange) Error() string { return "it is not known whether the request took effect" }
func (undecidedChange) Unwrap() error { return ErrUndecided }

func (r *request) undecided() error {
	if strings.HasSuffix(r.path, "/records") {
		return ErrUndecided
	}
	return undecidedChange{}
}

// do sends a request until a star has done it, or there is no hope.
func (c *Client) do(ctx context.Context, r *request) (answer *http.Response, body []byte, err error) {
	undecided := false // an attempt may have written
	for a := (attempts{c: c}); ; {
		if answer, body, err = c.attempt(ctx, r); err == nil {
			return answer, body, nil
		}
		if isUndecided(err) && !r.repeatable {
			return nil, nil, fmt.Errorf("%w: %w", r.undecided(), err)
		}
		undecided = undecided || (r.method != http.MethodGet && isUndecided(err))
		if err = a.again(ctx, err); err != nil {
			if undecided && retryable(err) && !s2.Undecided(err) {
				err = fmt.Errorf("%w: the last attempt: %w", r.undecided(), err)
			}
			return nil, nil, err
		}
	}
}
