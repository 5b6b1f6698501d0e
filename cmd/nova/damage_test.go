package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/client"
	"nova/prod/s2"
)

const inFooter = -40

func (c *simulated) listLost() (listed []admin.MissingRange) {
	c.Helper()
	c.must(json.Unmarshal([]byte(c.says(true, "", "lost ls --json")), &listed))
	return listed
}

// awaitLost waits until nova lost ls lists exactly some ranges, such as "logs 3-4".
func (c *simulated) awaitLost(want ...string) {
	c.Helper()
	poll.Within(time.Minute).Match(c, "^"+regexp.QuoteMeta(strings.Join(want, ", "))+"$", func() string {
		time.Sleep(500 * time.Millisecond)
		var got []string
		for _, m := range c.listLost() {
			got = append(got, fmt.Sprintf("%s %d-%d", m.Name, m.First, m.Last))
		}
		slices.Sort(got)
		return strings.Join(got, ", ")
	})
}

// A reader meets a settled object that is gone. The operator is told, puts it back, loses it again,
// and accepts that.
//
// Spec G21.
func TestObjectLost(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials, func(c *simulated) {
		auditor := c.start("auditor")
		c.add("logs", 5)
		c.add("other", 5)
		settled := c.settled("logs", 4)
		c.star.restart()
		putBack := c.remove(settled)
		c.readsExcept("logs", 0, 5, s2.CodeUnavailable)
		c.awaitLost("logs 0-4")
		object := c.listLost()[0].Object
		c.says(false, "have no intact copy", "status")
		c.says(true, "records 0 to 4 have no intact copy", "why nova-default/logs")
		c.says(true, "unreadable", "why nova-default/logs@2")
		c.says(true, "missing or damaged", "why "+object)
		auditor.awaitMetric("nova_damage_records", 1)

		putBack()
		c.awaitLost()
		c.awaitHealthy()
		auditor.awaitMetric("nova_damage_records", 0)

		c.remove(settled)
		c.add("logs", 3) // Their rewrite meets the loss.
		c.awaitLost("logs 0-4")
		c.settled("logs", 7)
		c.says(true, "5 of 5 are given up", "lost accept "+object)
		c.readsExcept("logs", 0, 5, s2.CodeLost)
		c.reads("other")
		c.awaitHealthy()
	})
}

// A changed byte in a settled object costs the records of one chunk. One in its footer costs all, and
// the object is still deleted.
func TestChangedByteInASettledObject(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials, func(c *simulated) {
		c.start("auditor")
		c.add("logs", 9)
		c.add("footer", 3)
		object, torn := c.settled("logs", 8), c.settled("footer", 2)
		c.flipRecord(object, "logs", 4)
		c.flip(torn, inFooter)
		c.star.restart()
		c.says(false, "/logs, records 4-4", "verify")
		c.awaitLost()
		c.says(false, "/footer, records 0-2", "verify --report --basin nova-default --stream footer")
		c.awaitLost("footer 0-2")
		c.says(false, "see nova lost ls", "verify --report --rate-mib 1")
		c.awaitLost("footer 0-2", "logs 4-4")
		c.readsExcept("logs", 4, 5, s2.CodeUnavailable)

		c.says(true, "1 of 1 are given up", "lost accept --all")
		c.readsExcept("logs", 4, 5, s2.CodeLost)
		c.readsExcept("footer", 0, 3, s2.CodeLost)
		c.says(true, "lost, as an operator accepted", "why nova-default/logs@4")
		c.add("logs", 2) // The object that marks the loss is filled like any other.
		if last := c.settled("logs", 10); last == object || c.settled("logs", 3) != last {
			c.Errorf("the intact records of %s were not rewritten into %s", object, last)
		}
		c.await("the object without a footer is deleted", func() bool { return c.content(torn) == "" })
		c.readsExcept("logs", 4, 5, s2.CodeLost)
		c.awaitHealthy()
	})
}

// A damaged last object does not park the rewrites of its stream. It is large enough for the store
// to copy it, and no such copy replaces it: so putting the byte back repairs everything.
func TestDamagedTail(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) { // The local dials merge no object of this size.
		const rewritten, trimmed = 6 * time.Minute, 36 * time.Minute
		c.start("auditor")
		c.addPadded("logs", 10, 900<<10)
		time.Sleep(trimmed)
		object := c.settled("logs", 9)
		if c.settled("logs", 0) != object {
			c.Fatal("the stream has several objects")
		}
		undo := c.flipRecord(object, "logs", 2)
		c.star.restart()
		c.addPadded("logs", 11, 900<<10) // A rewrite merges an object once as much again follows it.
		time.Sleep(rewritten)
		c.awaitLost("logs 2-2")
		time.Sleep(trimmed - rewritten)
		c.settled("logs", 20)
		if parked := c.rows("park/"); parked != nil || c.settled("logs", 1) != object {
			c.Fatalf("the markers %v are parked, or the damaged object was replaced", parked)
		}
		c.readsExcept("logs", 2, 3, s2.CodeUnavailable)
		undo()
		time.Sleep(rewritten)
		c.awaitLost()
		c.reads("logs")
		c.awaitHealthy()
	})
}

// Each replica of a slot that is large enough for a server-side copy has another record damaged.
// Readers and the rewrite take each record from the replica that has it.
func TestCopyUnchecked(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials+bothBuckets, func(c *simulated) {
		c.star.flags = "--slot-mib=8 --append-linger=1s"
		c.star.restart()
		c.add("logs", 1)
		var slot string
		var n uint64 // the slot has this record and the next
		c.await("a slot is large enough for a server-side copy", func() bool {
			writer := c.stream("logs").Writer(c.Context())
			for n = c.written["logs"] + 5; c.written["logs"] < n+7; c.written["logs"]++ {
				c.must(writer.Add(client.Text(paddedBodyOf("logs", c.written["logs"], 900<<10))))
			}
			c.must(writer.Close())
			slot = c.holders(anySlot, "logs", n)[0]
			return len(c.content(slot)) >= 5<<20 && slices.Equal(c.holders(anySlot, "logs", n+1), []string{slot})
		})
		c.flipRecord(slot, "logs", n)
		c.flipRecord(inSecond(slot), "logs", n+1)
		c.star.restart()
		c.reads("logs")
		c.await("the readers' finding is recorded", func() bool { return len(c.rows("damage/copies/")) == 1 })
		c.says(true, "no intact copy in [nova-standard second]", "lost ls --copies")
		c.says(true, "COPY shared object", "verify --basin nova-default")
		c.awaitLost()
		c.start("auditor")
		c.settled("logs", n+6)
		c.star.restart()
		c.reads("logs")
		c.awaitHealthy()
	})
}

// One slot is gone, one has a damaged record, and one a damaged footer. Only the records of the first
// two wait: later ones are rewritten, and their slots deleted.
func TestLostSlotsHoldUpNothing(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials, func(c *simulated) {
		for i := range 5 { // Each in a batch of its own.
			c.add("logs", 1)
			c.await("the record is absorbed", func() bool { return len(c.rows("ref/")) == i+1 })
		}
		c.remove(c.holders(anySlot, "logs", 1)[0])
		c.flipRecord(c.holders(anySlot, "logs", 2)[0], "logs", 2)
		c.flip(c.holders(anySlot, "logs", 3)[0], inFooter)
		c.start("auditor")
		c.add("logs", 3)
		c.add("other", 3)
		c.awaitLost("logs 1-1", "logs 2-2")
		for _, n := range []uint64{0, 3, 4, 7} {
			c.settled("logs", n)
		}
		c.settled("other", 2)
		c.star.restart()
		c.readsExcept("logs", 1, 3, s2.CodeUnavailable)
		c.says(true, "1 of 1 are given up", "lost accept --all")
		c.readsExcept("logs", 1, 3, s2.CodeLost)
		c.await("every slot is deleted", func() bool { return c.objects(anySlot) == nil })
		c.awaitHealthy()
	})
}

// A scrub keeps to its rate, and one that is killed goes on where it was. It finds a damaged backup.
func TestScrubResumes(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials, func(c *simulated) {
		auditor := c.start("auditor")
		for i := range 6 {
			c.addPadded(fmt.Sprint("s", i), 1, 512<<10)
		}
		for i := range 6 {
			c.settled(fmt.Sprint("s", i), 0)
		}
		auditor.stop()
		c.flipRecord(c.settled("s0", 0), "s0", 0)
		for _, part := range c.objects("nova/part/*") {
			c.flip(part, 3)
		}
		position, ended := filepath.Join(c.TempDir(), "position"), make(chan struct{})
		scrub := "verify --resume " + position
		ctx, interrupt := context.WithCancel(c.Context())
		go func() { defer close(ended); c.nova(ctx, scrub+" --rate-mib=0.2 --report") }()
		var saved []byte
		var state admin.Scrubbed
		c.await("the position is saved", func() bool {
			saved, _ = os.ReadFile(position) // It may not exist yet.
			return json.Unmarshal(saved, &state) == nil && state.Streams >= 2
		})
		interrupt()
		if <-ended; state.Streams == 6 {
			c.Fatalf("3 MiB were read at once: %+v", state)
		}
		c.must(os.WriteFile(position, saved, 0o600)) // as a kill would have left it
		c.flipRecord(c.settled("s1", 0), "s1", 0)    // The scrub is past it.
		c.says(false, "not of", scrub+" --basin nova-default")
		out := c.says(false, "going on at", scrub+" --report")
		if _, err := os.Stat(position); err == nil || !strings.Contains(out, "/s0, records 0-0") || strings.Contains(out, "/s1, records") || !strings.Contains(out, "6 of 6 streams") {
			c.Errorf("the second run says:\n%s", out)
		}
		c.says(true, "backup nova/part/", "lost ls --copies")
		auditor.start()
		c.await("newer backups replace the damaged one", func() bool { return c.rows("damage/copies/") == nil })
	})
}
