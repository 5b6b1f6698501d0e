package main

import (
	"encoding/xml"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// answerBlank is the answer of a store that fails after its status line.
func answerBlank(w http.ResponseWriter) { _, _ = io.WriteString(w, xml.Header) }

// blankOnce gives a blank answer to the first request of each kind. It leaves those alone whose kind is "".
func (c *simulated) blankOnce(kindOf func(*http.Request) string) (hits *atomic.Int64) {
	var seen sync.Map
	hits = new(atomic.Int64)
	c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
		kind := kindOf(r)
		if _, again := seen.LoadOrStore(kind, true); again || kind == "" {
			return false
		}
		hits.Add(1)
		answerBlank(w)
		return true
	})))
	return hits
}

func (c *simulated) keepFor(stream string, age time.Duration) {
	c.Helper()
	_, err := c.stream(stream).Configure(c.Context(), s2.StreamPatch{RetentionPolicy: s2.To(s2.RetentionPolicy{AgeSecs: uint64(age.Seconds())})})
	c.must(err)
}

func TestATakeoverRepeatsABlankListingOfTheChangeLog(t *testing.T) {
	tier.Long(t)
	simulate(t, oneBucket, func(c *simulated) {
		const year = 365 * 24 * time.Hour
		c.add("deleted", 1)
		c.add("kept", 1)
		c.keepFor("kept", time.Hour)
		c.says(true, "", "backup now")
		c.must(c.stream("deleted").Delete(c.Context()))
		c.add("new", 2)
		c.keepFor("kept", year)
		time.Sleep(6 * time.Second) // The star absorbs the records.

		hits := c.blankOnce(func(r *http.Request) string {
			if query := r.URL.Query(); strings.Contains(query.Get("prefix"), keys.LogsPrefix) {
				return query.Get("prefix") + " " + query.Get("start-after")
			}
			return ""
		})
		c.must(c.takeOver())
		c.quirk.Store(nil)
		if hits.Load() == 0 {
			c.Fatal("the takeover has not listed the change log")
		}

		c.star.start()
		c.reads("new")
		c.reads("kept")
		if _, err := c.stream("deleted").Tail(c.Context()); !s2.HasCode(err, s2.CodeStreamNotFound) {
			c.Errorf("the deleted stream is back: %v", err)
		}
		config, err := c.stream("kept").Config(c.Context())
		c.must(err)
		if age := config.RetentionPolicy.AgeSecs; age != uint64(year.Seconds()) {
			c.Errorf("the retention is %d seconds", age)
		}
	})
}

func TestAnAppendWhosePutIsAnsweredBlankIsStored(t *testing.T) {
	tier.Long(t)
	simulate(t, oneBucket, func(c *simulated) {
		c.add("logs", 1)
		hits := c.blankOnce(func(r *http.Request) string {
			if r.Method == http.MethodPut && strings.Contains(r.URL.Path, keys.SlotsPrefix) {
				return "a slot"
			}
			return ""
		})
		c.add("logs", 1)
		if stored := c.holders(anySlot, "logs", 1); hits.Load() != 1 || len(stored) != 1 {
			c.Errorf("after %d blank answers, the acknowledged record is in %q", hits.Load(), stored)
		}
		c.star.restart()
		c.reads("logs")
	})
}

func TestCommandsSurviveABlankAnswerToEachKindOfRequest(t *testing.T) {
	tier.Soak(t)
	failEachRequest(t, false, answerBlank)
}
