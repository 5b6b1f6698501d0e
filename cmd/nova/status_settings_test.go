package main

import (
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

func TestStatusJudgesByTheAuditorsBackupInterval(t *testing.T) {
	tier.Computing(t)
	staysHealthyWithRareBackups(t, 80*time.Minute)
}

func TestStatusStaysHealthyForADayWithRareBackups(t *testing.T) {
	tier.Soak(t)
	staysHealthyWithRareBackups(t, 24*time.Hour)
}

// staysHealthyWithRareBackups keeps garbage waiting for backups. The status gets only the bucket.
func staysHealthyWithRareBackups(t *testing.T, long time.Duration) {
	simulate(t, oneBucket+" --backup-every=2h --denorm-age-cap=10m", func(c *simulated) {
		c.start("auditor")
		for began := time.Now(); time.Since(began) < long; {
			c.add("logs", 1)
			time.Sleep(10 * time.Minute)
			c.says(true, "HEALTHY", "status"+oneBucket)
		}
	})
}
