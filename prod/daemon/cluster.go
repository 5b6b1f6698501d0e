package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/inuse"
	"nova/internal/reload"
	"nova/internal/remedy"
	"nova/prod/gate"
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
	// Postgres is Meta again if that is PostgreSQL, and otherwise nil.
	Postgres SelfChecking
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
	ReadOnly         bool  // whoever opens the cluster only looks: nothing is written, not even to find out what a store can do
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

// Cluster is both the metastore and the buckets of a cluster, as one process has opened them. It also holds what the
// roles in that process share. All processes of a cluster must agree on which stores serve a class, and on the generation.
type Cluster struct {
	*Base
	*Metadata
	*Buckets

	// Gate is nil for whoever only reads, or restores. Stars and auditors need one.
	Gate *gate.Gate
	// Journal records every machine that is started from now on; nil records none. Whoever
	// opened the journal closes it, once nothing of the cluster runs any more.
	Journal *journal.Journal
	// Memory is what stars and sessions that are started from now on draw from.
	Memory *Memory
	Where  url.Values // see Config

	embedsMetastore bool // the metastore runs in this process

	replications replications
	Auditing     auditing
	running      running
	kept         inuse.Streams
	pressure     pressure.Gauge
	peers        usage.Peers
	basins       *usage.Basins // nil until BasinUsage
	basinOnce    sync.Once
	files        usage.Files
	usageOnce    sync.Once
	usage        *usage.Monitor // nil until ReportUsage

	credentials *reload.Credentials // nil: they never change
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
	cl.watchDatabase(c.Postgres)
	if cloud := c.S3.Cloud; cloud != nil {
		cl.Log.Info(cloud.About().Caveat())
	}
	if !c.ReadOnly {
		cl.watchSpace(c.EtcdQuota, c.Heap)
		every := min(time.Duration(cl.Dials.SessionTTL)*time.Millisecond, outageWithin)
		cl.background.Go(func() { cl.watchRetirements(every) })
	}
	return cl, nil
}

// newCluster fills in the defaults of c, and returns a cluster that has sent nothing yet.
func newCluster(c *Config) (*Cluster, error) {
	b, err := newBuckets(c)
	if err != nil {
		return nil, err
	}
	if c.Meta == nil {
		return nil, errors.New("open the cluster: no metastore given")
	}
	cl := b.WithRows(c.Meta)
	cl.Where, cl.embedsMetastore = c.Where, c.EmbedsMetastore
	cl.pressure.Embedded, cl.pressure.MostWaitingRows = c.EmbedsMetastore, c.MostWaitingRows
	cl.pressure.MeasureDisk = c.MetastoreDisk
	if local := c.S3.Backend; local != nil {
		cl.pressure.Disk = func() error { return cl.admitToDisk(local.Disk()) }
	}
	return cl, nil
}

// WithRows joins the buckets with a metastore that is not compared with them, such as one that a restore fills.
// The cluster has no gate. Its Close closes the buckets.
func (c *Buckets) WithRows(db meta.Database) *Cluster {
	return &Cluster{Base: c.Base, Metadata: newMetadata(c.Base, db), Buckets: c, Memory: NewMemory(ProcessMemory)}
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
	if !from.Upgrading && !from.ReadOnly {
		if err := checkCurrent(c.identity); err != nil {
			return err
		}
	}
	from.Dials = from.dialsIn(c.identity)
	c.Dials = from.Dials.InProduction()
	if err := c.checkAgreement(); err != nil {
		return err
	}
	c.move.expect(c.identity, from, c.readProgress)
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
			return 0, fmt.Errorf("read the cluster's generation from the metastore: %w", failedRead{Err: err})
		case rows[0].Outcome == core.OK:
			n, err := format.DecodeNumber(rows[0].Val)
			if err != nil || n == 0 || n > 1<<32-1 {
				return 0, fmt.Errorf("read the cluster's generation: row %s holds %q: is this the metastore of a cluster?", keys.GenerationKey, rows[0].Val)
			}
			return uint32(n), nil
		case c.readOnly:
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
	c.Base.Close()
	if c.Gate != nil {
		c.Gate.Close()
	}
	c.Buckets.Close()
}
