package seeds

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/steptest"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/store/provider"
	"nova/prod/usage"
)

// Administrators change a bucket under a running cluster. Within the hour its reports have all that the next start
// refuses, and nothing that it accepts but for a rule that the flag allows. Versioning is a problem too, and stops nothing.
//
// Spec B7.
func TestSeedsOfBucketSettings(t *testing.T) {
	coverage := steptest.Cover(t, "versioning is turned on later", "a rule is added later", "a hidden rule is added later")
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &settingsSeed{clusterSeed: newClusterSeed(c, "a/x", "ab/ab"), coverage: coverage}
		s.config.S3.Cloud = administeredCloud{s.config.S3.Cloud, s}
		s.config.S3.AllowVersioning, s.config.S3.AllowUnsafeLifecycle = s.oneIn(4, "allow versioning"), s.oneIn(3, "allow rules")
		s.config.Unprobed = false
		s.beginToUse()
		s.write()
		stop := s.watch()
		for range 1 + s.below("changes", 3) {
			s.administer()
			s.checkReports()
		}
		stop()
		s.watchDatabase()
		oneOf(s.clusterSeed, "then", s.restart, s.takeOver)()
	}))
}

// bucketState is what an administrator has done to bucket a.
type bucketState struct {
	versioned, expiring, locked bool // settings
	overwrites                  bool // as Ceph does with versioning
	hidden                      bool // Nova may not read the settings
	flaky                       bool // one overwrite, as if by chance
}

type settingsSeed struct {
	*clusterSeed
	state   bucketState
	seen    bucketState // when the settings could last be read
	watched *cluster.Cluster

	administered bool // the running cluster's bucket has changed
	coverage     *steptest.Coverage
}

type administeredCloud struct {
	provider.Cloud
	seed *settingsSeed
}

func (c administeredCloud) About() provider.About {
	about := c.Cloud.About()
	about.RefusesLateWrites = false
	return about
}

func (c administeredCloud) Bucket(name string) provider.Bucket {
	if name != "a" {
		return c.Cloud.Bucket(name)
	}
	return administeredBucket{c.Cloud.Bucket(name), c.seed}
}

func (c administeredCloud) Inspect(_ context.Context, _ provider.Sender, bucket string, _ []string, scratch string) (found provider.Settings, _ error) {
	c.seed.Lock()
	defer c.seed.Unlock()
	state := c.seed.state
	if bucket != "a" {
		return found, nil
	}
	found.ExpiryUnread = scratch == ""
	if state.expiring && state.hidden && !found.ExpiryUnread {
		found.Expiry = "an expiry"
	}
	if state.hidden {
		found.Denied, found.DangersUnread, found.VersionsUnread = "allow it", true, true
		return found, nil
	}
	if state.versioned {
		found.Versioned, found.Versions = true, "versioning is on"
	}
	found.Expiring, found.Unsafe = thatApply(map[string]bool{"a rule": state.expiring}), thatApply(map[string]bool{"a lock": state.locked})
	return found, nil
}

type administeredBucket struct {
	provider.Bucket
	seed *settingsSeed
}

func (b administeredBucket) Put(ctx context.Context, via provider.Sender, w provider.Write) error {
	b.seed.Locked(func() {
		if _, exists := b.seed.buckets["a"].Objects[w.Key]; exists && strings.HasSuffix(w.Key, "/once") {
			w.Replace, b.seed.state.flaky = b.seed.state.overwrites || b.seed.state.flaky, false
		}
	})
	return b.Bucket.Put(ctx, via, w)
}

func (s *settingsSeed) set(state bucketState) {
	s.Logf("the bucket: %+v", state)
	s.Locked(func() { s.state = state })
	if !state.hidden {
		s.seen = state
	}
}

// refusals returns the words of what a start refuses, whether or not the cluster is new.
func (s *settingsSeed) refusals() []string {
	return thatApply(map[string]bool{
		"a rule": s.state.expiring && !s.state.hidden && !s.config.S3.AllowUnsafeLifecycle,
		"a lock": s.state.locked && !s.state.hidden, "create-once": s.state.overwrites,
	})
}

// beginToUse creates the cluster. That refuses versioning and hidden rules too, and leaves the bucket empty.
func (s *settingsSeed) beginToUse() {
	s.set(bucketState{versioned: s.oneIn(3, "versioned at first"), expiring: s.oneIn(5, "a rule at first")})
	causes := append(s.refusals(), thatApply(map[string]bool{"versioning is on": s.state.versioned && !s.config.S3.AllowVersioning})...)
	if causes == nil && !s.config.S3.AllowUnsafeLifecycle && s.oneIn(4, "hidden at first") {
		s.set(bucketState{hidden: true})
		causes = []string{"--s3-allow-unsafe-lifecycle"}
	}
	if causes != nil {
		s.once(func(ctx context.Context) error { return s.refusal(s.create(ctx), causes...) })
		s.expect(len(s.buckets["a"].Objects) == 0, "a refused bucket has %v", s.buckets["a"].Objects)
		s.set(bucketState{})
	}
	s.once(s.create)
}

// watch runs only the part of an auditor that watches a bucket, so that hours are cheap.
func (s *settingsSeed) watch() (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	b, err := cluster.OpenBuckets(ctx, s.config, s.membership().Cluster)
	s.must(err)
	c := b.WithRows(s.config.Meta)
	s.watched = c
	var running sync.WaitGroup
	running.Go(func() { c.WatchBucket(ctx, "a") })
	stop = sync.OnceFunc(func() { cancel(); running.Wait(); c.Close() })
	s.Cleanup(stop)
	time.Sleep(time.Second)
	s.checkReports()
	return stop
}

// administer changes the bucket at any point of the watcher's round, and lets an hour pass.
func (s *settingsSeed) administer() {
	time.Sleep(time.Duration(s.below("minutes", 46)) * time.Minute)
	state := bucketState{
		versioned: s.oneIn(2, "versioned"), expiring: s.oneIn(4, "a rule"), locked: s.oneIn(8, "a lock"),
		overwrites: s.oneIn(6, "overwrites"), hidden: s.oneIn(4, "hidden"),
	}
	state.flaky = !s.state.overwrites && s.oneIn(3, "flaky")
	wasUnfit := s.state.overwrites
	s.administered = true
	s.set(state)
	for range 5 {
		time.Sleep(12*time.Minute - reportTakes)
		dangers, _ := s.report()
		s.expect(wasUnfit || state.overwrites || !strings.Contains(dangers, "create-once"), "one failed check is reported: %s", dangers)
	}
}

// reportTakes is the time until a process's first report.
const reportTakes = 3 * time.Second

// report returns what nova status learns from the watching process.
func (s *settingsSeed) report() (problems, notes string) {
	ctx, cancel := context.WithTimeout(s.Context(), reportTakes)
	defer cancel()
	no := func() bool { return false }
	m := &usage.Monitor{
		Meta: s.meta, Files: &s.watched.Files, Basins: s.watched.BasinUsage(), Space: s.watched.Pressure.Space,
		Requests: s.watched.Endpoint.Requests, CountsRows: no, BackupOvertaken: no,
	}
	m.Run(ctx, s.meta, "watcher", 2*time.Second, s.config.Log)
	reports, err := usage.Reports(s.Context(), s.meta)
	s.expect(err == nil && len(reports) == 1, "the reports are %v, %v", reports, err)
	return fmt.Sprint(reports[0].Files), fmt.Sprint(reports[0].Notes)
}

func (s *settingsSeed) checkReports() {
	problems, _ := s.report()
	keepsVersions := s.seen.versioned && !s.config.S3.AllowVersioning
	want := map[string]bool{"a rule": s.seen.expiring, "a lock": s.seen.locked, "create-once": s.state.overwrites, "versioning": keepsVersions}
	hiddenExpiry := s.state.hidden && s.state.expiring
	s.expect(strings.Contains(problems, "an expiry") == hiddenExpiry, "a hidden rule should be a problem: %t; there are %s", hiddenExpiry, problems)
	s.coverage.Event(s.Case, "versioning is turned on later", keepsVersions && s.administered)
	s.coverage.Event(s.Case, "a rule is added later", s.seen.expiring && s.administered)
	s.coverage.Event(s.Case, "a hidden rule is added later", hiddenExpiry)
	for _, words := range []string{"a rule", "a lock", "create-once", "versioning"} {
		s.expect(strings.Contains(problems, words) == want[words], "%q should be a problem: %t; there are %s", words, want[words], problems)
	}
}

// checkedTable is a database that finds problems of its own.
type checkedTable struct {
	problem, note atomic.Bool
}

func (t *checkedTable) StartProblem() error {
	return map[bool]error{true: steptest.ErrFault}[t.problem.Load()]
}
func (t *checkedTable) VacuumNote() string { return map[bool]string{true: "a slot"}[t.note.Load()] }

// watchDatabase requires that the reports follow those problems as they come and go.
func (s *settingsSeed) watchDatabase() {
	config, table := s.config, &checkedTable{}
	config.Postgres, config.ReadOnly = table, true
	c, err := cluster.Open(s.Context(), config)
	s.must(err)
	defer c.Close()
	s.watched = c
	for range 2 {
		table.problem.Store(s.oneIn(2, "a problem"))
		table.note.Store(s.oneIn(2, "a note"))
		problems, notes := s.report()
		isShown, isNoted := strings.Contains(problems, steptest.ErrFault.Error()), strings.Contains(notes, "a slot")
		s.expect(isShown == table.problem.Load() && isNoted == table.note.Load(), "a report must follow the database: %s, %s", problems, notes)
	}
}

func (s *settingsSeed) restart() {
	s.start(func(ctx context.Context) error {
		if err := s.create(ctx); err != nil {
			return err
		}
		c, err := cluster.Open(ctx, s.config)
		if err == nil {
			c.Close()
		}
		return err
	})
}

func (s *settingsSeed) takeOver() {
	s.useEmptyMetastore()
	s.unjudged = true
	s.start(func(ctx context.Context) error {
		return errorOf(restore.Restore(ctx, s.config, restore.Options{Serves: true}))
	})
}

// start requires that a server is refused for the right cause until that is removed, and then has all records.
func (s *settingsSeed) start(run command) {
	s.Locked(func() { s.state.flaky = false })
	if causes := s.refusals(); causes != nil {
		s.once(func(ctx context.Context) error { return s.refusal(run(ctx), causes...) })
		s.expect(s.object(core.Obj{Store: "a", Key: keys.GenerationObject(2)}) == "", "a refused server has ended its predecessor")
		s.set(bucketState{versioned: s.state.versioned})
	}
	s.once(run)
	s.unjudged = false
	s.once(s.inSession(s.readAll))
}
