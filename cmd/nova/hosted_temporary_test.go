package main

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/internal/retry"
	"nova/internal/testkit/tier"
)

// temporaryAnswer is how a store fails a request that would succeed later.
type temporaryAnswer struct {
	status int
	code   string
}

// during fails some requests while work runs: those of a method whose URL has a text, if their number is chosen.
func (a temporaryAnswer) during(c *simulated, method, text string, chosen func(n int32) bool, work func()) {
	c.Helper()
	var sent, failed atomic.Int32
	next := c.quirk.Load()
	defer c.quirk.Store(next)
	c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != method || !strings.Contains(r.URL.String(), text) || !chosen(sent.Add(1)) {
			return next != nil && (*next)(w, r)
		}
		failed.Add(1)
		http.Error(w, "<Error><Code>"+a.code+"</Code></Error>", a.status)
		return true
	})))
	if work(); failed.Load() == 0 {
		c.Errorf("no %s of %s has failed", method, text)
	}
}

func TestACancelledRequestCountsAsAFailedOne(t *testing.T) {
	tier.Computing(t)
	first := func(most int32) func(int32) bool { return func(n int32) bool { return n <= most } }
	everyTenth := func(n int32) bool { return n%10 == 0 }
	for _, a := range []temporaryAnswer{{500, "InternalError"}, {408, "RequestCanceled"}, {400, "ClientDisconnect"}} {
		t.Run(a.code, func(t *testing.T) {
			simulate(t, oneBucket, func(c *simulated) {
				c.add("logs", 1)
				a.during(c, http.MethodPut, "/chain/", everyTenth, func() {
					for range 30 {
						began := time.Now()
						if c.add("logs", 1); time.Since(began) > time.Second {
							c.Errorf("an append takes %v", time.Since(began))
						}
					}
				})
				slots := c.objects(anySlot)
				if path.Dir(slots[0]) != path.Dir(slots[len(slots)-1]) {
					c.Errorf("a chain has ended: %q", slots)
				}
				time.Sleep(6 * time.Second) // The star absorbs the slots.
				a.during(c, http.MethodGet, "/chain/", everyTenth, func() { c.says(true, "every invariant holds", "verify") })
				a.during(c, http.MethodPut, "/probe/", first(2), c.star.restart)
				c.reads("logs")
				a.during(c, http.MethodPut, "/probe/", first(1), func() { c.must(c.checkBucket()) })
				a.during(c, http.MethodGet, "list-type", first(40), func() { c.must(c.takeOver()) })

				c.setRules("<Expiration><Days>1</Days></Expiration>")
				a.during(c, http.MethodGet, "lifecycle", first(1), func() {
					if err := c.checkBucket(); !strings.Contains(fmt.Sprint(err), "expires objects") {
						c.Errorf("the check says %v", err)
					}
				})
				a.during(c, http.MethodGet, "lifecycle", first(1000), func() {
					if err := c.checkBucket(); !strings.HasPrefix(fmt.Sprint(err), "unknown: the bucket's settings") {
						c.Errorf("without the rules, the check says %v", err)
					}
				})
			})
		})
	}
}

// The store serves one request at a time, so concurrent ones wait for each other.
func TestASlowStoreIsNotCondemned(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket, func(c *simulated) {
		c.star.stop()
		for each, passes := range map[time.Duration]bool{150 * time.Millisecond: true, 3 * time.Second: false} {
			turn := make(chan struct{}, 1)
			c.quirk.Store(new(quirk(func(_ http.ResponseWriter, r *http.Request) bool {
				select {
				case turn <- struct{}{}:
					_ = retry.Sleep(r.Context(), each) // The client may be gone.
					<-turn
				case <-r.Context().Done():
				}
				return false
			})))
			if err := c.checkBucket(); (err == nil) != passes || strings.Contains("\n"+fmt.Sprint(err), "\nfailed: ") {
				c.Errorf("with %v for each request, the check says %v", each, err)
			}
			time.Sleep(5 * time.Minute) // The abandoned requests end.
		}
	})
}
