package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"nova/internal/inuse"
	"nova/internal/reload"
	"nova/prod/gate"
	"nova/prod/journal"
	"nova/prod/meta"
	"nova/prod/pressure"
	"nova/prod/usage"
)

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

	EmbedsMetastore bool // the metastore runs in this process

	Replications Replications
	Auditing     Auditing
	Running      Running
	Kept         inuse.Streams
	Pressure     pressure.Gauge
	Peers        usage.Peers
	basins       *usage.Basins // nil until BasinUsage
	basinOnce    sync.Once
	Files        usage.Files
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
		every := min(time.Duration(cl.Dials.SessionTTL)*time.Millisecond, AnswerWithin)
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
	cl.Where, cl.EmbedsMetastore = c.Where, c.EmbedsMetastore
	cl.Pressure.Embedded, cl.Pressure.MostWaitingRows = c.EmbedsMetastore, c.MostWaitingRows
	cl.Pressure.MeasureDisk = c.MetastoreDisk
	if local := c.S3.Backend; local != nil {
		cl.Pressure.Disk = func() error { return cl.admitToDisk(local.Disk()) }
	}
	return cl, nil
}

// WithRows joins the buckets with a metastore that is not compared with them, such as one that a restore fills.
// The cluster has no gate. Its Close closes the buckets.
func (c *Buckets) WithRows(db meta.Database) *Cluster {
	return &Cluster{Base: c.Base, Metadata: newMetadata(c.Base, db), Buckets: c, Memory: NewMemory(ProcessMemory)}
}

func (c *Cluster) open(ctx context.Context, from *Config) error {
	meta, err := c.BeginSession()
	if err != nil {
		return err
	}
	if !from.Upgrading {
		if err := checkNotFormat0(ctx, meta); err != nil {
			return err
		}
	}
	c.identity, _, err = readMembership(ctx, meta)
	if err != nil {
		return err
	}
	if !from.Upgrading && !from.ReadOnly {
		if err := CheckCurrent(c.identity); err != nil {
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
	meta, err := c.BeginSession()
	if err != nil {
		return err
	}
	if err := c.openStores(ctx, from); err != nil {
		return err
	}
	c.Generation, err = c.readGeneration(ctx, meta)
	if err != nil {
		return err
	}
	if err := c.openGate(ctx); err != nil {
		return err
	}
	c.finishMove(ctx)
	return nil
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

// CheckMetastore compares the metastore with the buckets, and writes to neither. It returns the error
// of Open, such as ErrSetBack.
func CheckMetastore(ctx context.Context, c Config) error {
	c.ReadOnly = true
	cl, err := Open(ctx, c)
	if err == nil {
		cl.Close()
	}
	return err
}
