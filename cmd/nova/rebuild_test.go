package main

import (
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// rewrite has the slots of a stream rewritten, with the default dials, and returns the newest settled object.
func (c *simulated) rewrite(stream string) string {
	c.Helper()
	c.addPadded(stream, 10, 900<<10)
	time.Sleep(6 * time.Minute)
	holders := c.holders(anySettled, stream, c.written[stream]-1)
	if len(holders) != 1 {
		c.Fatalf("the last record is in %v", holders)
	}
	return holders[0]
}

// With the default dials, a new object is removed, and nobody notices. Then the object that a tail-fill has
// made of it and of further slots gets a wrong byte, which a reader meets.
func TestAuditorsRebuildNewObjects(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) {
		auditor := c.start("auditor")
		c.remove(c.rewrite("logs"))
		time.Sleep(31 * time.Minute)
		auditor.awaitMetric("nova_auditor_objects_rebuilt_total", 1)
		for range 3 {
			time.Sleep(5 * time.Minute)
			c.says(true, "HEALTHY", "status")
		}
		c.star.restart()
		c.reads("logs")

		c.addPadded("logs", 1, 900<<10)
		c.flipRecord(c.rewrite("logs"), "logs", 2)
		c.star.restart()
		if c.read("logs", 2, 3) == nil {
			c.Fatal("the damaged record is read")
		}
		auditor.awaitMetric("nova_auditor_objects_rebuilt_total", 2)
		c.reads("logs")
		for range 8 { // The sources wait for the backups, which is no reason for an alarm.
			time.Sleep(5 * time.Minute)
			c.says(true, "HEALTHY", "status")
		}
		if left := append(c.rows("source/"), c.rows("damage/")...); left != nil || c.objects(anySlot) != nil {
			c.Errorf("the rows %v and the slots %v are left", left, c.objects(anySlot))
		}
		c.awaitHealthy()
	})
}

// An object is lost with one of its slots. Status says which records suffer, and the other slots stay while
// an operator saves their records.
func TestAnObjectThatCannotBeRebuilt(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) {
		c.start("auditor")
		c.remove(c.rewrite("logs"))
		c.remove(c.holders(anySlot, "logs", 0)[0])
		time.Sleep(50 * time.Minute)
		c.says(false, `Auditors try to rebuild records 0 to 9 of "nova-default/logs"`, "status")
		c.says(false, "rebuilt 9 records", "bucket repair --rebuild")
		c.star.restart()
		c.readsExcept("logs", 0, 1, s2.CodeUnavailable)
		time.Sleep(time.Hour)
		c.says(false, `Auditors cannot rebuild records 0 to 0 of "nova-default/logs"`, "status")
		if slots := c.objects(anySlot); slots != nil {
			c.Errorf("%v are left", slots)
		}
	})
}
