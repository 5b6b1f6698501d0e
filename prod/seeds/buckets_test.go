package seeds

import (
	"context"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/star"
)

// Buckets are retired, whether they answer or not. Records are lost only with consent, and only those without another copy.
func TestSeedsOfRetirements(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "ab/ab", "ab/xy", "ab/x")
		s.coverage = coverage
		s.drawHistory()
		slots := s.objects(keys.SlotsPrefix)
		for range s.below("deleted replicas", 2*len(slots)) {
			o := oneOf(s, "slot", slots...)
			s.damage(o, "")
			if len(s.live(unreadable)) > 0 {
				s.damage(o, s.originals[o])
			}
		}
		for try := 0; try < 2 && len(s.membership().Retired) == 0; try++ {
			s.retire()
		}
		s.once(s.inSession(s.readAll))
		s.change(8, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
			dropped, err := admin.Dropped(ctx, c)
			s.expect(len(dropped) == 0, "stars that ended in good order have dropped %+v", dropped)
			return err
		}))
	}))
}

func (s *clusterSeed) takeDown(bucket string) (bringBack func()) {
	s.Locked(func() { s.down = bucket })
	return func() { s.Locked(func() { s.down = "" }) }
}

func (s *clusterSeed) withRow(key, val string) (undo func()) {
	back := core.Del(key)
	if old := s.apply(core.Get(key)); old.Outcome == core.OK {
		back = core.Put(key, old.Val)
	}
	s.apply(core.Txn(core.Put(key, val)))
	return func() { s.apply(core.Txn(back)) }
}

// runStar runs a standard star, with a chain, in a process of its own.
func (s *clusterSeed) runStar() (stop func()) {
	c, err := cluster.Open(s.Context(), s.config)
	s.must(err)
	session, err := star.NewSession(c, nil)
	s.must(err)
	star, err := star.Start(c, star.Config{ID: "running"})
	s.must(err)
	s.addStream(s.Context(), session, star, serve.Spec{Bucket: "one"})
	s.must(session.Close(s.Context()))
	return func() {
		defer c.Close()
		s.must(star.Close(s.Context()))
	}
}

func (s *clusterSeed) retire() {
	o := admin.RetireOptions{Bucket: oneOf(s, "bucket", "a", "a", "a", "b", "b", "x"), Force: !s.oneIn(4, "without force")}
	o.AcceptLoss, o.DryRun = s.oneIn(2, "accept loss"), s.oneIn(4, "dry run")
	noteOptions(s, &o)
	gone, isHome, answers := core.Store(o.Bucket), o.Bucket == "a", !s.oneIn(3, "silent")
	running := answers && !o.AcceptLoss && s.oneIn(2, "a star runs")
	s.Logf("%+v; it answers: %t; a star runs: %t", o, answers, running)
	if running {
		defer s.runStar()()
	} else if !answers {
		defer s.takeDown(o.Bucket)()
	}
	var lost uint64
	s.allowLoss(func(b *seedBatch) bool {
		if s.hasSlot(b, o.Bucket) || b.isSettled() && (answers || !isHome) {
			return false
		}
		lost += b.end - b.first()
		return o.AcceptLoss
	})
	defer s.allowLoss(noBatch)
	causes := thatApply(map[string]bool{
		"it is none of": !slices.Contains(s.membership().Stores, gone), "--force": answers && !o.Force,
		"would have none": slices.Equal(s.config.Buckets[core.Express], []string{o.Bucket}), "only copy": lost > 0 && !o.AcceptLoss,
		"is running": running && isHome, "may still write": running && o.Force && o.Bucket == "b",
	})
	if o.DryRun || causes != nil {
		defer s.unchanged()()
	}
	// A bucket that a fault silences is a lost one, with other consequences. So faults spare the one in question.
	s.Locked(func() { s.reliable = o.Bucket })
	s.unjudged = isHome && !answers // Refs may name rebuilt objects in the new home before it is the home.
	first := true
	s.change(oneOf(s, "requests", 70, 200), func(ctx context.Context) error {
		defer func() { first = false }()
		r, err := admin.RetireBucket(ctx, s.config, o)
		if r.Refusal != "" && o.DryRun {
			err = errors.New(r.Refusal)
		}
		if causes != nil {
			return s.refusal(err, causes...)
		} else if err != nil {
			return err
		}
		s.expect(r.Retired != o.DryRun && s.membership().IsRetired(gone) == r.Retired, "%+v leaves %+v", r, s.membership())
		s.expect(!first || s.disturbed() || r.Loss.Records == lost && r.Answers == answers, "%d records have no other copy: %+v", lost, r)
		return nil
	})
	s.unjudged = false
	s.checkRecords()
	if s.membership().IsRetired(gone) {
		s.Locked(func() { clear(s.buckets[o.Bucket].Objects) })
		s.checkBackedUp()
		s.once(func(ctx context.Context) error { return s.nameRetired(ctx, o) })
	}
}

// nameRetired runs a command whose flags still name a retired bucket. That stays empty.
func (s *clusterSeed) nameRetired(ctx context.Context, o admin.RetireOptions) (err error) {
	defer s.unchanged()()
	switch c := s.config; oneOf(s, "command", "init", "retire", "identity", "open") {
	case "init":
		_, err = cluster.Init(ctx, c, cluster.InitOptions{})
	case "retire":
		o.DryRun = true
		_, err = admin.RetireBucket(ctx, c, o)
	case "identity":
		_, _, err = restore.RepairIdentity(ctx, c, restore.IdentityOptions{Bucket: o.Bucket})
		err = s.refusal(err, "does not use")
	case "open":
		c.Buckets[core.Express] = []string{o.Bucket}
		err = s.refusal(cluster.CheckMetastore(ctx, c), "is retired")
	}
	s.expect(!slices.ContainsFunc(s.objects(""), func(x core.Obj) bool { return string(x.Store) == o.Bucket }), "a retired bucket is written")
	return err
}

// checkBackedUp requires that no restore would undo a change of the cluster's row.
func (s *clusterSeed) checkBackedUp() {
	want := s.membership()
	manifests := slices.CompactFunc(s.objects(keys.ManifestsPrefix), func(a, b core.Obj) bool { return a.Key == b.Key })
	s.expect(len(manifests) >= backup.Retained, "the backups are %v", manifests)
	for _, o := range manifests[len(manifests)-backup.Retained:] {
		val, _ := format.Unseal(o.Key, s.object(o)) // A damaged one has no row.
		got, _ := format.DecodeManifest(val)
		s.expect(got.Cluster == want.Encode(), "%v has %q, and the metastore %+v", o, got.Cluster, want)
	}
}
