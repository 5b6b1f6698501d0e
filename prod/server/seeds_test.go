package server

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/meta"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/store"
)

// A server starts with any flags on a metastore that is current, copied, empty or rolled back, and meets an outage at any
// request. It serves the whole cluster if its flags allow that. Otherwise it is refused, and has restored nothing.
func TestSeedsOfStarts(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newStartSeed(c)
		server := Config{Log: s.config.Log, Unready: func(string) {}, Connect: s.connect, Roles: s.serve}
		flag := steptest.Pick(c, "flag", "--restore", "", "--take-over")
		server.Restore, server.TakeOver, server.Shared = flag == "--restore", flag == "--take-over", s.shared && flag != "--take-over"
		server.Options.Cluster = steptest.Pick(c, "--cluster", "", "test")
		isUnattended := server.TakeOver || server.Restore && server.Shared
		mayServe := s.state == "current" || s.state == "empty" && flag != "" || isUnattended
		s.obstacle = steptest.Pick(c, "obstacle", "", "", "", "another name", "a bad file", "a bad flag", "a known copy", "an empty bucket", "")
		server.RefuseNew = steptest.Pick(c, "a new cluster is refused with", nil, errMisconfigured) // That must not hinder a restore.
		switch s.obstacle {
		case "another name":
			server.Options.Cluster, mayServe = "other", false
		case "a bad file":
			server.CheckFiles, mayServe = func() error { return errMisconfigured }, false
		case "a bad flag":
			mayServe = mayServe && s.state == "empty"
		case "a known copy":
			if server.Restore && server.Shared && s.state == "empty" {
				s.place, mayServe = "known copy", false
			}
		case "an empty bucket":
			if s.state == "empty" {
				c.Locked(func() { clear(s.bucket.Objects) })
				server.RefuseNew, mayServe = errMisconfigured, false
			}
		}
		s.refusal = steptest.Pick[error](c, "at first", nil, ErrUnreachable,
			&store.Fault{Status: http.StatusBadGateway, Err: steptest.ErrFault})
		if s.obstacle == "" {
			s.end = steptest.Pick[error](c, "it ends with", nil, meta.ErrLockLost, s2.Errorf(s2.CodeUnavailable, "later"), errMisconfigured)
		}
		steptest.Options(coverage, c, &server, "Options", "Observer") // The seeds of package seeds draw those.
		want, before := 1, s.generations()
		if !mayServe {
			want = 0
		} else if isUnattended && s.end != nil && !errors.Is(s.end, errMisconfigured) {
			want = 2
		}
		c.Locked(func() { s.untilOutage = steptest.Pick(c, "outage", 1, 0) * (1 + c.Below("at request", 30)) })
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Minute)
		defer cancel()
		err := Run(ctx, server)
		if mayServe && s.served == 0 && !isUnattended && s.endOutage() { // Its supervisor starts it again.
			err = Run(ctx, server)
		}
		if s.served != want || ctx.Err() != nil || !mayServe && (err == nil || !slices.Equal(before, s.generations())) {
			c.Fatalf("it has served %d times, want %d, and ends with %v; the generations were %q, and are %q",
				s.served, want, err, before, s.generations())
		}
	}))
}

var errMisconfigured = errors.New("a flag or a file is wrong")

// startSeed is also the Place.
type startSeed struct {
	*steptest.Case
	*memstores.Table
	config                 cluster.Config
	bucket                 *memstores.Directory
	state, place, obstacle string
	shared                 bool
	refusal, end           error // of the first connection, and of the first time that it serves
	served                 int

	untilOutage int // requests to the metastore
	outage      time.Duration
	outageEnds  time.Time
}

func (s *startSeed) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func newStartSeed(c *steptest.Case) *startSeed {
	s, dials := &startSeed{Case: c, shared: steptest.Pick(c, "shared", false, true)}, cluster.Brisk()
	c.Latency, dials.Shards = time.Millisecond, 1
	s.outage = steptest.Pick(c, "outage lasts", 100*time.Millisecond, 4*gate.CheckEvery(&dials)+2*probeEvery)
	s.Table, s.bucket = memstores.NewTable(&dials, s.call), &memstores.Directory{Name: "std", Call: s.call, Objects: map[string]string{}}
	s.config = cluster.Config{
		Meta: s, Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
		S3: store.Config{Backend: s.bucket}, Buckets: [core.Classes][]string{{"std"}, {"std"}},
	}
	ctx, goBack := c.Context(), map[string]func(){"current": func() {}, "empty": s.Snapshot()}
	_, err := cluster.Init(ctx, s.config, cluster.InitOptions{Name: "test"})
	s.must(err)
	on, err := cluster.Open(ctx, s.config)
	s.must(err)
	session, err := star.NewSession(on, nil)
	s.must(err)
	c.Locked(func() { goBack["rolled back"] = s.Snapshot() })
	_, err = session.Create(ctx, serve.Spec{Bucket: "b", Name: "s"})
	s.must(errors.Join(err, session.Close(ctx)))
	on.Close()
	s.state = steptest.Pick(c, "the metastore is", "empty", "current", "rolled back")
	s.place = steptest.Pick(c, "its place", "moved", "served", "")
	c.Locked(goBack[s.state])
	return s
}

func (s *startSeed) call(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
	var fails bool
	s.Locked(func() {
		if strings.HasPrefix(name, "meta") {
			s.untilOutage--
			if s.untilOutage == 0 {
				s.outageEnds = time.Now().Add(s.outage)
			}
			fails = time.Now().Before(s.outageEnds)
		}
	})
	if fails {
		return core.Reply{}, steptest.ErrFault
	}
	return steptest.Call(ctx, s.Case, name, effect)
}

// endOutage reports whether there was one.
func (s *startSeed) endOutage() (was bool) {
	s.Locked(func() { was, s.untilOutage, s.outageEnds = !s.outageEnds.IsZero(), 0, time.Time{} })
	return was
}

// generations returns the keys by which restores end earlier servers.
func (s *startSeed) generations() []string {
	s.Lock()
	defer s.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.bucket.Objects)), func(key string) bool {
		return !strings.Contains(key, keys.GenerationsPrefix) || strings.Contains(key, keys.QuestionsPrefix)
	})
}

func (s *startSeed) connect(context.Context) (c Connection, err error) {
	s.Locked(func() { s.Apply(core.Txn(core.DelRange(backup.EndKey+"lock/", backup.EndKey+"lock0"))) }) // A table's leases never end.
	c = Connection{Config: s.config, Place: s, Copied: s.place == "moved", Close: func() {}}
	if s.obstacle == "a bad flag" && s.state != "empty" {
		c.Check = func(context.Context, format.Membership) error { return errMisconfigured }
	}
	err, s.refusal = s.refusal, nil
	return c, err
}

func (s *startSeed) serve(ctx context.Context, on *cluster.Cluster) (Roles, error) {
	s.endOutage()
	session, err := star.NewSession(on, nil)
	s.must(err)
	_, err = session.Lookup(ctx, "b", "s")
	s.must(errors.Join(err, session.Close(ctx)))
	ends := make(chan error, 1)
	ends <- s.end
	s.end, s.served = nil, s.served+1
	return Roles{Lost: ends}, nil
}

func (s *startSeed) isPlace(ctx context.Context, place string) (bool, error) {
	_, err := s.Count(ctx, "a", "b")
	return s.place == place && err == nil, err
}

func (s *startSeed) HasServed(ctx context.Context) (bool, error) { return s.isPlace(ctx, "served") }
func (s *startSeed) HasMoved(ctx context.Context) (bool, error)  { return s.isPlace(ctx, "moved") }
func (s *startSeed) IsKnownCopy(ctx context.Context) (bool, error) {
	return s.isPlace(ctx, "known copy")
}
func (s *startSeed) IsInUse(context.Context, time.Duration) (bool, error) { return false, nil }

func (s *startSeed) MarkPlace(ctx context.Context) error {
	_, err := s.Count(ctx, "a", "b")
	return err
}

func (s *startSeed) MarkCopy(context.Context) error {
	s.Error("the database is marked as a copy, although no other runs")
	return nil
}
