package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"nova/internal/reload"
)

const (
	// lookAgain is how long a change of a file may go unseen.
	lookAgain = time.Second
	// finishedAfter is how long an invalid file must stay unchanged to show that nobody is still writing it.
	finishedAfter = 10 * time.Second
)

// invalidText is the error of a file that was read whole, so that reading it again is of no use until it changes.
type invalidText[T any] struct {
	error
	// narrow returns what is left of an earlier value once the file is finished; nil: all of it.
	narrow func(T) T
}

func (e *invalidText[T]) Unwrap() error { return e.error }

// changing is what some files say. They are read again when one of them has changed. While they
// cannot be read, or make no sense, what they said last holds, unless an invalidText narrows it.
// Nobody waits for a read that another goroutine has begun.
type changing[T any] struct {
	paths []string
	read  func() (T, error)
	log   *slog.Logger

	value  atomic.Pointer[T]
	looked atomic.Pointer[time.Time] // when the last refresh ended

	refreshing sync.Mutex // guards the rest
	state      string     // of the files, when they were last read
	readAt     time.Time
	err        error // why they cannot be used; nil: value is what they say now
}

func newChanging[T any](log *slog.Logger, read func() (T, error), paths ...string) (*changing[T], error) {
	c := &changing[T]{paths: paths, read: read, log: log}
	c.state = c.look()
	value, err := read()
	c.value.Store(&value)
	c.looked.Store(new(time.Now()))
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
	if time.Since(*c.looked.Load()) >= lookAgain && c.refreshing.TryLock() {
		defer c.refreshing.Unlock()
		c.refresh()
	}
	return *c.value.Load()
}

// watch refreshes the value until ctx ends, so that no version of the files goes unseen for lack of
// requests. It reports each time why they cannot be used, or nil.
func (c *changing[T]) watch(ctx context.Context, report func(error)) {
	for tick := time.Tick(lookAgain); ; {
		c.refreshing.Lock()
		c.refresh()
		err := c.err
		c.refreshing.Unlock()
		report(err)
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

// refresh reads the files if they have changed. c.refreshing is held.
func (c *changing[T]) refresh() {
	state := c.look()
	invalid, isInvalid := errors.AsType[*invalidText[T]](c.err)
	switch {
	case state != c.state, c.err != nil && !isInvalid: // The latter can end without a change, as by chmod.
		c.readAgain(state)
	case isInvalid && invalid.narrow != nil && time.Since(c.readAt) >= finishedAfter:
		c.value.Store(new(invalid.narrow(*c.value.Load())))
		invalid.narrow = nil
	}
	c.looked.Store(new(time.Now()))
}

func (c *changing[T]) readAgain(state string) {
	value, err := c.read()
	if err == nil {
		c.value.Store(&value)
		c.log.Info("a file was read again", "files", c.paths)
	} else if state != c.state {
		c.log.Error("a file has changed and cannot be used: its previous contents still apply", "files", c.paths, "err", err)
	}
	c.state, c.readAt, c.err = state, time.Now(), err
}
