package access

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"nova/core/format"
	"nova/internal/sizes"
	"nova/prod/s2"
)

const (
	// The ages below count from when a read was sent, so a slow answer extends nothing.
	pollAfter = 750 * time.Millisecond // the revocation row is read again, in the background
	freshFor  = 2 * time.Second        // a token is accepted without a read
	trustFor  = 4 * time.Second        // open requests end; also the timeout of a read

	maxBytes    = 44 << 20 // of valid tokens
	entryBytes  = 400      // of a token, without the names in its scope and its issuers
	issuerBytes = 64       // of each issuer, without its id
	maxInvalid  = 10_000   // tokens that are remembered as invalid

	// readsPerSecond bounds first reads, and separately the reads of cached tokens after a
	// revocation: wrong tokens cannot lock out those in use.
	readsPerSecond = 5000
)

// Source reads the metastore, linearizably.
type Source interface {
	// ReadToken returns the token with an id. Its hash is empty if there is none, or if that has died with an issuer.
	ReadToken(ctx context.Context, id string) (hash string, rights Rights, err error)
	// ReadRevocation returns a number above zero that changes with every revocation.
	ReadRevocation(ctx context.Context) (int64, error)
}

// Cache checks issued tokens. A token's row never changes, so one read that shows no new revocation
// confirms all cached tokens, and their issuers.
type Cache struct {
	source              Source
	firstReads, rereads *rate.Limiter
	flights             singleflight.Group

	mu      sync.Mutex
	valid   map[string]*entry // by hash
	invalid map[string]bool   // by hash; such a token never becomes valid
	bytes   int               // of valid
	latest  confirmation
	polled  time.Time // when the last poll began
}

// confirmation says that something was true at a time, and stays so until the next revocation.
type confirmation struct {
	revocation int64 // 0: not known
	at         time.Time
}

type entry struct {
	rights Rights
	confirmation
}

func (e *entry) size() int {
	g := e.rights.Grants[0]
	size := entryBytes + len(g.Basins.Name) + len(g.Streams.Name) + len(g.Tokens.Name) + len(e.rights.Name)
	for _, issuer := range e.rights.Issuers {
		size += issuerBytes + len(issuer.ID)
	}
	return size
}

// NewCache returns an empty cache. It reads nothing while it is not used.
func NewCache(source Source) *Cache {
	return &Cache{
		source: source, valid: map[string]*entry{}, invalid: map[string]bool{},
		firstReads: rate.NewLimiter(readsPerSecond, readsPerSecond), rereads: rate.NewLimiter(readsPerSecond, readsPerSecond),
	}
}

// Rights returns what an issued token allows.
func (c *Cache) Rights(ctx context.Context, token string) (Rights, error) {
	hash := Hash(token)
	e, err := c.cached(hash)
	if err == nil && time.Since(e.at) >= freshFor {
		e, err = c.load(ctx, token, !e.at.IsZero())
	}
	if err != nil {
		return Rights{}, err
	}
	if end := e.rights.ExpiresAt; !end.IsZero() && !time.Now().Before(end) {
		return Rights{}, s2.Errorf(s2.CodeAuthn, "the token expired at %s: ask for a new one", utc(end))
	}
	e.rights.TrustedUntil = e.at.Add(trustFor)
	return e.rights, nil
}

// cached returns a token's entry, or the zero value.
func (c *Cache) cached(hash string) (entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.invalid[hash] {
		return entry{}, ErrUnknown
	}
	if time.Since(c.polled) >= pollAfter {
		c.polled = time.Now()
		go c.poll(c.polled)
	}
	e := c.valid[hash]
	if e == nil {
		return entry{}, nil
	}
	if slices.ContainsFunc(e.rights.Issuers, func(issuer format.Issuer) bool { return c.invalid[issuer.Hash] }) {
		return entry{}, ErrUnknown
	}
	if e.revocation == c.latest.revocation && c.latest.at.After(e.at) {
		e.at = c.latest.at
	}
	return *e, nil
}

func (c *Cache) poll(began time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), trustFor)
	defer cancel()
	revocation, err := c.source.ReadRevocation(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && began.After(c.latest.at) { // After a failure entries age, and their own reads report it.
		c.latest = confirmation{revocation, began}
	}
}

// load waits for a read of a token, which concurrent callers share.
func (c *Cache) load(ctx context.Context, token string, again bool) (entry, error) {
	limit := c.firstReads
	if again {
		limit = c.rereads
	}
	select {
	case r := <-c.flights.DoChan(token, func() (any, error) { return c.read(token, limit) }):
		e, _ := r.Val.(entry)
		if r.Err == nil && time.Since(e.at) >= trustFor { // The process may have been paused.
			return entry{}, unavailable(context.DeadlineExceeded)
		}
		return e, r.Err
	case <-ctx.Done():
		return entry{}, unavailable(ctx.Err())
	}
}

// unavailable has the code that tells clients that their request had no effect.
func unavailable(cause error) error {
	return s2.Errorf(s2.CodeHotServer, "this server cannot check the token in the metastore: try again: %v", cause)
}

func (c *Cache) read(token string, limit *rate.Limiter) (entry, error) {
	ctx, cancel := context.WithTimeout(context.Background(), trustFor)
	defer cancel()
	if limit.Wait(ctx) != nil {
		return entry{}, s2.Errorf(s2.CodeRateLimited, "too many tokens are waiting to be checked: try again")
	}
	c.mu.Lock()
	before := confirmation{c.latest.revocation, time.Now()} // A later poll may include this token's revocation.
	c.mu.Unlock()
	id, _ := IDOf(token)
	stored, rights, err := c.source.ReadToken(ctx, id)
	if err != nil {
		return entry{}, unavailable(err)
	}
	hash := Hash(token)
	if stored != hash {
		c.Reject(hash)
		return entry{}, ErrUnknown
	}
	rights.Hash = hash
	e := entry{rights, before}
	c.keep(hash, e)
	return e, nil
}

func (c *Cache) keep(hash string, e entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(hash)
	for victim := range c.valid { // Map order is random.
		if c.bytes+e.size() <= sizes.Limit(maxBytes, 3*entryBytes) {
			break
		}
		c.drop(victim)
	}
	c.valid[hash], c.bytes = &e, c.bytes+e.size()
}

func (c *Cache) drop(hash string) {
	if e := c.valid[hash]; e != nil {
		c.bytes -= e.size()
		delete(c.valid, hash)
	}
}

// Reject refuses the token with a hash from now on, and those that depend on it.
func (c *Cache) Reject(hash string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(hash)
	if len(c.invalid) >= maxInvalid {
		clear(c.invalid)
	}
	c.invalid[hash] = true
}
