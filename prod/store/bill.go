package store

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"

	"nova/core"
	"nova/core/keys"
	"nova/prod/driver"
)

// Purpose says what a request was for.
type Purpose int

// The purposes, in the order in which the status lists them.
const (
	ForSlots    Purpose = iota // writing them
	ForRewrites                // all that auditors ask about slots and settled objects, with their checks and the scrub
	ForBackups                 // with the change log
	ForReads                   // of clients
	ForPolling                 // the rest, which an idle process sends too
	Purposes
)

func (p Purpose) String() string {
	return [Purposes]string{"slots", "rewrites", "backups", "reads", "polling"}[p]
}

// Billed is a number or a rate of requests, in the two classes that providers price.
type Billed struct {
	Puts float64 `json:"puts"` // also COPY, POST and LIST
	Gets float64 `json:"gets"` // also HEAD
}

// Bill is the requests for each purpose.
type Bill [Purposes]Billed

// Plus returns the sum of the bill and a multiple of another.
func (b Bill) Plus(other Bill, times float64) Bill {
	for p := range b {
		b[p] = Billed{b[p].Puts + times*other[p].Puts, b[p].Gets + times*other[p].Gets}
	}
	return b
}

// billCounts sorts answered requests by their keys.
type billCounts struct {
	prefix string // of the cluster's keys

	mu    sync.Mutex
	byKey Bill
	// These have the keys of other purposes.
	reads, logObjects float64
}

// add counts a request that is not free. It reads an object, or writes one, or does something else at the price of that.
func (c *billCounts) add(r *http.Request, reads, writes bool) {
	query := r.URL.Query() // A listing names its keys there, and so does an upload to Google.
	_, key, _ := strings.Cut(r.URL.Path+"?"+query.Get("prefix")+query.Get("name"), c.prefix)
	has := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	purpose := ForPolling
	switch {
	case has(keys.SlotsPrefix) && writes:
		purpose = ForSlots
	case has(keys.SlotsPrefix), has("data/"):
		purpose = ForRewrites
	case has(keys.LogsPrefix), has(keys.PartsPrefix), has(keys.ManifestsPrefix):
		purpose = ForBackups
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if reads {
		c.byKey[purpose].Gets++
	} else {
		c.byKey[purpose].Puts++
	}
	if has(keys.LogsPrefix) && writes {
		c.logObjects++
	}
}

// Bill counts the requests that the endpoint has answered, by purpose.
func (e *Endpoint) Bill() Bill {
	if e == nil {
		return Bill{}
	}
	c := &e.counts.bill
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.byKey
	reads := min(c.reads, b[ForRewrites].Gets)
	b[ForRewrites].Gets, b[ForReads].Gets = b[ForRewrites].Gets-reads, reads
	listings := min(c.logObjects, b[ForPolling].Puts) // Each is confirmed by the listing with which a process polls.
	b[ForPolling].Puts, b[ForBackups].Puts = b[ForPolling].Puts-listings, b[ForBackups].Puts+listings
	return b
}

// ForReaders returns a store of the endpoint whose requests count as the reads of clients.
func (e *Endpoint) ForReaders(s driver.ObjectStore) driver.ObjectStore {
	return readersStore{s, &e.counts.bill}
}

type readersStore struct {
	driver.ObjectStore
	counts *billCounts
}

// Do implements driver.ObjectStore.
func (s readersStore) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	reply, err := s.ObjectStore.Do(ctx, op, body)
	s.count(&reply)
	return reply, err
}

// Open implements driver.ObjectStore.
func (s readersStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	bytes, reply, err := s.ObjectStore.Open(ctx, key, off, n)
	s.count(&reply)
	return bytes, reply, err
}

func (s readersStore) count(reply *core.Reply) {
	if reply.Outcome != core.Unknown {
		s.counts.mu.Lock()
		defer s.counts.mu.Unlock()
		s.counts.reads++
	}
}
