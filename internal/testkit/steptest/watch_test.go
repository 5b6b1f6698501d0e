package steptest

import (
	"container/list"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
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
	if raceDetector {
		t.Skip("a watch reads nothing under the race detector")
	}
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

func TestCoverageNamesWhatNoCaseHasDrawn(t *testing.T) {
	type Limits struct{ Drawn, Fixed, Exempt int }
	type config struct {
		Limits
		Given, Unset func()
	}
	v := Cover(t)
	for i := range 2 {
		Options(v, nil, &config{Limits: Limits{Drawn: i, Fixed: 7}, Given: func() {}}, "Exempt")
		v.Event(nil, "met", i == 0)
		v.Event(nil, "unmet", false)
	}
	if got, want := v.missing([]string{"met", "unmet"}), []string{"Limits.Fixed", "config.Unset", "unmet"}; !slices.Equal(got, want) {
		t.Errorf("%q are missing, want %q", got, want)
	}
}

func TestTheExcuseOfAFaultLapses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := &Case{Recovery: time.Second}, time.Now()
		c.Disturb()
		for _, want := range []bool{true, false} {
			time.Sleep(time.Second)
			if c.DisturbedSince(began) != want {
				t.Errorf("after %v, a fault excuses: %t", time.Since(began), !want)
			}
		}
	})
}
