package seeds

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	corerestore "nova/core/restore"
	"nova/core/serve"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/restore"
	"nova/prod/star/records"
	"nova/prod/start"
)

// Backups and buckets are damaged, and the metastore is lost, rolled back or well. Checks find the damage. A restore
// with any options either refuses for a true cause, or brings back all that the operator has not given up.
func TestSeedsOfBackups(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "a/a", "a/a", "ab/ab")
		s.coverage = coverage
		s.once(s.create)
		if s.oneIn(2, "records before the backup") {
			s.write()
			s.backUp()
		}
		s.write()
		switch oneOf(s, "use", "restore", "restore", "restore", "restore", "check", "check absent", "past", "past", "past without slots", "ask") {
		case "restore":
			damaged := s.damageBackup()
			s.restore(len(damaged) == len(s.config.AllBuckets()) && strings.HasPrefix(damaged[0].Key, keys.LogsPrefix))
		case "check":
			s.checkBackups(s.damageBackup())
		case "check absent":
			s.checkAbsent()
		case "past":
			s.readPast()
		case "past without slots":
			s.readPastWithoutSlots()
		case "ask":
			s.findRunning()
		}
	}))
}

func (s *clusterSeed) beginBackups() {
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error { return c.BeginBackups(ctx) }))
}

func (s *clusterSeed) backUp() {
	last := s.oneIn(3, "at a shutdown")
	s.change(20, s.inCluster(func(ctx context.Context, c *cluster.Cluster) (err error) {
		before := s.objects(keys.ManifestsPrefix)
		if last {
			err = c.LastBackup(ctx, time.Minute)
		} else {
			_, err = restore.BackUp(ctx, c)
		}
		after := s.objects(keys.ManifestsPrefix)
		s.expect(err != nil || after[len(after)-1].Key > before[len(before)-1].Key, "there is no new backup: %v", after)
		return err
	}))
}

// damageBackup overwrites some copies of the newest manifest, part or log object.
func (s *clusterSeed) damageBackup() []core.Obj {
	if s.oneIn(3, "no damage") {
		return nil
	}
	kind := oneOf(s, "kind", keys.LogsPrefix, keys.ManifestsPrefix, keys.PartsPrefix)
	all := s.objects(kind)
	newest := all[len(all)-1].Key
	copies := slices.DeleteFunc(all, func(o core.Obj) bool { return o.Key != newest })
	copies = copies[:1+s.below("copies", len(copies))]
	for _, o := range copies {
		s.damage(o, "damaged")
	}
	if len(copies) > 1 && len(copies) == len(s.config.AllBuckets()) && kind == keys.PartsPrefix && s.oneIn(2, "one is absent") {
		s.damage(copies[0], "")
	}
	return copies
}

func (s *clusterSeed) checkBackups(damaged []core.Obj) {
	whole, o := len(damaged) < len(s.config.AllBuckets()), admin.ScrubOptions{Report: s.oneIn(2, "report")}
	s.query(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		v, err := restore.VerifyBackups(ctx, c.Buckets)
		s.expect(err != nil || (len(v.Problems) == 0) == whole || whole && s.disturbed(), "%v is damaged: %+v", damaged, v)
		return err
	}))
	s.query(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		var found admin.Scrubbed
		for range 1 + s.below("resumptions", 2) {
			if err := admin.Scrub(ctx, c, o, &found); err != nil {
				return err
			}
		}
		s.checkCopies(damaged, &found)
		s.expect(len(found.Copies) <= len(damaged), "%v is damaged: %+v", damaged, found)
		s.expect(found.Intact() == whole || whole && s.disturbed(), "%v is damaged: %+v", damaged, found)
		return nil
	}))
}

// checkAbsent deletes objects that no listing then shows.
func (s *clusterSeed) checkAbsent() {
	kind := oneOf(s, "kind", keys.ManifestsPrefix, keys.LogsPrefix, keys.TermsPrefix)
	all := s.objects(kind)
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		for _, o := range all {
			if kind != keys.ManifestsPrefix || o.Key != all[len(all)-1].Key {
				s.damage(o, "")
			}
		}
		var found admin.Scrubbed
		s.must(admin.Scrub(ctx, c, admin.ScrubOptions{}, &found))
		s.expect(!found.Intact() && strings.HasPrefix(found.Copies[0].Object, kind), "without %s a scrub finds %+v", kind, found)
		v, err := restore.VerifyBackups(ctx, c.Buckets)
		s.expect(slices.Contains(v.Problems, "there is only one backup") == (kind == keys.ManifestsPrefix), "without %s: %+v", kind, v)
		return err
	}))
}

// compareAttempts checks how a server would judge the restore that has just been interrupted.
func (s *clusterSeed) compareAttempts(ctx context.Context, o restore.Options) {
	ours, want := s.row(keys.RestoringKey), start.Overtaken
	if _, isAttempt := core.AttemptTime(ours); isAttempt {
		want = start.Later
		for _, object := range s.objects(keys.GenerationsPrefix) {
			if s.object(object) == ours {
				want = start.Newest
			}
		}
	}
	got, err := restore.CompareRestore(ctx, s.config, o)
	s.expect(err == nil && got == want, "the attempt %q is %v, %v, and not %v", ours, got, err, want)
}

// copyPause leaves the copy of a pause in the bucket, which may be over.
func (s *clusterSeed) copyPause() (lasts bool) {
	p := format.Pause{Until: cluster.WallClock() + oneOf[core.Ms](s, "pause", -1, 600_000), Reason: "why"}
	key := keys.PauseObject(keys.GC, p.Until)
	s.setObject(core.Obj{Store: "a", Key: key}, format.Seal(key, p.Encode()))
	return p.Until > cluster.WallClock()
}

// findRunning requires that no failure to get an answer is taken for silence.
func (s *clusterSeed) findRunning() {
	isStopped := func(ctx context.Context) bool { return restore.IsStopped(ctx, s.config, "a", s.membership()) }
	if len(s.config.AllBuckets()) == 1 {
		s.expect(isStopped(s.Context()), "a cluster without processes must count as stopped")
	}
	defer restore.Contend(s.config, restore.Options{}, true).Close()
	time.Sleep(100 * time.Millisecond) // It opens the buckets before any fault.
	f := s.lastingFault(oneOf(s, "fault", lostRequest, rejection), oneOf(s, "verb", "list", "read"), keys.AnswersPrefix)
	s.attempt(f, func(ctx context.Context) error {
		alive, err := restore.FindRunning(ctx, s.config, s.membership())
		s.expect((err != nil || len(alive) > 0) && !isStopped(ctx), "a running process is overlooked")
		return err
	})
}

func (s *clusterSeed) drawRestoreOptions() (o restore.Options) {
	o.CheckOnly, o.RefuseAlive, o.AcceptLoss = s.oneIn(4, "check only"), s.oneIn(4, "refuse alive"), s.oneIn(3, "accept loss")
	o.Quick, o.Serves = s.oneIn(2, "quick"), s.oneIn(3, "serves")
	o.Cluster = oneOf(s, "name", "", "a", s.membership().ID)
	o.IssuedTokens = oneOf(s, "issued tokens", "", copies.RevokeTokens)
	if s.oneIn(2, "progress") {
		o.Progress = func(corerestore.Report) {}
	}
	if o.Serves {
		s.config.EtcdQuota = oneOf[int64](s, "quota", 0, 0, 0, 1<<30, 1<<30, 1)
	}
	return o
}

func (s *clusterSeed) restore(logIsLost bool) {
	o, state := s.drawRestoreOptions(), oneOf(s, "metastore", "empty", "empty", "empty", "rolled back", "rolled back", "current")
	o.ReplaceSetBack, s.unjudged = state != "empty" && !s.oneIn(6, "does not replace"), true
	var forked bool
	switch state {
	case "empty":
		s.useEmptyMetastore()
		if len(s.config.AllBuckets()) > 1 && (len(s.originals) == 0 || logIsLost) {
			o.Lost = []core.Store{oneOf[core.Store](s, "lost bucket", "a", "b")}
			s.takeDown(string(o.Lost[0]))
			if o.Serves && s.oneIn(2, "the server leaves it out") {
				s.config = s.config.Without(o.Lost)
			}
		}
	case "rolled back":
		s.Locked(s.rollBack)
		err := cluster.CheckMetastore(s.Context(), s.config)
		s.expect(errors.Is(err, gate.ErrSetBack), "a metastore that is rolled back: %v", err)
		forked = errors.Is(err, gate.ErrForked)
	}
	alive := s.oneIn(4, "a process runs")
	if alive {
		defer restore.Contend(s.config, o, true).Close()
		time.Sleep(100 * time.Millisecond) // It opens the buckets before any fault.
	}
	replaces := o.ReplaceSetBack && !o.CheckOnly
	opposed := false
	if replaces && !alive && s.oneIn(3, "a server has asked") {
		o.Asked, forked, opposed = restore.Contend(s.config, o, true), false, s.oneIn(2, "another writes since")
		defer o.Asked.Close()
		o.RefuseAlive = false // It would hear itself.
		others, who, err := o.Asked.Ask(s.Context(), oneOf(s, "cluster", format.Membership{}, s.membership()), start.Serving)
		s.expect(others == start.Nobody, "%q runs: %v", who, err)
		if opposed {
			s.setObject(core.Obj{Store: "a", Key: keys.TermObject(1, 99)}, "another")
		}
	}
	// Restore sets the first three, and other steps or TestSeedsOfHistories the rest.
	noteOptions(s, &o, "Retired", "NewCluster", "RevokeTokens", "Until", "FromCopy", "AcceptLossOf")
	paused := o.Lost == nil && s.copyPause()
	s.setObject(core.Obj{Store: "a", Key: keys.Question(cluster.WallClock() - 3_600_000)}, "a restore that was killed")
	causes := thatApply(map[string]bool{
		"in use": state == "current" || state != "empty" && !replaces, "are running": alive && (o.RefuseAlive || replaces),
		gate.ErrForked.Error(): forked, "quota": s.config.EtcdQuota == 1, "held all compacted": slices.Contains(o.Lost, "a") && !o.AcceptLoss,
		"a restore would fail": logIsLost && replaces, "has written to the buckets": opposed,
		"server's first standard bucket": o.Serves && slices.Contains(o.Lost, core.Store(s.config.Buckets[core.Standard][0])),
	})
	if causes != nil || o.CheckOnly {
		defer s.unchanged()()
	}
	if logIsLost && !o.AcceptLoss {
		causes = append(causes, "loss", "not intact")
	}
	s.Logf("%+v into a metastore that is %s; refused for %q", o, state, causes)
	isRestored := func() bool {
		generation, _ := format.DecodeNumber(s.row(keys.GenerationKey))
		return generation > 1 && s.membership().ID != ""
	}
	s.change(oneOf(s, "requests", 40, 120, 300), func(ctx context.Context) error {
		if isRestored() {
			return nil
		}
		o.ReplaceSetBack = o.ReplaceSetBack && s.row(keys.RestoringKey) == ""
		s.spared(func() { s.compareAttempts(ctx, o) })
		isFirst := len(s.objects(keys.GenerationObject(2))) == 0
		r, err := restore.Restore(ctx, s.config, o)
		s.expect(r.Origin == copies.Origin{}, "the cluster's own bucket is taken for %+v", r.Origin)
		s.expect(logIsLost || o.Lost != nil || len(r.Losses) == 0, "a restore reports %q", r.Losses)
		if causes != nil {
			return s.refusal(err, causes...)
		} else if err != nil {
			return err
		}
		s.expect(!logIsLost || !isFirst || len(r.Losses) > 0, "a restore conceals its loss")
		s.expect(!o.CheckOnly || s.disturbed() || alive == (len(r.Alive) > 0), "a check finds these running: %q", r.Alive)
		return nil
	})
	s.expect(isRestored() == (causes == nil && !o.CheckOnly), "the cluster is restored: %t", isRestored())
	s.expect(!isRestored() || paused == (len(s.rows(keys.PausesRange())) == 1), "the pause should be restored: %t", paused)
	if isRestored() && !logIsLost {
		s.unjudged = false
		if !o.Serves { // A server goes on with the configuration that its restore has accepted.
			s.config = s.config.Without(o.Lost)
		}
		s.once(s.inSession(s.readAll))
		if o.Lost == nil && s.oneIn(3, "the generation's object is lost") {
			s.repairGeneration()
		}
	}
}

func (s *clusterSeed) repairGeneration() {
	s.change(90, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		object := core.Obj{Store: "a", Key: keys.GenerationObject(c.Generation)}
		s.damage(object, "")
		var found admin.Scrubbed
		if err := admin.Scrub(ctx, c, admin.ScrubOptions{}, &found); err != nil {
			return err
		}
		s.checkCopies([]core.Obj{object}, &found)
		_, err := admin.RepairBuckets(ctx, c, admin.RepairOptions{})
		s.expect(s.disturbed() || s.object(object) != "", "%v is not repaired: %v", object, err)
		return err
	}))
}

// readPast reads the records that a mistake has removed since.
func (s *clusterSeed) readPast() {
	if s.oneIn(2, "damage") {
		s.beginBackups()
		s.damageRecords()
	}
	time.Sleep(100 * time.Millisecond)
	then, hold := cluster.WallClock(), restore.Hold{Name: "undo", For: oneOf(s, "hold", 0, time.Minute), About: restore.Recovery{Basin: "one"}}
	time.Sleep(100 * time.Millisecond)
	s.shorten()
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error { return errorOf(restore.BackUp(ctx, c)) }))
	if parts := s.objects(keys.PartsPrefix); s.oneIn(3, "the later backup is damaged") {
		s.damage(parts[len(parts)-1], "damaged")
	}
	ended := core.Obj{Store: "a", Key: keys.Hold{Owner: 1, Until: then, Backup: keys.Backup{Generation: 1, Rev: 1, Began: 1}}.Key()}
	foreign := core.Obj{Store: "a", Key: keys.HoldsPrefix + "foreign"}
	s.setObject(oneOf(s, "another hold", ended, foreign), "another")
	var o restore.Options
	o.Until = oneOf(s, "time", then, then, then, then, then, 0, 1, then+3_600_000)
	defer s.unchanged()()
	s.query(func(ctx context.Context) error {
		p, err := restore.OpenPast(ctx, s.config, o, hold)
		outside, isOutside := errors.AsType[*restore.OutsideError](err)
		if isOutside {
			s.expect(outside.At == o.Until && o.Until < outside.Earliest && outside.Earliest <= then, "only a time before all backups is outside: %v", err)
		}
		if o.Until != then {
			return s.refusal(err, "not a time of the cluster's past", "the possible times are from")
		} else if err != nil {
			return err
		}
		defer p.Close()
		s.expect(len(s.originals) > 0 || len(p.Losses) == 0, "the past lacks %q", p.Losses)
		s.expect(!p.IsHeld() || len(s.objects(keys.HoldsPrefix)) > 1, "no bucket has the hold")
		for _, b := range s.batches {
			var got string
			_, err := p.Read(ctx, b.stream.id, b.end-2, b.end, func(r *records.Record) error { got += string(r.Body); return nil })
			if err != nil && records.Reason(err) != serve.Lost {
				return err
			}
			s.expect(b.isIn(got) == (b.state == intact) && b.isIn(got) == (err == nil), "%v reads as %q, %v", b, got, err)
			if err != nil {
				s.checkLostRange(b, err)
			}
		}
		held, err := restore.Holds(ctx, p.Buckets())
		s.expect(s.disturbed() || (hold.For > 0) == (len(held) == 1 && held[0].Recovery == hold.About), "the holds are %+v", held)
		p.Release(ctx)
		s.expect(s.disturbed() || len(s.objects(keys.HoldsPrefix)) == 1, "a release leaves %v", s.objects(keys.HoldsPrefix))
		return err
	})
	if o.Until == then && hold.For > 0 {
		s.holdThroughOutage(o, hold)
	}
}

// holdThroughOutage requires that a hold is renewed once its bucket is back.
func (s *clusterSeed) holdThroughOutage(o restore.Options, hold restore.Hold) {
	p, err := restore.OpenPast(s.Context(), s.config, o, hold)
	s.must(err)
	defer p.Close()
	bringBack := s.takeDown(oneOf(s, "bucket", s.config.Buckets[core.Standard]...))
	time.Sleep(oneOf(s, "outage", hold.For/3, hold.For))
	bringBack()
	time.Sleep(hold.For)
	all := s.objects(keys.HoldsPrefix)
	s.expect(slices.ContainsFunc(all, func(x core.Obj) bool {
		h, err := keys.ParseHold(x.Key)
		return err == nil && h.Confirmed && h.Until > cluster.WallClock()
	}), "the hold of a running recovery has ended: %v", all)
}
