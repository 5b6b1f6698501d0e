package front

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// lookAgain is how long a change of a file may go unseen.
const lookAgain = time.Second

// changing is what some files say. They are read again when one of them has changed. While they
// cannot be read, or make no sense, what they said last holds.
type changing[T any] struct {
	paths []string
	read  func() (T, error)
	log   *slog.Logger

	mu     sync.Mutex
	looked time.Time
	state  string // of the files, when they were read
	bad    string // of the files, when they could not be used
	err    error  // why not; nil: value is what they say now
	value  T
}

func newChanging[T any](log *slog.Logger, read func() (T, error), paths ...string) (*changing[T], error) {
	c := &changing[T]{paths: paths, read: read, log: log, looked: time.Now()}
	c.state = c.look()
	var err error
	c.value, err = read()
	return c, err
}

// look returns what changes when a file does.
func (c *changing[T]) look() string {
	state := ""
	for _, path := range c.paths {
		if info, err := os.Stat(path); err == nil {
			state += fmt.Sprintln(info.ModTime().UnixNano(), info.Size())
		} else {
			state += "missing\n"
		}
	}
	return state
}

func (c *changing[T]) get() T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.looked) >= lookAgain {
		c.refresh()
	}
	return c.value
}

// watch refreshes the value until ctx ends, so that no version of the files goes unseen for lack of
// requests. It reports each time why they cannot be used, or nil.
func (c *changing[T]) watch(ctx context.Context, report func(error)) {
	for tick := time.Tick(lookAgain); ; {
		c.mu.Lock()
		c.refresh()
		err := c.err
		c.mu.Unlock()
		report(err)
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

// refresh reads the files if they have changed. c.mu is held.
func (c *changing[T]) refresh() {
	c.looked = time.Now()
	state := c.look()
	if state == c.state && c.err == nil {
		return
	}
	if value, err := c.read(); err != nil { // Its owner may set it right without another change.
		if c.bad != state {
			c.log.Error("a file has changed and cannot be used: what it said before holds on", "files", c.paths, "err", err)
		}
		c.bad, c.err = state, err
	} else {
		c.value, c.state, c.bad, c.err = value, state, "", nil
		c.log.Info("a file has changed and was read again", "files", c.paths)
	}
}

// Certificate makes a server's TLS of a certificate and its key. The files are read again when
// they change.
func Certificate(cert, key string, log *slog.Logger) (*tls.Config, error) {
	config, _, err := WatchedCertificate(cert, key, log)
	return config, err
}

// WatchedCertificate is Certificate, and also returns a function that is like Tokens.Watch.
func WatchedCertificate(cert, key string, log *slog.Logger) (_ *tls.Config, watch func(context.Context, func(error)), _ error) {
	files, err := newChanging(log, func() (*tls.Certificate, error) {
		c, err := tls.LoadX509KeyPair(cert, key)
		return &c, err
	}, cert, key)
	if err != nil {
		return nil, nil, fmt.Errorf("read the certificate %s and its key %s: %w", cert, key, err)
	}
	return &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return files.get(), nil }}, files.watch, nil
}
