// A watch reads nothing under the race detector.
//go:build !race

package steptest

import (
	"container/list"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type account struct{ open, total int }

type component struct {
	self     *component
	places   chan struct{}
	flying   atomic.Int32
	current  atomic.Pointer[account]
	accounts map[string]account
	waiters  []*account
	queue    list.List
	failure  error
	until    time.Time
	free     int
	life     context.Context
}

func TestAWatchSeesEveryKindOfState(t *testing.T) {
	for want, change := range map[string]func(*component){
		"":                           func(c *component) { c.accounts, c.until = map[string]account{"a": {total: 1}}, time.Unix(1, 0) },
		"len(component.places)":      func(c *component) { c.places <- struct{}{} },
		"component.flying":           func(c *component) { c.flying.Add(-1) },
		"component.current":          func(c *component) { c.current.Store(&account{}) },
		"component.accounts[a].open": func(c *component) { c.accounts = map[string]account{"a": {open: 1}} },
		"len(component.waiters)":     func(c *component) { c.waiters = []*account{nil} },
		"len(component.queue)":       func(c *component) { c.queue.PushBack(1) },
		"component.failure":          func(c *component) { c.failure = ErrFault },
		"component.until":            func(c *component) { c.until = time.Now().Add(time.Hour) },
		"component.free":             func(c *component) { c.free = 0 },
		"component.life":             func(c *component) { context.AfterFunc(c.life, func() {}) },
	} {
		c := &component{places: make(chan struct{}, 1), free: 1, life: context.WithValue(t.Context(), account{}, 1)}
		c.self = c
		w := NewWatch(nil, c, "account.total", "len(component.accounts)")
		change(c)
		differences := w.changes(c)
		if path, _, _ := strings.Cut(differences, " "); path != want {
			t.Errorf("the differences are %q, want %q", differences, want)
		}
	}
}
