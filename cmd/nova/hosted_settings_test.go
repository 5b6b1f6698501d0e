package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/cmd/internal/connect"
	"nova/cmd/internal/initfile"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
)

func TestAClusterWhoseBucketGetsVersioningGoesOn(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket, func(c *simulated) {
		auditor := c.start("auditor")
		c.add("logs", 3)
		c.must(c.copyToSecond())
		c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
			asks := r.URL.Query().Has("versioning")
			if asks {
				_, _ = io.WriteString(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			}
			return asks
		})))
		time.Sleep(16 * time.Minute)
		c.says(false, "bucket "+homeBucket+" is unsafe: versioning is on", "status")
		auditor.awaitMetric("nova_unsafe_buckets", 1)
		if err := c.checkBucket(); err == nil || !strings.Contains(err.Error(), "versioning is on") {
			c.Errorf("the check says %v", err)
		}
		c.says(true, "", "backup now")
		c.must(c.copyToSecond())
		auditor.kill()
		c.star.restart()
		c.add("logs", 3)
		c.must(c.takeOver())
		c.star.start()
		c.reads("logs")
	})
}

func TestAnAllowedLifecycleRuleKeepsItsAlert(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket, func(c *simulated) {
		const found = `lifecycle rule "chain" expires objects`
		c.setRules("<Expiration><Days>1</Days></Expiration>")
		c.says(false, "--s3-allow-unsafe-lifecycle", "backup now")
		c.s3.AllowUnsafeLifecycle = true
		auditor := c.start("auditor")
		auditor.awaitMetric("nova_unsafe_buckets", 1)
		c.awaitStatus(found)
		for _, err := range []error{c.checkBucket(), c.copyToSecond()} {
			if err == nil || !strings.Contains(err.Error(), "expires objects") || strings.Contains(err.Error(), "--s3-allow-unsafe") {
				c.Errorf("a check or a copy's target accepts the rule, or advises the flag: %v", err)
			}
		}
	})
}

func TestAFileThatWouldPreventTheNextStartIsReported(t *testing.T) {
	file := filepath.Join(t.TempDir(), "init.json")
	simulate(t, oneBucket, func(c *simulated) {
		c.must(os.WriteFile(file, []byte("{}"), 0o600))
		on, err := cluster.Open(c.Context(), c.config())
		c.must(err)
		defer on.Close()
		on.ReportUsage()
		connect.WatchStartFile(on, "init-file", file, func() error { _, err := initfile.Read(file); return err })
		for text, isReported := range map[string]bool{"{": true, "{}": false} {
			c.must(os.WriteFile(file, []byte(text), 0o600))
			time.Sleep(70 * time.Second)
			if status := c.output("status"); strings.Contains(status, "the next start would fail, because --init-file") != isReported {
				c.Errorf("with the file %s:\n%s", text, status)
			}
		}
	})
}
