package scenarios_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
	"nova/prod/conformance"
	"nova/prod/meta"
	"nova/prod/meta/etcd"
	"nova/prod/meta/postgres"
)

// metastore is a host without buckets.
type metastore struct {
	t       *testing.T
	db      meta.Database
	ttl     core.Ms
	session meta.Session
	// keepsNamedOnly is set for a store that can read an old revision only if a page has named it.
	keepsNamedOnly bool
}

const longTTL = core.Ms(3_600_000)

func newMetastore(t *testing.T, db meta.Database, ttl core.Ms) *metastore {
	m := &metastore{t: t, db: db, ttl: ttl}
	m.begin()
	t.Cleanup(func() { _ = m.session.Close(context.Background()) })
	return m
}

func (m *metastore) begin() {
	session, err := m.db.Session(m.ttl, slog.New(slog.DiscardHandler))
	if err != nil {
		m.t.Fatal(err)
	}
	m.session = session
}

func (m *metastore) Do(op core.Op) (reply core.Reply) {
	var err error
	switch ctx := m.t.Context(); op.Kind {
	case core.KGet:
		var replies []core.Reply
		replies, err = m.session.Get(ctx, []string{"absent", op.Key})
		reply = replies[1]
	case core.KScan:
		reply, err = m.db.Rows(ctx, op.Off, op.Key, op.End, int(op.Num))
	default:
		reply, err = m.session.Txn(ctx, op.Txn)
	}
	if reply.Outcome == core.Unknown {
		m.t.Error(err)
	}
	return reply
}

func (m *metastore) KeepHistory() {}

func (m *metastore) EndSession() {
	if err := m.session.Close(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
	m.begin()
}

func (m *metastore) AbandonSession() {
	ended, cancel := context.WithCancel(m.t.Context())
	cancel()
	_ = m.session.Close(ended) // It says that the lease is left to run out.
	m.begin()
}

// Spec C37.
func TestPostgresConforms(t *testing.T) {
	tier.Tools(t)
	server := pgtest.Start(t)
	open := func(url, schema string) meta.Database {
		db, err := postgres.Open(t.Context(), postgres.Config{URL: url, Schema: schema, Create: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(db.Close)
		return db
	}
	etcd := etcd.Database{Client: embeddedtest.Start(t).Client(), Prefix: "/conform/"}
	direct := open(server.URL(), "direct")
	t.Run("random", func(t *testing.T) {
		compareAtRandom(t, newMetastore(t, etcd, longTTL), newMetastore(t, direct, longTTL))
	})
	for name, db := range map[string]meta.Database{"etcd": etcd, "direct": direct, "pgbouncer": open(server.Bouncer(), "pooled")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runMetastoreCases(t, db)
		})
	}
}

func runMetastoreCases(t *testing.T, db meta.Database) {
	for i, c := range conformance.Cases() {
		kind, _, _ := strings.Cut(c.Name, ":")
		if !slices.Contains([]string{"get", "scan", "txn", "session"}, kind) {
			continue
		}
		ttl := longTTL
		if strings.Contains(c.Name, "expires") {
			ttl = 3000
		}
		t.Run(c.Name, func(t *testing.T) {
			c.Run(t, conformance.Setting{Host: newMetastore(t, db, ttl), Prefix: fmt.Sprintf("c%02d/", i)})
		})
	}
}

// compareAtRandom insists on equal replies, revisions included, from two empty metastores.
func compareAtRandom(t *testing.T, etcd, other *metastore) {
	r := rand.New(rand.NewPCG(1, 2))
	same := func(what string, got, want core.Reply) {
		if got.Outcome != want.Outcome || got.Rev != want.Rev || got.Val != want.Val || got.More != want.More || !slices.Equal(got.Rows, want.Rows) {
			t.Fatalf("%q:\ngot: %+v\netcd: %+v", what, got, want)
		}
	}
	both := func(op core.Op) core.Reply {
		want := etcd.Do(op)
		same(op.String(), other.Do(op), want)
		return want
	}
	var outcomes [core.Outcomes]int
	newest, named := int64(1), []int64{0}
	anyRevision := func() int64 {
		if other.keepsNamedOnly {
			return append(named, newest, newest+1)[r.IntN(len(named)+2)]
		}
		return r.Int64N(newest + 2)
	}
	for step := range 800 {
		reply := both(randomTxn(r, func(key string) int64 { return both(core.Get(key)).Rev }))
		outcomes[reply.Outcome]++
		newest = max(newest, reply.Rev)
		if step%100 == 99 {
			etcd.EndSession()
			other.EndSession()
		}
		if step%8 == 0 {
			named = append(named, both(core.Scan(randomKey(r), "", 1)).Rev)
		}
		both(core.ScanAt(randomKey(r), randomKey(r), 1+r.IntN(8), anyRevision()))
		both(core.ScanAt(randomKey(r), "", 1+r.IntN(200), anyRevision()))
		scans := []core.Op{core.Scan(randomKey(r), "", 3), core.Scan(randomKey(r), "s", 1)}
		pages, err := other.session.ScanMany(t.Context(), scans)
		if err != nil {
			t.Fatal(err)
		}
		for i, scan := range scans {
			same(scan.String(), pages[i], etcd.Do(scan))
		}
	}
	if outcomes[core.OK] < 300 || outcomes[core.Conflict] < 50 || outcomes[core.Refused] == 0 {
		t.Errorf("the outcomes are one-sided: %v", outcomes)
	}
}

func randomKey(r *rand.Rand) string {
	const letters = "\x00'\\Ba\x80\xff"
	key := []byte("r")
	for range 2 + min(r.IntN(4), 1) {
		key = append(key, letters[r.IntN(len(letters))])
	}
	return string(key)
}

func randomTxn(r *rand.Rand, revisionOf func(key string) int64) core.Op {
	var ws []core.Write
	for range 1 + r.IntN(8) {
		key, val := randomKey(r), strings.Repeat(randomKey(r), r.IntN(3))
		switch n := r.IntN(20); {
		case n < 3:
			ws = append(ws, core.If(core.Version{Key: key, Rev: revisionOf(key)}))
		case n < 5:
			ws = append(ws, core.IfMissing(key))
		case n < 7:
			ws = append(ws, core.Del(key))
		case n < 8:
			ws = append(ws, core.DelRange(key, key[:2]+randomKey(r)[2:]))
		case n < 10:
			ws = append(ws, core.PutLeased(key, val))
		default:
			ws = append(ws, core.Put(key, val))
		}
	}
	return core.Txn(ws...)
}
