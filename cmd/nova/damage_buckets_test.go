package main

import (
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// addAcrossAnOutage is add with conditions, with which a client repeats an undecided append.
func (c *simulated) addAcrossAnOutage(stream string, records int) {
	c.Helper()
	c.add(stream, 0)
	for range records {
		n := c.written[stream]
		_, err := c.stream(stream).Append(c.Context(), client.Batch{Records: []client.Record{client.Text(bodyOf(stream, n))}, Match: client.At(n)})
		c.must(err)
		c.written[stream]++
	}
}

func TestReplicasReturn(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials+bothBuckets, func(c *simulated) {
		c.start("auditor")
		c.add("s", 5)
		back := c.takeAway(secondBucket)
		c.addAcrossAnOutage("s", 5)
		c.star.awaitMetric("nova_star_replicas", 1)
		c.star.awaitMetric("nova_star_replicas_configured", 2)
		c.awaitStatus("server star writes 1 of 2 replicas")
		back()
		c.star.awaitMetric("nova_star_replicas", 2)
		c.awaitStatus("HEALTHY")
		// The metric rises as the new chain is minted. Until the old one is settled, which an append waits
		// for, only the home can say where the stream ends.
		c.add("s", 1)

		back = c.takeAway(homeBucket)
		c.addAcrossAnOutage("s", 4)
		c.addAcrossAnOutage("new", 5)
		back()
		c.star.awaitMetric("nova_star_replicas", 2)
		c.star.awaitMetric("nova_star_replicas_configured", 2)
		c.star.restart()
		c.reads("s")
		c.reads("new")
	})
}

func TestMinReplicas(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials+bothBuckets, func(c *simulated) {
		c.star.stop()
		c.star.flags = "--min-replicas=3"
		if err := c.star.tryStart(); err == nil || !strings.Contains(err.Error(), "this server can write only 2") {
			c.Fatalf("with three replicas: %v", err)
		}
		c.star.kill()
		c.star.flags = "--min-replicas=2"
		c.star.start()
		c.add("s", 5)
		back := c.takeAway(secondBucket)
		s := c.streamAt("http://star", noRetries, "s")
		c.await("appends are refused", func() bool {
			_, err := s.Append(c.Context(), client.Batch{Records: []client.Record{client.Text(bodyOf("s", 5))}})
			if err == nil {
				c.Fatal("a record in one bucket is acknowledged")
			}
			return strings.Contains(err.Error(), "--min-replicas")
		})
		tail, err := s.Tail(c.Context()) // The first append was undecided.
		c.must(err)
		c.written["s"] = tail.SeqNum
		back()
		c.addAcrossAnOutage("s", 5)
		c.star.restart()
		c.reads("s")
	})
}

func TestHomeLost(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials+bothBuckets, func(c *simulated) {
		auditor := c.start("auditor")
		noSlots := func() bool { return c.objectsIn(secondBucket, anySlot) == nil }
		c.add("s", 10)
		c.await("the first slots go", noSlots)
		c.add("s", 90)
		c.awaitRewrite()
		c.takeAway(homeBucket)
		c.addAcrossAnOutage("s", 10)
		time.Sleep(20 * time.Second) // Two read graces, after which the slots would be deleted.
		const retire = "bucket retire " + homeBucket
		c.says(false, "would be lost: records 0 to 9 of stream nova-default/s", retire)
		c.says(false, "stop every server and auditor", retire+" --accept-loss")
		c.star.stop()
		auditor.stop()
		c.says(true, "rebuilt from shared objects: 90 records", retire+" --accept-loss")
		c.star.start()
		auditor.start()
		c.add("s", 10)
		c.await("all slots are rewritten and go", noSlots)
		c.star.restart()
		c.readsExcept("s", 0, 10, s2.CodeLost)
		c.awaitHealthy()
	})
}

// A restore into another prefix is what somebody does who rehearses on the production buckets.
func TestARestoreBesideLivingProcesses(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials, func(c *simulated) {
		const rehearse = "restore --etcd-prefix rehearsal/"
		unchanged := func() {
			c.Helper()
			if left, rows := c.objects("nova/gen/[^t]*"), rowsIn(c.metastore("rehearsal/"), "restoring"); left != nil || rows != nil {
				c.Fatalf("the restore has left %q and %v", left, rows)
			}
		}
		other, auditor := c.start("star-b"), c.start("auditor")
		c.add("s", 20)
		other.stop()
		auditor.stop()
		c.says(false, "server star", rehearse) // It is idle, and writes nothing of its own.
		c.says(false, "server star", rehearse+" --dry-run")
		if out := c.says(true, "server star", rehearse+" --dry-run --force"); strings.Contains(out, "star-b") {
			c.Errorf("a stopped star is reported:\n%s", out)
		}
		c.says(false, "the metastore is in use", "restore --dry-run")
		unchanged()
		c.add("s", 1)
		c.reads("s")

		c.star.stop()
		if out := c.says(true, "nothing was changed", rehearse+" --dry-run"); strings.Contains(out, "server star") {
			c.Errorf("a stopped star is reported:\n%s", out)
		}
		unchanged()

		auditor.start()
		c.says(false, "auditor auditor", rehearse)
		c.says(true, "as generation 2", rehearse+" --force")
		select {
		case <-auditor.ended:
		case <-time.After(2 * time.Minute):
			c.Fatal("the auditor still runs")
		}
		if auditor.err == nil || !strings.Contains(auditor.err.Error(), "a restore has replaced this metastore") {
			c.Errorf("the auditor has ended with %v", auditor.err)
		}
	})
}
