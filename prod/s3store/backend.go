package s3store

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"nova/core"
	"nova/prod/exec"
)

// Backend holds the objects of one store in place of an S3 server; see prod/dirstore. Its keys are
// complete. Prefixes, the cluster's identity and the guard stay with Store. It needs no multipart uploads.
type Backend interface {
	exec.ObjectStore
	// Location returns the name of the one bucket, and where it is.
	Location() (bucket, address string)
	// CheckWritable says why this process may only read.
	CheckWritable() error
	// Replace writes an object whether or not it exists.
	Replace(key string, body *exec.Body) error
	// Folders lists the folders in a folder, or in "". The key of a folder ends in a slash.
	Folders(folder string) ([]string, error)
	// Written returns when an object was written.
	Written(key string) (core.Ms, error)
	// Skew is how far the store's clock is ahead of the process's.
	Skew() core.Ms
	// Disk has no sizes unless this process watches the disk.
	Disk() Disk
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
		return fmt.Errorf("%w: %w", ErrAbility, err)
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

func (s *Store) performInBackend(ctx context.Context, op core.Op, body *exec.Body) (core.Reply, error) {
	began := time.Now()
	reply, err := s.e.backend.Do(ctx, op, body)
	if op.Kind == core.KCreate && err == nil && !strings.HasPrefix(op.Key, s.e.prefix+"data/") {
		s.e.notePut(body.N, time.Since(began))
	}
	return reply, err
}

// place names the bucket or the directory, for messages.
func (s *Store) place() string {
	if s.e.backend != nil {
		return "directory " + s.e.url
	}
	return fmt.Sprintf("bucket %s at %q", s.bucket, s.e.url)
}

// backendError is the cause of a Fault of a Backend, which has neither status nor code.
type backendError struct {
	error
	absent bool
}

func (e backendError) Unwrap() error { return e.error }

// getFromBackend reads the cluster's object.
func (s *Store) getFromBackend(ctx context.Context, key string) (io.ReadCloser, error) {
	body, reply, err := s.e.backend.Open(ctx, key, 0, -1)
	if absent := reply.Outcome == core.Absent; absent || err != nil {
		return nil, backendError{cmp.Or(err, os.ErrNotExist), absent}
	}
	return body, nil
}

// putInBackend writes the cluster's object.
func (s *Store) putInBackend(ctx context.Context, key, text string, replace bool) error {
	if replace {
		return s.e.backend.Replace(key, bodyOf(text))
	}
	_, err := s.e.backend.Do(ctx, core.Create(core.Obj{Store: s.name, Key: key}, nil, math.MaxInt64), bodyOf(text))
	return err
}
