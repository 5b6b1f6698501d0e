package main

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/s2"
)

// These tests have one stream "s", and each of its records has its own slot.

func (c *simulated) isAbsorbed(slot string) bool {
	star, epoch, n, err := keys.ParseSlot(keyOf(slot))
	c.must(err)
	rows := c.rows(keys.ChainHead(star, epoch))
	if rows == nil {
		return true
	}
	head, err := format.DecodeChainHead(rows[0].Val)
	c.must(err)
	return n < head.Checkpoint
}

func (c *simulated) unabsorbed() []string { return slices.DeleteFunc(c.objects(anySlot), c.isAbsorbed) }

func (c *simulated) addAbsorbed(records int) {
	c.Helper()
	c.add("s", records)
	c.await("the slots are absorbed", func() bool { return len(c.unabsorbed()) == 0 })
}

// killWithUnabsorbed kills the star while more than a pipeline of acknowledged slots is not absorbed,
// and returns those.
func (c *simulated) killWithUnabsorbed() []string {
	c.addAbsorbed(7)
	c.add("s", 9)
	c.star.kill()
	time.Sleep(time.Second) // for a transaction that was on its way
	slots := c.unabsorbed()
	if len(slots) < 7 {
		c.Fatal("the star absorbs its slots too soon")
	}
	return slots
}

// heldSlots is how many slots killDuringAbsorb leaves: a pipeline.
const heldSlots = 4

// killDuringAbsorb appends while the absorb cannot get beyond its batch marker, and kills the star. It
// returns the slots. Unless listed, the marker is removed, as if the kill had come earlier.
func (c *simulated) killDuringAbsorb(listed bool) []string {
	c.addAbsorbed(1)
	writer := c.rows("writer/")[0]
	foreign, err := format.DecodeWriter(writer.Val)
	c.must(err)
	foreign.Epoch++ // An absorb writes no refs for a stream of another chain, and tries again.
	c.write(core.Put(writer.Key, foreign.Encode()))
	c.add("s", heldSlots)
	var unlist []core.Write
	c.await("a marker lists the slots", func() bool {
		for _, row := range c.rows("due/denorm/") {
			due, err := keys.ParseDue(row.Key)
			c.must(err)
			marker, err := format.DecodeBatchMarker(row.Val)
			if c.must(err); len(marker.Slots) == heldSlots {
				unlist = []core.Write{core.Del(row.Key), core.Del(keys.SchedDenorm(due.Shard, marker.Ready, due.Star, due.Epoch, due.Slot))}
			}
		}
		return unlist != nil
	})
	c.star.kill()
	if c.write(core.Put(writer.Key, writer.Val)); !listed {
		c.write(unlist...)
	}
	return c.unabsorbed()
}

func (c *simulated) awaitLostSlot(listed bool) {
	c.Helper()
	c.await(fmt.Sprint("nova lost ls lists a slot: ", listed), func() bool {
		time.Sleep(time.Second)
		out := c.output("lost ls")
		return strings.HasPrefix(out, "STREAM") && strings.Contains(out, "star/") == listed
	})
}

func (c *simulated) checkStatusNamesALoss() {
	c.Helper()
	if status := c.output("status"); strings.Contains(status, "HEALTHY") || !strings.Contains(status, "nova lost") {
		c.Errorf("the status hides the loss:\n%s", status)
	}
}

// servesAgain appends, and requires every record, except one whose loss was accepted.
func (c *simulated) servesAgain(accepted bool, lost uint64) {
	c.Helper()
	if c.add("s", 1); accepted {
		c.readsExcept("s", lost, lost+1, s2.CodeLost)
	} else {
		c.reads("s")
	}
}

// putBackOrAccept runs a test for each end of a loss.
func putBackOrAccept(t *testing.T, flags string, test func(c *simulated, accept bool)) {
	for name, accept := range map[string]bool{"put back": false, "accepted": true} {
		t.Run(name, func(t *testing.T) { simulate(t, flags, func(c *simulated) { test(c, accept) }) })
	}
}

func TestOneReplicaOfUnabsorbedSlotsIsLost(t *testing.T) {
	tier.Computing(t)
	for _, bucket := range []string{homeBucket, secondBucket} {
		t.Run(bucket, func(t *testing.T) {
			simulate(t, bothBuckets, func(c *simulated) {
				for _, slot := range c.killWithUnabsorbed() {
					c.remove(bucket + "/" + keyOf(slot))
				}
				c.star.start()
				c.servesAgain(false, 0)
				c.awaitLostSlot(false)
			})
		})
	}
}

func TestAHoleInAnUnabsorbedChain(t *testing.T) {
	tier.Computing(t)
	putBackOrAccept(t, "", func(c *simulated, accept bool) {
		slots := c.killWithUnabsorbed()
		hole := c.written["s"] - uint64(len(slots)) + 1
		putBack := c.remove(slots[1])
		c.star.start()
		c.start("auditor")

		ctx, cancel := context.WithTimeout(c.Context(), 20*time.Second)
		defer cancel()
		if tail, err := c.stream("s").Tail(ctx); err == nil && tail.SeqNum != c.written["s"] {
			c.Fatalf("%d records were acknowledged, and the tail is %d", c.written["s"], tail.SeqNum)
		}
		c.awaitLostSlot(true)
		if table := c.output("lost ls"); !regexp.MustCompile(`\n\(any stream of the server\) +unknown +star/\d+/\d+ .* no +missing or damaged\n`).MatchString(table) {
			c.Errorf("nova lost ls does not say that the slot's records are unknown:\n%s", table)
		}
		if list := c.output("lost ls --json"); !strings.Contains(list, `"unabsorbed": true`) || !strings.Contains(list, `"stream": ""`) {
			c.Errorf("nova lost ls --json does not say that the slot is not absorbed:\n%s", list)
		}
		c.checkStatusNamesALoss()

		if accept {
			c.says(true, "accepted: the streams of its server are served again", "lost accept --all")
		} else {
			putBack()
		}
		c.awaitLostSlot(false)
		c.servesAgain(accept, hole)
		c.says(true, "", "verify")
	})
}

// A slot is absorbed, backed up and rewritten, and is then lost with the metastore and the later backups.
func TestTheSweepOfARestoreKeepsAnOnlyCopy(t *testing.T) {
	tier.Computing(t)
	putBackOrAccept(t, localDials, func(c *simulated, accept bool) {
		c.addAbsorbed(10)
		c.star.stop()
		slots := c.objects(anySlot)
		for _, line := range []string{"backup now", "backup now", "pause trimcheck --for 1h --reason test"} {
			c.says(true, "", line)
		}
		backups := map[string]string{}
		for _, object := range slices.Concat(c.objects("nova/backup/*"), c.objects("nova/part/*"), c.objects("nova/log/*")) {
			backups[object] = c.content(object)
		}
		auditor := c.start("auditor")
		c.await("the slots are rewritten", func() bool { return c.rows("due/denorm/") == nil })
		auditor.kill()
		copies := c.objects(anySettled)
		if copies == nil {
			c.Fatal("there is no settled object")
		}
		c.loseMetastore()
		for _, manifest := range c.objects("nova/backup/*") {
			c.remove(manifest)
		}
		for object, content := range backups {
			c.put(object, content)
		}
		putBack := c.remove(slots[5])
		c.says(true, "", "restore --force")
		c.start("auditor-b")

		isKept := func() bool { return c.objects(anySettled+"@00000001-*") != nil }
		c.awaitLostSlot(true)
		dials := cluster.Local()
		time.Sleep(time.Duration(dials.OrphanGrace+6*dials.BackupEvery) * time.Millisecond) // The sweep comes by several times.
		if !isKept() {
			c.Fatalf("the only copy of record 5 is deleted, with %q", copies)
		}
		if accept {
			c.says(true, "given up", "lost accept --all")
		} else {
			putBack()
		}
		c.awaitLostSlot(false)
		c.await("the sweep ends", func() bool {
			for _, row := range c.rows("restore/") {
				restored, err := format.DecodeRestored(row.Val)
				c.must(err)
				return restored.Lossy
			}
			return true
		})
		if isKept() != accept {
			c.Errorf("after the sweep an object of the old generation exists: %v", !accept)
		}
		c.star.start()
		c.servesAgain(accept, 5)
	})
}

// acceptRecordOne requires that the slot of record 1 is reported, and that accepting its loss costs
// no other record.
func (c *simulated) acceptRecordOne(slot string) {
	c.star.start()
	c.start("auditor")
	c.awaitLostSlot(true)
	c.says(false, strings.TrimPrefix(keyOf(slot), "chain/")+" is missing or damaged", "verify --report")
	c.checkStatusNamesALoss()
	c.says(true, "served again", "lost accept --all")
	c.servesAgain(true, 1)
	c.awaitLostSlot(false)
}

func TestACutKeepsTheSlotsThatAMarkerLists(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) {
		slot := c.killDuringAbsorb(true)[0]
		c.remove(slot)
		c.acceptRecordOne(slot)
	})
}

func TestADamagedSlotOfADeadStarCanBeGivenUp(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) {
		slot := c.killDuringAbsorb(false)[0]
		c.flip(slot, -format.TrailerSize-1)
		c.acceptRecordOne(slot)
	})
}

func TestAMissingSlotThatLaterOnesNameIsReported(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) {
		slot := c.killDuringAbsorb(false)[0]
		c.remove(slot)
		c.acceptRecordOne(slot)
	})
}

func TestACutNamesTheIntactSlotsThatItDrops(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) {
		c.addAbsorbed(1)
		star, epoch, last, err := keys.ParseSlot(keyOf(slices.Max(c.objects(anySlot))))
		c.must(err)
		c.failOn(http.MethodPut, keys.Slot(star, epoch, last+1))
		ctx, cancel := context.WithCancel(c.Context())
		var appends sync.WaitGroup
		for range heldSlots {
			appends.Go(func() {
				if _, err := c.stream("s").Append(ctx, client.Batch{Records: []client.Record{client.Text("behind a hole")}}); err == nil {
					c.Error("an append was acknowledged before the first slot was written")
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		c.star.kill()
		cancel()
		appends.Wait()
		c.quirk.Store(nil)
		c.star.start()
		_, err = c.stream("s").Tail(c.Context())
		c.must(err)
		for record := 2; record <= heldSlots; record++ {
			if !strings.Contains(c.star.log.String(), fmt.Sprintf("records %d to %[1]d", record)) {
				c.Errorf("the log does not name record %d", record)
			}
		}
	})
}

func TestAConditionIsNotJudgedByADeletedStream(t *testing.T) {
	tier.Computing(t)
	simulate(t, "", func(c *simulated) {
		c.add("s", 0)
		c.start("star-b")
		s, other := c.stream("s"), c.streamAt("http://star-b", time.Minute, "s")
		for range 5 {
			_, err := s.Append(c.Context(), client.Batch{Records: []client.Record{client.Text("first")}, Match: client.At(0)})
			c.must(err)
			c.must(other.Delete(c.Context()))
			c.must(other.Create(c.Context(), s2.StreamConfig{}))
		}
	})
}

func TestDryRunsSeeTheLastSlotsOfADeadStar(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials+bothBuckets, func(c *simulated) {
		slot := c.killDuringAbsorb(false)[1] // The slots hold the records 1 to 4.
		c.await("the star's lease ends", func() bool { return c.rows("star/") == nil })
		const retire = "bucket retire second --force"
		c.says(true, "no record would be lost\nnothing was changed", retire+" --dry-run")
		c.flip(slot, 0)
		c.says(true, "would be lost: records 2 to 2 ", retire+" --dry-run")
		c.remove(slot)
		c.says(true, "would be refused: it has the only copy", retire+" --dry-run")
		c.says(false, "would be lost: records 2 to 4 ", retire)

		c.loseMetastore()
		c.says(true, "5 records in 5 shared objects", "restore --dry-run")
		c.put(inSecond(slot), c.content(inSecond(slot))[:1])
		const loss = "0002 is missing or damaged in every store"
		c.says(false, loss, "restore --dry-run")
		if begun, rows := c.objects("nova/gen/0*"), c.rows(""); begun != nil || rows != nil {
			c.Errorf("the dry runs have left %q and %v", begun, rows)
		}
		c.says(false, loss, "restore --force")
	})
}
