package scenarios_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/tier"
	"nova/prod/conformance"
	"nova/prod/driver"
	"nova/prod/embedded"
	"nova/prod/meta"
	"nova/prod/meta/etcd"
	"nova/prod/store"
	"nova/sim/world"
)

// blob is the suite's blob: the simulator's, so that both kinds of host have the
// same bytes.
var blob = sync.OnceValue(func() string {
	b := world.BlobRange(1, 0, conformance.BlobSize)
	return b.Read(0, b.Size())
})

var buckets = [2]core.Store{"alpha", "beta"}

// conform runs every case, each under a prefix of its own. The cases that are named as known faults
// of the server must fail, and all others pass.
func conform(t *testing.T, h conformance.Host, now func() core.Ms, partMin int64, knownFaults ...string) {
	cases := conformance.Cases()
	for _, name := range knownFaults {
		if !slices.ContainsFunc(cases, func(c conformance.Case) bool { return c.Name == name }) {
			t.Errorf("the known fault %q names no case", name)
		}
	}
	for i, c := range cases {
		t.Run(strings.ReplaceAll(c.Name, " ", "-"), func(t *testing.T) {
			setting := conformance.Setting{Host: h, Stores: buckets, Prefix: fmt.Sprintf("c%02d/", i), Now: now, PartMin: partMin,
				Blob: func(off, n int64) string { return blob()[off : off+n] }}
			if !slices.Contains(knownFaults, c.Name) {
				c.Run(t, setting)
				return
			}
			var failed counted
			c.Run(&failed, setting)
			t.Logf("a known fault of the server: %d checks fail", failed.n)
			if failed.n == 0 {
				t.Error("the case passes: take it off the known faults")
			}
		})
	}
}

// simulated is the simulator's world as a host: one operation after the other,
// admitted when it lands.
type simulated struct {
	mu      sync.Mutex
	w       *world.World
	now     core.Ms
	session int
}

func (s *simulated) id() string { return fmt.Sprint("session-", s.session) }

func (s *simulated) Do(op core.Op) core.Reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now++
	if op.Kind == core.KStage { // the driver's own affair
		return core.Reply{}
	}
	s.w.Meta.Grant(s.id(), 1<<60)
	return s.w.Apply(&op, world.When{Now: s.now, Admitted: s.now, Session: s.id()})
}

func (s *simulated) Now() core.Ms {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *simulated) EndSession() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.w.Revoke(s.id())
	s.session++
}

func (s *simulated) AbandonSession() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.w.Expire(1 << 60)
	s.session++
}

func (s *simulated) KeepHistory() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.w.Meta.KeepHistory(8)
}

func (s *simulated) SetNoSpace(up bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.w.Meta.SetNoSpace(up)
}

func TestWorldConforms(t *testing.T) {
	for _, repeat := range []core.Outcome{core.OK, core.Exists, core.Absent} {
		for _, late := range []bool{false, true} {
			t.Run(fmt.Sprintf("repeat=%s,late=%v", repeat, late), func(t *testing.T) {
				l := world.LimitsOf(new(core.SpecDials()))
				l.PartMin = 4096
				h := &simulated{now: 1_000_000, w: world.New(l, world.Dialect{RepeatComplete: repeat, LateParts: late}, buckets[:]...)}
				conform(t, h, h.Now, l.PartMin)
			})
		}
	}
}

// real is the production driver over some servers.
type real struct {
	t      *testing.T
	driver *driver.Driver
	client *clientv3.Client
	admin  *clientv3.Client
	meta   *reopenedEtcd
}

// reopenedEtcd is the metastore of a process that can lose its session and get another.
type reopenedEtcd struct {
	mu sync.Mutex
	at *etcd.Store
}

func (m *reopenedEtcd) now() *etcd.Store {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.at
}

func (m *reopenedEtcd) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	return m.now().Get(ctx, keys)
}

func (m *reopenedEtcd) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return m.now().Scan(ctx, from, end, limit)
}

func (m *reopenedEtcd) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	return m.now().Txn(ctx, ws)
}

func (r *real) Do(op core.Op) core.Reply { return r.driver.Do(context.Background(), op) }

func (r *real) open() *etcd.Store {
	s, err := etcd.Open(etcd.Config{Client: r.client, Prefix: "/conform/", SessionTTL: 5000, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		r.t.Fatal(err)
	}
	return s
}

func (r *real) EndSession() {
	next := r.open()
	r.meta.mu.Lock()
	defer r.meta.mu.Unlock()
	if err := r.meta.at.Close(context.Background()); err != nil {
		r.t.Error(err)
	}
	r.meta.at = next
}

func (r *real) SetNoSpace(up bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if !up {
		if _, err := r.admin.AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
			r.t.Error(err)
		}
		return
	}
	members, err := r.admin.MemberList(ctx)
	if err != nil {
		r.t.Error(err)
		return
	}
	_, err = pb.NewMaintenanceClient(r.admin.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE,
		MemberID: members.Members[0].ID, Alarm: pb.AlarmType_NOSPACE})
	if err != nil {
		r.t.Error(err)
	}
}

type blobs struct{}

func (blobs) Blob(uint64) ([]byte, bool) { return []byte(blob()), true }

type sinks struct{}

func (sinks) Put(int, []byte) error { return nil }

// newReal makes the driver. client calls etcd the way that is to be tested,
// endpoints are for the administration.
func newReal(t *testing.T, client *clientv3.Client, endpoints []string, s3 store.Config, names [2]string) *real {
	t.Helper()
	admin, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = admin.Close() })
	if client == nil {
		client = admin
	}
	r := &real{t: t, client: client, admin: admin}
	r.meta = &reopenedEtcd{at: r.open()}
	t.Cleanup(func() { _ = r.meta.now().Close(context.Background()) })
	end, err := store.Connect(s3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(end.Close)
	d := core.SpecDials()
	o := driver.Options{Dials: d, Meta: r.meta, Stores: map[core.Store]driver.ObjectStore{}, Blobs: blobs{}, Sinks: sinks{}, Log: slog.New(slog.DiscardHandler)}
	for i, b := range buckets {
		s, err := end.Store(b, store.Bucket{Name: names[i]})
		if err != nil {
			t.Fatal(err)
		}
		can, err := s.Probe(t.Context())
		if err != nil || !can.Copyable || !can.MultiDelete {
			t.Fatalf("probe of %s: %+v %v", names[i], can, err)
		}
		o.Stores[b] = s
	}
	r.driver, err = driver.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.driver.Close)
	return r
}

func wall() core.Ms { return core.Ms(time.Now().UnixMilli()) }

func config(e embedded.Endpoint) store.Config {
	return store.Config{URL: e.URL, Region: e.Region, AccessKey: e.AccessKey, SecretKey: e.SecretKey, AllowVersioning: e.Versioned}
}

var names = [2]string{"alpha", "beta-1"}

// Spec R15, R57, SR21.
func TestEmbeddedConforms(t *testing.T) {
	tier.Long(t)
	stack := embeddedtest.Start(t, names[:]...)
	conform(t, newReal(t, stack.Client(), stack.Etcd, config(stack.S3), names), wall, core.SpecDials().PartMin)
}

func TestVersionedBucketsConform(t *testing.T) {
	tier.Processes(t)
	stack := embeddedtest.StartWith(t, embedded.Config{Buckets: names[:], Versioned: true})
	conform(t, newReal(t, stack.Client(), stack.Etcd, config(stack.S3), names), wall, core.SpecDials().PartMin)
}

func TestProcessesConform(t *testing.T) {
	tier.Processes(t)
	if testing.Short() {
		t.Skip("builds and runs two servers")
	}
	for _, sideCar := range []bool{false, true} {
		t.Run(fmt.Sprintf("sidecar=%v", sideCar), func(t *testing.T) {
			etcd, err := embedded.StartEtcdProcess(t.Context(), embedded.ProcessConfig{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = etcd.Stop() })
			s3, err := embedded.StartVersityProcess(t.Context(), embedded.ProcessConfig{Buckets: names[:], SideCar: sideCar})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s3.Stop() })
			conform(t, newReal(t, nil, etcd.Etcd, config(s3.S3), names), wall, core.SpecDials().PartMin)
		})
	}
}

// TestServerConforms runs the suite against a server of your own: any S3 at
// NOVA_S3_URL with the keys NOVA_S3_ACCESS and NOVA_S3_SECRET, in the two buckets
// of NOVA_S3_BUCKETS (comma-separated; they are created, and should be empty).
// NOVA_S3_KNOWN_FAULTS names the cases that must fail, one a line.
// seaweed.sh does that for SeaweedFS.
func TestServerConforms(t *testing.T) {
	url := os.Getenv("NOVA_S3_URL")
	if url == "" {
		t.Skip("NOVA_S3_URL is not set")
	}
	e := embedded.Endpoint{URL: url, AccessKey: os.Getenv("NOVA_S3_ACCESS"), SecretKey: os.Getenv("NOVA_S3_SECRET"), Region: "us-east-1"}
	own := names
	if b := strings.Split(os.Getenv("NOVA_S3_BUCKETS"), ","); len(b) == 2 {
		own = [2]string{b[0], b[1]}
	}
	etcd, err := embedded.StartEtcdProcess(t.Context(), embedded.ProcessConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = etcd.Stop() })
	for _, b := range own {
		if err := create(t.Context(), e, b); err != nil {
			t.Fatal(err)
		}
	}
	known := strings.FieldsFunc(os.Getenv("NOVA_S3_KNOWN_FAULTS"), func(r rune) bool { return r == '\n' })
	conform(t, newReal(t, nil, etcd.Etcd, config(e), own), wall, core.SpecDials().PartMin, known...)
}

func (m *reopenedEtcd) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return meta.ScanInTurn(ctx, m, scans)
}
