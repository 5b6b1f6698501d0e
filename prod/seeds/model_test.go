package seeds

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/serve"
	"nova/internal/retry"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
	"nova/prod/store"
)

// clusterSeed is a small cluster on which one command runs at a time, and what its clients were told.
// The mutex guards the stores and the fault.
type clusterSeed struct {
	*steptest.Case
	config  cluster.Config
	meta    *memstores.Table
	buckets map[string]*memstores.Directory
	folder  string

	coverage *steptest.Coverage // nil: another test draws the options of its commands

	down     string // a bucket that does not answer
	reliable string // a bucket that has no faults
	fault    commandFault
	counting bool
	requests int
	aim      *requestAim // nil: faults are drawn

	streams   []*seedStream
	batches   []*seedBatch
	originals map[core.Obj]string // of the objects that were ever damaged
	rollBack  func()              // to before the last stream was created
	unjudged  bool                // the rows say nothing about the records
	hasSpare  bool                // the spare bucket is used up
}

type seedStream struct {
	serve.Spec
	id, first, end uint64
	deleted        bool
}

type batchState string

const (
	intact     batchState = "intact"
	unreadable batchState = "unreadable" // its ref names no intact copy
	givenUp    batchState = "given up"
)

// seedBatch is two records with the same body, which no other batch has.
type seedBatch struct {
	stream    *seedStream
	body      string
	end       uint64
	state     batchState
	replicas  []core.Obj
	mayBeLost bool // by the present command
}

func (b *seedBatch) first() uint64           { return max(b.end-2, b.stream.first) }
func (b *seedBatch) isIn(object string) bool { return strings.Count(object, b.body) == 2 }
func (b *seedBatch) isSettled() bool {
	return b.replicas != nil && strings.HasPrefix(b.replicas[0].Key, "data/")
}
func (b *seedBatch) String() string { return fmt.Sprint(b.body, " ", b.state, " in ", b.replicas) }

func (b *seedBatch) isAmong(ranges []admin.MissingRange) bool {
	return slices.ContainsFunc(ranges, func(m admin.MissingRange) bool {
		return m.ID == b.stream.id && m.First <= b.first() && b.end-1 <= m.Last
	})
}

// newClusterSeed returns empty stores. A layout has a letter for each standard bucket, a slash, and the express buckets.
func newClusterSeed(c *steptest.Case, layouts ...string) *clusterSeed {
	s := &clusterSeed{Case: c, buckets: map[string]*memstores.Directory{}, originals: map[core.Obj]string{}}
	for _, name := range []string{"a", "b", "x", "y", "spare", cluster.LocalStore} {
		s.buckets[name] = &memstores.Directory{Name: name, Call: s.call, Objects: map[string]string{}}
	}
	s.config = cluster.Config{Dials: cluster.Brisk(), Log: slog.New(slog.DiscardHandler), Unprobed: true}
	s.config.Dials.Shards, s.config.Dials.PollEvery = 1, 250
	layout := oneOf(s, "layout", layouts...)
	for class, letters := range strings.Split(layout, "/") {
		s.config.Buckets[class] = strings.Split(letters, "")
	}
	s.config.S3 = store.Config{Cloud: &seedCloud{buckets: s.buckets}, Dial: dialDate}
	if layout == "a/a" {
		s.config.S3 = store.Config{Backend: s.buckets["a"]}
	}
	s.useEmptyMetastore()
	return s
}

func (s *clusterSeed) create(ctx context.Context) error {
	m, err := cluster.Init(ctx, s.config, cluster.InitOptions{Name: s.config.Buckets[core.Standard][0]})
	s.folder = m.ID + "/"
	return err
}

// drawHistory creates the cluster, with records in slots, in settled objects or in both.
func (s *clusterSeed) drawHistory() {
	s.once(s.create)
	s.write()
	if s.oneIn(2, "settled") {
		s.audit()
		if s.oneIn(3, "writes again") {
			s.write()
		}
	}
}

// write appends to a new stream or two.
func (s *clusterSeed) write() {
	class := oneOf(s, "class", core.Standard, core.Express)
	s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
		star, err := star.Start(session.Cluster, star.Config{ID: fmt.Sprint("s", len(s.streams)), Class: class})
		s.must(err)
		defer func() { s.must(star.Close(ctx)) }()
		streams := []*seedStream{s.addStream(ctx, session, star, serve.Spec{Bucket: "one", Class: class})}
		if s.oneIn(2, "two streams") {
			streams = append(streams, s.addStream(ctx, session, star, serve.Spec{Bucket: "two", Class: class}))
		}
		for range 1 + s.below("slots", 4) {
			s.appendTo(ctx, star, streams[s.below("from stream", len(streams)):]...)
		}
		return nil
	}))
}

func (s *clusterSeed) addStream(ctx context.Context, session *star.Session, star *star.Star, spec serve.Spec) *seedStream {
	s.Locked(func() { s.rollBack = s.meta.Snapshot() })
	spec.Name = fmt.Sprint(len(s.streams))
	id, err := session.Create(ctx, spec)
	s.must(err)
	_, err = star.Open(ctx, id)
	s.must(err)
	s.streams = append(s.streams, &seedStream{Spec: spec, id: id})
	return s.streams[len(s.streams)-1]
}

func (s *clusterSeed) appendTo(ctx context.Context, leader *star.Star, streams ...*seedStream) {
	var pending []*ingest.Pending
	for _, stream := range streams {
		stream.end += 2
		b := &seedBatch{stream: stream, body: fmt.Sprintf("<%d to %d>", stream.id, stream.end), end: stream.end, state: intact}
		p, err := leader.Append(ctx, stream.id, star.Bodies([]byte(b.body), []byte(b.body)))
		s.must(err)
		s.batches, pending = append(s.batches, b), append(pending, p)
	}
	for _, p := range pending {
		_, err := p.Wait(ctx)
		s.must(err)
	}
}

// audit runs an auditor for long enough to rewrite the slots.
func (s *clusterSeed) audit() {
	config := auditor.Config{ID: "a", Guard: oneOf(s, "guard", auditor.GuardRefuses, auditor.GuardReports, auditor.GuardOff), Counters: &cluster.Counters{}}
	config.BytesPerSecond = oneOf(s, "rate", 0, 1e6, 2e8, 1e12)
	if s.oneIn(2, "other limits") {
		config.Cache, config.RequestsPerSecond, config.DeletesPerSecond, config.IdleBackupEvery = 64<<20, 1e4, 1e4, time.Minute
	}
	// The exceptions concern the staging file, which these slots would never reach.
	noteOptions(s, &config, "ID", "StagingBytes", "StagingDir", "StagingFile", "PlannedStaging", "BesideStars")
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		a, err := auditor.Start(c, config)
		s.must(err)
		s.checkWidth(a.Host.Env.Dials.MemberWidth, config.BytesPerSecond)
		time.Sleep(time.Second)
		return a.Close(ctx)
	}))
	s.expect(config.Counters.Objections.Load() == 0, "the guard objects")
}

// checkWidth requires that an auditor writes as many outputs at once as its budget finishes in a quarter of their grace.
func (s *clusterSeed) checkWidth(width int, bytesPerSecond float64) {
	d := &s.config.Dials
	fit := func(outputs int) bool {
		takes := float64(outputs) * float64(d.OutputCap) / bytesPerSecond
		return outputs <= d.MemberWidth && (bytesPerSecond == 0 || 4000*takes <= float64(d.OrphanGrace))
	}
	s.expect(width >= 1 && (width == 1 || fit(width)) && !fit(width+1), "outputs must fit the budget: %d at %g bytes a second", width, bytesPerSecond)
}

// auditSoon starts an auditor once a command has begun to wait for it.
func auditSoon(ctx context.Context, c *cluster.Cluster) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return
		}
		if a, err := auditor.Start(c, auditor.Config{ID: "a"}); err == nil { // Otherwise the command fails.
			<-ctx.Done()
			_ = a.Close(context.Background())
		}
	})
	return func() { cancel(); running.Wait() }
}

// shorten trims or deletes a stream.
func (s *clusterSeed) shorten() {
	stream := oneOf(s, "stream", s.streams...)
	stream.first = max(stream.first, uint64(s.below("trim to", int(stream.end)+1)))
	stream.deleted = s.oneIn(3, "delete") || stream.deleted
	s.change(8, s.inSession(func(ctx context.Context, session *star.Session) error {
		if stream.deleted {
			err := session.Delete(ctx, stream.id)
			if records.Reason(err) == serve.NoStream && s.row(keys.Stream(stream.id)) == "" {
				return nil
			}
			return err
		}
		mark, err := session.Trim(ctx, stream.id, stream.first)
		s.expect(err != nil || mark == stream.first, "%+v is trimmed to %d", stream, mark)
		return err
	}))
}

// live returns the batches that are neither trimmed nor deleted: all, or those in some states.
func (s *clusterSeed) live(states ...batchState) []*seedBatch {
	return slices.DeleteFunc(slices.Clone(s.batches), func(b *seedBatch) bool {
		return b.stream.deleted || b.end <= b.stream.first || states != nil && !slices.Contains(states, b.state)
	})
}

// locate finds a batch by its ref, and by the bytes in the buckets.
func (s *clusterSeed) locate(b *seedBatch) {
	m, refs := s.membership(), s.rows(keys.RefRange(b.stream.id, b.end-1))
	s.expect(len(refs) > 0, "%v has no ref", b)
	ref, err := format.DecodeRef(refs[0].Val)
	s.must(err)
	b.state, b.replicas = givenUp, nil
	stores := core.Stores{ByClass: [core.Classes][]core.Store{{m.Home()}, {m.Home()}}}
	for _, p := range plan.Places(&stores, b.stream.Bucket, b.stream.id, &ref, 0) {
		if p.First < b.end && b.end <= p.End {
			b.state, b.replicas = unreadable, p.Replicas
		}
	}
	for _, o := range b.replicas {
		text := s.object(o)
		if b.isIn(text) && !m.IsRetired(o.Store) {
			b.state = intact
		} else if tail, err := format.ParseTail(text, int64(len(text))); err == nil {
			for _, chunk := range tail.Footer.Chunks() {
				if chunk.Lost() && chunk.First < b.end && b.end <= chunk.End() {
					b.state = givenUp
				}
			}
		}
	}
}

// checkRecords is the invariant: no record becomes unreadable or is given up, unless an operator has accepted that.
func (s *clusterSeed) checkRecords() {
	if s.unjudged {
		return
	}
	for _, b := range s.live() {
		was := *b
		s.locate(b)
		s.expect(b.state == was.state || b.state == intact || b.mayBeLost, "%v has become %v", &was, b)
	}
}

// allowLoss says which batches the following commands may lose.
func (s *clusterSeed) allowLoss(may func(*seedBatch) bool) {
	for _, b := range s.live() {
		b.mayBeLost = may(b)
	}
}

func noBatch(*seedBatch) bool { return false }

// damage replaces an object.
func (s *clusterSeed) damage(o core.Obj, text string) {
	s.Logf("%v gets %d bytes", o, len(text))
	s.originals[o] = cmp.Or(s.originals[o], s.object(o))
	s.setObject(o, text)
	for _, b := range s.live() {
		s.locate(b)
	}
}

func (s *clusterSeed) isDamaged(o core.Obj) bool {
	return s.originals[o] != "" && s.originals[o] != s.object(o)
}

// hasSlot reports whether an undamaged slot outside a bucket has a batch.
func (s *clusterSeed) hasSlot(b *seedBatch, outside string) bool {
	return slices.ContainsFunc(s.objects(keys.SlotsPrefix), func(o core.Obj) bool {
		return string(o.Store) != outside && !s.isDamaged(o) && b.isIn(s.object(o))
	})
}

// readAll reads each batch.
func (s *clusterSeed) readAll(ctx context.Context, session *star.Session) error {
	for _, b := range s.live() {
		var got string
		count := b.end - b.first()
		_, err := session.Read(ctx, b.stream.id, b.first(), count, func(r *records.Record) error { got += string(r.Body); return nil })
		switch {
		case err == nil:
			s.expect(got == strings.Repeat(b.body, int(count)), "%v reads as %q", b, got)
		case records.Reason(err) == serve.Lost:
			s.expect(b.state == givenUp, "%v: %v", b, err)
			s.checkLostRange(b, err)
		case b.state == intact || (records.Reason(err) != serve.Missing && records.Reason(err) != serve.Damaged):
			return fmt.Errorf("%v: %w", b, err)
		}
	}
	return nil
}
