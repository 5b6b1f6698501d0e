package streams

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/front"
	"nova/prod/s2"
)

// Nothing clears the basin here, so its streams stay, like the last ones of a large basin.
func TestABasinThatIsBeingDeletedTakesNoAppend(t *testing.T) {
	synctest.Test(t, testABasinThatIsBeingDeletedTakesNoAppend)
}

func testABasinThatIsBeingDeletedTakesNoAppend(t *testing.T) {
	f := newFleet(t)
	here, _ := f.service("here")
	other, _ := f.service("other")
	open := func(s *Service, name string) front.Stream {
		f.create(s, name, s2.StreamConfig{})
		stream := f.open(s, name, front.ToAppend)
		f.mustAppend(stream, text("before"))
		return stream
	}
	streams := []front.Stream{open(here, "a"), open(other, "b")}
	must(t, here.DeleteBasin(t.Context(), basinName))
	for i, stream := range streams {
		time.Sleep(time.Duration(i) * knownFor)
		for range 2 {
			if _, err := f.append(stream, text("after")); said(err) != s2.CodeBasinDeletionPending {
				t.Errorf("an append at server %d: %v", i, err)
			}
		}
	}
	must(t, here.ClearBasin(t.Context(), basinName))
	_, _, err := here.EnsureBasin(t.Context(), basinName, s2.EnsureBasin{})
	must(t, err)
	open(other, "in the new basin")
}

func TestAServerThatHasListedADeletionTakesNoAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		here, _ := f.service("here")
		other, _ := f.service("other")
		f.create(here, "s", s2.StreamConfig{})
		stream := f.open(here, "s", front.ToAppend)
		f.mustAppend(stream, text("before"))
		must(t, other.DeleteBasin(t.Context(), basinName))
		_, err := here.ListBasins(t.Context(), s2.List{Limit: s2.MaxPage})
		must(t, err)
		if _, err := f.append(stream, text("after")); said(err) != s2.CodeBasinDeletionPending {
			t.Errorf("an append after the list: %v", err)
		}
	})
}

func TestAFailedDeletionIsWatchedWhileItMayLand(t *testing.T) {
	for _, lands := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			s, _ := f.service("here")
			f.create(s, "s", s2.StreamConfig{})
			stream := f.open(s, "s", front.ToAppend)
			f.mustAppend(stream, text("before"))
			var deletion atomic.Pointer[core.Op]
			f.stores.BeforeMetaRequest(func(op *core.Op) {
				if slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Version.Key == keys.Basin(basinName) }) {
					deletion.Store(new(*op))
					f.stores.SetNoSpace(true)
				}
			})
			if s.DeleteBasin(t.Context(), basinName) == nil {
				t.Fatal("the deletion has not failed")
			}
			f.stores.SetNoSpace(false)
			time.Sleep(time.Minute)
			f.mustAppend(stream, text("the row is unchanged"))
			f.mustAppend(stream, text("and was just read"))
			if lands {
				f.stores.Do(*deletion.Load())
				if _, err := f.append(stream, text("after")); said(err) != s2.CodeBasinDeletionPending {
					t.Errorf("an append after the deletion has landed: %v", err)
				}
				return
			}
			time.Sleep(4 * time.Minute)
			f.mustAppend(stream, text("later"))
			if _, marked := s.marks.due(basinName); marked {
				t.Error("each append still reads the row")
			}
		})
	}
}
