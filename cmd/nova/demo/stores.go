package demo

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/datadir"
	"nova/prod/embedded"
	"nova/prod/meta/etcd"
)

// stores are the metastore and the object store of a run.
type stores struct {
	cluster cluster.Config
	dir     string        // absolute
	lost    <-chan error  // a server in this process has stopped
	within  time.Duration // bounds the run; 0: nothing does
	// close is called once the cluster has stopped.
	close func() error
}

// dyingWithin is how long a process that was just killed may hold its directory.
const dyingWithin = 5 * time.Second

// start starts the stack, and waits for an earlier run that is still dying.
func start(ctx context.Context, c embedded.Config) (*embedded.Stack, error) {
	for deadline := time.Now().Add(dyingWithin); ; {
		s, err := embedded.Start(ctx, c)
		if !errors.Is(err, embedded.ErrLocked) || time.Now().After(deadline) || retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return s, err
		}
	}
}

// startEmbedded starts etcd and S3 in this process, and an object cache if one is wanted.
func (d *demo) startEmbedded(ctx context.Context) (*stores, error) {
	d.progress.enter("Starting etcd and an S3 server in this process, with their files in %s.", d.cfg.Data)
	stack, err := start(ctx, embedded.Config{Dir: d.cfg.Data, Buckets: AllBuckets(), NoFsync: true, Versioned: d.cfg.Versioned})
	if err != nil {
		return nil, fmt.Errorf("start the stores: %w", err)
	}
	s := &stores{cluster: LocalConfig(stack, d.cfg.Dials, d.cfg.Log), dir: stack.Dir, lost: stack.Lost()}
	s.close = func() error {
		d.cache.close()
		return stack.Close()
	}
	if d.cfg.ObjectCache {
		d.cache, err = startCache(stack, d.cfg.Log)
		if err != nil {
			return nil, errors.Join(err, s.close())
		}
		s.cluster.Caches = []string{d.cache.at}
	}
	return s, nil
}

// startOnBucket probes the user's bucket, fits the dials to it, and starts etcd in this process.
func (d *demo) startOnBucket(ctx context.Context) (_ *stores, err error) {
	f, err := newFolder(d.cfg.Bucket)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			f.store.Endpoint().Close()
		}
	}()
	d.progress.enter("Measuring the store's latency and reading its clock.")
	d.link, err = f.probe(ctx)
	if err != nil {
		return nil, err
	}
	d.cfg.Dials = d.link.stretch(d.cfg.Dials, d.total)
	if f.config.SinglePut {
		if err := cluster.UseSinglePuts(&d.cfg.Dials); err != nil {
			return nil, err
		}
	}
	takes := max(d.link.runTime(&d.cfg.Dials, d.total).Round(time.Minute), time.Minute)
	d.progress.say("%v So the demo keeps dead objects for %v, and will take about %s.",
		d.link, duration(d.cfg.Dials.ReadGrace).Round(time.Second), countOf(int(takes.Minutes()), "minute"))

	// The files of an earlier run belong to another cluster, so each run has a directory of its own.
	dir, err := filepath.Abs(filepath.Join(d.cfg.Data, f.name))
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("make a directory for the demo's data: %w", err)
	}
	d.progress.enter("Starting etcd in this process, with its files in %s.", dir)
	db, err := datadir.StartEtcd(ctx, datadir.EtcdConfig{Dir: dir, Listen: url.URL{Scheme: "http", Host: "127.0.0.1:0"}, NoFsync: true})
	if err != nil {
		return nil, err
	}
	client, only := db.NewClient(), []string{d.cfg.Bucket.Name}
	d.progress.enter("Creating a cluster in the new folder %s, which the demo removes at its end, also after Ctrl-C or a failure.", f.url())
	d.progress.say("If you kill the demo, the folder stays. %s", f.howToRemove())
	return &stores{
		cluster: cluster.Config{
			Meta: etcd.Database{Client: client, Prefix: Prefix}, S3: f.config,
			Buckets: [core.Classes][]string{only, only}, Dials: d.cfg.Dials, Log: d.cfg.Log,
		},
		dir: dir, lost: db.Lost(),
		within: 10 * takes, // Stars repeat a write for ever, and requests cost money.
		close: func() error {
			_ = client.Close() // It reports its own cancellation.
			db.Close()
			return d.removeFolder(ctx, f)
		},
	}, nil
}

// removeFolder leaves the bucket as it was, or says what is left.
func (d *demo) removeFolder(ctx context.Context, f *folder) error {
	defer f.store.Endpoint().Close()
	life := duration(d.cfg.Dials.RequestLife)
	d.progress.enter("Removing the demo's folder from the bucket, and waiting %v for any write that is still under way.", life.Round(time.Second))
	if err := f.remove(ctx, life); err != nil {
		return leftError{err}
	}
	switch remains, err := f.eraseVersions(ctx); {
	case err != nil:
		return leftError{err}
	case remains != "":
		d.progress.say("The objects in %s are deleted. %s", f.url(), remains)
	default:
		d.progress.say("The folder %s is removed.", f.url())
	}
	return nil
}

// leftError says that the demo has not removed its folder from the user's bucket.
type leftError struct{ error }

// untried names what a run on the user's bucket has not shown.
func (d *demo) untried() string {
	var all []string
	switch {
	case d.cluster.Dials.PartCount == 1:
		all = append(all, "multipart uploads, which Nova does not use on this store")
	case d.tally.Of(core.NotePublishMultipart) == 0:
		all = append(all, fmt.Sprintf("a multipart upload by the auditor, which needs an object of %s or more", size(d.cluster.Dials.PartMin)))
	}
	if d.report.Work.OrphansDeleted == 0 {
		all = append(all, "deleting an orphan, because no auditor left one")
	}
	all = append(all, "a separate bucket for the express class", "replicas in several buckets", "an object cache",
		"restoring the metastore", "heavy load", "an outage of the store")
	return "Not tried: " + strings.Join(all, "; ") + ". To test more of the store, run nova bucket check URL."
}
