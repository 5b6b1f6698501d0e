package streams

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/store"
)

// A basin is deleted, removed and created again, here and by other servers, while concurrent requests for its row are
// slow, lost or late. A server that has tried or seen the deletion admits no append, and any other stops in a second.
func TestSeedsOfDeletedBasins(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newBasinSeed(c)
		watch := steptest.NewWatch(c, &s.service.marks, "basinMarks.count", "basinMarks.read")
		c.Steps = 60
		startAppend := func() { s.request(s.append) }
		c.Step("append", 5, startAppend)
		c.Step("another server goes on", steptest.Pick(c, "changes by others", 2, 4), s.advance)
		c.Faults(steptest.Pick(c, "faults", 0, 2), "meta read "+s.key, "meta write "+s.key)
		c.Pauses(3, 100*time.Millisecond, spreads, 11*time.Second)
		c.Step("delete", steptest.Pick(c, "deletions", 3, 0), func() {
			s.writesAreLate = steptest.Pick(c, "its writes are late", true, false, true)
			s.request(s.delete)
		})
		c.Step("show", 3, func() {
			s.holdsReply = steptest.Pick(c, "the reply is late", false, true) && len(s.late) == 0
			s.request(s.show)
		})
		c.WaitingStep("what is late arrives among appends", 3, func() {
			time.Sleep(steptest.Pick(c, "after", 0, 2*time.Second))
			for _, do := range []func(){startAppend, startAppend, s.deliver, startAppend} {
				c.Locked(do)
				synctest.Wait()
			}
		})
		c.Step("list", 1, func() { s.request(s.list) })
		c.Run(func() {})
		c.Locked(s.deliver)
		s.checkAtRest()
		watch.CheckAsNew(&s.service.marks)
	}))
}

type basinSeed struct {
	*steptest.Case
	service *Service
	meta    *memstores.Table
	key     string
	slow    time.Duration // each read of the row
	reads   int

	writesAreLate, holdsReply bool
	late                      []func() // each lets a write or a reply arrive

	changes    int       // between being deleted and not; odd: it is
	changed    time.Time // last
	known      int       // the change that the server has shown to a client
	ownUntil   time.Time // the last change is a write of the server, which must expect it for so long
	hasDeleted bool      // the server has tried that

	deleting, appending int // requests
}

var requestLife = time.Duration(shipped.Dials().RequestLife) * time.Millisecond

func newBasinSeed(c *steptest.Case) *basinSeed {
	s, dials := &basinSeed{Case: c, key: keys.Basin(basinName)}, shipped.Dials()
	dials.Shards = 1
	s.meta = memstores.NewTable(&dials, s.call)
	config := cluster.Config{
		Meta: s.meta, Dials: dials, Log: c.Logger(), Unprobed: true, Buckets: [core.Classes][]string{{"std"}, {"std"}},
		S3: store.Config{Backend: &memstores.Directory{Name: "std", Call: steptest.Caller[core.Reply](c), Objects: map[string]string{}}},
	}
	_, err := cluster.Init(c.Context(), config, cluster.InitOptions{Name: "test"})
	must(c, err)
	cluster, err := cluster.Open(c.Context(), config)
	must(c, err)
	c.Cleanup(cluster.Close)
	session, err := star.NewSession(cluster, nil)
	must(c, err)
	c.Cleanup(func() { _ = session.Close(context.Background()) }) // It holds no lease.
	s.service = New(session, func(core.Class) *star.Star { return nil })
	c.Locked(s.advance)
	return s
}

func (s *basinSeed) call(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
	expires, isLate, delay := time.Now().Add(requestLife), false, time.Duration(0)
	apply := func() core.Reply {
		defer s.noteChange(expires)
		return effect()
	}
	held, release := context.WithCancel(ctx)
	defer release()
	s.Locked(func() {
		switch isRead := name == "meta read "+s.key; {
		case name == "meta write "+s.key && s.writesAreLate:
			isLate, s.late = true, append(s.late, func() { apply() })
		case isRead && s.holdsReply:
			delay, s.holdsReply, s.late = time.Minute, false, append(s.late, release)
		case isRead:
			delay, s.reads = s.slow, s.reads+1
		}
	})
	if isLate {
		return core.Reply{}, steptest.ErrFault
	}
	reply, err := steptest.Call(ctx, s.Case, name, apply)
	if delay > 0 {
		_ = retry.Sleep(held, delay) // A release is no error.
	}
	return reply, cmp.Or(err, ctx.Err())
}

func (s *basinSeed) deliver() {
	for _, arrive := range s.late {
		s.Disturb()
		arrive()
	}
	s.late, s.writesAreLate, s.holdsReply = nil, false, false
}

func (s *basinSeed) isDeleted() bool { return s.changes%2 == 1 }

func (s *basinSeed) noteChange(ownUntil time.Time) {
	row, _ := format.DecodeBasin(s.meta.Apply(core.Get(s.key)).Val) // There may be none.
	if (row.DeletedAt != 0) != s.isDeleted() {
		s.changes, s.changed, s.ownUntil = s.changes+1, time.Now(), ownUntil
	}
}

// advance creates the basin, deletes it, or removes its row and perhaps creates it again.
func (s *basinSeed) advance() {
	row := format.Basin{Birth: cluster.WallClock(), Config: "{}"}
	if !s.isDeleted() && s.meta.Apply(core.Get(s.key)).Rev != 0 {
		row.DeletedAt = row.Birth
	}
	write := core.Put(s.key, row.Encode())
	if s.isDeleted() && steptest.Pick(s.Case, "stays absent", false, false, true) {
		write = core.Del(s.key)
	}
	s.meta.Apply(core.Txn(write))
	s.noteChange(time.Time{})
}

// request starts a client, which reports whether it was told that the basin is deleted.
func (s *basinSeed) request(send func(context.Context) bool) {
	before, patience := s.changes, steptest.Pick(s.Case, "patience", time.Minute, 50*time.Millisecond)
	s.Go(func() {
		ctx, cancel := context.WithTimeout(s.Context(), patience)
		defer cancel()
		isTold := send(ctx)
		s.Lock()
		defer s.Unlock()
		if ctx.Err() != nil {
			s.Disturb()
		}
		switch {
		case isTold && !s.isDeleted() && s.changes == before:
			s.Error("a basin that is not deleted must not be reported so")
		case isTold && s.isDeleted() && s.changes <= before+1:
			s.known = s.changes
		}
	})
}

func (s *basinSeed) delete(ctx context.Context) bool {
	s.Locked(func() { s.deleting, s.hasDeleted = s.deleting+1, true })
	defer s.Locked(func() { s.deleting-- })
	return s.service.DeleteBasin(ctx, basinName) == nil
}

func (s *basinSeed) show(ctx context.Context) bool {
	_, err := s.service.BasinConfig(ctx, basinName)
	return said(err) == s2.CodeBasinDeletionPending
}

func (s *basinSeed) list(ctx context.Context) bool {
	page, err := s.service.ListBasins(ctx, s2.List{Limit: 1})
	return err == nil && len(page.Basins) > 0 && page.Basins[0].DeletedAt != nil
}

// append is the check that precedes each batch.
func (s *basinSeed) append(ctx context.Context) bool {
	s.Lock()
	began, before := time.Now(), s.changes
	knows := s.known == before || (s.deleting == 0 && began.Before(s.ownUntil))
	hasSpread := time.Since(s.changed) >= spreads && s.appending == 0
	s.appending++
	s.Unlock()
	err := s.service.refuseIfDeleting(ctx, basinName)
	s.Lock()
	defer s.Unlock()
	s.appending--
	isCalm := ctx.Err() == nil && len(s.late) == 0 && !s.DisturbedSince(began.Add(-10*time.Second))
	mustRefuse := s.isDeleted() && s.changes == before && (knows || (hasSpread && isCalm))
	mayDoubt := !isCalm && (s.changes > 0 || s.hasDeleted)
	switch {
	case err == nil && mustRefuse:
		s.Errorf("a deleted basin must take no append: that was %v ago, and the server knows it: %t", time.Since(s.changed), knows)
	case said(err) == s2.CodeBasinDeletionPending:
		return true
	case err != nil && (!mayDoubt || said(err) != s2.CodeHotServer):
		s.Errorf("only a fault after a deletion may put an append off: %v", err)
	}
	return false
}

// checkAtRest requires that a deletion is finished at once, and that even a slow metastore then ends the refusals.
func (s *basinSeed) checkAtRest() {
	if s.hasDeleted {
		time.Sleep(requestLife)
	}
	time.Sleep(10 * time.Second) // Requests whose clients have left end.
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	go s.service.ClearBasins(ctx, s.Logger())
	time.Sleep(time.Second)
	s.delete(ctx)
	time.Sleep(time.Second)
	s.Locked(func() {
		if s.isDeleted() {
			s.Error("an empty basin must go as soon as it is deleted")
		}
		if steptest.Pick(s.Case, "is created again", true, false) {
			s.advance()
		}
		s.reads, s.slow = 0, steptest.Pick(s.Case, "a read takes", 0, spreads)
	})
	for range 4 {
		must(s, s.service.refuseIfDeleting(ctx, basinName))
	}
	s.Locked(func() {
		if s.slow == 0 && s.reads > 2 {
			s.Errorf("appends must not each read their basin's row: there are %d reads", s.reads)
		}
	})
}

// Marks of drawn lengths overlap. A read clears them only if it was sent after the last, and the longest has run out.
func TestSeedsOfABasinsMarks(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		var marks basinMarks
		var keptUntil time.Time
		var countAtRead uint64
		var isMarked, readIsStale bool
		c.Step("mark", 1, func() {
			lasts := steptest.Pick(c, "for", 0, time.Second, time.Minute)
			marks.markFor(basinName, lasts)
			isMarked, readIsStale = true, true
			if end := time.Now().Add(lasts); end.After(keptUntil) {
				keptUntil = end
			}
		})
		c.Step("send a read", 2, func() { countAtRead, readIsStale = marks.count.Load(), false })
		c.Step("it finds the basin alive", 2, func() {
			marks.note(&basin{name: basinName}, countAtRead)
			isMarked = isMarked && (readIsStale || time.Now().Before(keptUntil))
		})
		c.Pauses(1, time.Second, 59*time.Second)
		c.Run(func() {
			if _, got := marks.due(basinName); got != isMarked {
				c.Fatalf("a mark must last until a later read, and for its whole time: it is there: %t", got)
			}
		})
	}))
}
