package status

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/prod/auditlog"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
)

// bench is a cluster on stores in memory, and how it is looked at.
type bench struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	config  Config
	stores  *memstores.Stores
}

func newBench(t *testing.T, changes ...func(*core.Dials)) *bench {
	t.Helper()
	dials := shipped.Dials()
	for _, change := range changes {
		change(&dials)
	}
	s := memstores.Start(t, memstores.ForLongWaits(dials))
	b := &bench{t: t, stores: s, config: Config{S3: s.S3, Buckets: s.Buckets, Dials: s.Dials}}
	b.config.Meta, b.config.IsPostgres = Connected(s.Meta), true
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
	t.Cleanup(cancel)
	b.ctx = ctx
	cfg := cluster.Config{Meta: s.Meta, S3: s.S3, Buckets: s.Buckets, Dials: s.Dials, Log: slog.New(slog.DiscardHandler), Unprobed: true}
	_, err := cluster.Init(ctx, cfg, cluster.InitOptions{Name: "test"})
	b.must(err)
	cluster, err := cluster.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	b.cluster = cluster
	t.Cleanup(b.cluster.Close)
	return b
}

// open opens the overview.
func (b *bench) open() *Overview {
	b.t.Helper()
	o, err := Open(b.ctx, b.config)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(o.Close)
	return o
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// put writes rows, which need not fit the others.
func (b *bench) put(ws ...core.Write) {
	b.stores.AllowDamage()
	b.stores.Do(core.Txn(ws...))
}

// newest is the newest revision of a row of the cluster.
func (b *bench) newest() (rev int64) {
	b.t.Helper()
	_, err := b.cluster.Rows(b.ctx, 0, "!", "", func(r core.Row) error { rev = max(rev, r.Rev); return nil })
	b.must(err)
	return rev
}

// append makes a stream and appends records to it, by a star that closes afterwards.
func (b *bench) append(name string, records ...string) (id uint64) {
	b.t.Helper()
	s, err := star.NewSession(b.cluster, nil)
	b.must(err)
	id, err = s.Create(b.ctx, serve.Spec{Bucket: "b", Name: name})
	b.must(err)
	leader, err := star.Start(b.cluster, star.Config{ID: "s1"})
	b.must(err)
	_, err = leader.Open(b.ctx, id)
	b.must(err)
	for _, r := range records {
		p, err := leader.Append(b.ctx, id, star.Bodies([]byte(r)))
		b.must(err)
		_, err = p.Wait(b.ctx)
		b.must(err)
	}
	b.must(leader.Close(b.ctx))
	b.must(s.Close(b.ctx))
	return id
}

// reasonWith finds a reason that has a text.
func reasonWith(t *testing.T, s *Status, text string) {
	t.Helper()
	if !strings.Contains(strings.Join(s.Reasons, "\n"), text) {
		t.Errorf("no reason has %q: %q", text, s.Reasons)
	}
}

// A status says who is missing, what is due, and what waits for a person. It writes nothing.
func TestStatusSaysWhatIsWrong(t *testing.T) { synctest.Test(t, testStatusSaysWhatIsWrong) }
func testStatusSaysWhatIsWrong(t *testing.T) {
	b := newBench(t)
	b.append("n", "one", "two")
	past := cluster.WallClock() - 3_600_000
	b.put(core.Put(keys.DueReap(0, past, "data/b/x"), format.ReapMarker{}.Encode()),
		core.Put(keys.Park(keys.Reap, "due/reap/x"), format.Parked{Reason: "why", At: past}.Encode()))
	before := b.newest()
	s := StatusOf(b.ctx, b.config)
	if now := b.newest(); now != before {
		t.Errorf("the status wrote something: revision %d, and %d before", now, before)
	}
	if s.Verdict != Look || len(s.Unread) > 0 {
		t.Errorf("%s, unread %q", s.Verdict, s.Unread)
	}
	reasonWith(t, &s, "no auditor runs")
	reasonWith(t, &s, "no server runs")
	reasonWith(t, &s, "reap is stalled")
	reasonWith(t, &s, "1 task failed for good")
	if d := s.Duties[keys.Reap]; d.Due != 1 || d.Oldest < 3_500_000 {
		t.Errorf("reap: %+v", d)
	}
	if s.Space.InSlots == 0 || !s.Space.Exact {
		t.Errorf("space: %+v", s.Space)
	}
	if len(s.Stores) != 2 || !s.Stores[0].Answers {
		t.Errorf("stores: %+v", s.Stores)
	}

	// What does not answer is in the status, and costs a few seconds.
	defer b.stores.Inject(memstores.StoreHung)()
	began := time.Now()
	if s = StatusOf(b.ctx, b.config); time.Since(began) > time.Minute || s.Verdict != Look {
		t.Errorf("with a silent store %s, after %v", s.Verdict, time.Since(began))
	}
	reasonWith(t, &s, "store nova-standard: no answer")
}

// How a duty fares follows from its backlog and from the diaries of the auditors that live.
func TestADutyThatStandsStill(t *testing.T) {
	d := cluster.Local()
	now, long := core.Ms(10_000_000), 2*d.JobDeadline
	lives := []Auditor{{Name: "a-1"}}
	work := func(process string, w auditlog.DutyWork) []auditlog.Work {
		return []auditlog.Work{{Process: process, At: now - 1000, Duties: map[string]auditlog.DutyWork{"reap": w}}}
	}
	busy := auditlog.DutyWork{LastDone: now - 100, Lately: 60, LatelyMs: 60_000}
	for _, c := range []struct {
		name     string
		duty     Duty
		works    []auditlog.Work
		auditors []Auditor
		want     DutyState
	}{
		{"nothing is due", Duty{}, nil, lives, Idle},
		{"due, and done", Duty{Due: 120, Oldest: long + 1}, work("a-1", busy), lives, AtWork},
		{"just due", Duty{Due: 1, Oldest: 10}, nil, lives, AtWork},
		{"nobody has done anything", Duty{Due: 1, Oldest: long + 1}, nil, lives, Still},
		{"only a dead auditor has", Duty{Due: 1, Oldest: long + 1}, work("a-0", busy), lives, Still},
		{"no auditor", Duty{Due: 1}, nil, nil, Still},
		{"all that is tried fails", Duty{}, work("a-1", auditlog.DutyWork{LatelyFailed: 3, LatelyMs: 60_000}), lives, Failing},
	} {
		c.duty.Name = "reap"
		c.duty.follow(now, c.works, c.auditors, nil, &d)
		if c.duty.State != c.want {
			t.Errorf("%s: %s (%s), not %s", c.name, c.duty.State, c.duty.Why, c.want)
		}
		if c.name == "due, and done" && (c.duty.PerHour != 3600 || c.duty.Clear != 120_000) {
			t.Errorf("%+v", c.duty)
		}
	}
}

// A pause stops the work of a duty, stands in the status, and ends by itself or by a word.
func TestAPauseStopsAndEnds(t *testing.T) { synctest.Test(t, testAPauseStopsAndEnds) }
func testAPauseStopsAndEnds(t *testing.T) {
	b := newBench(t)
	stands := func(queues ...keys.Queue) bool {
		t.Helper()
		for _, q := range queues {
			from, end := keys.MarkersRange(q, 0)
			if n, err := b.cluster.Count(b.ctx, from, end); err != nil || n == 0 {
				return false
			}
		}
		return true
	}
	polls := time.Duration(b.config.Dials.PollEvery) * time.Millisecond
	for _, end := range []string{"by itself", "by a word"} {
		_, err := auditor.PauseDuties(b.ctx, b.cluster.Metadata, time.Hour, "a drill", keys.Settle, keys.Teardown)
		b.must(err)
		a, err := auditor.Start(b.cluster, auditor.Config{ID: "a"}) // It cannot have missed the pause.
		b.must(err)
		b.put(core.Put(keys.DueSettle(0, 1, "s", 1), format.SettleMarker{}.Encode()), core.Put(keys.DueTeardown(0, 1, 7, false), format.TeardownMarker{}.Encode()))
		time.Sleep(5 * polls)
		if !stands(keys.Settle, keys.Teardown) {
			t.Error("a paused duty went on")
		}
		s := StatusOf(b.ctx, b.config)
		if why := s.Duties[keys.Settle].Why; why != "a drill" {
			t.Errorf("the reason has become %q", why)
		}
		if s.Duties[keys.Settle].State != Paused || s.Duties[keys.Reap].State == Paused || len(s.Pauses) != 2 {
			t.Errorf("%+v, pauses %+v", s.Duties, s.Pauses)
		}
		var text strings.Builder
		b.must(s.Print(&text))
		if !strings.Contains(text.String(), "settle, teardown paused by ") || !strings.Contains(text.String(), "a drill") {
			t.Errorf("printed:\n%s", &text)
		}
		if end == "by a word" {
			b.must(auditor.ResumeDuties(b.ctx, b.cluster.Metadata, keys.Settle, keys.Teardown))
		} else {
			_, err := auditor.PauseDuties(b.ctx, b.cluster.Metadata, 5*time.Second, "a shorter drill", keys.Settle, keys.Teardown)
			b.must(err)
		}
		for stands(keys.Settle) || stands(keys.Teardown) {
			if b.ctx.Err() != nil {
				t.Fatalf("the pause did not end %s", end)
			}
			time.Sleep(polls)
		}
		b.must(a.Close(b.ctx))
	}
}
