package seeds

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/format0"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/mirror"
	"nova/prod/restore"
	"nova/prod/star"
	"nova/prod/store"
)

// A cluster's creation is interrupted. Then it is opened, extended and restored with right and wrong configurations.
//
// Spec B2.
func TestSeedsOfConfigurations(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "a/x", "ab/x")
		if s.oneIn(2, "the metastore is lost") {
			oneOf(s, "bucket", s.restoreUnfinished, s.restoreElsewhere)()
			return
		}
		s.config.Dials.ReadGrace, s.config.KeepsWindow = 5000, s.oneIn(2, "keeps the window")
		s.change(70, s.create)
		s.checkBackedUp()
		s.beginBackups() // A fault may have kept the first ones from a bucket.
		for range 3 {
			oneOf(s, "step", s.misconfigure, s.misconfigure, s.misconfigure, s.changeWindow, s.addBucket, s.repairIdentity)()
		}
		s.startWithin()
		s.query(func(ctx context.Context) error { return cluster.CheckMetastore(ctx, s.config) })
	}))
}

// startWithin stalls a start at any request. It must end in time, and so that a server tries again.
func (s *clusterSeed) startWithin() {
	config, f := s.config, s.drawFault(20)
	config.OpenWithin, f.kind = 500*time.Millisecond, stall
	s.attempt(f, func(ctx context.Context) error {
		c, err := cluster.Open(ctx, config)
		if err == nil {
			defer c.Close()
		}
		s.expect(ctx.Err() == nil && (err == nil || restore.IsTransient(err)), "a stalled start must time out by itself: %v, %v", err, ctx.Err())
		return err
	})
}

// misconfigure makes one mistake. It expects each command to name it, or else does not run that command.
func (s *clusterSeed) misconfigure() {
	defer s.unchanged()()
	c, o, m := s.config, cluster.InitOptions{}, s.membership()
	var byOpen, byInit, byRestore string
	switch oneOf(s, "mistake", "dials", "no metastore", "empty metastore", "prefix", "directory", "no express", "stranger", "shards",
		"name", "new name", "cap", "format 0", "later format", "restoring", "generation", "replicas", "renamed", "fewer buckets", "home") {
	case "dials":
		c.Dials.ReadGrace, c.Log, byOpen = 1, nil, "open the cluster"
	case "no metastore":
		c.Meta, byOpen = nil, "no metastore"
	case "empty metastore":
		c.Meta, byOpen, byInit = memstores.NewTable(&c.Dials, s.call), "the metastore holds no cluster, but", "not its metastore"
	case "prefix":
		c.S3.Prefix, byOpen, byInit, byRestore = "a b", "prefix", "prefix", "prefix"
	case "directory":
		c.Buckets[core.Standard], byOpen, byInit = []string{"a--x-s3"}, "directory bucket", "directory bucket"
	case "no express":
		c.Buckets[core.Express], byOpen = nil, "no bucket for class"
		if s.oneIn(2, "unnamed") {
			c.Buckets[core.Standard], byOpen, byInit, byRestore = []string{""}, "bucket", "needs a name", "needs a name"
		}
	case "stranger":
		c.Buckets[core.Express], byOpen = []string{"y"}, "is none of"
	case "shards":
		c.Dials.Shards, byOpen, byInit, byRestore = 2, "have agreed", "which cannot change", "which cannot change"
	case "name":
		o.Name, byInit = "other", "and not of"
	case "new name":
		c.Meta, c.Buckets = memstores.NewTable(&c.Dials, s.call), [core.Classes][]string{{"y"}, {"y"}}
		o.Name, byOpen, byInit, byRestore = oneOf(s, "name", "", "n"+format.Newest().Notice()), "holds no cluster", "name", "no cluster is found"
	case "cap":
		c.Dials.OutputCap, byOpen = 2<<30, "at most 1024"
	case "format 0":
		defer s.withRow(format0.CounterKey, "1")()
		byOpen, byInit = "format 0", "format 0"
	case "later format":
		m.Upgrade.To++
		defer s.withRow(keys.ClusterKey, m.Encode())()
		byOpen, byInit = "too old", "too old"
	case "restoring":
		defer s.withRow(keys.RestoringKey, "x")()
		byOpen, byInit = "unfinished restore", "unfinished restore"
	case "generation":
		defer s.withRow(keys.GenerationKey, oneOf(s, "generation", "?", format.EncodeNumber(0), format.EncodeNumber(1<<32)))()
		byOpen, byInit = "generation", "generation"
	case "replicas":
		c.Dials.MinReplicas, byOpen, byRestore = 3, "--min-replicas", "--min-replicas"
	case "renamed":
		c.Buckets[core.Standard], c.S3.Renamed = []string{"other"}, map[string]string{"other": oneOf(s, "bucket", c.Buckets[core.Standard]...)}
		byOpen, byRestore = "is none of", "knows its bucket by the name a"
	case "fewer buckets":
		c.Buckets[core.Express], byOpen = []string{"a"}, "also has the bucket x"
	case "home":
		c.Buckets[core.Standard], byOpen, byInit, byRestore = []string{"x", "a"}, "give the primary bucket", "give the primary bucket", "give the primary bucket"
	}
	s.once(func(ctx context.Context) error {
		if byOpen != "" {
			s.openWrongly(ctx, c, byOpen)
		}
		if byInit != "" {
			_, err := cluster.Init(ctx, c, o)
			s.must(s.refusal(err, byInit))
		}
		if byRestore != "" {
			c.Meta = memstores.NewTable(&c.Dials, s.call)
			_, err := restore.Restore(ctx, c, restore.Options{Serves: true})
			s.must(s.refusal(err, byRestore))
		}
		return nil
	})
}

// openWrongly expects a refusal from Open, or else from all that the mistake concerns.
func (s *clusterSeed) openWrongly(ctx context.Context, config cluster.Config, cause string) {
	c, err := cluster.Open(ctx, config)
	if err != nil {
		s.must(s.refusal(err, cause))
		return
	}
	defer c.Close()
	var refusals []error
	switch cause {
	case "also has the bucket x":
		refusals = append(refusals, errorOf(admin.Verify(ctx, c, verify.Options{})), admin.Scrub(ctx, c, admin.ScrubOptions{}, &admin.Scrubbed{}))
	case "give the primary bucket":
		refusals = append(refusals, errorOf(star.NewSession(c, nil)), errorOf(auditor.Start(c, auditor.Config{ID: "a"})),
			errorOf(admin.Reclaim(ctx, c, admin.ReclaimOptions{})), errorOf(admin.RepairBuckets(ctx, c, admin.RepairOptions{})))
		fallthrough
	default:
		refusals = append(refusals, errorOf(star.Start(c, star.Config{ID: "s"})))
	}
	for _, err := range refusals {
		s.must(s.refusal(err, cause))
	}
}

func errorOf[V any](_ V, err error) error { return err }

// changeWindow changes the undo window, unless a process runs or nobody has chosen another.
func (s *clusterSeed) changeWindow() {
	c, old := s.config, s.config.Dials.ReadGrace
	c.Dials.ReadGrace, c.KeepsWindow = oneOf[core.Ms](s, "window", 4000, 5000, 6000), s.oneIn(4, "keeps the window")
	if !c.KeepsWindow && c.Dials.ReadGrace != old {
		s.openWrongly(s.Context(), c, "have agreed on an undo window")
	}
	running := oneOf(s, "running", "", "", keys.Star("s"), keys.Auditor("a"))
	defer s.withRow(keys.Pause(keys.GC), "x")() // A pause is no process.
	if running != "" {
		defer s.withRow(running, "x")()
	} else if !c.KeepsWindow {
		s.config = c
	}
	s.change(50, func(ctx context.Context) error {
		_, err := cluster.Init(ctx, c, cluster.InitOptions{})
		if running != "" && !c.KeepsWindow && c.Dials.ReadGrace != old {
			return s.refusal(err, "stop its servers")
		}
		return err
	})
	s.expect(s.membership().ReadGrace == s.config.Dials.ReadGrace, "the window is %d", s.membership().ReadGrace)
	s.checkBackedUp()
}

// addBucket adds one, which may be another cluster's.
func (s *clusterSeed) addBucket() {
	if s.hasSpare {
		return
	}
	s.hasSpare = true
	c, o, shared := s.config, cluster.InitOptions{Beside: s.oneIn(2, "beside")}, s.oneIn(2, "shared")
	c.Buckets[core.Express] = []string{"x", "spare"}
	if shared {
		other := s.config
		other.Meta, other.Buckets = memstores.NewTable(&c.Dials, s.call), [core.Classes][]string{{"spare"}, {"spare"}}
		s.must(errorOf(cluster.Init(s.Context(), other, cluster.InitOptions{Name: "other"})))
		s.openWrongly(s.Context(), c, "and holds")
	}
	s.change(50, func(ctx context.Context) error {
		_, err := cluster.Init(ctx, c, o)
		if shared && !o.Beside {
			return s.refusal(err, "not its metastore")
		}
		s.config = c
		return err
	})
	s.expect(len(s.membership().Stores) == len(s.config.AllBuckets()), "the cluster has %v", s.membership().Stores)
	s.checkBackedUp()
}

func (s *clusterSeed) repairIdentity() {
	identity := core.Obj{Store: "a", Key: cluster.IdentityKey}
	want, o := s.object(identity), restore.IdentityOptions{Bucket: "a", FromBackup: s.oneIn(2, "from a backup")}
	s.setObject(identity, oneOf(s, "identity", "", "?"))
	s.must(s.refusal(errorOf(cluster.Init(s.Context(), s.config, cluster.InitOptions{})), "repair-identity"))
	if c, err := cluster.Open(s.Context(), s.config); err == nil { // Its other buckets may suffice.
		c.Close()
	}
	s.expect(s.object(identity) != want, "a start has replaced the identity")
	s.change(12, func(ctx context.Context) error {
		_, _, err := restore.RepairIdentity(ctx, s.config, o)
		s.expect(err != nil || s.object(identity) == want, "the identity is repaired as %q", s.object(identity))
		return err
	})
}

// restoreUnfinished restores a cluster without a manifest. Only a server may finish it, and only if it was never used.
func (s *clusterSeed) restoreUnfinished() {
	name := oneOf(s, "name", "a", "a", "a", "not by a server")
	s.must(errorOf(cluster.Init(s.Context(), s.config, cluster.InitOptions{Name: name})))
	s.folder = s.membership().ID + "/"
	id, used, o := s.membership().ID, s.oneIn(4, "used"), restore.Options{Serves: !s.oneIn(4, "by an operator")}
	if used {
		s.write()
		s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
			return errorOf(session.Commit(ctx, core.Put(keys.Basin("one"), format.Basin{}.Encode())))
		}))
	}
	lost := slices.Concat(s.objects(keys.ManifestsPrefix), s.objects(oneOf(s, "also lost", "nothing", keys.PartsPrefix, keys.LogsPrefix)))
	if used && len(lost) == len(s.objects(keys.ManifestsPrefix)) { // Then only the log shows the use.
		lost = slices.Concat(lost, s.objects(keys.SlotsPrefix), s.objects(keys.ReadLeasesPrefix))
	}
	finishes := o.Serves && !used && name == "a"
	if s.oneIn(2, "the second identity is lost") {
		lost = append(lost, core.Obj{Store: "x", Key: cluster.IdentityKey})
	}
	for _, object := range lost {
		s.setObject(object, "")
	}
	s.useEmptyMetastore()
	s.unjudged, o.Quick = true, true
	s.change(50, func(ctx context.Context) error {
		if s.membership().ID != "" {
			return nil
		}
		_, err := restore.Restore(ctx, s.config, o)
		if !finishes {
			return s.refusal(err, "no backup")
		}
		return err
	})
	s.expect((s.membership().ID == id) == finishes, "the metastore has %+v", s.membership())
}

// restoreElsewhere restores a directory's cluster from a bucket. An upload or a copy may lack records, and needs consent.
func (s *clusterSeed) restoreElsewhere() {
	bucket, origin := s.config.S3, oneOf(s, "origin", "upload", "copy", "damaged copy", "begun there")
	bucket.Renamed = map[string]string{cluster.LocalStore: "spare"}
	s.config.Buckets, s.config.S3 = [core.Classes][]string{{cluster.LocalStore}, {cluster.LocalStore}}, store.Config{Backend: s.buckets[cluster.LocalStore]}
	if origin == "begun there" {
		s.config.S3, s.buckets[cluster.LocalStore] = bucket, s.buckets["spare"]
	}
	s.once(s.create)
	s.write()
	switch origin {
	case "upload":
		s.Locked(func() { maps.Copy(s.buckets["spare"].Objects, s.buckets[cluster.LocalStore].Objects) })
	case "copy", "damaged copy":
		s.copyTo(bucket, origin != "copy")
	}
	s.useEmptyMetastore()
	s.config.S3, s.unjudged = bucket, true
	o := restore.Options{FromCopy: s.oneIn(2, "from a copy")}
	o.Quick, o.AcceptLoss = true, s.oneIn(3, "accept loss")
	refused := !o.AcceptLoss && origin != "begun there" && (origin != "copy" || !o.FromCopy)
	s.change(40, func(ctx context.Context) error {
		if s.membership().ID != "" {
			return nil
		}
		r, err := restore.Restore(ctx, s.config, o)
		if refused {
			return s.refusal(err, "--accept-loss")
		}
		s.expect(err != nil || r.Origin.IsCopy == (origin != "begun there"), "a bucket that is %q is reported as %+v", origin, r.Origin)
		return err
	})
	if !refused {
		s.once(s.inSession(s.readAll))
	}
}

func (s *clusterSeed) copyTo(bucket store.Config, damagesState bool) {
	open := func(c store.Config) *store.Store {
		c.Cluster, c.Log = s.membership().Cluster, s.config.Log
		store, err := mirror.Connect(c, cluster.LocalStore)
		s.must(err)
		s.Cleanup(store.Endpoint().Close)
		return store
	}
	s.setObject(core.Obj{Store: "spare", Key: cluster.IdentityKey}, s.object(core.Obj{Store: cluster.LocalStore, Key: cluster.IdentityKey}))
	s.must(errorOf(mirror.Copy(s.Context(), open(s.config.S3), open(bucket), mirror.Options{Log: s.config.Log})))
	s.Lock()
	defer s.Unlock()
	for key := range s.buckets["spare"].Objects {
		if damagesState && s.buckets[cluster.LocalStore].Objects[key] == "" {
			s.buckets["spare"].Objects[key] = "damaged"
		}
	}
}
