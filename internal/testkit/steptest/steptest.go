package steptest

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/internal/sizes"
)

// Case is one run. Its mutex guards the test's model and the neighbours. It is held during steps,
// invariants and the effects of calls, so none of them may wait.
type Case struct {
	*rapid.T
	sync.Mutex
	Latency time.Duration // of a call, each way; set it before the first
	Steps   int           // that Run draws on average, if fewer than 90
	// Recovery is how long after a fault a client that has met it may still run. If it is 0, clients may run on, and
	// DisturbedSince excuses them for a minute.
	Recovery time.Duration

	began     time.Time
	schedule  uint64
	logTail   logTail
	afterStep []func()
	calls     atomic.Int64 // to neighbours
	actions   map[string]func(*rapid.T)
	clients   atomic.Int64 // that have not returned
	faults    []*fault
	disturbed time.Time
	traced    bool
	violation atomic.Pointer[violation]
}

// Property returns what to give to rapid.Check. When test returns, the case's context ends, and every
// goroutine must then end by itself. The test must not be parallel: half of the cases shrink the size limits.
func Property(test func(*Case)) func(*rapid.T) {
	var shrinking *violation // the first of all cases
	traced := flag.Lookup("rapid.log").Value.String() == "true"
	return underSeeds(firstSeed(), func(t *rapid.T) {
		// The seeded runtime needs one thread, and so does the race detector with a bubble's timers (go.dev/issue/78156).
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
		if rapid.Bool().Draw(t, "small size limits") {
			defer sizes.Shrink()()
		}
		if !isSeeded {
			t.Logf("This run is not seeded, and may not repeat. For one that is, give rapid's seed to: make components ONLY=%s SEED=", t.Name())
		}
		c := &Case{T: t, actions: map[string]func(*rapid.T){}, traced: traced}
		c.runInBubble(test)
		v := c.violation.Load()
		if v == nil {
			return
		}
		shrinking = cmp.Or(shrinking, v)
		if v.rule != shrinking.rule {
			t.Fatal(v.message) // Rapid tells failures apart by their line, and so does not shrink one into another.
		}
		t.Fatal(v.message)
	})
}

// runInBubble passes a panic on, unless it follows a violation: a case that ends early often leaves a deadlock.
func (c *Case) runInBubble(test func(*Case)) {
	defer func() {
		if c.violation.Load() != nil {
			_ = recover()
		}
	}()
	c.schedule = rapid.Uint64().Draw(c.T, "schedule")
	seedBubble(c.schedule)
	rapid.SyncTest(c.T, func(*rapid.T) {
		c.began = time.Now()
		c.Cleanup(func() {
			time.Sleep(time.Hour)
			synctest.Wait()
			// The seeded runtime derives this number from how often it has switched goroutines.
			c.Trace(fmt.Sprint("the end, ", rand.Uint32()))
		})
		defer c.EndFaults()
		test(c)
	})
}

// Trace logs a call to a neighbour under -rapid.log, by which make components TWICE=1 compares two runs. Call
// does so itself.
func (c *Case) Trace(call string) {
	c.calls.Add(1)
	if c.traced {
		c.Log("call:", call)
	}
}

// Pick draws one of some values. It shrinks toward the first.
func Pick[V any](c *Case, label string, values ...V) V {
	return rapid.SampledFrom(values).Draw(c.T, label)
}

// OneOf calls one of some functions. It draws the name, which the log can show.
func (c *Case) OneOf(label string, choices map[string]func()) {
	choices[Pick(c, label, slices.Sorted(maps.Keys(choices))...)]()
}

// Below draws a number in [0, n).
func (c *Case) Below(label string, n int) int { return rapid.IntRange(0, n-1).Draw(c.T, label) }

// Locked calls do with the mutex held.
func (c *Case) Locked(do func()) {
	c.Lock()
	defer c.Unlock()
	do()
}

// Step adds a step, which is drawn about in proportion to its weight. Earlier steps are a little more likely.
func (c *Case) Step(name string, weight int, do func()) { c.add(name, weight, func() { c.Locked(do) }) }

// WaitingStep adds a step that may wait, and so runs without the mutex.
func (c *Case) WaitingStep(name string, weight int, do func()) {
	c.add(name, weight, func() {
		do()
		c.Logf("the step ends")
	})
}

// Pauses adds the step in which time passes.
func (c *Case) Pauses(weight int, lengths ...time.Duration) {
	c.add("pause", weight, func() { time.Sleep(Pick(c, "nanoseconds", lengths...)) })
}

func (c *Case) add(name string, weight int, do func()) {
	action := func(*rapid.T) {
		defer func() {
			if c.Failed() { // Rapid would drop the step if a shrunk case ran out of draws in it.
				c.FailNow()
			}
		}()
		do()
	}
	for i := range weight { // rapid sorts the names.
		c.actions[fmt.Sprintf("%02d.%03d %s", (2*i+1)*50/weight, len(c.actions), name)] = action
	}
}

// Go starts a client, which must return once the faults have ended.
func (c *Case) Go(client func()) {
	c.clients.Add(1)
	go func() {
		defer c.clients.Add(-1)
		defer c.failOnPanic()
		began := time.Now()
		client()
		if c.Recovery > 0 {
			c.checkRecovery(began)
		}
	}()
}

// Run draws about 90 steps, ends the faults, and waits for the clients. It checks the invariants after
// each step, when every goroutine waits.
func (c *Case) Run(invariants func()) {
	c.actions[""] = func(*rapid.T) {
		synctest.Wait()
		c.ageFaults(1)
		synctest.Wait()
		c.Locked(invariants)
		for _, check := range c.afterStep {
			check()
		}
	}
	if c.Steps > 0 {
		steps := flag.Lookup("rapid.steps").Value // Rapid has no other setting for it. Numbers are always valid.
		defer func(usual string) { _ = steps.Set(usual) }(steps.String())
		_ = steps.Set(fmt.Sprint(c.Steps / 3))
	}
	for range 3 { // A single sequence is often very short.
		c.Repeat(c.actions)
	}
	c.EndFaults()
	c.AwaitClients()
	c.Locked(invariants)
}

// AwaitClients fails if a client takes over an hour.
func (c *Case) AwaitClients() {
	synctest.Wait()
	for pause := 10 * time.Millisecond; c.clients.Load() > 0; pause *= 2 {
		if pause > time.Hour {
			c.Fatalf("every client must return within an hour of the last fault: %d still wait", c.clients.Load())
		}
		time.Sleep(pause)
		synctest.Wait()
	}
}
