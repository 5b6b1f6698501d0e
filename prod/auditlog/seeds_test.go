package auditlog

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/meta/leases"
)

// An auditor deletes, fails and restarts, and its metastore loses requests. The log names nothing that was not
// deleted, keeps all that was written without a fault, and shows how the duties fare.
func TestSeedsOfTheAuditLog(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c, deleted: map[deletion]bool{}, failures: map[string]string{}}
		dials := core.SpecDials()
		s.table = memstores.NewTable(&dials, func(_ context.Context, name string, effect func() core.Reply) (core.Reply, error) {
			c.Trace(name)
			if s.down {
				return core.Reply{}, steptest.ErrFault
			}
			return effect(), nil
		})
		foreign := keys.Diary(steptest.Pick(c, "of", "a", "b"), c.Below("page", 3)) + steptest.Pick(c, "suffix", "", "/x")
		s.table.Apply(core.Txn(core.Put(foreign, "of another version")))
		s.start()
		watch := steptest.NewWatch(c, s.diary, "Log.changed", "Log.work", "Log.failures", "Log.names", "Log.page", "Log.entries", "Log.inherited")
		c.Step("delete", 8, s.delete)
		c.Step("end a job", 5, s.endJob)
		c.Step("tear down", 3, s.tearDown)
		c.Step("write", 2, s.write)
		c.Step("set a failure", 2, func() {
			what, why := steptest.Pick(c, "what", "backup", "scrub"), steptest.Pick(c, "why", "", "slow", "full")
			if s.diary.SetFailure(what, why) != (s.failures[what] != why) {
				c.Fatal("a failure is taken for new, or for old")
			}
			s.failures[what] = why
		})
		c.Pauses(3, time.Second, 3*time.Minute, time.Hour)
		c.Step("crash", 1, s.start)
		c.Run(func() {})
		s.diary.write(c.Context())
		watch.CheckAsNew(s.diary)
		s.checkDeletions()
	}))
}

type seed struct {
	*steptest.Case
	table     *memstores.Table
	down      bool
	diary     *Log
	number    uint64
	deleted   map[deletion]bool // true: the log must have it
	unwritten []deletion
	jobs      [keys.Queues][3]int64 // done, failed, parked
	failures  map[string]string
}

type deletion struct{ duty, name string }

func wallClock() core.Ms { return core.Ms(time.Now().UnixMilli()) }

func (s *seed) start() {
	var err error
	s.diary, err = New(s.table, new(core.SpecDials()), wallClock, "a", slog.New(slog.DiscardHandler))
	if err != nil {
		s.Fatal(err)
	}
	s.diary.SetObjections(Objections{}) // It replaces the first page of the last process.
	s.unwritten, s.jobs = nil, [keys.Queues][3]int64{}
	clear(s.failures)
}

// answer reports whether the operation has succeeded.
func (s *seed) answer(q keys.Queue, op core.Op, val string) bool {
	reply := core.Reply{Outcome: steptest.Pick(s.Case, "outcome", core.OK, core.OK, core.Unknown, core.OK), Val: val}
	s.diary.Answered(core.Effect{Path: core.Path{}.Then(core.Branch(q)), Op: op}, reply)
	return reply.Outcome == core.OK
}

func (s *seed) note(q keys.Queue, name string) {
	d := deletion{q.String(), name}
	s.deleted[d], s.unwritten = false, append(s.unwritten, d)
}

func (s *seed) delete() {
	s.number++
	q := steptest.Pick(s.Case, "duty", keys.TrimCheck, keys.TrimCheck, keys.Reap)
	slot := keys.Slot("s", 1, s.number)
	key := steptest.Pick(s.Case, "key", slot, slot, keys.Slot("s", 2, s.number), keys.Slot("t", 1, s.number),
		fmt.Sprint("data/", s.number))
	for range 1 + s.Below("replicas", 2) {
		if s.answer(q, core.Delete(core.Obj{Key: key}), "") {
			s.note(q, key)
		}
	}
}

func (s *seed) endJob() {
	q, how := steptest.Pick(s.Case, "duty", keys.Reap, keys.GC), steptest.Pick(s.Case, "how", "done", "put off", "parked")
	marker := "/" + q.String() + "/marker"
	switch {
	case (q != keys.GC || how != "put off") && !s.answer(q, core.Txn(core.Del("due"+marker)), ""):
	case how == "done":
		s.jobs[q][0]++
	case how == "put off":
		s.diary.Note(core.Note{Kind: core.NoteDutyBackoff, Key: "due" + marker})
		s.jobs[q][1]++
	default:
		s.diary.Note(core.Note{Kind: core.NoteDutyParked, Key: "park" + marker})
		s.jobs[q][1]++
		s.jobs[q][2]++
	}
}

func (s *seed) tearDown() {
	s.number++
	stream := format.Stream{Bucket: "b", Name: fmt.Sprint(s.number), Deleted: steptest.Pick(s.Case, "deleted", true, true, false)}
	key, val := keys.Stream(s.number), steptest.Pick(s.Case, "row", stream.Encode(), stream.Encode(), "damaged")
	isKnown := s.answer(keys.Teardown, core.Get(key), val) && stream.Deleted && val != "damaged"
	last := steptest.Pick(s.Case, "write", core.Del(key), core.IfMissing(key))
	if s.answer(keys.Teardown, core.Txn(last, core.Del("due/teardown/marker")), "") {
		s.jobs[keys.Teardown][0]++
		if isKnown && last.Verb == core.VDel {
			s.note(keys.Teardown, fmt.Sprint("b/", s.number, "#", s.number))
		}
	}
}

func (s *seed) write() {
	time.Sleep(time.Second)
	s.down = steptest.Pick(s.Case, "down", false, false, true)
	defer func() { s.down, s.unwritten = false, nil }()
	s.diary.write(s.Context())
	works, err := Works(s.Context(), s.table)
	if s.down && err != nil {
		return
	} else if s.down || err != nil || len(works) != 1 {
		s.Fatalf("the first pages are %+v: %v", works, err)
	}
	for _, d := range s.unwritten {
		s.deleted[d] = true
	}
	for q, want := range s.jobs {
		if got := works[0].Duties[keys.Queue(q).String()]; [3]int64{got.Done, got.Failed, got.Parked} != want {
			s.Fatalf("%s fares %+v, want %v", keys.Queue(q), got, want)
		}
	}
	shown := map[string]string{}
	for _, f := range works[0].Failures {
		shown[f.What] = f.Why
	}
	maps.DeleteFunc(s.failures, func(_, why string) bool { return why == "" })
	if !maps.Equal(shown, s.failures) {
		s.Fatalf("the failures are %v, want %v", shown, s.failures)
	}
}

func (s *seed) checkDeletions() {
	all, begins, err := Deleted(s.Context(), s.table, 0)
	if err != nil {
		s.Fatal(err)
	}
	for _, e := range all {
		var names []string
		for i, name := range e.Streams {
			names = append(names, fmt.Sprint(name, "#", e.IDs[i]))
		}
		for _, r := range e.Keys {
			star, epoch, slot, _ := keys.ParseSlot(r.First) // Any other key is alone in its range.
			for key := r.First; r.Has(key) && slot <= s.number+1; key = keys.Slot(star, epoch, slot) {
				names, slot = append(names, key), slot+1
			}
		}
		for _, name := range names {
			if _, happened := s.deleted[deletion{e.Duty, name}]; !happened {
				s.Fatalf("%+v names %s twice, or although it is not deleted", e, name)
			}
			delete(s.deleted, deletion{e.Duty, name})
		}
	}
	for d, isWritten := range s.deleted {
		if isWritten {
			s.Fatalf("the log lacks %v", d)
		}
	}
	if len(all) == 0 {
		return
	}
	since := all[s.Below("since", len(all))].At
	recent, _, err := Deleted(s.Context(), s.table, since)
	if begins != all[len(all)-1].At || len(recent) != len(slices.DeleteFunc(all, func(e Deletions) bool { return e.At < since })) {
		s.Fatalf("the log begins at %d, and has %d entries since %d: %v", begins, len(recent), since, err)
	}
}

// A backlog grows, stays, shrinks or is cleared, for some minutes each.
func TestSeedsOfBacklogs(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		book := memstores.NewReliableTable()
		d := &Log{auditor: "a", meta: book, pause: countEvery, now: wallClock}
		for q := range d.work {
			d.work[q].trend.passEnded = time.Now()
		}
		var due, lasted int64
		var cause string
		var hasGrown bool
		go d.FollowBacklogs(c.Context(), func(_ context.Context, q keys.Queue) (n int64, _ error) {
			if q != keys.Retention {
				c.Errorf("%s is counted, although its passes are short", q)
			}
			c.Locked(func() { n = due })
			return n, nil
		}, func(context.Context) (late bool) {
			c.Locked(func() { late = cause == "late stars" })
			return late
		})
		time.Sleep(time.Second) // No count is at the instant of a change.
		for range 5 {
			slope, counts := steptest.Pick[int64](c, "slope", 0, 10, -1), steptest.Pick[int64](c, "counts", 12, 70)
			c.Locked(func() { cause = steptest.Pick(c, "cause", "slow passes", "late stars", "") })
			for range counts {
				c.Locked(func() { due += slope })
				for q := range keys.Queue(keys.Queues) {
					if q != keys.Retention || cause != "slow passes" {
						d.Note(core.Note{Kind: core.NoteBacklog, Key: q.String()})
					}
				}
				time.Sleep(countEvery)
			}
			lasted, hasGrown = lasted+counts, hasGrown || slope > 0
			want := Growth{Behind: hasGrown || lasted > 61}
			if cause == "" {
				lasted, hasGrown, want = 0, false, Growth{}
			} else if slope > 0 {
				want = Growth{Rising: true, Grown: 6 * slope, For: 180_000, Behind: true}
			}
			d.write(c.Context())
			work, _ := leases.DecodePage[Work](book.Apply(core.Get(keys.Diary("a", 0))).Val) // There may be none.
			if got := work.Duties["retention"].Growth; got != want || d.IsBehind() != want.Behind {
				c.Fatalf("the growth is %+v, want %+v; behind: %t", got, want, d.IsBehind())
			}
		}
	}))
}
