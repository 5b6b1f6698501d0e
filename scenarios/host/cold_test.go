package host

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// coldCluster has production's dials, and stars that keep no acknowledged records in memory.
func coldCluster(t *testing.T, test func(*run, *user)) {
	bubble(t, 1, func(l Life) Report {
		l.shape.weather, l.shape.hurried, l.shape.unprobed, l.shape.recent = calm, true, true, 1
		l.Dials = func(d *core.Dials) {
			*d = core.SpecDials()
			d.Shards, d.BackupEvery = 1, core.DefaultBackupEvery
		}
		r := l.begin()
		u := r.newUser(0)
		test(r, u)
		u.over.CloseIdleConnections()
		return r.end(nil)
	})
}

// writeSingly appends to all streams at once, again and again, and then has the last slots absorbed.
func (u *user) writeSingly(t *testing.T, topics []*topic, rounds int) {
	c, over := u.r.client(u.r.stars[0])
	defer over.CloseIdleConnections()
	var writers sync.WaitGroup
	for i, of := range topics {
		writers.Go(func() {
			if err := c.Stream(basin, of.name).Create(context.Background(), s2.StreamConfig{}); err != nil && !isCode(err, s2.CodeExists) {
				t.Error(err)
			}
			w := &user{r: u.r, rng: newRand(1, uint64(i)), over: over}
			for range rounds {
				w.sendBatch(of, w.plainBatch(1, 100), u.r.stars[0])
			}
		})
	}
	writers.Wait()
	u.r.die(u.r.stars[0], starRestarted)
	time.Sleep(10 * time.Second)
}

// countGets reads all streams at once from their start, and returns the GETs that this took.
func (u *user) countGets(t *testing.T, topics []*topic, records int) (gets int) {
	u.r.s.locked(func() { gets = -u.r.s.Gets })
	var readers sync.WaitGroup
	for _, of := range topics {
		readers.Go(func() {
			if d := u.read(of, u.r.stars[0], s2.Read{From: s2.FromSeqNum}, s2.JSON); len(d.records) != records {
				t.Errorf("%s: %d records, %v", of.name, len(d.records), d.err)
			}
		})
	}
	readers.Wait()
	u.r.s.locked(func() { gets += u.r.s.Gets })
	return gets
}

func (r *run) countSlots() int {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	return r.told.slots / len(r.shape.buckets[core.Standard])
}

func TestColdReadersShareSlots(t *testing.T) {
	tier.Computing(t)
	coldCluster(t, func(r *run, u *user) {
		const records = 10
		topics := make([]*topic, 200)
		for i := range topics {
			topics[i] = &topic{name: fmt.Sprint("chat", i)}
		}
		u.writeSingly(t, topics, records)
		gets, slots := u.countGets(t, topics, records), r.countSlots()
		if t.Logf("%d GETs for %d slots", gets, slots); gets < slots || gets > 2*slots || slots > 10*records {
			t.Error("want one or two GETs a slot, and slots that many streams share")
		}
	})
}

func TestAStreamInManySlotsIsRewrittenWithinAnHour(t *testing.T) {
	tier.Computing(t)
	coldCluster(t, func(_ *run, u *user) {
		const records = 1000
		topics := []*topic{{name: "chat"}}
		for range 4 {
			u.writeSingly(t, topics, records/4)
		}
		first := u.countGets(t, topics, records)
		time.Sleep(time.Hour)
		if later := u.countGets(t, topics, records); first < records || later == 0 || later >= 10 {
			t.Errorf("the first read took %d GETs, and one an hour later %d", first, later)
		}
	})
}
