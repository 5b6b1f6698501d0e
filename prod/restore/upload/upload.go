// Package upload opens the directory of nova backup copy, and makes sure that a bucket has all objects
// of a directory before its server moves there.
package upload

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/mirror"
	"nova/prod/store"
	"nova/prod/store/dir"
)

// Check requires that the bucket has the same keys and sizes as the directory, and can do what Nova
// needs. A key is never used twice, so equal keys are the same object. Nothing is written to a bucket
// that differs. One that passes gets a receipt with the id of the move.
func Check(ctx context.Context, from *dir.Store, to store.Config, move string) error {
	source, err := connect(store.Config{Backend: from})
	if err != nil {
		return err
	}
	defer source.Endpoint().Close()
	clusters, err := source.Clusters(ctx)
	if err != nil {
		return err
	}
	_, folder := from.Location()
	if len(clusters) == 0 {
		return fmt.Errorf("%s has no objects to compare the upload with: copy them back from the bucket, and keep them until the server has moved", folder)
	}
	bucket, err := connect(to)
	if err != nil {
		return err
	}
	defer bucket.Endpoint().Close()
	var d difference
	for _, c := range clusters {
		if err := d.add(ctx, from, &listing{store: bucket, prefix: c.ID + "/", more: true}); err != nil {
			return err
		}
	}
	if err := d.explain(path.Join(folder, dir.Name), bucket.Place(), to.URL); err != nil {
		return err
	}
	to.Cluster = clusters[0]
	guarded, err := connect(to)
	if err != nil {
		return err
	}
	defer guarded.Endpoint().Close()
	if _, err := guarded.Probe(ctx); err != nil {
		return err
	}
	return mirror.MarkTaken(ctx, guarded, move)
}

func receipt(move string) core.Obj {
	return core.Obj{Store: dir.Name, Key: store.MovesPrefix + move}
}

// CheckReceipt keeps the files of a directory unless its server runs on the bucket to which it has moved, or has
// moved on from there. A restored copy may lack their records.
func CheckReceipt(ctx context.Context, to store.Config, c format.Cluster, move string) error {
	to.Cluster = c
	bucket, err := connect(to)
	if err != nil {
		return err
	}
	defer bucket.Endpoint().Close()
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	reply, err := bucket.Do(ctx, core.Stat(receipt(move)), nil)
	if reply.Outcome == core.Absent {
		for _, sign := range []string{copies.StatesPrefix, copies.MovesPrefix + copies.Moved} {
			if page, err := bucket.Do(ctx, core.List(dir.Name, sign, "", 1), nil); err != nil || len(page.Items) > 0 {
				return err
			}
		}
		return fmt.Errorf("bucket %s has another upload than the one to which the server has moved, since it lacks the empty object %s: check --bucket", bucket.Bucket(), path.Join(to.Prefix, c.ID, receipt(move).Key))
	}
	return err
}

func connect(c store.Config) (*store.Store, error) { return mirror.Connect(c, dir.Name) }

// difference counts the keys that differ.
type difference struct {
	missing, surplus tally
	served           bool // a server has moved to the bucket, or was restored there
}

func (d *difference) addSurplus(object core.Item) {
	_, inCluster, _ := strings.Cut(object.Key, "/")
	_, noGeneration := keys.ParseGenerationObject(inCluster)
	d.served = d.served || noGeneration == nil || strings.HasPrefix(inCluster, store.MovesPrefix)
	d.surplus.add(object.Key)
}

type tally struct {
	n       int
	example string
}

// add passes over what is none of the cluster's: probes, receipts, the state of copies, hidden files, and
// markers of folders.
func (t *tally) add(key string) {
	_, inCluster, _ := strings.Cut(key, "/")
	if !strings.HasPrefix(inCluster, store.ProbePrefix) && !strings.HasPrefix(inCluster, store.MovesPrefix) && !strings.HasPrefix(inCluster, copies.Prefix) &&
		!strings.Contains(key, "/.") && !strings.HasSuffix(key, "/") {
		t.n, t.example = t.n+1, key
	}
}

func (t tally) String() string {
	return human.Count(t.n, "object") + ", such as " + human.Quote(t.example)
}

func (d *difference) add(ctx context.Context, from *dir.Store, uploaded *listing) error {
	err := from.Walk(ctx, uploaded.prefix, "", func(file core.Item) error {
		found := false
		err := uploaded.upTo(ctx, file.Key, func(object core.Item) {
			if found = object == file; object.Key != file.Key {
				d.addSurplus(object)
			}
		})
		if !found {
			d.missing.add(file.Key)
		}
		return err
	})
	if err != nil {
		return err
	}
	return uploaded.upTo(ctx, uploaded.prefix+"\xff", d.addSurplus)
}

// explain gives commands that reach the same endpoint. Without one they would ask Amazon for a bucket of that name.
func (d *difference) explain(dir, bucket, endpoint string) error {
	var ofNova, ofAWS string
	if endpoint != "" {
		ofNova, ofAWS = " --s3 "+shellWord(endpoint), " --endpoint-url "+shellWord(endpoint)
	}
	folder, _, _ := strings.Cut(d.surplus.example, "/") // Other folders of the bucket are not the cluster's.
	switch {
	case d.surplus.n > 0 && d.served:
		return fmt.Errorf("another server has used %s, which has %s, that %s lacks. If that server took records that you need, this directory is stale. Otherwise copy to an empty bucket or folder", bucket, d.surplus, dir)
	case !strings.HasPrefix(bucket, "s3://") && d.surplus.n+d.missing.n > 0: // The aws program does not reach it.
		return fmt.Errorf("the upload in %s differs from %s, such as in %s: copy to an empty bucket or folder with nova backup copy --to PLACE",
			bucket, dir, human.Quote(cmp.Or(d.missing.example, d.surplus.example)))
	case d.surplus.n > 0:
		return fmt.Errorf("%s has %s, that %s lacks. If files were moved there, copy them back. If an earlier upload has left them, run while the server is stopped: aws s3 sync --delete %s %s%s",
			bucket, d.surplus, dir, shellWord(dir+"/"+folder), shellWord(bucket+"/"+folder), ofAWS)
	case d.missing.n > 0:
		return fmt.Errorf("the upload is incomplete: %s lacks all or part of %s. If nothing was uploaded yet, run: nova backup copy --data %s --to %s%s; otherwise finish your upload while the server is stopped: aws s3 sync %s %[4]s%[7]s",
			bucket, d.missing, shellWord(path.Dir(path.Dir(dir))), shellWord(bucket), ofNova, shellWord(dir), ofAWS)
	}
	return nil
}

var shellWord = remedy.ShellWord

// listing reads a bucket's keys in order.
type listing struct {
	store         *store.Store
	prefix, after string
	page          []core.Item
	more          bool
}

const requestWithin = time.Minute

// upTo visits the next objects, up to and including a key.
func (l *listing) upTo(ctx context.Context, last string, visit func(core.Item)) error {
	for {
		if len(l.page) == 0 && l.more {
			reply, err := l.store.Do(ctx, core.List(l.store.Name(), l.prefix, l.after, 999), nil)
			if err != nil {
				return fmt.Errorf("list bucket %s: %w", l.store.Bucket(), err)
			}
			l.page, l.more = reply.Items, reply.More
		}
		if len(l.page) == 0 || l.page[0].Key > last {
			return nil
		}
		visit(l.page[0])
		l.after, l.page = l.page[0].Key, l.page[1:]
	}
}
