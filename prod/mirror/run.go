package mirror

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/mirror"
	"nova/prod/store"
)

// Source is a cluster with one store.
type Source struct {
	Config  store.Config // without a cluster
	Store   core.Store   // the name by which the cluster knows it
	Cluster string       // name or id; may be empty if the store holds only one
	// IsStopped reports whether no server of the cluster runs. It may take long, and is called only for a gap
	// that a crash could have left, or if Activity leaves a doubt. nil: that is not known.
	IsStopped func(context.Context, format.Membership) bool
	// Activity is called once. If it is nil, the run does not find out whether the cluster is stopped, and the
	// cluster cannot move to the copy without a restore.
	Activity func(context.Context) Activity
	// Progress reads the metastore that the operator has named; nil: there is none. See Result.Unconfirmed.
	Progress func(context.Context, format.Cluster) (mirror.Progress, error)
	// IsOwn says that the store was taken from its server's own settings, which needs no comparison.
	IsOwn bool
}

// progress does without a metastore that fails, because the bucket may be all that is left.
func (s Source) progress(ctx context.Context) (mirror.Progress, error) {
	if s.Progress == nil || s.IsOwn {
		return mirror.Progress{}, nil
	}
	p, err := readProgress(ctx, func(ctx context.Context) (mirror.Progress, error) { return s.Progress(ctx, s.Config.Cluster) })
	if err != nil {
		s.Config.Log.Warn("the metastore cannot be asked whether its servers use this bucket, which is copied anyway", "err", err)
	}
	return p, nil
}

// Target is where Run copies to.
type Target struct {
	Place string // what store.Store.Place will say of it
	Empty bool   // it is known to hold no copy
	// Open returns how the target is reached. It may make a directory, which it must lock.
	Open func(context.Context) (store.Config, error)
}

// Run is nova backup copy. It brings the copy in a target up to date and mends it, and records its success
// or failure in the source.
func Run(ctx context.Context, source Source, to Target, o Options) (r Result, err error) {
	source.Config.Log = o.Log
	if source.Config.Cluster, err = source.Find(ctx); err != nil {
		return r, err
	}
	from, err := Connect(source.Config, source.Store)
	if err != nil {
		return r, err
	}
	defer from.Endpoint().Close()
	c := newCopier(from, to.Place, o)
	c.activity = source.Activity
	return c.recorded(ctx, source, func(m format.Membership) error {
		if source.IsStopped != nil {
			c.askStopped = func() bool { return source.IsStopped(ctx, m) }
		}
		if to.Empty {
			if err := c.checkNew(); err != nil {
				return err
			}
		}
		config, err := to.Open(ctx)
		if err != nil {
			return err
		}
		config.Cluster, config.Log = source.Config.Cluster, o.Log
		s, err := Connect(config, source.Store)
		if err != nil {
			return err
		}
		defer s.Endpoint().Close()
		if config.Backend != nil { // It was checked as it was opened. A full one must still get its run, which may make room.
			return c.copy(ctx, m, s, nil)
		}
		if strings.HasPrefix(s.Place()+"/", from.Place()+"/"+m.ID+"/") {
			return fmt.Errorf("%s is within the cluster's own folder: give another bucket", s.Place())
		}
		c.SameDisk = !c.from.isDirectory() && config.URL == source.Config.URL && s.Bucket() == from.Bucket()
		return c.copy(ctx, m, s, probeOf(config, source.Store))
	})
}

// clusters returns all clusters of the store, and its place.
func (s Source) clusters(ctx context.Context) (all []format.Cluster, place string, err error) {
	opened, err := Connect(s.Config, s.Store)
	if err != nil {
		return nil, "", err
	}
	defer opened.Endpoint().Close()
	all, err = patient(opened, Limits{}, s.Config.Log).clusters(ctx)
	return all, opened.Place(), err
}

func (s patientStore) clusters(ctx context.Context) (all []format.Cluster, err error) {
	err = s.retry(ctx, 0, func(ctx context.Context) (err error) { all, err = s.Clusters(ctx); return err })
	return all, err
}

// Find returns the cluster that is meant.
func (s Source) Find(ctx context.Context) (format.Cluster, error) {
	all, place, err := s.clusters(ctx)
	meant := slices.DeleteFunc(slices.Clone(all), func(c format.Cluster) bool { return s.Cluster != "" && s.Cluster != c.ID && s.Cluster != c.Name })
	switch {
	case err != nil:
		return format.Cluster{}, err
	case len(all) == 0:
		return format.Cluster{}, fmt.Errorf("%s holds no cluster: check --data, or --standard-bucket", place)
	case len(meant) != 1:
		return format.Cluster{}, fmt.Errorf("%s holds %v: give --cluster with the id of the one that is meant", place, all)
	}
	return meant[0], nil
}

// Connect opens the one store of a configuration. A directory has a name of its own. The caller closes the endpoint.
func Connect(c store.Config, name core.Store) (*store.Store, error) {
	endpoint, err := store.Connect(c)
	if err != nil {
		return nil, err
	}
	bucket := string(name)
	if c.Backend != nil {
		bucket, _ = c.Backend.Location()
	}
	return endpoint.Store(core.Store(bucket), store.Bucket{Name: bucket})
}

// targetProbe refuses a bucket that is unfit for a server.
type targetProbe func(ctx context.Context, hasCopy bool) error

// probeOf returns the probe of a bucket, in the folder of the cluster. It needs no object that names the
// cluster, so a bucket that is refused stays empty.
func probeOf(to store.Config, name core.Store) targetProbe {
	inFolder := to
	inFolder.Prefix = path.Join(to.Prefix, to.Cluster.ID)
	if _, err := inFolder.Root(); err == nil { // It may be too long.
		to = inFolder
	}
	to.Cluster, to.SinglePut = format.Cluster{}, true
	to.AllowUnsafeLifecycle = false // It is meant for the source: no alert would watch the copy.
	return func(ctx context.Context, hasCopy bool) error {
		to.InUse = hasCopy
		s, err := Connect(to, name)
		if err != nil {
			return err
		}
		defer s.Endpoint().Close()
		_, err = s.Probe(ctx)
		return err
	}
}
