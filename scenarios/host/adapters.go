package host

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"nova/core"
	"nova/internal/testkit/memstores"
	"nova/prod/meta"
	"nova/prod/store"
	"nova/sim/world"
)

// performed are the faults that package memstores performs, as a run records them.
var performed = [...]fault{
	memstores.StoreDown: storeAway, memstores.BucketDown: bucketAway, memstores.StoreHung: storeHung,
	memstores.SlotsRefused: refusedOnce, memstores.LogSlow: logSlow,
	memstores.MetastoreDown: metastoreAway, memstores.MetastoreSilent: metastoreSilent,
	memstores.Refused: refusedOnce, memstores.Busy: busyOnce, memstores.LandedLate: landedLate,
	memstores.BodyBroke: bodyBroke, memstores.BodyDamaged: bodyDamaged, memstores.CompleteFailed: completeFailed,
	memstores.PageCut: pageCut, memstores.KeyRefused: keyRefused, memstores.KeepAliveBroke: keepAliveBroke,
}

// faultsOf implements memstores.Faults for one process.
type faultsOf struct {
	net *network
	p   *process
}

func (f faultsOf) Thaw() { f.p.Thaw() }

func (f faultsOf) Meets(kind memstores.Fault, key string) bool {
	return f.net.at(f.p, noHop, key).meets(performed[kind]) ||
		kind == memstores.MetastoreSilent && f.net.cuts.between(f.p, toMetastore) == silently
}

func (f faultsOf) Injects(kind memstores.Fault, key string) bool {
	if kind == memstores.BodyDamaged && f.p != nil && f.p.misreads != nil && f.p.misreads(key) {
		return true
	}
	if kind == memstores.KeepAliveBroke {
		return f.net.at(f.p, toLease, key).strikes(keepAliveBroke)
	}
	return f.net.at(f.p, toObject, key).strikes(performed[kind])
}

func (f faultsOf) Between(least, most time.Duration) time.Duration { return f.net.between(least, most) }

func (f faultsOf) StoreTrip(q *memstores.Request) memstores.Trip {
	at := f.net.at(f.p, toObject, q.Bucket+"/"+q.Key)
	way := at.way()
	_, inCluster, _ := strings.Cut(cmp.Or(q.Key, q.HTTP.URL.Query().Get("prefix")), "/")
	at.aim(q.HTTP.Method+" "+firstPart(strings.TrimPrefix(inCluster, store.Reserved)), &way)
	f.p.meddle(q, &way)
	return way
}

func (f faultsOf) MetaTrip(key string, op *core.Op) memstores.Trip {
	if op == nil {
		return f.net.at(f.p, toLease, key).metaWay()
	}
	at := f.net.at(f.p, hopOf(op), key)
	way := at.metaWay()
	at.aim(kindOf(op), &way)
	f.p.meddle(nil, &way)
	return way
}

func hopOf(op *core.Op) hop {
	if op.Kind == core.KTxn {
		return toWriteRows
	}
	return toReadRows
}

func (f faultsOf) Abandoned(key string, within time.Duration) {
	f.net.note(landedLate, f.p, key, within)
}

func (f faultsOf) PercentFull() int64 {
	if f.net.meets(metastoreNearlyFull, f.p, "") {
		return f.net.percentFull.Load()
	}
	return 0
}

// bucketServer returns an S3 server for the buckets. A request that it admits lands within service, or not at all.
func (s *stores) bucketServer(net *network, service time.Duration) http.Handler {
	return &memstores.S3Server{Model: s.Model, Service: service, Pending: &net.landing, Faults: func(q *memstores.Request) memstores.Faults {
		caller, _ := q.Caller.(*process) // The object cache is none.
		if caller != nil && caller.denied != nil && caller.denied(q.HTTP) {
			return refusing{}
		}
		s.noteFence(caller, q)
		if spares := s.spares.Load(); spares != nil && (*spares)(caller, q) {
			return faultsOf{newNetwork(uint64(q.Admitted)), caller}
		}
		return faultsOf{net, caller}
	}}
}

// database is the metastore as one process reaches it.
type database struct {
	*memstores.Database
	s       *stores
	net     *network
	p       *process
	address *metaAddress
}

func (s *stores) database(net *network, p *process, a *metaAddress) *database {
	return &database{&memstores.Database{Model: s.Model, Endpoint: endpoint{s, net, p, a}, Faults: faultsOf{net, p}, Pending: &net.landing}, s, net, p, a}
}

// session is a session of a database.
type session struct {
	*memstores.Session
	s       *stores
	net     *network
	p       *process
	address *metaAddress
}

// Session begins a session; see meta.Database.
func (d *database) Session(ttl core.Ms, _ *slog.Logger) (meta.Session, error) {
	return &session{d.NewSession(ttl), d.s, d.net, d.p, d.address}, nil
}

// endpoint implements memstores.Endpoint for an address.
type endpoint struct {
	s       *stores
	net     *network
	p       *process
	address *metaAddress
}

func (e endpoint) World() *world.World { return e.s.at(e.address) }
func (e endpoint) Connection() uint64  { return e.address.connection }
func (e endpoint) RenewsLeases() bool  { return !e.address.down || e.address.volume == nil }
func (e endpoint) SessionName() string { return e.net.name() }

func (e endpoint) Apply(connection uint64, op core.Op, at world.When) core.Reply {
	e.s.Caller = e.p.owner()
	defer func() { e.s.Caller = nil }()
	return e.s.applyAt(e.address, connection, op, at)
}

// door is where a server takes connections in.
type door struct{ *memstores.Listener }

func newDoor(server *process) *door { return &door{memstores.NewListener(server.owner())} }

// dial connects to the server behind the door.
func (d *door) dial(ctx context.Context, caller *process) (*memstores.Conn, error) {
	return d.Dial(ctx, caller.owner())
}

// serve serves at a door until ctx ends.
func serve(ctx context.Context, at *door, h http.Handler) { memstores.Serve(ctx, at.Listener, h) }

// owner returns a process as the owner of a connection, or nil for a client.
func (p *process) owner() memstores.Process {
	if p == nil {
		return nil
	}
	return p
}
