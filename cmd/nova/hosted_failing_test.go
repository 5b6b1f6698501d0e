package main

import (
	"bytes"
	"encoding/xml"
	"html"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
)

const storesError = "the disk cannot do that"

// failOn makes the requests of a method fail for the keys that contain one of some texts. DELETE includes batches,
// whose other keys fail with them.
func (c *simulated) failOn(method string, texts ...string) {
	c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
		named, asked := r.URL.Path, r.Method
		if r.URL.Query().Has("delete") {
			body, _ := io.ReadAll(r.Body) // The server refuses a broken one.
			r.Body, named, asked = io.NopCloser(bytes.NewReader(body)), html.UnescapeString(string(body)), http.MethodDelete
		}
		if asked != method || !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(named, text) }) {
			return false
		}
		time.Sleep(time.Millisecond)
		http.Error(w, xml.Header+"<Error><Code>InternalError</Code><Message>"+storesError+"</Message></Error>", http.StatusInternalServerError)
		return true
	})))
}

func (p *simulatedProcess) awaitFailure(key string) {
	p.c.Helper()
	poll.Within(3*time.Minute).Match(p.c, `level=(WARN|ERROR).*`+regexp.QuoteMeta(key)+`.*`+storesError, p.log.String)
}

func (c *simulated) awaitWhy(what, pattern string) {
	c.Helper()
	poll.Within(time.Minute).Match(c, pattern, func() string { time.Sleep(time.Second); return c.output("why " + what) })
}

func TestADeleteThatKeepsFailingIsInTheLogAndInWhy(t *testing.T) {
	tier.Long(t)
	simulate(t, localDials+oneBucket, func(c *simulated) {
		auditor := c.start("auditor")
		c.add("a", 3)
		key := keyOf(c.settled("a", 0))
		c.failOn(http.MethodDelete, key)
		c.must(c.stream("a").Delete(c.Context()))
		auditor.awaitFailure(key)
		c.awaitWhy(key, `^object .*: no stream needs it, and its deletion has failed \d+ time`)
		c.awaitWhy("a", `the background job reap has failed \d+ times? at object `+regexp.QuoteMeta(key))

		c.quirk.Store(nil)
		c.awaitWhy(key, "deleted by the background job reap")
		if strings.Contains(auditor.log.String(), "an outage begins") {
			c.Error("one object is reported as an outage")
		}
	})
}

func TestSlotsThatCannotBeDeletedAreInTheLogAndInWhy(t *testing.T) {
	tier.Long(t)
	simulate(t, localDials+oneBucket, func(c *simulated) {
		c.add("a", 30)
		key := keyOf(c.objects(anySlot)[0])
		c.failOn(http.MethodDelete, "/chain/")
		auditor := c.start("auditor")
		auditor.awaitFailure(key)
		c.awaitWhy(key, `^shared object .*: garbage: the deletion of its server's shared objects has failed \d+ time`)
		c.must(c.stream("a").Delete(c.Context()))
		c.awaitWhy("a", `the background job trimcheck has failed \d+ times? at write-ahead log 1 of server star`)

		c.quirk.Store(nil)
		c.awaitWhy(key, "deleted by the background job trimcheck")
		if strings.Contains(auditor.log.String(), "an outage begins") {
			c.Error("one batch of deletes is reported as an outage")
		}
	})
}

func TestAReadThatKeepsFailingIsInTheLogAndInWhy(t *testing.T) {
	tier.Long(t)
	simulate(t, localDials+oneBucket, func(c *simulated) {
		c.start("auditor")
		c.add("a", 1)
		key := keyOf(c.settled("a", 0))
		c.star.restart()
		c.failOn(http.MethodGet, key)
		if c.read("a", 0, 1) == nil {
			c.Fatal("the read has not asked the store")
		}
		c.add("b", 3)
		c.star.awaitFailure(key)
		for _, what := range []string{key, "a@0"} {
			c.awaitWhy(what, "fails to read it: .*"+storesError)
		}
	})
}

func TestARewriteThatKeepsFailingIsInTheLogAndInWhy(t *testing.T) {
	tier.Long(t)
	for method, folder := range map[string]string{http.MethodGet: "chain/", http.MethodPut: "data/"} {
		t.Run(method, func(t *testing.T) {
			simulate(t, localDials+oneBucket, func(c *simulated) {
				c.add("a", 1)
				slot := keyOf(c.holders(anySlot, "a", 0)[0])
				c.failOn(method, "/"+folder)
				c.start("auditor").awaitFailure(folder)
				for _, what := range []string{slot, "a"} {
					c.awaitWhy(what, `the background job denorm has failed \d+ times? at the shared objects from number \d+ on`)
				}
			})
		})
	}
}
