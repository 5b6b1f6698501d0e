package steptest

import (
	"fmt"
	"reflect"
	"slices"
	"testing/synctest"
	"time"
)

// raceDetector is set under the race detector. A Watch then reads nothing, since it takes no component's locks.
var raceDetector bool

// sharedStatistics are those of packages that many components use: budget, latency and streak.
var sharedStatistics = []string{"Pool.arrivals", "Pool.served", "Meter", "Window", "Failures"}

// Watch judges a component by its whole state, so that a field is judged from the day on which it is added.
type Watch[T any] struct {
	c         *Case
	component *T
	except    map[string]bool
	whenNew   *stateReader
}

// NewWatch notes the state of a new component, whose goroutines must all wait. The exceptions name its statistics and
// caches: "Type", "Type.field", or "len(Type.field)" for a map or slice that may keep elements whose values are zero.
func NewWatch[T any](c *Case, component *T, except ...string) *Watch[T] {
	w := &Watch[T]{c: c, component: component, except: map[string]bool{}}
	for _, name := range slices.Concat(except, sharedStatistics) {
		w.except[name] = true
	}
	w.whenNew = w.read(component)
	return w
}

func (w *Watch[T]) read(component *T) *stateReader {
	r := &stateReader{except: w.except, seen: map[pointer]bool{}, state: state{}, dependents: map[string]int{}}
	if !raceDetector {
		r.follow(reflect.TypeFor[T]().Name(), reflect.ValueOf(component))
	}
	return r
}

// changes describes how a component differs from a new one. A context may have fewer dependents, since it may have ended.
func (w *Watch[T]) changes(component *T) string {
	now := w.read(component)
	for path, n := range now.dependents {
		more := n - w.whenNew.dependents[path]
		now.note(path, more > 0, fmt.Sprintf("left with %d more callbacks or child contexts", more))
	}
	return now.state.differences(w.whenNew.state)
}

// CheckAsNew requires that a component without faults and clients equals the watched one when that was new.
// It checks for a second, since periodic work may just be running. The case's mutex is not held.
func (w *Watch[T]) CheckAsNew(component *T) {
	w.c.Helper()
	var differences string
	for range 8 {
		synctest.Wait()
		if differences = w.changes(component); differences == "" {
			return
		}
		time.Sleep(127 * time.Millisecond)
	}
	w.c.Fatalf("at rest a component must equal a new one, but for the statistics and caches that its test names: %s", differences)
}

// CheckWaiters has Run require after each step that nobody waits for something that is free. Run calls wake, which
// makes all the component's waiters check their conditions again, and broadcasts on each of its sync.Cond. If the
// state then changes, a client returns or a neighbour is called, a wake-up was lost.
//
// Only half of the cases do so, because a wake-up can also set a timer that was forgotten.
func (w *Watch[T]) CheckWaiters(wake func()) {
	c := w.c
	if c.schedule%2 == 1 || raceDetector {
		return
	}
	observe := func() *stateReader {
		r := w.read(w.component)
		r.state["the number of clients"], r.state["the number of calls"] = fmt.Sprint(c.clients.Load()), fmt.Sprint(c.calls.Load())
		return r
	}
	c.afterStep = append(c.afterStep, func() {
		before := observe()
		wake()
		for _, cond := range before.conds {
			cond.Broadcast()
		}
		synctest.Wait()
		if differences := observe().state.differences(before.state); differences != "" {
			c.Fatalf("nobody may wait for something that is free, but after a spurious wake-up %s", differences)
		}
	})
}
