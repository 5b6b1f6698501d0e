package status

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/internal/remedy"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/store"
)

// Config says where a cluster is.
type Config struct {
	// Meta returns the metastore. It is called for each look, and may connect then.
	Meta       func(context.Context) (meta.Database, error)
	IsPostgres bool // It chooses the words for the metastore.
	Dials      core.Dials
	// S3 is how the stores are reached. NoS3 says why they are not; then S3 counts for nothing.
	// With ErrNotWanted a status leaves the stores out.
	S3   store.Config
	NoS3 error
	// Buckets are those of each class, as the cluster's processes have them.
	Buckets   [core.Classes][]string
	Directory bool  // the express buckets are S3 directory buckets
	EtcdQuota int64 // bytes; counts only if neither etcd nor a process reports a quota
	// Prices are those of the cost in a status. Nil means DefaultPrices.
	Prices *Prices
	// Setup chooses the advice. The zero value is a fleet on etcd.
	Setup remedy.Setup
	// Spell writes the commands that the advice names; may be nil.
	Spell remedy.Speller
}

// problem is the text of an error, with its advice.
func (c *Config) problem(err error) string { return c.Spell.Error(err, c.Setup).Error() }

// Connected is the Config.Meta of a metastore that is open already.
func Connected(db meta.Database) func(context.Context) (meta.Database, error) {
	return func(context.Context) (meta.Database, error) { return db, nil }
}

// ErrNotWanted is the reason why the stores are not asked, if nobody wants to know.
var ErrNotWanted = errors.New("nobody wants to know")

// Overview looks at one cluster. Many goroutines may use it.
type Overview struct {
	*cluster.Metadata
	config   Config
	endpoint *store.Endpoint // nil: the stores are not reached
	noStores error           // why
	stores   map[core.Store]*store.Store
}

// Open finds out which cluster it is. It needs etcd, and asks no store.
func Open(ctx context.Context, c Config) (*Overview, error) {
	quiet := slog.New(slog.DiscardHandler)
	meta, err := c.Meta(ctx)
	if err != nil {
		return nil, err
	}
	cl, err := cluster.OpenMetastore(ctx, meta, c.Dials, quiet)
	if err != nil {
		return nil, err
	}
	cl.Spell = c.Spell
	o := &Overview{Metadata: cl, config: c, noStores: c.NoS3, stores: map[core.Store]*store.Store{}}
	if o.noStores != nil {
		return o, nil
	}
	c.S3.Cluster, c.S3.Log = cl.Identity().Cluster, quiet
	o.endpoint, o.noStores = store.Connect(c.S3)
	if o.noStores != nil {
		return o, nil
	}
	for _, name := range cl.Identity().Stores {
		if cl.Identity().IsRetired(name) {
			continue
		}
		express := store.NamesDirectory(string(name)) || (c.Directory && slices.Contains(c.Buckets[core.Express], string(name)))
		o.stores[name], err = o.endpoint.Store(name, store.Bucket{Name: string(name), Express: express})
		if err != nil {
			o.Close()
			return nil, err
		}
	}
	return o, nil
}

// Close drops the connections to the stores.
func (o *Overview) Close() {
	if o.endpoint != nil {
		o.endpoint.Close()
	}
	o.Metadata.Close()
}

// Store is one store of the cluster, as it answers now.
type Store struct {
	Name    string  `json:"name"`
	Answers bool    `json:"answers"` // it answers, and is the cluster's
	Took    core.Ms `json:"took_ms"`
	Problem string  `json:"problem,omitempty"`
	Home    bool    `json:"home,omitempty"`    // of settled objects
	Retired bool    `json:"retired,omitempty"` // it is not asked
	Place   string  `json:"place,omitempty"`   // "directory DIR" or the bucket's URL, unless the name says all
}

// storeWithin bounds the look at a store.
const storeWithin = 4 * time.Second

// lookAtStores reads, in each store, the object that says whose the store is.
func (o *Overview) lookAtStores(ctx context.Context) []Store {
	if errors.Is(o.noStores, ErrNotWanted) {
		return nil
	}
	m, _, err := o.ReadMembership(ctx) // A console outlives a retirement.
	if err != nil {
		m = o.Identity()
	}
	all := make([]Store, len(o.Identity().Stores))
	var looks sync.WaitGroup
	for i, name := range o.Identity().Stores {
		if all[i] = (Store{Name: string(name), Home: name == m.Home(), Retired: m.IsRetired(name)}); all[i].Retired {
			continue
		}
		if o.noStores != nil {
			all[i].Problem = fmt.Sprintf("not asked: %v", o.noStores)
			continue
		}
		if place := o.stores[name].Place(); place != "s3://"+string(name) {
			all[i].Place = place
		}
		looks.Go(func() {
			ctx, cancel := context.WithTimeoutCause(ctx, storeWithin, fmt.Errorf("no answer for %v", storeWithin))
			defer cancel()
			began := time.Now()
			err := o.stores[name].BelongsTo(ctx, o.Identity().Cluster)
			if err == nil { // and once more as the cluster's processes do, who want more of a connection
				var r core.Reply
				if r, err = o.stores[name].Do(ctx, core.Stat(core.Obj{Store: name, Key: store.Reserved}), nil); r.Outcome == core.Absent {
					err = nil
				}
			}
			all[i].Took, all[i].Answers = core.Ms(time.Since(began).Milliseconds()), err == nil
			var unheard *net.OpError
			if err != nil && ctx.Err() != nil {
				err = context.Cause(ctx)
			} else if errors.As(err, &unheard) { // what was asked for is of no interest then
				err = fmt.Errorf("no answer: %w", unheard)
			}
			if err != nil {
				all[i].Problem = err.Error()
				if o.config.S3.About().URL == "" {
					all[i].Problem += " (AWS was asked, since there is no --s3)"
				}
			}
		})
	}
	looks.Wait()
	return all
}
