package soak

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// heldSlots is how many slots killDuringAbsorb leaves: a pipeline, so none proves another committed.
const heldSlots = 4

// killDuringAbsorb appends while the absorb cannot get beyond its batch marker, and kills the star. It
// returns the files of the slots. Unless listed, the marker is removed, as if the kill had come earlier.
func (l *lossySlots) killDuringAbsorb(listed bool) []string {
	ctx, s := l.t.Context(), l.stream()
	l.appendNext(s)
	await(l.t, "the first slot is absorbed", func() bool { return len(l.unabsorbed()) == 0 })
	writers, err := l.Etcd.Get(ctx, "nova/writer/", clientv3.WithPrefix())
	l.must(err)
	key, was := string(writers.Kvs[0].Key), string(writers.Kvs[0].Value)
	foreign, err := format.DecodeWriter(was)
	l.must(err)
	foreign.Epoch++ // An absorb writes no refs for a stream of another chain, and tries again.
	_, err = l.Etcd.Put(ctx, key, foreign.Encode())
	l.must(err)
	for range heldSlots {
		l.appendNext(s)
	}
	var rows []string
	await(l.t, "a marker lists the slots", func() bool {
		rows = l.rowsOfHeldBatch()
		return rows != nil
	})
	l.star.Kill()
	undo := []clientv3.Op{clientv3.OpPut(key, was)}
	if !listed {
		undo = append(undo, clientv3.OpDelete("nova/"+rows[0]), clientv3.OpDelete("nova/"+rows[1]))
	}
	_, err = l.Etcd.Txn(ctx).Then(undo...).Commit()
	l.must(err)
	return l.unabsorbed()
}

// rowsOfHeldBatch returns the keys of the batch marker with heldSlots slots and of its schedule row.
func (l *lossySlots) rowsOfHeldBatch() []string {
	markers, err := l.Etcd.Get(l.t.Context(), "nova/due/denorm/", clientv3.WithPrefix())
	l.must(err)
	for _, row := range markers.Kvs {
		key := strings.TrimPrefix(string(row.Key), "nova/")
		due, err := keys.ParseDue(key)
		l.must(err)
		marker, err := format.DecodeBatchMarker(string(row.Value))
		l.must(err)
		if len(marker.Slots) == heldSlots {
			return []string{key, keys.SchedDenorm(due.Shard, marker.Ready, due.Star, due.Epoch, due.Slot)}
		}
	}
	return nil
}

// acceptRecordOne requires that the slot of record 1 is reported, and that accepting its loss costs
// no other record.
func (l *lossySlots) acceptRecordOne(file string) {
	l.must(l.star.Start(l.nova))
	l.Auditor(l.nova, "auditor", l.flags...)
	l.awaitLost(true)
	_, slot, _ := strings.Cut(file, "/chain/")
	l.run(false, slot+" is missing or damaged", "verify", "--report")
	if status := l.operate("status"); strings.Contains(status, "HEALTHY") || !strings.Contains(status, "nova lost") {
		l.t.Errorf("the status hides the loss:\n%s", status)
	}
	l.run(true, "served again", "lost", "accept", "--all")
	l.appendNext(l.stream())
	l.readBack(0, 1)
	l.readBack(2, l.acked)
	if !l.isLost(1) {
		l.t.Error("record 1 is not reported as lost")
	}
	l.awaitLost(false)
}

func TestACutKeepsTheSlotsThatAMarkerLists(t *testing.T) {
	tier.Idle(t)
	l := newLossySlots(t)
	slots := l.killDuringAbsorb(true)
	l.hide(slots[0])
	l.acceptRecordOne(slots[0])
}

func TestADamagedSlotOfADeadStarCanBeGivenUp(t *testing.T) {
	tier.Idle(t)
	l := newLossySlots(t)
	slots := l.killDuringAbsorb(false)
	content, err := os.ReadFile(slots[0])
	l.must(err)
	content[len(content)-format.TrailerSize-1] ^= 1
	l.must(os.WriteFile(slots[0], content, 0o600))
	l.acceptRecordOne(slots[0])
}

func TestACutNamesTheIntactSlotsThatItDrops(t *testing.T) {
	tier.Idle(t)
	l := newLossySlots(t)
	l.hide(l.killDuringAbsorb(false)[0])
	l.must(l.star.Start(l.nova))
	_, err := l.stream().Tail(t.Context())
	l.must(err)
	log, err := os.ReadFile(l.star.LogFile())
	l.must(err)
	for record := 2; record <= heldSlots; record++ {
		if !strings.Contains(string(log), fmt.Sprintf("records %d to %[1]d", record)) {
			t.Errorf("the log does not name record %d", record)
		}
	}
}

func TestAConditionIsNotJudgedByADeletedStream(t *testing.T) {
	tier.Idle(t)
	l := newLossySlots(t)
	other := l.Client(time.Minute, l.Star(l.nova, "other")).Stream(client.DefaultBasin, "numbers")
	s := l.stream()
	for range 5 {
		first := client.Batch{Records: []client.Record{client.Text("first")}, Match: client.At(0)}
		_, err := s.Append(t.Context(), first)
		l.must(err)
		l.must(other.Delete(t.Context()))
		l.must(other.Create(t.Context(), s2.StreamConfig{}))
	}
}
