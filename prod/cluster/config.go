package cluster

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"nova/core"
	"nova/core/format"
	"nova/internal/remedy"
	"nova/prod/meta"
	"nova/prod/store"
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
	for _, b := range c.AllBuckets() {
		if b.Name == string(s) {
			return b
		}
	}
	return store.Bucket{Name: string(s)}
}

// AllBuckets is every bucket once, in order. Each is the store of its own name.
func (c *Config) AllBuckets() []store.Bucket {
	var all []store.Bucket
	for class, names := range c.Buckets {
		for _, name := range names {
			if !slices.ContainsFunc(all, func(b store.Bucket) bool { return b.Name == name }) {
				directory := c.Directory || store.NamesDirectory(name)
				all = append(all, store.Bucket{Name: name, Express: directory && core.Class(class) == core.Express})
			}
		}
	}
	return all
}

// Without returns the configuration without some buckets.
func (c Config) Without(stores []core.Store) Config {
	for class := range c.Buckets {
		c.Buckets[class] = slices.DeleteFunc(slices.Clone(c.Buckets[class]), func(b string) bool { return slices.Contains(stores, core.Store(b)) })
	}
	return c
}

// checkClasses refuses a directory bucket in the standard class.
func (c *Config) checkClasses() error {
	for _, name := range c.Buckets[core.Standard] {
		if store.NamesDirectory(name) {
			return fmt.Errorf("%s is a directory bucket, which cannot list the change log in order: give it as --express-bucket, and a general purpose bucket as --bucket", name)
		}
	}
	return nil
}

// CheckReplicas refuses a Dials.MinReplicas that the buckets of some class cannot give. It sends nothing.
func (c *Config) CheckReplicas() error {
	return cmp.Or(CheckReplicas(&c.Dials, core.Standard, len(c.Buckets[core.Standard])), CheckReplicas(&c.Dials, core.Express, len(c.Buckets[core.Express])))
}

func CheckReplicas(d *core.Dials, class core.Class, buckets int) error {
	if most := min(buckets, format.MaxStores); most > 0 && d.MinReplicas > most {
		return fmt.Errorf("--min-replicas is %d, and this server can write only %d: give more buckets of class %s, or a lower number", d.MinReplicas, most, class)
	}
	return nil
}

// ConnectPlainly returns an endpoint of no cluster, which logs the progress of its listings.
func (c *Config) ConnectPlainly() (*store.Endpoint, error) {
	config := c.S3
	config.Log = cmp.Or(config.Log, c.Log)
	return store.Connect(config)
}
