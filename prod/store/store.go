package store

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
	"nova/prod/driver"
	"nova/prod/store/provider"
)

// Store is one bucket. It implements driver.ObjectStore; all methods may be called
// from many goroutines.
type Store struct {
	e            *Endpoint
	name         core.Store
	bucket       string
	express      bool
	medium       medium
	objects      provider.Bucket // unused with a Backend
	http         *http.Client    // has the guard's connections, if there is a guard
	client       *s3.Client      // over http, for what only S3 has
	guard        *guard          // nil: the endpoint is nobody's
	single       flag            // the server has no multi-delete
	noCopy       flag            // the server copies no parts
	noCRC        flag            // the server does not check CRC-32C
	checkParts   flag            // the way to the server has no TLS, and a part's ETag is its MD5
	partsRefused flag            // that was logged
	markersBlock flag            // a delete marker fails a conditional create

	settings   atomic.Pointer[provider.Settings]      // as they were last seen; nil: never
	rules      atomic.Pointer[[]*types.LifecycleRule] // as last read
	versioning atomic.Pointer[seenVersioning]         // as last seen; nil: never
}

var _ driver.ObjectStore = (*Store)(nil)

// Name is the store's name in the core.
func (s *Store) Name() core.Store { return s.name }

// Bucket is the name of the bucket.
func (s *Store) Bucket() string { return s.bucket }

// Endpoint is the endpoint that serves the store.
func (s *Store) Endpoint() *Endpoint { return s.e }

// Copies reports whether parts can be copied from a store inside the server: it
// is at the same endpoint, and Probe did not find that the server copies none.
func (s *Store) Copies(from core.Store) bool {
	return !s.e.singlePut.Load() && !s.noCopy.Load() && s.e.Serves(from)
}

// Do performs one operation; see driver.ObjectStore. What the core names stands in the
// bucket behind the cluster's id: here, in list, Delete, Open and Uploads that is added and
// taken away, and nowhere else but for the source of a copy.
func (s *Store) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	switch {
	case op.Kind == core.KList:
		return s.list(ctx, op)
	case isRepeatable(op.Kind):
		return repeatOp(ctx, func(ctx context.Context) (core.Reply, error) { return s.doOnce(ctx, op, body) })
	}
	return s.doOnce(ctx, op, body)
}

func (s *Store) doOnce(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	strays, err := s.guard.admitRequest(ctx)
	if err != nil {
		return unsure(err)
	}
	op.Key = s.e.prefix + op.Key
	answered := s.guard.expectAnswer()
	reply, err := s.medium.perform(ctx, op, body)
	if op.Kind == core.KListUploads && s.hasNoUploads(err) {
		reply, err = core.Reply{}, nil
	}
	if reply.Outcome == core.Exists && s.markersBlock.Load() {
		reply, err = s.confirmExists(ctx, op.Key, err)
	}
	answered()
	if missing(op.Kind, reply.Outcome) {
		if err := s.guard.confirm(ctx, strays); err != nil {
			return unsure(err)
		}
	}
	return s.withoutPrefix(reply), err
}

func (s *Store) withoutPrefix(reply core.Reply) core.Reply {
	for i := range reply.Items {
		reply.Items[i].Key = strings.TrimPrefix(reply.Items[i].Key, s.e.prefix)
	}
	return reply
}

func (s remote) perform(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	switch op.Kind {
	case core.KStat:
		return s.headObject(ctx, op.Key)
	case core.KReadRange:
		return s.readRange(ctx, op.Key, op.Off, op.Len)
	case core.KReadTail:
		return s.readTail(ctx, op.Key, op.Len)
	case core.KCreate:
		return s.create(ctx, &op, body)
	case core.KDelete:
		return s.deleteOne(ctx, op.Key)
	default:
		return s.performUpload(ctx, op, body)
	}
}

// performUpload performs an operation on multipart uploads, which only S3 has.
func (s *Store) performUpload(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if !s.e.about.Multipart && (op.Kind == core.KListUploads || op.Kind == core.KAbort) {
		return core.Reply{}, nil
	} else if !s.e.about.Multipart {
		return refuse("store %s has no operation %s", s.name, op.Kind)
	}
	switch op.Kind {
	case core.KCreateUpload:
		return s.createUpload(ctx, &op)
	case core.KUploadPart:
		return s.uploadPart(ctx, &op, body)
	case core.KCopyPart:
		return s.copyPart(ctx, &op)
	case core.KComplete:
		return s.complete(ctx, &op)
	case core.KAbort:
		return s.abortUpload(ctx, &op)
	case core.KListUploads:
		if op.Num != 0 {
			return s.listUploadsUnder(ctx, op.Key)
		}
		return s.listUploads(ctx, op.Key)
	default:
		return refuse("store %s has no operation %s", s.name, op.Kind)
	}
}

// failed is the reply to a call that ended in err.
func failed(op core.Kind, err error) (core.Reply, error) {
	f := faultOf(op, err)
	return core.Reply{Outcome: outcome(f)}, f
}

// unknown is the reply to a call whose answer makes no sense.
func unknown(format string, args ...any) (core.Reply, error) {
	return core.Reply{Outcome: core.Unknown}, fmt.Errorf(format, args...)
}

// refuse is the reply to a call that was not sent.
func refuse(format string, args ...any) (core.Reply, error) {
	return core.Reply{Outcome: core.Refused}, fmt.Errorf(format, args...)
}

// conflictTries is how often a conditional request is sent when the store says
// that another is in its way.
const conflictTries = 5

// conditional runs a create-once PUT, again while the store answers with a
// conflict (409): none of those was applied, whatever the next says (C12).
func conditional(ctx context.Context, send func() error) error {
	for try := 1; ; try++ {
		err := withinKeyLimit(ctx, send)
		if err == nil || try == conflictTries || !faultOf(core.KCreate, err).conflicted() {
			return err
		}
		if sleepAbout(ctx, time.Duration(try)*20*time.Millisecond) != nil {
			return err
		}
	}
}

const (
	keyLimitTries = 3
	keyLimitPause = 1100 * time.Millisecond
)

// withinKeyLimit sends a write again, over a second later, while the store answers 429 and so has
// not applied it. R2 and Google take one write a second to a key. Hedges, fences, probes, and processes that
// share a term or a log object all write a key twice.
func withinKeyLimit(ctx context.Context, send func() error) error {
	for try := 1; ; try++ {
		err := send()
		if err == nil || try == keyLimitTries || faultOf(core.KCreate, err).Status != http.StatusTooManyRequests {
			return err
		}
		select {
		case <-time.After(keyLimitPause + rand.N(keyLimitPause/4)):
		case <-ctx.Done():
			return err
		}
	}
}

// sleepAbout sleeps for about d.
func sleepAbout(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d/2 + rand.N(d))
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
