package main

import (
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// answerBlank is the answer of a store that fails after its status line.
func answerBlank(w http.ResponseWriter) { _, _ = io.WriteString(w, xml.Header) }

// blankOne gives a blank answer to request number n of a kind, and counts the requests of that kind.
func (c *simulated) blankOne(n int64, isOfKind func(*http.Request) bool) (sent *atomic.Int64) {
	sent = new(atomic.Int64)
	c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
		isHit := isOfKind(r) && sent.Add(1) == n
		if isHit {
			answerBlank(w)
		}
		return isHit
	})))
	return sent
}

func (c *simulated) keepFor(stream string, age time.Duration) {
	c.Helper()
	_, err := c.stream(stream).Configure(c.Context(), s2.StreamPatch{RetentionPolicy: s2.To(s2.RetentionPolicy{AgeSecs: uint64(age.Seconds())})})
	c.must(err)
}

// Each takeover has another of its listings answered blank, up to as many as one without a fault sends.
func TestATakeoverRepeatsABlankListingOfTheChangeLog(t *testing.T) {
	tier.Long(t)
	simulate(t, oneBucket, func(c *simulated) {
		listings := c.takeOverWithBlankListing(0)
		if listings == 0 {
			c.Fatal("the takeover has not listed the change log")
		}
		for n := range listings {
			c.takeOverWithBlankListing(n + 1)
		}
	})
}

// takeOverWithBlankListing requires that three changes after a backup survive. It returns the number of listings.
func (c *simulated) takeOverWithBlankListing(n int64) int64 {
	const year = 365 * 24 * time.Hour
	deleted, kept, created := fmt.Sprint("deleted-", n), fmt.Sprint("kept-", n), fmt.Sprint("created-", n)
	c.add(deleted, 1)
	c.add(kept, 1)
	c.keepFor(kept, time.Hour)
	time.Sleep(6 * time.Second) // The star absorbs the records.
	c.says(true, "", "backup now")
	c.must(c.stream(deleted).Delete(c.Context()))
	c.add(created, 0) // A record in a slot would show the restore that it lacks a change.
	c.keepFor(kept, year)

	sent := c.blankOne(n, func(r *http.Request) bool { return strings.Contains(r.URL.Query().Get("prefix"), keys.LogsPrefix) })
	c.must(c.takeOver())
	c.quirk.Store(nil)

	c.star.start()
	if _, err := c.stream(deleted).Tail(c.Context()); !s2.HasCode(err, s2.CodeStreamNotFound) {
		c.Errorf("after a blank answer to listing %d, the deleted stream is back: %v", n, err)
	}
	config, err := c.stream(kept).Config(c.Context())
	c.must(err)
	if age := config.RetentionPolicy.AgeSecs; age != uint64(year.Seconds()) {
		c.Errorf("after a blank answer to listing %d, the retention is %d seconds", n, age)
	}
	c.reads(created)
	c.reads(kept)
	return sent.Load()
}

func TestAnAppendWhosePutIsAnsweredBlankIsStored(t *testing.T) {
	tier.Long(t)
	simulate(t, oneBucket, func(c *simulated) {
		c.add("logs", 1)
		sent := c.blankOne(1, func(r *http.Request) bool {
			return r.Method == http.MethodPut && strings.Contains(r.URL.Path, keys.SlotsPrefix)
		})
		c.add("logs", 1)
		if stored := c.holders(anySlot, "logs", 1); sent.Load() < 2 || len(stored) != 1 {
			c.Errorf("after %d PUTs, the acknowledged record is in %q", sent.Load(), stored)
		}
		c.star.restart()
		c.reads("logs")
	})
}

func TestCommandsSurviveABlankAnswerToEachKindOfRequest(t *testing.T) {
	tier.Soak(t)
	failEachRequest(t, false, answerBlank)
}
