package story_test

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/tier"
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
	tier.Long(t)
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
		if len(lines) > story.MaxLines || len(s.Events) > 12 || len(s.Events) == 0 {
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

// A story shows the fatal value, has one number for a stream, and leaves unrelated reads out.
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
	for part, want := range map[string]int{"this write: 7, was 9": 1, "of stream 50 fell": 1, "the story of stream/50:": 1, "on this it decides": 2, "stream/51": 0} {
		if got := strings.Count(text, part); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", part, got, want, text)
		}
	}
}

func TestAStoryShowsTheWholeTransaction(t *testing.T) {
	number := format.EncodeNumber
	op := core.Txn(core.If(core.Version{Key: keys.Stream(1), Rev: 4}), core.IfMissing(keys.Trim(1)),
		core.Put(keys.Trim(1), number(7)), core.Put(keys.Trim(2), number(3)),
		core.Del(keys.Trim(3)), core.DelRange(keys.Trim(4), keys.Trim(9)))
	write := &sim.Event{Proc: "client-1", What: "land", Op: &op, Reply: &core.Reply{}, Broke: true, Changes: []world.Change{
		{Kind: world.RowPut, Key: keys.Trim(1), Val: number(7), New: true},
		{Kind: world.RowPut, Key: keys.Trim(2), Val: number(3), Was: number(9)},
		{Kind: world.RowDel, Key: keys.Trim(3), Was: number(5)},
		{Kind: world.RowDel, Key: keys.Trim(6), Was: number(8)},
	}}
	const want = `
the last transaction in full:
  if   stream/1 has revision 4
  if   trim/1 is absent
  put  trim/1 = 7
  put  trim/2 = 3, was 9
  del  trim/3, was 5
  del  from trim/4 to trim/9
       trim/6, was 8`
	text := story.Tell([]*sim.Event{write}, &law.Breach{Law: law.Cursors, What: "a watermark fell"}).Text()
	if !strings.HasSuffix(text, want) || !strings.Contains(text, "it changes 4 rows") {
		t.Errorf("%s\nwant it to end with:%s", text, want)
	}
}
