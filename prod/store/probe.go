package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
	"nova/core/format"
	"nova/prod/driver"
	"nova/prod/store/provider"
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

// ErrUploads is wrapped by Probe's error, beside ErrAbility, when only the store's multipart uploads
// are missing or unsafe. The store has passed all else, and works after Endpoint.UseSinglePut.
var ErrUploads = errors.New("--s3-single-put needs no multipart uploads")

// Probe finds out what the store can do, by doing it under ProbePrefix (G12).
// It refuses, naming what is missing, a store that does not keep create-once
// promises (on put and on complete, a second writer included), that lets a
// request in after its expiry, that has no suffix reads, that does not say
// definitely that an object is absent, whose listings are wrong, or whose bucket
// expires objects. It refuses one that keeps versions for ever only if no cluster uses it
// yet. Every process calls it at its start.
func (s *Store) Probe(ctx context.Context) (Abilities, error) {
	p := &probe{s: s, ctx: ctx, findings: &findings{}}
	defer p.cleanUp()
	return s.medium.runChecks(p)
}

func (remote) runChecks(p *probe) (Abilities, error) {
	if err := p.run([]check{firstCheck}); err != nil {
		return Abilities{}, err
	}
	if err := concurrently(p.s.sequences(), p.runApart); err != nil {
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
	firstCheck       = check{"permission to write", (*probe).writes}
	s3SettingsChecks = []check{
		{"whether the bucket keeps versions", (*probe).versions},
		settingsCheck,
		{"delete markers that hide their objects", (*probe).deleteMarkers},
	}
	settingsCheck = check{"the bucket's settings", (*probe).settings}
	objectChecks  = [][]check{
		{{"create-once on put", (*probe).createOnce}, {"suffix reads", (*probe).tails}},
		{raceCheck},
		{{"a definite answer for what is absent", (*probe).absence}},
		{{"complete listings, in order", (*probe).listings}},
		{{"deletes", (*probe).deletes}},
		{leftoversCheck},
	}
	expiryCheck    = check{"expiry of signed requests", (*probe).expiry}
	checksumsCheck = check{"checksums of puts", (*probe).checksums}
	raceCheck      = check{"one winner among concurrent creates", (*probe).raceCreates}
	leftoversCheck = check{"what earlier probes left", (*probe).findLeftovers}
	uploadChecks   = [][]check{
		{{"create-once on complete (If-None-Match)", ofUploads((*probe).completeOnce)}},
		{{"listings of uploads", ofUploads((*probe).listsUploads)}},
		{{"part copy", ofUploads((*probe).copies)}},
	}
)

// requiredSequences follow firstCheck. Nova cannot do without what they check.
func (s *Store) requiredSequences() [][]check {
	all := slices.Concat([][]check{s.e.settings}, objectChecks)
	if s.e.about.RefusesLateWrites {
		all = append(all, []check{expiryCheck})
	}
	return all
}

// sequences adds what Nova adapts to. Those of uploads come last, so any other error takes precedence.
func (s *Store) sequences() [][]check {
	all := append(s.requiredSequences(), []check{checksumsCheck})
	if !s.e.singlePut.Load() {
		all = append(all, uploadChecks...)
	}
	return all
}

// concurrently calls f for all items at once, and returns the error of the first item that has one.
func concurrently[T any](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { errs[i] = f(item) })
	}
	all.Wait()
	return cmp.Or(errs...)
}

// runApart runs a sequence beside others.
func (p *probe) runApart(checks []check) error {
	return (&probe{s: p.s, ctx: p.ctx, findings: p.findings}).run(checks)
}

func (p *probe) run(checks []check) error {
	for _, c := range checks {
		err := p.retry(c.run)
		p.results.Store(c.name, Need{c.name, err})
		if err != nil {
			return fmt.Errorf("store %s (%s): %s: %w", p.s.name, p.s.place(), c.name, err)
		}
	}
	return nil
}

// probeTries is how often a check is run that gets no definite answer.
const probeTries = 3

// The first try of a check ends after firstTryWithin, or after so many latencies of a slow store.
const firstTryWithin, firstTryRequests = 5 * time.Second, 20

// retry runs a check, each time with new keys. One broken connection must not make a store
// count as unavailable, and one request that hangs must not hold a start up for long.
func (p *probe) retry(check func(*probe) error) error {
	whole := p.ctx
	first, cancel := context.WithTimeout(whole, max(firstTryWithin, firstTryRequests*p.s.e.Latency()))
	defer cancel()
	p.ctx = first
	for try := 1; ; try++ {
		p.base = ProbePrefix + strings.ToLower(rand.Text()) + "/"
		err := check(p)
		late := p.ctx.Err() != nil && whole.Err() == nil // Its result is no finding.
		if p.ctx = whole; !late && (err == nil || errors.Is(err, ErrAbility) || try == probeTries || whole.Err() != nil) {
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
	results  sync.Map         // a Need by its name
	judged   []format.Cluster // whose folders the settings must suit; none: the endpoint's own
	quiet    bool             // the settings are only read: the caller reports or refuses them
	thorough bool             // settings that the store has failed to send are an error, and not only a warning

	mu   sync.Mutex
	keys []string  // to delete at the end
	ups  []core.Op // aborts of the uploads that were begun

	// Only one sequence uses each of the fields below.
	can           Abilities
	copiesAnswer  string // "": the bucket has it already
	copiesDamaged bool   // the answer in the bucket

	firstKey, firstVersion string   // of the first PUT; the key is complete
	firstExpiry            string   // its header x-amz-expiration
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
func bodyOf(b string) *driver.Body {
	crc := format.CRC([]byte(b))
	return &driver.Body{N: int64(len(b)), CRC: crc, HasCRC: true, Open: func() io.ReadCloser { return io.NopCloser(bytes.NewReader([]byte(b))) }}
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
		return lacksf("%s was answered %s, not %s", doing, r.Outcome, o)
	}
	return lacksf("%s was answered %s, not %s (%v)", doing, r.Outcome, o, err)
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
		return lacksf("a refused put changed the object to %q", r.Val)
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
			return lacksf("the last %d bytes of %q read as %q, of %d", n, probeBody, r.Val, r.Size)
		}
	}
	return nil
}

func (p *probe) absence() error {
	o := p.obj("absent")
	return concurrently([]core.Op{core.Stat(o), core.ReadTail(o, 8), core.ReadRange(o, 0, 8)}, func(op core.Op) error {
		r, err := p.do(op, "")
		doing := op.Kind.String() + " of a key that was never written"
		if r.Outcome == core.Refused && faultOf(op.Kind, err).Status == http.StatusForbidden {
			return lacksf("%s was answered 403, not 404: allow listing the bucket (on S3, s3:ListBucket)", doing)
		}
		return explain(r, err, core.Absent, doing)
	})
}

// expiry sends a put whose signature has been dead for a minute.
func (p *probe) expiry() error {
	o := p.obj("late")
	r, err := p.s.medium.putExpired(p, o, p.s.e.now()-120_000)
	if err := explain(r, err, core.Refused, "a put that expired a minute ago"); err != nil {
		return err
	}
	r, err = p.do(core.Stat(o), "")
	return explain(r, err, core.Absent, "the object of a put that expired a minute ago")
}

func (s remote) putExpired(p *probe, o core.Obj, then core.Ms) (core.Reply, error) {
	return p.putDirectly(context.WithValue(p.ctx, signedAtKey{}, then), s.writeOf(s.e.prefix+o.Key, 0, then+60_000))
}

// findLeftovers finds what killed processes left, and an answer that is too old.
func (p *probe) findLeftovers() error {
	page, err := p.s.pageOfObjects(p.ctx, p.s.http, provider.Query{Prefix: p.s.e.prefix + ProbePrefix})
	if err != nil {
		return nil // The next probe finds them.
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.UnixMilli(int64(p.s.e.now()))
	for _, o := range page.Objects {
		key, life := strings.TrimPrefix(o.Key, p.s.e.prefix), probeLeft
		if key == CopiesKey {
			life = copiesLife
		}
		if !o.Written.IsZero() && now.Sub(o.Written) > life {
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
