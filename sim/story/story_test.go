package story_test

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
	"nova/sim/story"
	"nova/sim/world"
)

// breaks reports a breach about the first settled object that stands.
func breaks(s *sim.Sim) {
	for _, b := range s.World.Buckets() {
		for i := range b.Len() {
			if k := b.Object(i).Key; strings.HasPrefix(k, "data/") {
				s.BreakLaw(law.Watched, "%s/%s: a test says so", b.Name, k)
				return
			}
		}
	}
	s.CallAfter(50, func() { breaks(s) })
}

// The story of an object says how it came and what watched it, in few lines, even if the run is
// full of faults.
//
// Spec I9.
func TestStory(t *testing.T) {
	told := 0
	for seed := uint64(0); seed < 40 && told < 4; seed++ { // Some runs write no settled object.
		scene := func(s *sim.Sim) {
			clients.Nova(s)
			s.CallAfter(1000, func() { breaks(s) })
		}
		rec := record.Run(sim.Config{Seed: seed, Scene: scene}).Record
		if rec.Breach == nil || rec.Breach.Law != law.Watched {
			continue
		}
		told++
		s, _ := story.OfRecord(rec, scene)
		lines := s.Lines()
		text := strings.Join(lines, "\n")
		if len(lines) > story.MaxLines || len(s.Events) > story.MaxEvents || len(s.Events) == 0 {
			t.Errorf("seed %d: %d lines, %d events", seed, len(lines), len(s.Events))
		}
		if !strings.Contains(text, "the bytes are stored") || !strings.Contains(text, "watched by orphan") {
			t.Errorf("seed %d: it does not say how the object came:\n%s", seed, text)
		}
		for i := 1; i < len(s.Events); i++ {
			if s.Events[i].At < s.Events[i-1].At {
				t.Errorf("seed %d: it goes back in time:\n%s", seed, text)
			}
		}
	}
	if told < 4 {
		t.Errorf("%d stories", told)
	}
}

func TestThing(t *testing.T) {
	slot := story.NewSubject(keys.Slot("star-0", 3, 5))
	settled := keys.Settled{Bucket: "b", Stream: 7, Epoch: 3, First: 9, HasInc: true, Inc: keys.Incarnation{Generation: 1, CreatedRev: 44}}
	object := story.NewSubject(settled.Key())
	for _, c := range []struct {
		subject *story.Subject
		row     string
		want    story.Relation
	}{
		{&slot, keys.DueSettle(0, 10, "star-0", 3), story.Watches},
		{&slot, keys.DueSettle(0, 10, "star-0", 4), story.Unrelated},
		{&slot, keys.DueDenorm(0, "star-0", 3, 5), story.Watches},
		{&slot, keys.DueDenorm(0, "star-0", 3, 6), story.Unrelated},
		{&slot, keys.ChainHead("star-0", 3), story.Governs},
		{&slot, keys.ChainHead("star-1", 3), story.Unrelated},
		{&object, keys.DueOrphan(0, settled.Derived().Key()), story.Watches},
		{&object, keys.DueReap(0, 5, settled.Key()), story.Watches},
		{&object, keys.DueReap(0, 5, settled.Derived().Key()+"@00000001-0000000000000001"), story.Unrelated},
		{&object, keys.Stream(7), story.Governs},
		{&object, keys.Stream(8), story.Unrelated},
		{&object, keys.Park(keys.Reap, keys.DueReap(0, 5, settled.Key())), story.Watches},
	} {
		if got, _ := c.subject.RelationTo(c.row, ""); got != c.want {
			t.Errorf("%s to %s: %d, want %d", c.row, c.subject.Key, got, c.want)
		}
	}
}

// A story shows the fatal value, has one name for a stream, and leaves unrelated reads out.
func TestStoryOfAWrite(t *testing.T) {
	land := func(op core.Op) *sim.Event {
		return &sim.Event{Proc: "client-1", What: "land", Op: &op, Reply: &core.Reply{}}
	}
	key, val := keys.Trim(50), format.EncodeNumber(7)
	write := land(core.Txn(core.IfMissing(keys.Notices), core.Put(key, val)))
	write.Broke = true
	write.Changes = []world.Change{{Kind: world.RowPut, Key: key, Val: val, Was: format.EncodeNumber(9)}}
	all := []*sim.Event{land(core.Get(key)), land(core.Get(keys.Notices)), land(core.Get(keys.Stream(51))), write}
	text := story.Tell(all, &law.Breach{Law: law.Cursors, What: "the watermark of stream 50 fell"}).Text()
	for part, want := range map[string]int{"7, was 9": 1, "of stream/32 fell": 1, "stream 50": 0, "on this it decides": 2, "stream/33": 0} {
		if got := strings.Count(text, part); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", part, got, want, text)
		}
	}
}
