package initfile

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/store"
	"nova/prod/streams"
)

const someBasin = "some-basin"

// failer is a test or a case.
type failer interface {
	Fatal(...any)
	Context() context.Context
}

func must(t failer, err error) {
	if err != nil {
		t.Fatal(err)
	}
}

// newCluster opens a new cluster on stores in memory.
func newCluster(t failer, call memstores.Caller) *cluster.Cluster {
	dials := shipped.Dials()
	dials.Shards = 1
	config := cluster.Config{
		Meta: memstores.NewTable(&dials, call), Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
		Buckets: [core.Classes][]string{{"std"}, {"std"}},
		S3:      store.Config{Backend: &memstores.Directory{Name: "std", Call: call, Objects: map[string]string{}}},
	}
	_, err := cluster.Init(t.Context(), config, cluster.InitOptions{Name: "test"})
	must(t, err)
	cluster, err := cluster.Open(t.Context(), config)
	must(t, err)
	return cluster
}

// newService returns the service of a server that has just started. star may be nil.
func newService(t failer, cluster *cluster.Cluster, s *star.Star) (_ *streams.Service, stop func()) {
	session, err := star.NewSession(cluster, nil)
	must(t, err)
	service := streams.New(session, func(c core.Class) *star.Star { return [core.Classes]*star.Star{core.Standard: s}[c] })
	return service, func() { must(t, session.Close(t.Context())) }
}

func TestARestartDropsNoRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stores sync.Mutex
		cluster := newCluster(t, func(_ context.Context, _ string, effect func() core.Reply) (core.Reply, error) {
			stores.Lock()
			defer stores.Unlock()
			return effect(), nil
		})
		defer cluster.Close()
		star, err := star.Start(cluster, star.Config{ID: "star", URL: "http://star"})
		must(t, err)
		defer star.Kill()
		ctx, at := t.Context(), api.Address{Basin: someBasin, Stream: "s"}
		before, stop := newService(t, cluster, star)
		defer stop()
		apply(t, before, "", `"retention_policy":"5s"`)
		_, err = before.ChangeStream(ctx, at, policy{age: 365 * 24 * 3600}.set)
		must(t, err)
		stream, _, err := before.Resolve(ctx, api.Request{At: at, Purpose: api.ToAppend})
		must(t, err)
		promise, err := stream.Appender(ctx).Add(ctx, &s2.AppendInput{Records: make([]s2.AppendRecord, 100)})
		must(t, err)
		_, err = promise(ctx)
		must(t, err)
		time.Sleep(8 * time.Second)

		after, stop := newService(t, cluster, star)
		defer stop()
		log := apply(t, after, "", `"retention_policy":"5s"`).String()
		stream, _, err = after.Resolve(ctx, api.Request{At: at, Purpose: api.ToRead})
		must(t, err)
		records := 0
		_, _, err = stream.Read(ctx, 0, func(s2.RawRecord) bool { records++; return true })
		if err != nil || records != 100 || !strings.Contains(log, `keeps="--max-age 365d" set="nova stream set -b some-basin --max-age 5s s"`) {
			t.Errorf("%d records are left: %v\n%s", records, err, log)
		}
	})
}

// policy is what the model knows of the configuration of a stream, or of a basin's defaults. A time of 0 is for ever.
type policy struct {
	age, empty uint64
	uncapped   bool
}

func policyOf(c s2.StreamConfig) policy {
	c = c.Over(s2.DefaultStreamConfig())
	return policy{c.RetentionPolicy.AgeSecs, c.DeleteOnEmpty.MinAgeSecs, *c.Timestamping.Uncapped}
}

func (p policy) set(c s2.StreamConfig) (s2.StreamConfig, error) {
	c.RetentionPolicy, c.DeleteOnEmpty = &s2.RetentionPolicy{AgeSecs: p.age}, &s2.DeleteOnEmpty{MinAgeSecs: p.empty}
	c.Timestamping = &s2.Timestamping{Uncapped: &p.uncapped}
	return c, nil
}

// declared is the fields that a file gives to a stream, or to a basin's defaults.
type declared struct {
	policy
	hasAge, hasEmpty bool
}

func (d declared) over(defaults policy) policy {
	if !d.hasAge {
		d.age = defaults.age
	}
	if !d.hasEmpty {
		d.empty = defaults.empty
	}
	return d.policy
}

func (d declared) json() string {
	text := fmt.Sprintf(`{"timestamping":{"uncapped":%t}`, d.uncapped)
	if d.hasAge {
		text += `,"retention_policy":"` + map[bool]string{true: "infinite", false: fmt.Sprint(d.age, "s")}[d.age == 0] + `"`
	}
	if d.hasEmpty {
		text += fmt.Sprintf(`,"delete_on_empty":{"min_age_secs":%d}`, d.empty)
	}
	return text + "}"
}

// An operator edits the file, clients change and delete what it lists, and the server restarts. A client may also act
// in the middle of a start. The start applies all of the file but a shorter time, and names each such exception.
func TestSeedsOfRestarts(t *testing.T) {
	const keepsStream, keepsBasin, meets = "a stream keeps a longer time", "a basin keeps a longer default", "a client acts during a start"
	coverage := steptest.Cover(t, keepsStream, keepsBasin, meets)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &restartSeed{Case: c, cluster: newCluster(c, steptest.Caller[core.Reply](c)), exists: map[string]policy{}}
		defer s.cluster.Close()
		client, stop := newService(c, s.cluster, nil)
		defer stop()
		s.client = client
		s.editFile()
		for range 4 {
			kept := s.restart()
			coverage.Event(c, keepsStream, kept["a"] || kept["b"])
			coverage.Event(c, keepsBasin, kept[ofBasin])
			coverage.Event(c, meets, s.met)
			for range c.Below("changes", 3) {
				name := steptest.Pick(c, "of", "a", "b", ofBasin)
				c.OneOf("change", map[string]func(){"set": func() { s.set(name) }, "edit the file": s.editFile, "delete": func() { s.remove(name) }})
			}
		}
	}))
}

// ofBasin stands for the basin's defaults among the names of streams.
const ofBasin = ""

type restartSeed struct {
	*steptest.Case
	cluster *cluster.Cluster
	client  *streams.Service
	file    map[string]declared
	exists  map[string]policy
	met     bool // a client has acted during a start
}

func (s *restartSeed) drawPolicy() policy {
	draw := func(label string) uint64 { return steptest.Pick[uint64](s.Case, label, 3600, 0, 86400) }
	return policy{draw("age"), draw("empty"), s.Below("uncapped", 2) == 1}
}

func (s *restartSeed) editFile() {
	s.file = map[string]declared{}
	for _, name := range []string{ofBasin, "a", "b"} {
		s.file[name] = declared{s.drawPolicy(), s.Below("has an age", 2) == 0, s.Below("has a time for empty", 2) == 0}
	}
}

// set gives a stream or the basin a policy, and creates it if it is missing.
func (s *restartSeed) set(name string) {
	next := s.drawPolicy()
	config, err := next.set(s2.StreamConfig{})
	must(s, err)
	if name == ofBasin {
		_, _, err = s.client.EnsureBasin(s.Context(), someBasin, s2.EnsureBasin{Config: &s2.BasinConfig{DefaultStreamConfig: &config}})
	} else {
		_, _, err = s.client.EnsureStream(s.Context(), api.Address{Basin: someBasin, Stream: name}, config)
	}
	must(s, err)
	s.exists[name] = next
}

func (s *restartSeed) remove(name string) {
	if _, exists := s.exists[name]; exists && name != ofBasin {
		must(s, s.client.DeleteStream(s.Context(), api.Address{Basin: someBasin, Stream: name}, ""))
		delete(s.exists, name)
	}
}

// overtaken lets a client act between a start's read of a configuration and its write.
type overtaken struct {
	*streams.Service
	before func(name string)
}

func (o overtaken) CreateBasin(ctx context.Context, r s2.CreateBasin, token string) (s2.BasinInfo, error) {
	o.before(ofBasin)
	return o.Service.CreateBasin(ctx, r, token)
}

func (o overtaken) ChangeBasin(ctx context.Context, name string, change func(s2.BasinConfig) (s2.BasinConfig, error)) (s2.BasinConfig, error) {
	o.before(ofBasin)
	return o.Service.ChangeBasin(ctx, name, change)
}

func (o overtaken) CreateStream(ctx context.Context, basin string, r s2.CreateStream, token string) (s2.StreamInfo, error) {
	o.before(r.Stream)
	return o.Service.CreateStream(ctx, basin, r, token)
}

func (o overtaken) ChangeStream(ctx context.Context, at api.Address, change func(s2.StreamConfig) (s2.StreamConfig, error)) (s2.StreamConfig, error) {
	o.before(at.Stream)
	return o.Service.ChangeStream(ctx, at, change)
}

// restart applies the file, judges the result, and returns what has kept a longer time.
func (s *restartSeed) restart() (kept map[string]bool) {
	f, err := parse(fmt.Appendf(nil, `{"basins":[{"name":%q,"config":{"default_stream_config":%s},"streams":[{"name":"a","config":%s},{"name":"b","config":%s}]}]}`,
		someBasin, s.file[ofBasin].json(), s.file["a"].json(), s.file["b"].json()))
	must(s, err)
	service, stop := newService(s, s.cluster, nil)
	defer stop()
	var log strings.Builder
	target := steptest.Pick(s.Case, "a client sets", "nothing", "nothing", "a", ofBasin)
	must(s, f.Apply(s.Context(), overtaken{service, func(name string) {
		if name == target {
			target, s.met = "nothing", true
			s.set(name)
		}
	}}, nil, slog.New(slog.NewTextHandler(&log, nil))))

	kept = map[string]bool{}
	for _, name := range []string{ofBasin, "a", "b"} {
		kept[name] = s.expect(name)
		if got := s.stored(service, name); got != s.exists[name] {
			s.Fatalf("a start must apply the file, but shorten nothing: %q has %+v, not %+v", name, got, s.exists[name])
		}
		if named := strings.Contains(log.String(), " "+cmp.Or(name, someBasin)+"\"\n"); named != kept[name] {
			s.Fatalf("a start must name the command for each difference: %q differs: %v\n%s", name, kept[name], &log)
		}
	}
	return kept
}

// expect applies the file to the model, and reports whether a longer time is left.
func (s *restartSeed) expect(name string) (kept bool) {
	was, exists := s.exists[name]
	if !exists {
		s.exists[name] = s.file[name].over(s.exists[ofBasin])
		return false
	}
	longer := func(a, b uint64) uint64 {
		return max(cmp.Or(a, math.MaxUint64), cmp.Or(b, math.MaxUint64)) % math.MaxUint64
	}
	asked := s.file[name].over(s.file[ofBasin].over(policy{}))
	s.exists[name] = policy{longer(was.age, asked.age), longer(was.empty, asked.empty), asked.uncapped}
	return s.exists[name] != asked
}

func (s *restartSeed) stored(service *streams.Service, name string) policy {
	if name == ofBasin {
		basin, err := service.BasinConfig(s.Context(), someBasin)
		must(s, err)
		return policyOf(*cmp.Or(basin.DefaultStreamConfig, &s2.StreamConfig{}))
	}
	config, err := service.StreamConfig(s.Context(), api.Address{Basin: someBasin, Stream: name})
	must(s, err)
	return policyOf(config)
}
