package store

import (
	"cmp"
	"context"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"nova/core"
	"nova/prod/driver"
	"nova/prod/store/provider"
)

// Backend holds the objects of one store in place of an S3 server; see prod/store/dir. Its keys are
// complete. Prefixes, the cluster's identity and the guard stay with Store. It needs no multipart uploads.
type Backend interface {
	driver.ObjectStore
	// Location returns the name of the one bucket, and where it is.
	Location() (bucket, address string)
	// CheckWritable says why this process may only read.
	CheckWritable() error
	// Replace writes an object whether or not it exists.
	Replace(key string, body *driver.Body) error
	// Folders lists the folders in a folder, or in "". The key of a folder ends in a slash.
	Folders(folder string) ([]string, error)
	// Written returns when an object was written.
	Written(key string) (core.Ms, error)
	// Skew is how far the store's clock is ahead of the process's.
	Skew() core.Ms
	// Disk has no sizes unless this process watches the disk.
	Disk() Disk
	// ReleaseRewritten frees the room that is kept for the rewrite of a cluster's slots, below the first of each chain that awaits one.
	ReleaseRewritten(cluster string, firstAwaiting func(star string, epoch uint64) uint64)
	// Abandoned counts the temporary files of killed writers.
	Abandoned() (int, error)
}

// MovesPrefix begins the key of an empty object which says that the bucket was found to have all
// objects of a Backend. Nothing else tells a whole upload from one that lacks the last slots.
const MovesPrefix = Reserved + "moved/"

// Backend returns Config.Backend. It is nil for a server, and without an endpoint.
func (e *Endpoint) Backend() Backend {
	if e == nil {
		return nil
	}
	return e.backend
}

// backendChecks are the checks of a probe that need no S3.
var backendChecks = []check{
	{"permission to write", (*probe).backendWrites},
	{"create-once", (*probe).createOnce},
	{"suffix reads", (*probe).tails},
	{"a definite answer for what is absent", (*probe).absence},
	{"expiry of writes", (*probe).expiry},
	{"what earlier probes left", (*probe).findLeftoversInBackend},
}

func (p *probe) backendWrites() error {
	if err := p.s.e.backend.CheckWritable(); err != nil {
		return lacksf("%w", err)
	}
	return nil
}

func (p *probe) findLeftoversInBackend() error {
	found, _ := p.do(core.List(p.s.name, ProbePrefix, "", listPage), "") // After a failure the next probe finds them.
	for _, item := range found.Items {
		if at, err := p.s.Written(p.ctx, item.Key); err == nil && p.s.e.now()-at > core.Ms(probeLeft.Milliseconds()) {
			p.keys = append(p.keys, item.Key)
		}
	}
	return nil
}

func (s local) perform(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	began := time.Now()
	reply, err := s.e.backend.Do(ctx, op, body)
	if op.Kind == core.KCreate && err == nil && !strings.HasPrefix(op.Key, s.e.prefix+"data/") {
		s.e.notePut(body.N, time.Since(began))
	}
	return reply, err
}

func (s local) openObject(ctx context.Context, _ core.Kind, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	return s.e.backend.Open(ctx, key, off, n)
}

func (s local) deleteSome(ctx context.Context, keys []string, replies []core.Reply) error {
	answers, err := s.e.backend.Delete(ctx, keys)
	copy(replies, answers)
	return err
}

func (s local) overwrite(_ context.Context, key string, body *driver.Body, _ core.Ms) error {
	return s.e.backend.Replace(key, body)
}

func (s local) writtenAt(_ context.Context, key string) (core.Ms, error) {
	return s.e.backend.Written(key)
}

func (s local) listKeys(l *listing, op core.Op) (core.Reply, error) {
	return repeatOp(l.ctx, func(ctx context.Context) (core.Reply, error) { return s.e.backend.Do(ctx, op, nil) })
}

func (s local) hasKeys(l *listing, prefix string) (bool, error) {
	found, err := s.listKeys(l, core.List(s.name, prefix, "", 1))
	return len(found.Items) > 0, err
}

func (s local) folders(*listing) ([]string, error) { return s.e.backend.Folders(s.e.root) }

func (local) runChecks(p *probe) (Abilities, error) {
	return Abilities{MultiDelete: true}, p.run(backendChecks)
}

func (local) putExpired(p *probe, o core.Obj, then core.Ms) (core.Reply, error) {
	return p.do(core.Create(o, nil, then+60_000), probeBody)
}

// backendError is the cause of a Fault of a Backend, which has neither status nor code.
type backendError struct {
	error
	absent bool
}

func (e backendError) Unwrap() error { return e.error }

func (s local) openFresh(ctx context.Context, _ provider.Sender, key string) (io.ReadCloser, error) {
	body, reply, err := s.e.backend.Open(ctx, key, 0, -1)
	if absent := reply.Outcome == core.Absent; absent || err != nil {
		return nil, backendError{cmp.Or(err, os.ErrNotExist), absent}
	}
	return body, nil
}

func (s local) putIdentity(ctx context.Context, key, text string, replace bool) error {
	if replace {
		return s.e.backend.Replace(key, bodyOf(text))
	}
	_, err := s.e.backend.Do(ctx, core.Create(core.Obj{Store: s.name, Key: key}, nil, math.MaxInt64), bodyOf(text))
	return err
}

// Abandoned counts the temporary files of killed writers. Only a Backend has any.
func (s *Store) Abandoned() (int, error) {
	if local := s.Endpoint().Backend(); local != nil {
		return local.Abandoned()
	}
	return 0, nil
}
