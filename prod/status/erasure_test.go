package status

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/api/unfinished"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/star"
)

// hasBytes reports whether any object has a text.
func (b *bench) hasBytes(text string) (has bool) {
	b.stores.Locked(func() {
		for _, bucket := range b.stores.World.Buckets() {
			for i := range bucket.Len() {
				has = has || bodies.Contain(bucket.Object(i).Body.Read(0, bucket.Object(i).Size()), text)
			}
		}
	})
	return has
}

// While the bytes exist, why says so, and each time that it gives is late enough.
func TestAnErasureIsConfirmed(t *testing.T) {
	tier.Long(t)
	for what, holdFor := range map[string]time.Duration{"b/n": time.Hour, "b/n@0": 0} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			id, o := b.append("n", "personal data"), b.open()
			a, err := auditor.Start(b.cluster, auditor.Config{ID: "a"})
			b.must(err)
			s, err := star.NewSession(b.cluster, nil)
			b.must(err)
			b.why(o, "b/n@0", "in object data/")
			if holdFor > 0 {
				b.hold(holdFor)
				b.must(s.Delete(b.ctx, id))
				b.why(o, what, "resume it: nova stream recover --basin b")
			} else {
				_, err = s.Trim(b.ctx, id, 1)
				b.must(err)
			}
			promised := cluster.WallClock() + 3*3_600_000
			for ; b.hasBytes("personal data"); time.Sleep(2 * time.Minute) {
				e := b.why(o, what, "")
				if !strings.Contains(e.State, "bytes may remain until") || cluster.WallClock() > promised+2*o.Dials.PollEvery {
					t.Fatalf("at %s the bytes exist, were to go by %s, and:\n%s", human.Moment(cluster.WallClock()), human.Moment(promised), text(&e))
				}
				var last core.Ms
				for _, f := range e.Facts {
					last = max(last, f.At)
				}
				promised = min(promised, last)
			}
			if e := b.why(o, what, ""); !strings.Contains(text(&e), "no byte of it is left") {
				t.Error(text(&e))
			}
			b.must(a.Close(b.ctx))
			b.must(s.Close(b.ctx))
		})
	}
}

// Why confirms the erasure of a trimmed record only once the daily GC has taken it out of an object that stays.
func TestAnErasureBesideLiveRecordsIsConfirmed(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(d *core.Dials) { d.GCEvery = 3_600_000 })
		id, o := b.append("n", "personal data", "kept"), b.open()
		a, err := auditor.Start(b.cluster, auditor.Config{ID: "a"})
		b.must(err)
		s, err := star.NewSession(b.cluster, nil)
		b.must(err)
		b.why(o, "b/n@0", "in object data/")
		_, err = s.Trim(b.ctx, id, 1)
		b.must(err)
		for ; b.hasBytes("personal data"); time.Sleep(2 * time.Minute) {
			if e := b.why(o, "b/n@0", ""); !strings.Contains(e.State, "bytes may remain until") || strings.Contains(e.State, "live records") {
				t.Fatalf("the bytes exist, and:\n%s", text(&e))
			}
		}
		if b.why(o, "b/n@0", "no byte of it is left"); !b.hasBytes("kept") {
			t.Error("the live record is gone")
		}
		b.must(a.Close(b.ctx))
		b.must(s.Close(b.ctx))
	})
}

// hold leaves the hold of an interrupted recovery of b/n.
func (b *bench) hold(lasts time.Duration) {
	time.Sleep(time.Second)
	var o restore.Options
	o.Until = cluster.WallClock()
	c := cluster.Config{S3: b.config.S3, Buckets: b.config.Buckets, Dials: b.config.Dials, Log: b.cluster.Log, Unprobed: true}
	about := restore.Recovery{At: o.Until, Basin: "b", Stream: "n", ToBasin: "b", ToStream: "back"}
	past, err := restore.OpenPast(b.ctx, c, o, restore.Hold{For: lasts, About: about})
	b.must(err)
	past.Close()
}

func TestStatusShowsUnfinishedRecoveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		id := b.append("n", "one")
		b.hold(time.Hour)
		closed := format.Stream{Bucket: "b", Name: "n", DeleteOnEmpty: s2.UnfinishedSecs * 1000, Request: string(unfinished.MarkOf("key"))}
		object := keys.Settled{Bucket: "b", Stream: 7, Epoch: 1}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 9}).Key()
		b.put(core.Put(keys.Stream(id), closed.Encode()),
			core.Put(keys.DueReap(0, cluster.WallClock(), object), format.ReapMarker{Confirmed: true}.Encode()))
		time.Sleep(21 * time.Minute)
		s := StatusOf(b.ctx, b.config)
		reasonWith(t, &s, "the unfinished recovery of b/n holds all garbage until")
		reasonWith(t, &s, "b/n is closed to clients")
		if g := s.Space.Garbage; len(s.Holds) != 1 || len(g) != 1 || g[0].First != s.Holds[0].Until {
			t.Errorf("the garbage is %+v, under the holds %+v", g, s.Holds)
		}
		b.why(b.open(), "b/n", "is closed to clients")
	})
}

func TestAHoldDoesNotStopADeletionThatHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.hold(time.Hour)
		for _, rewrittenAt := range []core.Ms{cluster.WallClock(), format.DeletionBegun} {
			b.put(core.Put(keys.ChainHead("star", 1), format.ChainHead{State: format.ChainSettled, Checkpoint: 2, Cut: 2}.Encode()),
				core.Put(keys.ChainTrim("star", 1), format.ChainTrim{Trimmed: 1, Rewritten: 2, RewrittenAt: rewrittenAt}.Encode()))
			var e Explanation
			_, err := b.open().tellRemains(b.ctx, &e, deadRecords{writtenBy: cluster.WallClock()})
			b.must(err)
			begun := rewrittenAt == format.DeletionBegun
			if strings.Contains(text(&e), "hold") == begun || (e.Facts[0].At <= cluster.WallClock()) != begun {
				t.Errorf("the deletion has begun: %t\n%s", begun, text(&e))
			}
		}
	})
}
