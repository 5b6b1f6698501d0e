package seeds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/server"
	"nova/prod/star"
	"nova/prod/star/records"
	"nova/prod/status"
)

// What operators and their monitoring are told is true, or an error.
func TestSeedsOfReports(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "a/a", "a/a", "ab/x")
		s.drawHistory()
		describe, count := func() { s.query(s.inSession(s.describeStreams)) }, func() { s.query(s.inSession(s.countWork)) }
		for range 3 {
			oneOf(s, "step", describe, count, s.shorten, s.verify, s.damageRow, s.damageRow, s.pauseAndResume, s.mixHistories)()
		}
		oneOf(s, "last step", s.auditWithWrongClock, s.parkAndPutBack, s.watchFormat, s.deleteInOutage,
			s.monitor, s.decommission)()
	}))
}

func (s *clusterSeed) describeStreams(ctx context.Context, session *star.Session) error {
	basin, got := oneOf(s, "basin", "", "one", "two"), map[uint64]star.Info{}
	failed := session.Streams(ctx, basin, func(in star.Info) error { got[in.ID] = in; return nil })
	for _, want := range s.streams {
		in, listed := got[want.id]
		s.expect(failed != nil || listed == (!want.deleted && cmp.Or(basin, want.Bucket) == want.Bucket), "%+v is listed: %t", want, listed)
		s.expect(!listed || in.First == want.first && in.End == want.end && in.Stream.Name == want.Name, "%+v is listed as %+v", want, in)
		if want.deleted {
			continue
		}
		id, lookupErr := session.Lookup(ctx, want.Bucket, want.Name)
		s.expect((lookupErr != nil && records.Reason(lookupErr) != serve.NoStream) || id == want.id, "%+v is looked up as %d, %v", want, id, lookupErr)
		tail, _, tailErr := session.TailWithoutLeader(ctx, want.id)
		s.expect(tailErr != nil || tail.Next == want.end, "%+v ends at %+v", want, tail)
		refs, err := session.Unsettled(ctx, want.id)
		inSlots := slices.ContainsFunc(s.live(), func(b *seedBatch) bool { return b.stream == want && !b.isSettled() })
		s.expect(err != nil || refs > 0 || !inSlots, "%+v counts as settled", want)
		failed = errors.Join(failed, lookupErr, tailErr, err)
	}
	return failed
}

// countWork compares the counts of markers and slots with the rows.
func (s *clusterSeed) countWork(ctx context.Context, session *star.Session) error {
	markers, failed := session.Cluster.Markers(ctx)
	for _, q := range []keys.Queue{keys.Settle, keys.Retention, keys.Teardown, keys.TrimCheck} {
		s.expect(markers == nil || int(markers[q.String()]) == len(s.rows(keys.MarkersRange(q, 0))), "markers: %v", markers)
		least := len(s.rows(keys.DrainRange(q, 0, cluster.WallClock())))
		b, err := auditor.BacklogOf(ctx, session.Cluster.Metadata, q)
		most := len(s.rows(keys.DrainRange(q, 0, cluster.WallClock())))
		s.expect(err != nil || least <= int(b.Due) && int(b.Due) <= most && b.Parked == 0, "%d markers of %v are due: %+v", least, q, b)
		failed = errors.Join(failed, err)
	}
	return errors.Join(failed, s.countSlots(ctx, session))
}

// countSlots checks what the first star has left.
func (s *clusterSeed) countSlots(ctx context.Context, session *star.Session) error {
	slots := map[string]bool{}
	for _, b := range s.live(intact, unreadable) {
		if key := b.replicas[0].Key; strings.HasPrefix(key, keys.SlotsPrefix+"s0/") {
			slots[key] = true
		}
	}
	left, err := admin.LeftOfStar(ctx, session.Cluster.Metadata, "s0")
	s.expect(err != nil || (int(left.Slots) >= len(slots) && (left.Hindrance(nil) == "" || len(s.originals) > 0)), "%v count as %+v", slots, left)
	return err
}

// damageRow damages one for a while. Verify names it, and other commands fail or are right.
func (s *clusterSeed) damageRow() {
	rows := s.rowsUnder(oneOf(s, "kind", "ref/", "stream/", "name/", "writer/", "trim/", "chain/", "due/denorm/"))
	if len(rows) == 0 {
		return
	}
	key := oneOf(s, "row", rows...).Key
	if s.oneIn(4, "foreign key") {
		key = oneOf(s, "folder", "ref/", "chain/", "trim/", "park/", "due/denorm/0000/", "damage/records/", "damage/copies/") + "?"
	}
	s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
		defer s.withRow(key, "\xff damaged")()
		var found admin.Scrubbed
		s.Log(key, s.describeStreams(ctx, session), s.readAll(ctx, session), admin.Scrub(ctx, session.Cluster, admin.ScrubOptions{Basin: "one"}, &found))
		s.expect(len(found.Missing)+len(s.missing(session.Cluster.Metadata)) == 0, "a scrub finds %+v", found)
		s.must(errorOf(admin.Nodes(ctx, session.Cluster.Metadata)))
		v, err := admin.Verify(ctx, session.Cluster, verify.Options{Quick: true, Report: true, Again: time.Millisecond})
		s.expect(slices.ContainsFunc(v.Breaches, func(b law.Breach) bool { return b.Key == key }), "verify overlooks %s: %+v, %v", key, v, err)
		recorded, unread := admin.RecordedViolations(ctx, session.Cluster.Metadata)
		s.expect(recorded.Count > 0, "the violation is not recorded: %q, %v", v.Notes, unread)
		return err
	}))
}

func (s *clusterSeed) pause(q keys.Queue) {
	s.change(2, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		until, err := auditor.PauseDuties(ctx, c.Metadata, 10*time.Minute, "why", q)
		if err != nil {
			return err
		}
		all, err := auditor.Pauses(ctx, c.Metadata)
		s.expect(err != nil || len(all) == 1 && all[0].Duty == q.String() && all[0].Until == until, "the pauses are %+v", all)
		return err
	}))
}

func (s *clusterSeed) resume(q keys.Queue) {
	s.change(3, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		err := auditor.ResumeDuties(ctx, c.Metadata, q)
		s.expect(err != nil || len(s.rows(keys.PausesRange())) == 0, "%v is still paused", q)
		return err
	}))
}

func (s *clusterSeed) pauseAndResume() {
	q := keys.Queue(s.below("queue", keys.Queues))
	s.pause(q)
	s.resume(q)
}

// decommission cannot finish without an auditor.
func (s *clusterSeed) decommission() {
	s.change(25, s.inSession(func(ctx context.Context, session *star.Session) error {
		progress := oneOf(s, "progress", nil, func(coreadmin.Report) {})
		done, r, err := admin.Decommission(ctx, session.Cluster, coreadmin.Order{Star: "s0", Force: s.oneIn(2, "force")}, progress)
		s.expect(!done || len(s.objects(keys.SlotsPrefix+"s0/")) == 0, "a star with slots is decommissioned: %+v", r)
		nodes, failed := admin.Nodes(ctx, session.Cluster.Metadata)
		begun := s.row(keys.Decommission("s0")) != ""
		s.expect(failed != nil || nodes[0].Name == "s0" && (nodes[0].State != "dead") == begun && !nodes[0].Alive, "after %+v: %+v", r, nodes)
		return errors.Join(err, failed)
	}))
}

// monitor runs a server through an outage, and reads its probes and metrics.
func (s *clusterSeed) monitor() {
	audits, outage := !s.oneIn(3, "no auditor"), oneOf(s, "outage", "", "meta", "a")
	s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
		c, tally, mux, server := session.Cluster, &cluster.Counters{}, http.NewServeMux(), server.NewShutdown(s.config.Log)
		get := func(path string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
			return w
		}
		expectMetrics := func(lines map[string]bool) {
			text := get("/metrics").Body.String()
			for line, want := range lines {
				s.expect(strings.Contains(text, "\nnova_"+line) == want, "the metrics have %q: %t", line, !want)
			}
		}
		leader, err := star.Start(c, star.Config{ID: "watched", Counters: tally})
		s.must(err)
		server.Stars = []*star.Star{leader}
		server.Probes(mux, c)
		defer func() {
			s.must(server.Stop())
			s.expect(get("/readyz").Code == 503, "a server that has ended is ready")
		}()
		if audits {
			a, err := auditor.Start(c, auditor.Config{ID: "a", Counters: tally, IdleBackupEvery: oneOf(s, "idle backups", 0, time.Minute)})
			s.must(err)
			server.Auditors = []*auditor.Auditor{a}
		}
		mux.Handle("/metrics", status.Metrics(tally, c))
		s.appendTo(ctx, leader, s.addStream(ctx, session, leader, serve.Spec{Bucket: "one"}))
		time.Sleep(300 * time.Millisecond)
		s.expect(get("/readyz").Code == 200, "%s", get("/readyz").Body)
		s.expect(get("/healthz?star=watched").Code == 200 && get("/healthz?star=other").Code == 421, "a server mistakes its stars")
		nodes, err := admin.Nodes(ctx, c.Metadata)
		isWhole := func(n admin.Node) bool {
			return n.Name == "watched" && n.Alive && len(n.Replicas) == len(s.config.Buckets[core.Standard])
		}
		s.expect(slices.ContainsFunc(nodes, isWhole), "the nodes are %+v, %v", nodes, err)
		undo := s.withRow(keys.Star("watched"), oneOf(s, "registration", "?", format.Star{Process: "other"}.Encode()))
		code := get("/readyz").Code
		undo()
		s.expect(code == 503, "a server whose name is taken is ready")
		expectMetrics(map[string]bool{
			"star_epochs_minted_total 1": true, `outage{of="a"} 0`: true, "damage_records 0": audits, "backup_age_seconds": audits,
			fmt.Sprintf(`star_replicas{star="watched"} %d`, len(s.config.Buckets[core.Standard])): true,
			"queue_backlog{": audits, "backup_copy_age_seconds +Inf": audits,
		})
		if outage != "" {
			defer time.Sleep(time.Second) // for the server to recover
			defer s.takeDown(outage)()
			time.Sleep(2 * time.Second)
			s.expect(get("/healthz").Code == 200 && (outage != "meta" || get("/readyz").Code == 503), "the probes are wrong in an outage")
			expectMetrics(map[string]bool{"damage_records 0": audits && outage != "meta", "queue_backlog{": audits})
		}
		return nil
	}))
}

// mixHistories gives a stream's id to another stream, as a second copy of the metastore would.
func (s *clusterSeed) mixHistories() {
	key := keys.Stream(s.streams[len(s.streams)-1].id)
	other, err := format.DecodeStream(s.row(key))
	s.must(err)
	other.Birth++
	defer s.withRow(key, other.Encode())()
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		v, err := admin.Verify(ctx, c, verify.Options{Quick: true})
		s.expect(!v.OK && strings.Contains(fmt.Sprint(v.Breaches), "two copies"), "verify overlooks two histories: %+v, %v", v, err)
		return err
	}))
}

// auditWithWrongClock requires that an auditor changes nothing whose clock is far from the store's.
func (s *clusterSeed) auditWithWrongClock() {
	if s.config.S3.Cloud == nil { // A directory has the process's clock.
		return
	}
	off := oneOf[core.Ms](s, "clock", 3_600_000, -10_000)
	s.config.Clock = func() core.Ms { return cluster.WallClock() + off }
	defer s.unchanged()()
	s.audit()
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		return s.refusal(s.deleteAsAuditor(ctx, c, s.batches[0].replicas[0]), "set the clocks")
	}))
}

// parkAndPutBack has retention fail on a damaged row, which is then repaired.
func (s *clusterSeed) parkAndPutBack() {
	stream := s.streams[0]
	if stream.deleted {
		return
	}
	s.config.Dials.ParkAfter = 1
	s.apply(core.Txn(core.Put(keys.DueRetention(0, cluster.WallClock(), stream.id), format.RetentionMarker{}.Encode())))
	repair := s.withRow(keys.Stream(stream.id), "\xff damaged")
	s.audit()
	repair()
	s.expect(len(s.rows(keys.ParkedRange(keys.Retention, 0))) > 0, "no marker is parked")
	s.change(8, s.inSession(func(ctx context.Context, session *star.Session) error {
		unlisted := len(s.rows(keys.ParkRange()))
		if err := admin.Parked(ctx, session.Cluster.Metadata, "", func(admin.ParkedMarker) error { unlisted--; return nil }); err != nil {
			return err
		}
		left, failed := admin.LeftOfStar(ctx, session.Cluster.Metadata, "s0")
		s.expect(unlisted == 0 && (left.Parked > 0) == (left.Hindrance(nil) != ""), "%d markers are not listed; %+v", unlisted, left)
		u, err := admin.Unpark(ctx, session.Cluster, coreadmin.Unparking{})
		s.expect(err != nil || len(s.rows(keys.ParkRange())) == int(u.Stays) && (u.Stays == 0 || s.disturbed()), "markers stay parked")
		s.expectBackup(ctx, session.Cluster, err == nil && u.PutBack > 0)
		return errors.Join(failed, err)
	}))
}

// watchFormat changes the cluster's row so that a running process must stop.
func (s *clusterSeed) watchFormat() {
	m, cause := s.membership(), "too old"
	if len(m.Stores) > 1 {
		m, cause = m.WithHome("b"), "the primary bucket is b now"
	} else {
		m.Upgrade.To++
	}
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		defer s.withRow(keys.ClusterKey, m.Encode())()
		defer context.AfterFunc(ctx, c.Base.Close)()
		return s.refusal(c.WatchFormat(), cause)
	}))
}

// deleteInOutage requires that a slot stays while the home is down, and while its own store is not admitted.
func (s *clusterSeed) deleteInOutage() {
	slots := s.objects(keys.SlotsPrefix)
	o := slots[len(slots)-1]
	down := oneOf(s, "down", "a", o.Store)
	if o.Store == "a" {
		return
	}
	bringBack := s.takeDown(string(down))
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		if down == o.Store {
			bringBack()
		}
		return s.refusal(s.deleteAsAuditor(ctx, c, o), "not been reached", "shared objects are kept")
	}))
}

// deleteAsAuditor requires that an object stays, and returns why.
func (s *clusterSeed) deleteAsAuditor(ctx context.Context, c *cluster.Cluster, o core.Obj) error {
	var log strings.Builder
	h, err := c.OperatorHost("test", nil, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	s.must(err)
	outcome := h.Driver.Do(ctx, core.Delete(o)).Outcome
	h.EndAsCrash()
	s.expect(outcome != core.OK && s.object(o) != "", "%v is deleted", o)
	return errors.New(log.String())
}
