package s3store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
	"nova/core/format"
	"nova/prod/exec"
)

// ProbePrefix begins the keys that Probe writes and deletes. What a killed
// process left there, a later probe deletes.
const ProbePrefix = Reserved + "probe/"

// probeLeft is how old a key under ProbePrefix is when nobody can be using it.
const probeLeft = time.Hour

// Abilities is what a store can do beyond what every store must.
type Abilities struct {
	// Copyable: parts can be copied inside the server. Without it the driver
	// fetches them and sends them as data.
	Copyable bool
	// MultiDelete: several keys go in one request.
	MultiDelete bool
}

// ErrAbility is wrapped by Probe's error when the store lacks something that
// Nova cannot do without.
var ErrAbility = errors.New("the store lacks an ability")

// Probe finds out what the store can do, by doing it under ProbePrefix (G12).
// It refuses, naming what is missing, a store that does not keep create-once
// promises (on put and on complete, a second writer included), that lets a
// request in after its expiry, that has no suffix reads, that does not say
// definitely that an object is absent, or whose bucket keeps versions for ever
// or expires objects. Every process calls it at its start.
func (s *Store) Probe(ctx context.Context) (Abilities, error) {
	found := &findings{}
	p := &probe{s: s, ctx: ctx, findings: found}
	defer p.cleanUp()
	if s.e.backend != nil {
		return Abilities{MultiDelete: true}, p.run(backendChecks)
	}
	if err := p.run([]check{{"permission to write", (*probe).writes}}); err != nil {
		return Abilities{}, err
	}
	sequences := objectChecks
	if !s.e.singlePut {
		sequences = slices.Concat(objectChecks, uploadChecks)
	}
	if err := concurrently(sequences, func(checks []check) error {
		return (&probe{s: s, ctx: ctx, findings: found}).run(checks)
	}); err != nil {
		return Abilities{}, err
	}
	p.recordCopies()
	p.warnOfMarkers()
	return p.can, nil
}

type check struct {
	name string
	run  func(*probe) error
}

// Each sequence of checks is independent of the others, so a probe takes as long as the longest.
var (
	objectChecks = [][]check{
		{
			{"whether the bucket keeps versions", (*probe).versions},
			{"a bucket that does not expire objects", (*probe).lifecycle},
			{"a bucket that frees deleted objects", (*probe).versionsExpire},
			{"delete markers that hide their objects", (*probe).deleteMarkers},
		},
		{{"create-once on put (If-None-Match)", (*probe).createOnce}, {"suffix reads", (*probe).tails}},
		{{"one winner among concurrent creates", (*probe).raceCreates}},
		{{"a definite answer for what is absent", (*probe).absence}},
		{{"expiry of signed requests", (*probe).expiry}},
		{{"multi-delete", (*probe).multiDelete}, {"what earlier probes left", (*probe).findLeftovers}},
	}
	uploadChecks = [][]check{
		{{"create-once on complete (If-None-Match), which --s3-single-put does not need", (*probe).completeOnce}},
		{{"listings of uploads", (*probe).listsUploads}},
		{{"part copy", (*probe).copies}},
	}
)

// concurrently calls f for all items at once, and returns the error of the first item that has one.
func concurrently[T []check | core.Op](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { errs[i] = f(item) })
	}
	all.Wait()
	return cmp.Or(errs...)
}

func (p *probe) run(checks []check) error {
	for _, c := range checks {
		if err := p.retry(c.run); err != nil {
			return fmt.Errorf("store %s (%s): %s: %w", p.s.name, p.s.place(), c.name, err)
		}
	}
	return nil
}

// probeTries is how often a check is run that gets no definite answer.
const probeTries = 3

// retry runs a check, each time with new keys. One broken connection must not make a store
// count as unavailable.
func (p *probe) retry(check func(*probe) error) error {
	for try := 1; ; try++ {
		p.base = ProbePrefix + strings.ToLower(rand.Text()) + "/"
		err := check(p)
		if err == nil || errors.Is(err, ErrAbility) || try == probeTries || p.ctx.Err() != nil {
			return err
		}
	}
}

// probe runs one sequence of checks.
type probe struct {
	s    *Store
	ctx  context.Context
	base string // of the keys of the current check
	*findings
}

// findings is shared by the sequences of one Probe.
type findings struct {
	mu   sync.Mutex
	keys []string  // to delete at the end
	ups  []core.Op // aborts of the uploads that were begun

	// Only one sequence uses each of the fields below.
	can           Abilities
	copiesAnswer  string // "": the bucket has it already
	copiesDamaged bool   // the answer in the bucket

	firstKey, firstVersion string   // of the first PUT; the key is complete
	once                   core.Obj // holds probeBody

	versioning types.BucketVersioningStatus // "": never on, or hidden
	rules      []*types.LifecycleRule       // enabled, and about the cluster's objects
}

const probeBody = "0123456789abcdef"

func (p *probe) key(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := p.base + name
	p.keys = append(p.keys, k)
	return k
}

func (p *probe) obj(name string) core.Obj { return core.Obj{Store: p.s.name, Key: p.key(name)} }

// soon is a NotAfter that is far enough away.
func (p *probe) soon() core.Ms { return p.s.e.now() + 60_000 }

func (p *probe) do(op core.Op, body string) (core.Reply, error) {
	return p.s.Do(p.ctx, op, bodyOf(body))
}

// bodyOf is a body of literal bytes. It has a checksum, as a slot does.
func bodyOf(b string) *exec.Body {
	crc := format.CRC([]byte(b))
	return &exec.Body{N: int64(len(b)), CRC: crc, HasCRC: true, Open: func() io.ReadCloser { return io.NopCloser(bytes.NewReader([]byte(b))) }}
}

// explain says what is wrong with a reply: it lacks an ability only if the answer
// was definite, otherwise the probe itself failed.
func explain(r core.Reply, err error, o core.Outcome, doing string) error {
	switch {
	case r.Outcome == o:
		return nil
	case r.Outcome == core.Unknown:
		return fmt.Errorf("%s: no definite answer: try again, or see the cause: %w", doing, err)
	case err == nil:
		return fmt.Errorf("%w: %s was answered %s, not %s", ErrAbility, doing, r.Outcome, o)
	}
	return fmt.Errorf("%w: %s was answered %s, not %s (%v)", ErrAbility, doing, r.Outcome, o, err)
}

func (p *probe) createOnce() error {
	o := p.obj("once")
	p.once = o
	r, err := p.do(core.Create(o, nil, p.soon()), probeBody)
	if err := explain(r, err, core.OK, "the first put of a key"); err != nil {
		return err
	}
	r, err = p.do(core.Create(o, nil, p.soon()), "another body")
	if err := explain(r, err, core.Exists, "a second put of a key"); err != nil {
		return err
	}
	r, err = p.do(core.ReadRange(o, 0, int64(len(probeBody))), "")
	if err := explain(r, err, core.OK, "reading it back"); err != nil {
		return err
	}
	if r.Val != probeBody {
		return fmt.Errorf("%w: a refused put changed the object to %q", ErrAbility, r.Val)
	}
	return nil
}

func (p *probe) tails() error {
	o := p.once
	for n, tail := range map[int64]string{4: "cdef", 100: probeBody} {
		r, err := p.do(core.ReadTail(o, n), "")
		if err := explain(r, err, core.OK, fmt.Sprintf("reading the last %d bytes", n)); err != nil {
			return err
		}
		if r.Val != tail || r.Size != int64(len(probeBody)) {
			return fmt.Errorf("%w: the last %d bytes of %q read as %q, of %d", ErrAbility, n, probeBody, r.Val, r.Size)
		}
	}
	return nil
}

func (p *probe) absence() error {
	o := p.obj("absent")
	return concurrently([]core.Op{core.Stat(o), core.ReadTail(o, 8), core.ReadRange(o, 0, 8)}, func(op core.Op) error {
		r, err := p.do(op, "")
		return explain(r, err, core.Absent, op.Kind.String()+" of a key that was never written")
	})
}

// expiry sends a put whose signature has been dead for a minute.
func (p *probe) expiry() error {
	o := p.obj("late")
	then := core.Ms(p.s.e.now() - 120_000)
	ctx := context.WithValue(p.ctx, signedAtKey{}, then)
	r, err := p.s.Do(ctx, core.Create(o, nil, then+60_000), bodyOf(probeBody))
	if err := explain(r, err, core.Refused, "a put that expired a minute ago"); err != nil {
		return err
	}
	r, err = p.do(core.Stat(o), "")
	return explain(r, err, core.Absent, "the object of a put that expired a minute ago")
}

func (p *probe) upload(o core.Obj) (string, error) {
	r, err := p.do(core.CreateUpload(o, p.soon()), "")
	if err := explain(r, err, core.OK, "creating an upload"); err != nil {
		return "", err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ups = append(p.ups, core.Abort(o, r.Val))
	return r.Val, nil
}

func (p *probe) part(o core.Obj, up string) ([]string, error) {
	r, err := p.do(core.UploadPart(o, up, 1, nil, p.soon()), probeBody)
	digest := newPartDigest()
	_, _ = io.WriteString(digest, probeBody) // A hash never fails.
	p.s.checkParts.Store(isUnprotected(p.s.e.url) && digest.matches(r.Val))
	return []string{r.Val}, explain(r, err, core.OK, "uploading a part")
}

func (p *probe) completeOnce() error {
	o := p.obj("upload")
	for i, o2 := range []core.Outcome{core.OK, core.Exists} {
		up, err := p.upload(o)
		if err != nil {
			return err
		}
		parts, err := p.part(o, up)
		if err != nil {
			return err
		}
		r, err := p.do(core.Complete(o, up, parts, p.soon()), "")
		if err := explain(r, err, o2, fmt.Sprintf("complete number %d of a key", i+1)); err != nil {
			return err
		}
	}
	return nil
}

func (p *probe) listsUploads() error {
	o := p.obj("unfinished")
	up, err := p.upload(o)
	if err != nil {
		return err
	}
	r, err := p.do(core.ListUploads(o), "")
	if err := explain(r, err, core.OK, "listing a key's uploads"); err != nil {
		return err
	}
	for _, it := range r.Items {
		if it.Upload == up {
			return nil
		}
	}
	return fmt.Errorf("%w: an unfinished upload is in no listing of its key", ErrAbility)
}

// multiDelete finds out what is merely better to have, as copies does.
func (p *probe) multiDelete() error {
	replies, err := p.s.Delete(p.ctx, []string{p.key("gone-1"), p.key("gone-2")})
	for _, r := range replies {
		if err := explain(r, err, core.OK, "deleting what is absent"); err != nil {
			return err
		}
	}
	p.can.MultiDelete = !p.s.single.Load()
	return nil
}

// findLeftovers finds what killed processes left, and an answer that is too old.
func (p *probe) findLeftovers() error {
	out, err := p.s.client.ListObjectsV2(p.ctx, &s3.ListObjectsV2Input{Bucket: &p.s.bucket, Prefix: stringPointer(p.s.e.prefix + ProbePrefix)})
	if err != nil {
		return nil // The next probe finds them.
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.UnixMilli(int64(p.s.e.now()))
	for i := range out.Contents {
		key, life := strings.TrimPrefix(aws.ToString(out.Contents[i].Key), p.s.e.prefix), probeLeft
		if key == CopiesKey {
			life = copiesLife
		}
		if t := out.Contents[i].LastModified; t != nil && now.Sub(*t) > life {
			p.keys = append(p.keys, key)
		}
	}
	return nil
}

// cleanUp deletes what the probe wrote, and the leftovers: best effort, since the next probe comes.
func (p *probe) cleanUp() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.ctx), 10*time.Second)
	defer cancel()
	var aborts sync.WaitGroup
	for _, op := range p.ups {
		aborts.Go(func() { _, _ = p.s.Do(ctx, op, nil) })
	}
	_, _ = p.s.Delete(ctx, p.keys)
	aborts.Wait()
}
