package demo

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/internal/remedy"
	"nova/internal/retry"
	"nova/prod/store"
)

// Bucket is a bucket of the user's. It may be in use, so each run works in a new folder below S3.Prefix.
type Bucket struct {
	Name string
	S3   store.Config
}

// folder is the folder of one run.
type folder struct {
	name   string
	config store.Config // its Prefix ends with the name
	store  *store.Store // reaches only the keys in the folder
}

// newFolder chooses a folder. It sends nothing.
func newFolder(b *Bucket) (*folder, error) {
	if store.NamesDirectory(b.Name) {
		return nil, fmt.Errorf("%s is a directory bucket, which can serve only the express class: give a general purpose bucket", b.Name)
	}
	root, err := b.S3.Root()
	if err != nil {
		return nil, err
	}
	f := &folder{name: store.DemoFolder + strings.ToLower(rand.Text()[:16]), config: b.S3}
	f.config.Prefix = root + f.name
	f.config.AllowUnsafeLifecycle = true // The folder is gone before a lifecycle rule can act.
	endpoint, err := store.Connect(f.config)
	if err != nil {
		return nil, err
	}
	f.store, err = endpoint.Store(core.Store(b.Name), store.Bucket{Name: b.Name})
	return f, err
}

// url ends with a slash, so that a command which is given it touches no other folder.
func (f *folder) url() string { return f.store.Place() + "/" }

// list returns the first keys in the folder.
func (f *folder) list(ctx context.Context) (keys []string, _ error) {
	page, err := f.store.Do(ctx, core.List(f.store.Name(), "", "", 1000), nil)
	for _, item := range page.Items {
		keys = append(keys, item.Key)
	}
	return keys, err
}

// emptyWithin bounds one pass over the folder.
const emptyWithin = 2 * time.Minute

// remove empties the folder, also when ctx has ended. A write that was under way when the cluster stopped
// may land up to a request lifetime later, so remove empties the folder again after that time.
func (f *folder) remove(ctx context.Context, requestLife time.Duration) error {
	ctx, quiet := context.WithoutCancel(ctx), time.Now().Add(requestLife)
	_ = f.empty(ctx) // The second pass reports what is left.
	_ = retry.Sleep(ctx, time.Until(quiet))
	if err := f.empty(ctx); err != nil {
		return fmt.Errorf("the demo's objects or unfinished uploads may be left in %s (%w). %s", f.url(), err, f.howToRemove())
	}
	return nil
}

func (f *folder) empty(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, emptyWithin)
	defer cancel()
	return errors.Join(f.deleteObjects(ctx), f.abortUploads(ctx))
}

func (f *folder) deleteObjects(ctx context.Context) error {
	for last := []string(nil); ; {
		keys, err := f.list(ctx)
		switch {
		case err != nil || len(keys) == 0:
			return err
		case slices.Equal(keys, last):
			return fmt.Errorf("%q is still listed after its deletion", keys[0])
		}
		if _, err := f.store.Delete(ctx, keys); err != nil {
			return err
		}
		last = keys
	}
}

func (f *folder) abortUploads(ctx context.Context) error {
	var aborts errgroup.Group
	aborts.SetLimit(8)
	more, err := f.store.Uploads(ctx, func(upload core.Item) {
		aborts.Go(func() error {
			reply, err := f.store.Do(ctx, core.Abort(core.Obj{Store: f.store.Name(), Key: upload.Key}, upload.Upload), nil)
			if reply.Outcome == core.OK || reply.Outcome == core.Absent {
				return nil
			}
			return err
		})
	})
	if more && err == nil {
		err = errors.New("the store lists only a part of the unfinished uploads")
	}
	return cmp.Or(aborts.Wait(), err)
}

// eraseVersions removes what a versioned bucket keeps of the deleted objects. It returns a sentence about
// what may remain, or "". A missing permission is no failure: the policy that Nova recommends forbids deleting versions.
func (f *folder) eraseVersions(ctx context.Context) (remains string, _ error) {
	if f.config.Cloud != nil {
		return fmt.Sprintf("If the bucket has versioning or soft delete, it keeps the deleted objects of %s until its own rules expire them (%s).", f.url(), manualPage), nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), emptyWithin)
	defer cancel()
	err := f.store.EraseDemoVersions(ctx)
	if err == nil {
		return "", nil
	}
	const advice = "A lifecycle rule can expire them, and " + manualPage + " has a command that removes them"
	if fault, ok := errors.AsType[*store.Fault](err); ok && fault.Status == http.StatusForbidden {
		return fmt.Sprintf("Old versions and delete markers may be left in %s (%v). %s.", f.url(), err, advice), nil
	}
	return "", fmt.Errorf("old versions and delete markers may be left in %s (%w). %s", f.url(), err, advice)
}

const manualPage = "docs/stores.md#running-the-demo-on-a-bucket"

// howToRemove gives the command of the provider's own program that deletes the folder.
func (f *folder) howToRemove() string {
	const intro = "To delete the folder's objects, run: "
	const cloudIntro = "To delete the folder's objects, point the provider's program at the same store, and run: "
	switch f.config.About().Scheme {
	case "gs":
		return cloudIntro + "gcloud storage rm --recursive " + remedy.ShellWord(f.url())
	case "az":
		return cloudIntro + "az storage blob delete-batch --source " + remedy.ShellWord(f.store.Bucket()) + " --pattern " + remedy.ShellWord(path.Join(f.config.Prefix, "*"))
	}
	command := "aws s3 rm --recursive " + remedy.ShellWord(f.url())
	if f.config.URL != "" {
		command += " --endpoint-url " + remedy.ShellWord(f.config.URL)
	}
	return "For unfinished uploads and old versions, see " + manualPage + ". " + intro + command
}
