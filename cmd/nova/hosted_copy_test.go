package main

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/mirror"
)

func TestALiveServerWithDeletedSlotsIsCopied(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket+localDials, func(c *simulated) {
		auditor := c.start("auditor")
		c.add("logs", 3)
		c.settled("logs", 2)
		auditor.kill()
		c.flags += " --backup-every=15s"
		c.star.restart()
		c.age(1_000_000, 100*time.Millisecond) // A listing takes 20 seconds.
		c.start("auditor")

		copied, began := make(chan error, 1), time.Now()
		go func() { copied <- c.copyToSecond() }()
		for time.Since(began) < 35*time.Second {
			c.add("logs", 1)
			time.Sleep(5 * time.Second)
		}
		c.star.restart() // Only the log knows its new chain when the second run begins.
		c.add("logs", 1)
		slots := c.holders(anySlot, "logs", c.written["logs"]-1)
		c.must(<-copied)
		if took := time.Since(began); took > time.Minute || len(slots) == 0 {
			c.Errorf("the copy took %v, and the last record is in %q", took, slots)
		}
		for _, slot := range slots {
			c.requireCopied(slot)
		}
	})
}

func (c *simulated) requireCopied(object string) {
	c.Helper()
	found := slices.Concat(c.objectsIn(secondBucket, anySlot), c.objectsIn(secondBucket, anySettled))
	if !slices.Contains(found, strings.Replace(object, homeBucket, secondBucket, 1)) {
		c.Fatalf("the copy lacks %s: it has %q", object, found)
	}
}

func TestAnUnfinishedFirstCopyKeepsWhatItsSourceLoses(t *testing.T) {
	tier.Long(t)
	simulate(t, oneBucket+localDials, func(c *simulated) {
		auditor := c.start("auditor")
		c.add("logs", 3)
		settled := c.settled("logs", 2)
		auditor.kill()
		c.says(true, "", "backup now")
		c.add("logs", 1)
		c.star.kill()
		c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
			refused := r.Method == http.MethodPut && strings.Contains(r.URL.Path, keys.ManifestsPrefix)
			if refused {
				w.WriteHeader(http.StatusForbidden)
			}
			return refused
		})))
		if c.copyToSecond() == nil {
			c.Fatal("the first run has finished")
		}
		c.quirk.Store(nil)
		for _, object := range []string{settled, c.holders(anySlot, "logs", 3)[0]} {
			putBack := c.remove(object)
			if err := c.copyToSecond(); !errors.Is(err, mirror.ErrLoss) {
				c.Errorf("without %s the run ends with %v", object, err)
			}
			c.requireCopied(object)
			putBack()
		}
		c.must(c.copyToSecond())
	})
}
