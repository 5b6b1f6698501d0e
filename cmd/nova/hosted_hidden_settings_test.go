package main

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

// bucketSettings is what an administrator has set, and what Nova may read of it.
type bucketSettings struct {
	versioning string // "", Enabled or Suspended
	expires    bool   // a lifecycle rule expires all objects; only the answer to a PUT shows it
	hidden     bool   // a request for the settings gets 403
}

func (c *simulated) setSettings(s bucketSettings) {
	c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
		switch query := r.URL.Query(); {
		case s.hidden && (query.Has("versioning") || query.Has("lifecycle")):
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
			return true
		case query.Has("versioning"):
			_, _ = io.WriteString(w, "<VersioningConfiguration><Status>"+s.versioning+"</Status></VersioningConfiguration>")
			return true
		}
		if s.expires && r.Method == http.MethodPut {
			w.Header().Set("X-Amz-Expiration", `expiry-date="Sun, 23 Dec 2040 00:00:00 GMT", rule-id="old-logs"`)
		}
		if s.versioning == "Enabled" {
			w.Header().Set("X-Amz-Version-Id", "1")
			w.Header().Set("X-Amz-Delete-Marker", "true")
		}
		return false
	})))
}

// Spec B8.
func TestAHiddenRuleThatExpiresObjectsIsFound(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket, func(c *simulated) {
		c.setSettings(bucketSettings{hidden: true})
		auditor := c.start("auditor")
		c.add("logs", 3)
		c.setSettings(bucketSettings{hidden: true, expires: true})
		time.Sleep(46 * time.Minute)
		c.says(false, `rule-id="old-logs"`, "status")
		auditor.awaitMetric("nova_unsafe_buckets", 1)
		if err := c.checkBucket(); err == nil || !strings.Contains(err.Error(), "old-logs") {
			c.Errorf("the check says %v", err)
		}
		c.star.restart()
		c.reads("logs")
	})
}

func TestWhyIsNotGoneWhileVersionsMayRemain(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket, func(c *simulated) {
		const remains = "deleted: its bytes may remain in old versions in bucket"
		auditor := c.start("auditor")
		c.add("logs", 3)
		time.Sleep(10 * time.Second) // The star absorbs the slots.
		c.must(c.stream("logs").Delete(c.Context()))
		c.star.kill()
		time.Sleep(40 * time.Minute)
		c.says(true, ": gone", "why logs")
		for _, versioning := range []string{"Enabled", "Suspended"} {
			c.setSettings(bucketSettings{versioning: versioning})
			c.says(true, remains, "why logs")
		}
		c.setRules("") // Versions expire after a day.
		c.says(true, remains, "why logs")

		c.setSettings(bucketSettings{hidden: true}) // Only the auditor's probe can tell.
		c.says(true, ": gone", "why logs")
		c.setSettings(bucketSettings{hidden: true, versioning: "Enabled"})
		time.Sleep(6 * time.Minute) // until that probe
		c.says(true, remains, "why logs")
		c.setSettings(bucketSettings{hidden: true, versioning: "Suspended"})
		time.Sleep(46 * time.Minute)
		c.says(true, remains, "why logs")
		c.says(false, "versioning is suspended", "status")
		auditor.kill()
		time.Sleep(2 * time.Minute)
		c.says(true, remains, "why logs")
	})
}
