package etcdsocket

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"nova/core"
	"nova/prod/meta"
	"nova/prod/meta/etcd"
	"nova/prod/meta/pebble"
)

const (
	quota = 1 << 30
	ttl   = 9 * time.Second
)

// rig is a server and a client of production, which are connected in memory.
type rig struct {
	etcd.Database
	t      *testing.T
	disk   vfs.FS
	store  *pebble.Database
	server *Server

	mu       sync.Mutex
	listener *bufconn.Listener
	dials    int
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// simulate runs a test in simulated time.
func simulate(t *testing.T, prefix string, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, disk: vfs.NewMem(), Database: etcd.Database{Prefix: prefix}}
		r.start()
		defer r.stop()
		config := etcd.ClientConfig([]string{"unix:///nowhere"})
		config.Logger, config.DialOptions = zap.NewNop(), append(config.DialOptions, grpc.WithContextDialer(r.dial))
		client, err := clientv3.New(config)
		r.check(err)
		defer func() { _ = client.Close() }() // It returns the end of its context.
		r.Client = client
		test(t, r)
	})
}

func (r *rig) dial(ctx context.Context, _ string) (net.Conn, error) {
	r.mu.Lock()
	listener := r.listener
	r.dials++
	r.mu.Unlock()
	return listener.DialContext(ctx)
}

func (r *rig) start() {
	store, err := pebble.Open(pebble.Config{
		Dir: "pebble", FS: r.disk, Create: true, MemoryBytes: 1 << 20, History: time.Minute, Quota: quota,
		Exit: func(err error) { panic(err) }, Log: slog.New(slog.DiscardHandler),
	})
	r.check(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.store, r.listener = store, bufconn.Listen(1<<16)
	r.server = Serve(r.listener, store, r.Prefix)
}

func (r *rig) stop() {
	r.server.Close()
	r.check(r.store.Close())
}

func (r *rig) session() meta.Session {
	s, err := r.Session(core.Ms(ttl.Milliseconds()), slog.New(slog.DiscardHandler))
	r.check(err)
	r.t.Cleanup(func() { _ = s.Close(r.t.Context()) }) // That context has ended, so Close sends nothing.
	return s
}

func (r *rig) commit(s meta.Session, ws ...core.Write) (revision int64) {
	r.t.Helper()
	reply, err := s.Txn(r.t.Context(), ws)
	r.check(err)
	return reply.Rev
}

// mustHold requires the store's keys.
func (r *rig) mustHold(want string) {
	r.t.Helper()
	synctest.Wait()
	page, err := r.store.Scan(r.t.Context(), "", "", 99)
	r.check(err)
	var got []string
	for _, row := range page.Rows {
		got = append(got, row.Key)
	}
	if strings.Join(got, " ") != want {
		r.t.Fatalf("the store holds %q, want %q", got, want)
	}
}

func TestRangesAndCounts(t *testing.T) {
	for _, prefix := range []string{"/nova/", ""} {
		simulate(t, prefix, func(t *testing.T, r *rig) {
			s := r.session()
			r.commit(s, core.Put("a", ""), core.Put("b", ""), core.Put("\xff", ""))
			for _, c := range []struct {
				from, end string
				want      int
			}{{"a", "", 3}, {"b", "", 2}, {"a", "b", 1}, {"b", "b", 0}, {"b", "a", 0}, {"c", "d", 0}} {
				count, err := r.Count(t.Context(), c.from, c.end)
				r.check(err)
				pages, err := s.ScanMany(t.Context(), []core.Op{core.Scan(c.from, c.end, 9), core.Scan("a", "z", 1)})
				r.check(err)
				page, err := r.Client.Get(t.Context(), prefix+c.from, clientv3.WithRange(prefix+c.from), clientv3.WithLimit(1))
				r.check(err)
				if count != int64(c.want) || len(pages[0].Rows) != c.want || !pages[1].More || len(page.Kvs) != 0 {
					t.Errorf("with the prefix %q, %+v: a count of %d, the pages %v, and the empty range has %v", prefix, c, count, pages, page.Kvs)
				}
			}
		})
	}
}

func TestHistoryAndOldRevisions(t *testing.T) {
	simulate(t, "/nova/", func(t *testing.T, r *rig) {
		s := r.session()
		mustBe := func(known, oldest, newest int64) {
			t.Helper()
			if from, to, err := r.History(t.Context(), known); from != oldest || to != newest {
				t.Errorf("the history is from %d to %d, want %d to %d: %v", from, to, oldest, newest, err)
			}
		}
		mustBe(0, 1, 1)
		r.commit(s, core.Put("k", "first"))
		named := r.commit(s, core.Put("k", "named"))
		_, err := r.Rows(t.Context(), 0, "a", "", 1)
		r.check(err)
		r.commit(s, core.Put("k", "unnamed"))
		newest := r.commit(s, core.Put("k", "newest"))
		mustBe(0, named, newest)
		mustBe(named, named, newest)
		for revision, want := range map[int64]error{named - 1: rpctypes.ErrCompacted, named + 1: rpctypes.ErrCompacted, newest + 1: rpctypes.ErrFutureRev} {
			if page, err := r.Rows(t.Context(), revision, "a", "", 1); page.Outcome != core.Refused || !errors.Is(err, want) {
				t.Errorf("revision %d: %v, %v", revision, page.Outcome, err)
			}
		}
		time.Sleep(time.Minute + 1)
		newest = r.commit(s, core.Del("k"))
		mustBe(named, newest, newest) // The probes have kept no revision.
	})
}

func TestSpaceAndHealth(t *testing.T) {
	simulate(t, "/nova/", func(t *testing.T, r *rig) {
		r.commit(r.session(), core.Put("key", "value"))
		want := core.Space{InUse: 108, Quota: quota}
		if _, space, alarm, err := r.Space(t.Context()); space != want || alarm {
			t.Errorf("the space is %+v, the alarm %v: %v", space, alarm, err)
		}
		members, err := r.Health(t.Context())
		r.check(err)
		if m := members[0]; len(members) != 1 || m.Name != "nova" || !m.Answers || !m.Leads || m.Bytes == 0 || m.InUse != want.InUse || m.Quota != quota {
			t.Errorf("the members are %+v", members)
		}
	})
}

func TestALeaseLastsWhileItIsRenewed(t *testing.T) {
	simulate(t, "/nova/", func(t *testing.T, r *rig) {
		abandoned, closed := r.session(), r.session()
		r.commit(abandoned, core.PutLeased("abandoned", ""))
		r.commit(closed, core.PutLeased("closed", ""))
		time.Sleep(10 * ttl)
		r.mustHold("abandoned closed")
		r.check(closed.Close(t.Context()))
		r.mustHold("abandoned")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_ = abandoned.Close(ended) // It says that the lease is left to run out.
		time.Sleep(ttl / 2)        // The client renews after a third.
		r.mustHold("abandoned")
		time.Sleep(ttl / 2)
		r.mustHold("")
	})
}

// With a long lease, only the client's pings cross the connection.
func TestAQuietClientKeepsItsConnection(t *testing.T) {
	simulate(t, "/nova/", func(t *testing.T, r *rig) {
		lease, err := r.Client.Grant(t.Context(), 3600)
		r.check(err)
		_, err = r.Client.KeepAlive(t.Context(), lease.ID)
		r.check(err)
		time.Sleep(2 * time.Minute)
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.dials != 1 {
			t.Errorf("the client has connected %d times", r.dials)
		}
	})
}

func TestAClientOutlivesTheServer(t *testing.T) {
	simulate(t, "/nova/", func(t *testing.T, r *rig) {
		s := r.session()
		before := r.commit(s, core.PutLeased("old", ""), core.Put("plain", ""))
		lease, err := r.Client.Grant(t.Context(), 3600)
		r.check(err)
		r.stop()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if found, err := s.Get(ctx, []string{"plain"}); found[0].Outcome != core.Unknown {
			t.Errorf("without a server, a read ends with %v: %v", found[0].Outcome, err)
		}
		r.start()
		time.Sleep(ttl)
		if after := r.commit(s, core.PutLeased("new", "")); after != before+2 {
			t.Errorf("revision %d follows %d and the end of a lease", after, before)
		}
		_, err = r.Client.Txn(t.Context()).Then(clientv3.OpPut("/nova/late", "", clientv3.WithLease(lease.ID))).Commit()
		if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			t.Errorf("a put with a lease of the previous server: %v", err)
		}
		time.Sleep(2 * ttl)
		r.mustHold("new plain")
	})
}

// An empty answer would tell a command that the cluster has no rows.
func TestAnotherPrefixIsAnError(t *testing.T) {
	simulate(t, "/nova/", func(t *testing.T, r *rig) {
		r.commit(r.session(), core.Put("k", ""))
		other := r.Database
		other.Prefix = "/other/"
		s, err := other.Session(1000, nil)
		r.check(err)
		_, getErr := s.Get(t.Context(), []string{"k"})
		_, scanErr := s.Scan(t.Context(), "a", "", 1)
		_, countErr := other.Count(t.Context(), "a", "z")
		_, putErr := s.Txn(t.Context(), []core.Write{core.Put("l", "")})
		_, deleteErr := s.Txn(t.Context(), []core.Write{core.DelRange("a", "z")})
		_, compareErr := s.Txn(t.Context(), []core.Write{core.IfMissing("k"), core.Del("k")})
		for i, err := range []error{getErr, scanErr, countErr, putErr, deleteErr, compareErr} {
			if !errors.Is(err, errOtherPrefix) {
				t.Errorf("call %d ends with %v", i, err)
			}
		}
		r.mustHold("k")
	})
}

func TestOtherRequestsAreRefused(t *testing.T) {
	simulate(t, "", func(t *testing.T, r *rig) {
		r.commit(r.session(), core.Put("k", ""))
		get, put, some := clientv3.OpGet, clientv3.OpPut("l", ""), clientv3.WithLimit(1)
		txn := func(compares []clientv3.Cmp, ops ...clientv3.Op) clientv3.Op {
			return clientv3.OpTxn(compares, ops, nil)
		}
		for name, op := range map[string]clientv3.Op{
			"a bare put":           put,
			"a bare delete":        clientv3.OpDelete("k"),
			"no limit":             get("a", clientv3.WithRange("z")),
			"keys only":            get("k", clientv3.WithKeysOnly()),
			"a descending order":   get("a", clientv3.WithRange("z"), some, clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend)),
			"a filter":             get("k", clientv3.WithMinModRev(9)),
			"an old count":         get("k", clientv3.WithCountOnly(), clientv3.WithRev(1)),
			"an old read in a txn": txn(nil, get("k", clientv3.WithRev(1))),
			"a read, then a put":   txn(nil, get("k"), put),
			"a put, then a read":   txn(nil, put, get("k")),
			"a nested txn":         txn(nil, txn(nil, put)),
			"an else":              clientv3.OpTxn(nil, []clientv3.Op{put}, []clientv3.Op{put}),
			"a compared value":     txn([]clientv3.Cmp{clientv3.Compare(clientv3.Value("k"), "=", "")}, put),
			"an inequality":        txn([]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision("k"), ">", 0)}, put),
			"the previous value":   txn(nil, clientv3.OpDelete("k", clientv3.WithPrevKV())),
			"two leases":           txn(nil, clientv3.OpPut("l", "", clientv3.WithLease(1)), clientv3.OpPut("m", "", clientv3.WithLease(3))),
		} {
			if _, err := r.Client.Do(t.Context(), op); status.Code(err) != codes.Unimplemented {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := r.Client.Do(t.Context(), txn(nil, put, put)); !errors.Is(err, rpctypes.ErrTooManyOps) {
			t.Errorf("two puts of one key: %v", err)
		}
		if _, err := r.Client.Grant(t.Context(), mostTTL+1); !errors.Is(err, rpctypes.ErrLeaseTTLTooLarge) {
			t.Errorf("too long a lease: %v", err)
		}
		if _, err := pb.NewLeaseClient(r.Client.ActiveConnection()).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 1}); status.Code(err) != codes.Unimplemented {
			t.Errorf("a lease with a chosen id: %v", err)
		}
		r.mustHold("k")
	})
}

func TestWithoutWatchesAClientPolls(t *testing.T) {
	simulate(t, "/nova/", func(t *testing.T, r *rig) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if r.Follow(ctx, 1, "a", "z", func([]core.Row) {}); ctx.Err() != nil {
			t.Error("Follow waits for changes that it will never get")
		}
		hints := 0
		r.session().Watch(ctx, "a", "z", func(string) { hints++ })
		if hints < 2 || hints > 10 {
			t.Errorf("Watch asks for %d scans in a second", hints)
		}
	})
}
