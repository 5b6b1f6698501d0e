package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/reload"
	"nova/internal/remedy"
	"nova/prod/driver"
	"nova/prod/gate"
	"nova/prod/internal/inuse"
	"nova/prod/journal"
	"nova/prod/meta"
	"nova/prod/pressure"
	"nova/prod/store"
	"nova/prod/usage"
)

// Config says which cluster a process belongs to.
type Config struct {
	// Meta holds the cluster's rows; see etcd.Database.
	Meta meta.Database
	// S3 is the endpoint that serves all buckets.
	S3 store.Config
	// Buckets are the S3 buckets of each class. The first of a class is the home
	// of its settled objects; up to three hold a chain's slots. Both classes need
	// at least one.
	Buckets [core.Classes][]string
	// Directory marks the express buckets as S3 directory buckets.
	Directory bool
	// Caches are addresses of the instances of an object cache that deletes go
	// through (prod/cache), the same list for all who use it. CacheCredentials sign
	// for them; nil are those of S3.
	Caches           []string
	CacheCredentials aws.CredentialsProvider
	Dials            core.Dials
	Log              *slog.Logger
	Looks            bool  // whoever opens the cluster only looks: nothing is written, not even to find out what a store can do
	Upgrading        bool  // the caller is the upgrade: an old format is not refused
	EtcdQuota        int64 // bytes; counts only if etcd reports no quota; 0 is etcd's default of 2 GiB
	// EmbedsMetastore says that the metastore is Pebble, in this process.
	EmbedsMetastore bool
	// MostWaitingRows begins a round of rewrites in such a metastore; 0: only the quota does.
	MostWaitingRows int64
	// MetastoreDisk measures the disk of such a metastore, unless the reserve of S3.Backend covers that; may be nil.
	MetastoreDisk func() meta.Disk
	// Heap returns core.Space.Heap, which counts only with EmbedsMetastore; may be nil.
	Heap func() int64
	// Clock is the clock of the process's stars, auditors and sessions; nil is WallClock.
	Clock func() core.Ms
	// Unprobed skips the probe of what the stores can do. It is for stores that are known to pass.
	Unprobed bool
	// KeepsWindow says that nobody has chosen Dials.ReadGrace. It is then only for a new cluster, and an
	// existing one keeps its undo window.
	KeepsWindow bool
	// Where has the flags by which a command finds the buckets, for the commands that undo a change.
	Where url.Values
	// Spell writes the commands that messages advise; may be nil.
	Spell remedy.Speller
	// OpenWithin bounds Open, except for the check of a copy to which the cluster moves; 0: only its context does.
	OpenWithin time.Duration

	timeout timeout // of the running Open or Init
}

// Bucket returns the S3 bucket of a store.
func (c *Config) Bucket(s core.Store) store.Bucket {
	for _, b := range c.buckets() {
		if b.Name == string(s) {
			return b
		}
	}
	return store.Bucket{Name: string(s)}
}

// Cluster is the metastore and the stores of a cluster as one process has opened them. All
// processes of a cluster must agree on which stores serve a class, and on the generation.
type Cluster struct {
	Dials      core.Dials
	Stores     core.Stores
	Generation uint32
	Log        *slog.Logger
	// Journal records every machine that is started from now on; nil records none. Whoever
	// opened the journal closes it, once nothing of the cluster runs any more.
	Journal *journal.Journal
	// Memory is what stars and sessions that are started from now on draw from.
	Memory *Memory
	Where  url.Values     // see Config
	Spell  remedy.Speller // see Config

	identity format.Membership // as it was read at the start
	clock    func() core.Ms    // nil is WallClock
	meta     meta.Database
	s3       *store.Endpoint
	caches   []*store.Endpoint
	objects  map[core.Store]driver.ObjectStore
	gate     *gate.Gate // nil for whoever only looks, or restores
	unprobed bool       // the stores are not asked what they can do
	move     move

	embedsMetastore bool // the metastore runs in this process

	latest       atomic.Pointer[format.Membership] // as it was read last; nil: as at the start
	replications replications

	incidents driver.Incidents // of all that runs in this process
	auditing  auditing
	running   running
	kept      inuse.Streams
	pressure  pressure.Gauge
	peers     usage.Peers
	basins    *usage.Basins // nil until BasinUsage
	basinOnce sync.Once
	files     usage.Files
	usageOnce sync.Once
	usage     *usage.Monitor // nil until ReportUsage
	looks     bool           // nothing is written

	life       context.Context // ends with Close
	end        context.CancelFunc
	background sync.WaitGroup // what runs until then, unless it ends by itself

	credentials *reload.Credentials // nil: they never change
}

// WallClock is the clock of every process of production: the wall clock in ms.
func WallClock() core.Ms { return core.Ms(time.Now().UnixMilli()) }

// now reads the clock of the process.
func (c *Cluster) now() core.Ms {
	if c.clock == nil {
		return WallClock()
	}
	return c.clock()
}

// Open opens a cluster that Init has made. It compares which cluster the metastore and every
// bucket belong to, probes every store for the abilities that Nova needs, and reads the
// generation, or begins with the first. It refuses dials that break a contract, a bucket of
// another cluster, a store that lacks an ability or is an incomplete copy, and an etcd that is older than the buckets. It
// refuses an old format, unless the caller only looks. A store that does not answer keeps no process from starting: it counts as down until it answers.
func Open(ctx context.Context, c Config) (*Cluster, error) {
	cl, err := newCluster(&c)
	if err != nil {
		return nil, err
	}
	if err := c.timeout.run(ctx, c.OpenWithin, func(ctx context.Context) error { return cl.open(ctx, &c) }); err != nil {
		cl.Close()
		return nil, fmt.Errorf("open the cluster: %w", err)
	}
	cl.background.Go(cl.watchOutages)
	cl.watchCredentials(&c)
	cl.watchDatabase()
	if cloud := c.S3.Cloud; cloud != nil {
		cl.Log.Info(cloud.About().Caveat())
	}
	if !c.Looks {
		cl.watchSpace(c.EtcdQuota, c.Heap)
		every := min(time.Duration(cl.Dials.SessionTTL)*time.Millisecond, outageWithin)
		cl.background.Go(func() { cl.watchRetirements(every) })
	}
	return cl, nil
}

// newCluster fills in the defaults of c, and returns a cluster that has sent nothing yet.
func newCluster(c *Config) (*Cluster, error) {
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if err := c.Dials.Check(); err != nil {
		return nil, fmt.Errorf("open the cluster: %w", err)
	}
	if c.Meta == nil {
		return nil, errors.New("open the cluster: no metastore given")
	}
	c.Dials = c.Dials.InProduction()
	cl := &Cluster{Dials: c.Dials, Log: c.Log, Memory: NewMemory(ProcessMemory), meta: c.Meta, objects: map[core.Store]driver.ObjectStore{}, looks: c.Looks, clock: c.Clock}
	cl.Spell, cl.embedsMetastore = c.Spell, c.EmbedsMetastore
	cl.unprobed, cl.Where = c.Unprobed, c.Where
	cl.pressure.Embedded, cl.pressure.MostWaitingRows = c.EmbedsMetastore, c.MostWaitingRows
	cl.pressure.MeasureDisk = c.MetastoreDisk
	if local := c.S3.Backend; local != nil {
		cl.pressure.Disk = func() error { return cl.admitToDisk(local.Disk()) }
	}
	if c.S3.Now == nil {
		c.S3.Now = cl.now
	}
	cl.life, cl.end = context.WithCancel(context.Background())
	return cl, nil
}

// OpenMetastore opens a cluster without its stores, for those who only look at what the
// metastore knows. It reads two rows, and writes nothing. The dials that processes agree on are those of the
// cluster.
func OpenMetastore(ctx context.Context, db meta.Database, dials core.Dials, log *slog.Logger) (*Cluster, error) {
	cl := &Cluster{Dials: dials, Log: log, meta: db}
	cl.life, cl.end = context.WithCancel(context.Background())
	ctx, cancel := context.WithTimeoutCause(ctx, meta.ScanTimeout, meta.ErrScanTimeout)
	defer cancel()
	session, err := cl.metastore()
	if err == nil {
		err = checkNotFormat0(ctx, session)
	}
	if err == nil {
		cl.identity, _, err = readMembership(ctx, session)
		cl.identity.Adopt(&cl.Dials)
	}
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	if err == nil && cl.identity.ID == "" {
		err = errNoCluster
	}
	if err != nil {
		cl.Close()
		return nil, fmt.Errorf("open the cluster: %w", err)
	}
	return cl, nil
}

// Identity says who the cluster is, and which stores are its own.
func (c *Cluster) Identity() format.Membership { return c.identity }

// Count counts the rows of [from, end).
func (c *Cluster) Count(ctx context.Context, from, end string) (int64, error) {
	return c.meta.Count(ctx, from, end)
}

func (c *Cluster) open(ctx context.Context, from *Config) error {
	meta, err := c.metastore()
	if err != nil {
		return err
	}
	if !from.Upgrading {
		if err := checkNotFormat0(ctx, meta); err != nil {
			return err
		}
	}
	if c.identity, _, err = readMembership(ctx, meta); err != nil {
		return err
	}
	if !from.Upgrading && !from.Looks {
		if err := checkCurrent(c.identity); err != nil {
			return err
		}
	}
	from.Dials = from.dialsIn(c.identity)
	c.Dials = from.Dials.InProduction()
	if err := c.checkAgreement(); err != nil {
		return err
	}
	c.move.expect(c.identity, from)
	return c.connect(ctx, from)
}

// connect opens the stores of c.identity, and checks etcd against them.
func (c *Cluster) connect(ctx context.Context, from *Config) error {
	meta, err := c.metastore()
	if err != nil {
		return err
	}
	if err := c.openStores(ctx, from); err != nil {
		return err
	}
	if c.Generation, err = c.readGeneration(ctx, meta); err != nil {
		return err
	}
	if err := c.openGate(ctx); err != nil {
		return err
	}
	c.finishMove(ctx)
	return nil
}

// readGeneration reads the cluster's generation, or begins with 1.
func (c *Cluster) readGeneration(ctx context.Context, m meta.Session) (uint32, error) {
	for {
		rows, err := m.Get(ctx, []string{keys.GenerationKey})
		switch {
		case err != nil:
			return 0, fmt.Errorf("read the cluster's generation from the metastore: %w", failedRead{err})
		case rows[0].Outcome == core.OK:
			n, err := format.DecodeNumber(rows[0].Val)
			if err != nil || n == 0 || n > 1<<32-1 {
				return 0, fmt.Errorf("read the cluster's generation: row %s holds %q: is this the metastore of a cluster?", keys.GenerationKey, rows[0].Val)
			}
			return uint32(n), nil
		case c.looks:
			return 1, nil
		}
		r, err := m.Txn(ctx, []core.Write{core.IfMissing(keys.GenerationKey), core.Put(keys.GenerationKey, format.EncodeGeneration(1, c.identity.Format()))})
		if err != nil && r.Outcome != core.Unknown {
			return 0, fmt.Errorf("begin the cluster's generation: %w", err)
		}
		if err := ctx.Err(); err != nil {
			return 0, fmt.Errorf("begin the cluster's generation: %w", err)
		}
	}
}

// Close drops the connections to the stores. Nothing of the cluster may be running
// any more; the metastore is its owner's to close.
func (c *Cluster) Close() {
	c.end()
	c.background.Wait()
	if c.gate != nil {
		c.gate.Close()
	}
	for _, end := range append(c.caches, c.s3) {
		if end != nil {
			end.Close()
		}
	}
}

// metastore is a metastore with a session of its own. It sends nothing yet.
func (c *Cluster) metastore() (meta.Session, error) {
	return c.checkedMeta().Session(c.Dials.SessionTTL, c.Log)
}

// processName names one start of one process: no other has this name, ever.
func processName(id string) string {
	return id + "-" + strings.ToLower(rand.Text()[:10])
}

// host is what every process of production has: a session of its own, a driver,
// and the environment of its machines.
type host struct {
	env    core.Env
	meta   meta.Session
	driver *driver.Driver
	tally  *Tally
}

// newHost makes a host for the process id. change may adjust the driver's
// options.
func (c *Cluster) newHost(id string, tally *Tally, log *slog.Logger, change func(*driver.Options)) (*host, error) {
	return c.newHostWithTTL(c.Dials.SessionTTL, id, tally, log, change)
}

func (c *Cluster) newHostWithTTL(ttl core.Ms, id string, tally *Tally, log *slog.Logger, change func(*driver.Options)) (*host, error) {
	meta, err := c.checkedMeta().Session(ttl, c.Log)
	if err != nil {
		return nil, err
	}
	if tally == nil {
		tally = &Tally{}
	}
	o := driver.Options{Dials: c.Dials, Meta: pressure.Metastore{Metastore: meta, Gauge: &c.pressure}, Space: c.pressure.Space, Stores: c.objects, Retired: c.isRetired, Now: c.now, OnNote: countAndLog(tally, log), OnAnswer: tally.measures.answered, Log: log, Incidents: &c.incidents}
	o.JoinedScans, o.JoinedDelay = meta, c.pressure.Delay
	o.Unhedged = !c.s3.About().Networked
	if c.gate != nil {
		o.Interceptor = c.gate
	}
	if change != nil {
		change(&o)
	}
	d, err := driver.New(o)
	if err != nil {
		return nil, err
	}
	env := core.Env{Dials: c.Dials.InProduction(), Stores: c.Stores, Process: processName(id), Generation: c.Generation}
	return &host{env: env, meta: meta, driver: d, tally: tally}, nil
}

// releaseLeases ends the host: what it holds by lease goes at once, so that others need
// not wait. Nothing of it may be running any more.
func (h *host) releaseLeases(ctx context.Context) error {
	h.driver.Close()
	return h.meta.Close(ctx)
}

// endAsCrash ends the host as a crash would: what it holds by lease stays until the
// lease runs out.
func (h *host) endAsCrash() {
	h.driver.Close()
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	_ = h.meta.Close(gone) // its only failure is that the lease was not revoked
}

// Markers counts the markers that stand, by queue, ripe or not.
func (c *Cluster) Markers(ctx context.Context) (map[string]int64, error) {
	all := map[string]int64{}
	for q := range keys.Queue(keys.Queues) {
		from, _ := keys.MarkersRange(q, 0)
		_, end := keys.MarkersRange(q, keys.MaxShards-1)
		n, err := c.meta.Count(ctx, from, end)
		if err != nil {
			return nil, fmt.Errorf("count the markers of queue %s: %w", q, err)
		}
		all[q.String()] = n
	}
	return all, nil
}
