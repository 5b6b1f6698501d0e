package streams

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/access"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
	"nova/prod/store"
)

// Clients use basins, streams and tokens through two servers, one request at a time.
// They make mistakes, the metastore fills up, and a fault hits a drawn call of a request.
// Each request is repeated until it has a definite answer, which must be that of the model.
func TestSeedsOfTheService(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		defer s.start()()
		watch := steptest.NewWatch(c, s.services[0], statistics...)
		tenants := steptest.NewWatch(c, &s.tenants, ofTenants...)
		// The other limits are the star's. Only the seeds of the whole program have a roster, without which Together does nothing.
		steptest.Options(coverage, c, s.services[0], "Linger", "Slot", "Buffered", "Flying", "PerSecond", "Together")
		commands := map[string]func(){
			"append": s.append, "append again": s.append, "browse": s.read,
			"create": s.createStream, "configure": s.configureStream, "delete": s.deleteStream,
			"list": s.list, "show": s.showStream, "a session": s.useSession,
			"create a basin": s.createBasin, "edit a basin": s.configureBasin, "remove a basin": s.deleteBasin, "sweep basins": s.clearBasins,
			"issue": s.issue, "revoke": s.revoke, "fill": s.fill, "spoil a row": s.damage, "stray": s.stray,
			"pause": func() { time.Sleep(steptest.Pick(c, "for", 300*time.Millisecond, 2100*time.Millisecond)) },
		}
		actions := map[string]func(*rapid.T){}
		for name, command := range commands {
			actions[name] = func(*rapid.T) {
				if s.rarely("another stream") {
					s.at.Basin = steptest.Pick(c, "basin", basinName, basinName, "test-other")
					s.at.Stream = steptest.Pick(c, "stream", streamNames...)
				}
				command()
				s.checkRows()
			}
		}
		s.createBasin()
		for range 1 + c.Below("further streams", 3) {
			s.at.Stream = steptest.Pick(c, "stream", streamNames...)
			s.createStream()
		}
		s.issue()
		c.Repeat(actions)
		s.read()
		if s.held != nil {
			s.held.Close()
		}
		time.Sleep(10 * time.Second)
		for _, service := range s.services {
			watch.CheckAsNew(service)
		}
		tenants.CheckAsNew(&s.tenants)
		s.checkStoredBytes()
		for range 3 {
			s.listOf("streams")
		}
	}))
}

// statistics, caches and neighbours may differ from those of a new service.
var statistics = []string{
	"Session", "Roster", "Cache", "Service.notices", "Service.tails", "Service.marked", "lookups.took", "creating.basin",
	"len(Service.known)", "known.id", "known.stream", "known.first", "known.version", "known.leader",
	"peers.stars", "peers.open", "peers.ended", "peers.left", "basinMarks", "firstUses.growing", "firstUses.mixed",
}

var ofTenants = []string{
	"len(Accounts.byID)", "Accounts.idle", "Accounts.refused", "Use", "bucket",
	"account.id", "account.used", "account.stored", "account.unmeasured", "account.wanted",
}

var streamNames = []string{"a", "a/b", "c"}

type seed struct {
	*steptest.Case
	longestTry time.Duration // of any request

	meta     *memstores.Table
	cluster  *cluster.Cluster
	tenants  [2]access.Tenants
	services [2]*Service
	handlers [2]http.Handler
	session  *star.Session // of the judge
	fault    atomic.Pointer[fault]
	failed   time.Time // when a fault last hit

	faulty, recovers  bool         // the case has faults; and recoveries
	limited           bool         // a tenant may create one stream a minute
	requiresTokens    bool         // The administrator has no token, and then cannot issue any.
	percent           int64        // of the metastore that is in use
	inUse             atomic.Int64 // the same in bytes
	at                api.Address
	basins            map[string]*modelBasin
	tokens            map[string]*modelToken
	scopes            map[[2]string]bool // the names that a list has covered, and its scope
	held              *heldSession
	counted, appended atomic.Int64 // unknown headers; records that were sent
}

func newSeed(c *steptest.Case) *seed {
	s := &seed{Case: c, at: api.Address{Basin: basinName, Stream: "a"}, basins: map[string]*modelBasin{}, tokens: map[string]*modelToken{}}
	s.scopes = map[[2]string]bool{}
	s.faulty, s.recovers, s.limited = !s.rarely("no faults"), s.rarely("recoveries"), s.rarely("tenants are limited")
	s.requiresTokens = s.Below("tokens are required", 8) == 7
	return s
}

func (s *seed) rarely(label string) bool { return s.Below(label, 4) == 3 }
func (s *seed) either(label string) bool { return s.Below(label, 2) == 1 }
func (s *seed) CountUnknownHeader()      { s.counted.Add(1) }

func (s *seed) start() (stop func()) {
	dials := shipped.Dials()
	dials.Shards, dials.AbsorbEvery = 1, 500
	s.meta = memstores.NewTable(&dials, s.call)
	config := cluster.Config{
		Meta: filledTable{s.meta, &s.inUse}, Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true, Buckets: [core.Classes][]string{{"std"}, {"std"}},
		S3: store.Config{Backend: &memstores.Directory{Name: "std", Call: s.call, Objects: map[string]string{}}},
	}
	_, err := cluster.Init(s.Context(), config, cluster.InitOptions{Name: "test"})
	must(s, err)
	cluster, err := cluster.Open(s.Context(), config)
	must(s, err)
	s.cluster = cluster
	limits := ingest.BatchLimits{Overload: steptest.Pick(s.Case, "overload", 0, 4)}
	s.session, err = star.NewSession(cluster, nil)
	must(s, err)
	for i, name := range serverNames {
		session, err := star.NewSession(cluster, nil)
		must(s, err)
		leader, err := star.Start(cluster, star.Config{ID: name, URL: "http://" + name, Batch: limits})
		must(s, err)
		s.services[i] = New(session, func(c core.Class) *star.Star { return [core.Classes]*star.Star{core.Standard: leader}[c] })
		s.services[i].Limits, s.services[i].RequiresTokens = limits, s.requiresTokens
		c := api.Config{Service: s.services[i], Stars: s, Headers: s, Tenants: &s.tenants[i], Log: slog.New(slog.NewTextHandler(auditLog{s}, nil))}
		if s.rarely("another program embeds the service") {
			c.Service = struct{ *Service }{s.services[i]}
		}
		if s.limited {
			c.Tenants.Limit(s.Context(), api.TenantLimits{StreamsPerMinute: 1}, nil, config.Log)
		}
		s.handlers[i] = api.New(c)
	}
	synctest.Wait() // The gauge of the metastore learns its quota.
	return func() {
		for _, service := range s.services {
			service.Star(core.Standard).Kill()
			must(s, service.Session.Close(s.Context()))
		}
		must(s, s.session.Close(s.Context()))
		cluster.Close()
	}
}

var serverNames = []string{"one", "two"}

func (s *seed) apply(op core.Op) (r core.Reply) {
	s.Locked(func() { r = s.meta.Apply(op) })
	return r
}

// fault hits some consecutive calls to the stores. The case's mutex guards it.
type fault struct {
	prefix      string
	skip, calls int
	applies     bool   // the first call takes effect
	cancel      func() // of the client, if that leaves at the first call
}

func (s *seed) call(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
	s.Trace(name)
	s.Lock()
	defer s.Unlock()
	switch f := s.fault.Load(); {
	case ctx.Err() != nil:
		return core.Reply{}, ctx.Err()
	case f == nil || f.calls == 0 || !strings.HasPrefix(name, f.prefix):
	case f.skip > 0:
		f.skip--
	default:
		if f.applies {
			effect()
		}
		f.calls, f.applies, s.failed = f.calls-1, false, time.Now()
		f.cancel()
		return core.Reply{}, steptest.ErrFault
	}
	return effect(), nil
}

// withFault may inject a fault while do runs.
func (s *seed) withFault(do func(context.Context)) {
	ctx, cancel := context.WithTimeout(s.Context(), 6*time.Second)
	defer cancel()
	if s.faulty && s.either("fault") {
		f := &fault{prefix: steptest.Pick(s.Case, "of", "meta", "meta", "meta write", "std"), cancel: func() {}}
		f.skip, f.calls, f.applies = s.Below("after calls", 8), steptest.Pick(s.Case, "for calls", 1000, 1), s.either("takes effect")
		if s.either("the client leaves") {
			f.cancel = cancel
		}
		if f.prefix != "meta" {
			f.skip /= 4
		}
		s.fault.Store(f)
		defer s.fault.Store(nil)
	}
	do(ctx)
}

// isShaken reports whether a request may still fail because of a fault.
func (s *seed) isShaken() bool {
	s.Lock()
	defer s.Unlock()
	return time.Since(s.failed) < 20*time.Second
}

// stored returns the rows of the current stream, past the servers' caches.
func (s *seed) stored() (_ star.Info, exists bool) { return s.storedAs(s.at.Stream) }

func (s *seed) storedAs(name string) (_ star.Info, exists bool) {
	id, err := s.session.Lookup(s.Context(), s.at.Basin, name)
	if records.Reason(err) == serve.NoStream {
		return star.Info{}, false
	}
	info, unread := s.session.Info(s.Context(), id)
	must(s, errors.Join(err, unread))
	return info, true
}

func (s *seed) checkRows() {
	b, m := s.current()
	info, exists := s.stored()
	if hasBasin := s.apply(core.Get(keys.Basin(s.at.Basin))).Rev != 0; hasBasin != b.exists || exists != m.exists {
		s.Fatalf("%v: the basin exists: %v, and the stream: %v; the model has %+v and %+v", s.at, hasBasin, exists, b, m)
	}
	if exists {
		s.same("the stored configuration", m.config, configOf(&info.Stream))
		if info.First != m.first || info.End > m.end() || (info.Stream.Cipher != format.Plain) != m.encrypted {
			s.Fatalf("the rows say %+v, and the model %+v", info, m)
		}
	}
}

func (s *seed) fill() {
	s.percent = steptest.Pick[int64](s.Case, "percent", 0, core.RefuseCreates+1, core.RefuseAppends+1, core.RefuseTrims+1)
	quota := s.session.Pressure().Space().Quota
	s.inUse.Store(quota * s.percent / 100)
	s.session.Pressure().Record(core.Space{InUse: s.inUse.Load(), Quota: quota}, false) // The next sample is a second away.
}

// filledTable reports the size that a seed has drawn.
type filledTable struct {
	*memstores.Table
	inUse *atomic.Int64
}

func (t filledTable) Space(context.Context) (member uint64, _ core.Space, alarm bool, _ error) {
	return 0, core.Space{InUse: t.inUse.Load()}, false, nil
}

// damage requires that a damaged row is not taken for an absent or a deleted one, and hides no other.
func (s *seed) damage() {
	ctx, service := s.Context(), s.services[0]
	key := steptest.Pick(s.Case, "row", keys.Basin("zz-damaged"), keys.Name(s.at.Basin, "zz"), keys.Star("zz"), keys.Token("zz"))
	s.apply(core.Txn(core.Put(key, "\xff")))
	var err error
	switch key {
	case keys.Basin("zz-damaged"):
		s.clearBasins()
		s.list()
		_, _, err = service.EnsureBasin(ctx, "zz-damaged", s2.EnsureBasin{})
	case keys.Token("zz"):
		_, err = service.TokenRights(ctx, access.NewToken("zz"))
	default:
		if _, _, err := service.ListTails(ctx, s.at.Basin, s2.List{Limit: 9}, s2.AbsorbedTails); err == nil && key != keys.Star("zz") {
			s.Fatal("a list of tails must fail rather than leave a stream out")
		}
		s.list()
		s.append()
		_, err = service.StreamConfig(ctx, api.Address{Basin: s.at.Basin, Stream: "zz"})
	}
	isFailure := said(err) == s2.CodeUnavailable || said(err) == s2.CodeHotServer
	if key != keys.Star("zz") && !isFailure || s.apply(core.Get(key)).Val != "\xff" {
		s.Fatalf("the damaged row %s is changed, or reported as %v", key, err)
	}
	s.apply(core.Txn(core.Del(key)))
}
