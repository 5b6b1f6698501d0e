package reload

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
)

const (
	renewBefore = 10 * time.Minute // their expiry, or after half of their life if that is later
	lastMinute  = time.Minute      // in which a renewal is always due: it exceeds the allowed clock skew
	loadWithin  = time.Minute
	// Loads in a row that do not help are ever further apart.
	firstPause, longestPause = time.Second, 15 * time.Second
	// A store refuses single requests for other reasons than the credentials.
	refusalsInARow = 3
	refusedAfter   = 3 * time.Second
)

// Access is what a cloud's settings give for reaching a store.
type Access struct {
	Keys        aws.Credentials // for S3
	Signer      *Signer         // for any other store
	Authorities *x509.CertPool  // nil: the system's
}

// Signer authorizes requests with a token or a key.
type Signer struct {
	Store, Source string    // for messages
	OfMachine     bool      // it is the account of the machine or container
	Expires       time.Time // zero: never
	// Sign changes a request. If the store can check it, the signature ends at notAfter, unless that is zero.
	Sign func(r *http.Request, notAfter time.Time) error
}

// terms describes either kind of credentials.
func (a Access) terms() Signer {
	if a.Signer != nil {
		return *a.Signer
	}
	s := Signer{Store: "S3", Source: a.Keys.Source, OfMachine: a.Keys.Source == ec2rolecreds.ProviderName || a.Keys.Source == endpointcreds.ProviderName}
	if a.Keys.CanExpire {
		s.Expires = a.Keys.Expires
	}
	return s
}

func (s Signer) expired() bool { return !s.Expires.IsZero() && !s.Expires.After(time.Now().Round(0)) }

// Credentials provides a store's credentials, and loads them again before they expire, when the store
// refuses them, and after Request.
//
// Invariant: no request waits for a load, or fails with one, while the credentials are valid.
//
// One load runs at a time, in the background. A nil *Credentials observes nothing and has no problem.
type Credentials struct {
	load func(context.Context) (Access, error)

	mu       sync.Mutex
	access   Access
	changed  time.Time // its secret
	renewAt  time.Time
	requests int64         // see Requests
	loading  chan struct{} // closed when the load ends; nil: none runs
	loaded   time.Time     // when the last one ended
	failure  error         // of that one
	pause    time.Duration // before the next

	refusals     int // in a row
	firstRefusal time.Time
	refusal      string // the last
	refusedAgain bool   // since the last load began
}

// NewCredentials begins with the result of a first load.
func NewCredentials(first Access, load func(context.Context) (Access, error)) *Credentials {
	c := &Credentials{load: load, requests: Requests()}
	c.take(first, nil)
	return c
}

// Retrieve implements aws.CredentialsProvider.
func (c *Credentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	access, err := c.valid(ctx)
	return access.Keys, err
}

// Sign authorizes a request with the current Signer.
func (c *Credentials) Sign(r *http.Request, notAfter time.Time) error {
	access, err := c.valid(r.Context())
	if err != nil {
		return err
	}
	return access.Signer.Sign(r, notAfter)
}

// valid waits for a load only if the credentials have expired.
func (c *Credentials) valid(ctx context.Context) (Access, error) {
	access, loading, failure := c.current()
	terms := access.terms()
	// While EC2's metadata service is down, AWS accepts expired credentials of an instance.
	if !terms.expired() || terms.Source == ec2rolecreds.ProviderName && failure != nil {
		return access, nil
	}
	if loading != nil {
		select {
		case <-loading:
		case <-ctx.Done():
			return Access{}, fmt.Errorf("wait for new credentials for %s: %w", terms.Store, ctx.Err())
		}
		access, _, failure = c.current()
	}
	if failure != nil {
		return Access{}, fmt.Errorf("the credentials for %s have expired, and cannot be renewed: %w", terms.Store, failure)
	}
	return access, nil
}

// current begins a load if one is due.
func (c *Credentials) current() (_ Access, loading <-chan struct{}, failure error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	expiring := !c.access.terms().Expires.IsZero() && time.Now().After(c.renewAt)
	wanted := expiring || c.refusedAgain || c.failure != nil
	if c.loading == nil && (c.requests != Requests() || wanted && time.Since(c.loaded) >= c.pause) {
		c.loading, c.requests, c.refusedAgain = make(chan struct{}), Requests(), false
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), loadWithin)
			defer cancel()
			c.take(c.load(ctx))
		}()
	}
	return c.access, c.loading, c.failure
}

// take ends a load.
func (c *Credentials) take(a Access, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loading != nil {
		close(c.loading)
	}
	if err == nil && !c.loaded.IsZero() {
		err = checkReplacement(c.access.terms(), a.terms())
	}
	c.loading, c.loaded, c.failure = nil, time.Now(), err
	c.pause = min(max(2*c.pause, firstPause), longestPause)
	if err != nil {
		return
	}
	if a.Signer != nil || a.Keys.SecretAccessKey != c.access.Keys.SecretAccessKey {
		c.changed = c.loaded
	}
	expires := a.terms().Expires
	if c.refusals == 0 && (expires.IsZero() || time.Until(expires) > lastMinute) {
		c.pause = firstPause
	}
	c.access = a
	c.renewAt = expires.Add(-max(lastMinute, min(renewBefore, time.Until(expires)/2)))
}

// checkReplacement says why loaded credentials must not replace those in use. Libraries fall back on the
// role of the machine or container while a file is empty or missing.
func checkReplacement(inUse, loaded Signer) error {
	switch {
	case loaded.OfMachine && loaded.Source != inUse.Source:
		return errors.New("the files name no credentials any more, and a change to the machine's role needs a restart")
	case loaded.expired() && !inUse.expired():
		return fmt.Errorf("the new ones expired at %s", loaded.Expires.UTC().Format(time.RFC3339))
	}
	return nil
}

// TLS returns new settings for one connection to the store.
func (c *Credentials) TLS() *tls.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &tls.Config{RootCAs: c.access.Authorities}
}

// Observe takes note of the result of a request to the store.
func (c *Credentials) Observe(answer *http.Response, err error) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
		c.refusedAgain = c.refusedAgain || errors.As(err, new(*tls.CertificateVerificationError))
	case answer.StatusCode == http.StatusForbidden, answer.StatusCode == http.StatusUnauthorized,
		answer.StatusCode == http.StatusBadRequest && c.access.Keys.SessionToken != "": // An expired token gets this.
		if c.refusals == 0 {
			c.firstRefusal = time.Now()
		}
		c.refusals++
		c.refusal, c.refusedAgain = answer.Status, c.refusals >= refusalsInARow
	case answer.StatusCode < http.StatusInternalServerError && c.refusals > 0:
		if c.changed.After(c.firstRefusal) { // The load has helped.
			c.pause, c.refusedAgain = firstPause, false
		}
		c.refusals = 0
	}
}

// Refused returns a Problem if the store has refused every request for some seconds.
func (c *Credentials) Refused() error {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusals < refusalsInARow || time.Since(c.firstRefusal) < refusedAfter {
		return nil
	}
	return Problem(fmt.Sprintf("the store refuses the credentials for %s (%s): correct them or their policy. "+
		"Files and roles are read again within seconds, and variables need a restart", c.access.terms().Store, c.refusal))
}

// Watch keeps the credentials current while no request comes, until ctx ends. It logs when a Problem
// begins and ends, and calls report every second with that or with nil.
func (c *Credentials) Watch(ctx context.Context, log *slog.Logger, report func(error)) {
	for tick, logged := time.Tick(time.Second), ""; ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		access, _, failure := c.current()
		keys := access.terms()
		problem, state := c.Refused(), ""
		if failure != nil {
			problem, state = renewalProblem(keys, failure), "cannot be renewed"
		} else if problem != nil {
			state = "are refused"
		}
		if state != logged && problem != nil {
			log.Error("the credentials for "+keys.Store+" "+state, "source", keys.Source, "err", problem)
		} else if state != logged {
			log.Info("the credentials for "+keys.Store+" work again", "source", keys.Source)
		}
		logged = state
		report(problem)
	}
}

func renewalProblem(keys Signer, failure error) Problem {
	left := "stay in use"
	if !keys.Expires.IsZero() {
		left = "are valid until " + keys.Expires.UTC().Format(time.RFC3339)
	}
	return Problem(fmt.Sprintf("the credentials for %s cannot be renewed, and the previous ones %s: repair their source: %v", keys.Store, left, failure))
}
