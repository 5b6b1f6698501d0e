package front

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"nova/internal/reload"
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

// look returns what changes when a file does, or a reload is requested.
func (c *changing[T]) look() string {
	state := fmt.Sprintln(reload.Requests())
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
		c.log.Info("a file was read again", "files", c.paths)
	}
}
