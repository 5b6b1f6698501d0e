package star

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/pressure"
	"nova/prod/star/readahead"
	"nova/prod/star/records"
)

// Session runs the verbs of a stream's life and reads streams, one call at a time
// or many abreast. It leads nothing and holds no lease.
type Session struct {
	host    *cluster.Host
	Cluster *cluster.Cluster
	clock   *cluster.ClockCheck
	now     func() core.Ms // by which records expire
	sinks   *sinks
	reader  *readahead.Reader

	footers knownFooters
	creates creates

	suspects suspects

	life  context.Context // ends with Close
	end   context.CancelFunc
	mu    sync.Mutex     // guards that no call begins once Close waits
	calls sync.WaitGroup // calls that are at work in the driver
}

// NewSession makes a session.
func NewSession(c *cluster.Cluster, tally *cluster.Counters) (*Session, error) {
	return NewSessionAt(c, tally, c.Now)
}

func NewSessionAt(c *cluster.Cluster, tally *cluster.Counters, now func() core.Ms) (*Session, error) {
	if err := c.CheckHome(); err != nil {
		return nil, err
	}
	s := &Session{Cluster: c, now: now, clock: cluster.NewClockCheck(c.Buckets), sinks: &sinks{got: map[int][]byte{}}}
	s.life, s.end = context.WithCancel(context.Background())
	memory := c.Memory
	cache := readahead.NewCache(memory.ReadCache, time.Duration(c.Dials.FooterLife)*time.Millisecond)
	s.reader = &readahead.Reader{Memory: memory.Reads, Cache: cache, Plan: s.PlanRead, Fetch: s.fetchExtents}
	var err error
	s.host, err = c.ReaderHost(cluster.ReaderParts{Sinks: s.sinks, Stores: cache.Stores(c.ReaderRoutes()), Fetches: readConnections(memory), Now: now}, tally)
	if err != nil {
		return nil, fmt.Errorf("make a session: %w", err)
	}
	s.host.Env.Dials.FootersAbreast = readahead.Width // serve.Fetch takes its width from this dial.
	return s, nil
}

// Close ends the session, and the calls that are running.
func (s *Session) Close(ctx context.Context) error {
	s.mu.Lock()
	s.end()
	s.mu.Unlock()
	s.calls.Wait()
	return s.host.ReleaseLeases(ctx)
}

var errSessionClosed = errors.New("the session is closed")

// beginCall is enter for a call that uses the driver directly. Like a machine, it ends when the
// process reconnects: the change log of another etcd says nothing about its replies.
func (s *Session) beginCall(ctx context.Context) (_ context.Context, done func(), err error) {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := s.Cluster.ForMachine(ctx)
	return ctx, func() { cancel(); leave() }, nil
}

// enter begins a call's work in the driver: its context ends with the session, too. The caller
// must call done before it begins anything else.
func (s *Session) enter(ctx context.Context) (_ context.Context, done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil {
		return nil, nil, errSessionClosed
	}
	s.calls.Add(1)
	ctx, cancel := context.WithCancelCause(ctx)
	forget := context.AfterFunc(s.life, func() { cancel(errSessionClosed) })
	return ctx, func() { forget(); cancel(nil); s.calls.Done() }, nil
}

// driveMachine runs one machine; see Cluster.run.
func (s *Session) driveMachine(ctx context.Context, b transcript.Begin, m any, step func(core.Turn) bool) error {
	ctx, done, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer done()
	return s.Cluster.RunMachine(ctx, s.host, b, m, step)
}

// verbTries is how often a verb that ended with nothing definite is run again.
const verbTries = 5

// runUntilDefinite runs a machine until it ends with something definite. fresh makes m, a pointer
// to it, anew for each try; b says what it is.
func (s *Session) runUntilDefinite(ctx context.Context, doing string, b transcript.Begin, m any, fresh func() func(core.Turn, *core.Env) core.Verdict) error {
	for try := 1; ; try++ {
		v := core.Working
		step := fresh()
		err := s.driveMachine(ctx, b, m, func(t core.Turn) bool {
			v = step(t, &s.host.Env)
			return v != core.Working
		})
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w: %w", doing, records.ErrUndecided, err)
		case v == core.Done:
			return nil
		case v == core.Broken:
			return fmt.Errorf("%s: %w: see the log, and %s", doing, records.ReasonError(serve.Damaged), s.Cluster.Spell.Command("nova verify"))
		case try == verbTries && (b.Role == transcript.ReadPlan || b.Role == transcript.Seek):
			return fmt.Errorf("%s: %s", doing, s.Cluster.WhoIsAway())
		case try == verbTries:
			return fmt.Errorf("%s: %w: %s", doing, records.ErrUndecided, s.Cluster.WhoIsAway())
		}
		s.Pause(ctx)
	}
}

// Create makes a stream and returns its id. When the address is taken the error
// has the reason serve.NameTaken, and the id is whose it is.
func (s *Session) Create(ctx context.Context, spec serve.Spec) (id uint64, err error) {
	id, _, err = s.CreateStream(ctx, spec)
	return id, err
}

func (s *Session) createAlone(ctx context.Context, spec serve.Spec) (id uint64, err error) {
	var m serve.Create
	err = s.runUntilDefinite(ctx, fmt.Sprintf("create stream %s/%s", spec.Bucket, spec.Name), transcript.Begin{Role: transcript.Create, Spec: spec}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.Create{}
		return func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, spec) }
	})
	if err == nil {
		err = records.ReasonError(m.Reason)
	}
	return m.ID, err
}

// Delete deletes a stream; one that is deleted already is no error.
func (s *Session) Delete(ctx context.Context, id uint64) error {
	var m serve.Delete
	err := s.runUntilDefinite(ctx, fmt.Sprintf("delete stream %d", id), transcript.Begin{Role: transcript.Delete, Stream: id}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.Delete{}
		return func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, id) }
	})
	if err == nil && m.Reason != serve.Deleted {
		err = records.ReasonError(m.Reason)
	}
	return err
}

// ClearBasin deletes the streams of a basin that is marked as deleted, and then the basin.
func (s *Session) ClearBasin(ctx context.Context, name string) error {
	var m serve.ClearBasin
	err := s.runUntilDefinite(ctx, "delete its streams", transcript.Begin{Role: transcript.ClearBasin, Name: name}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.ClearBasin{}
		return func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, name) }
	})
	if err = cmp.Or(err, records.ReasonError(m.Reason)); err != nil {
		return fmt.Errorf("basin %s: %w", name, err)
	}
	return nil
}

// Trim raises a stream's watermark and returns it. Records that are acknowledged
// and not yet absorbed cannot be trimmed (serve.BeyondEnd): the watermark that is
// returned then is how far it could be. Storage is freed once a call has succeeded.
func (s *Session) Trim(ctx context.Context, id, to uint64) (mark uint64, err error) {
	var m serve.Trim
	err = s.runUntilDefinite(ctx, fmt.Sprintf("trim stream %d", id), transcript.Begin{Role: transcript.Trim, Stream: id, From: to}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.Trim{}
		return func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, id, to) }
	})
	if err == nil {
		err = records.ReasonError(m.Reason)
	}
	if err == nil && m.Watermark > 0 {
		_, err = s.Commit(ctx, plan.ArmTrim(&s.Cluster.Dials, id, cluster.WallClock()))
	}
	return m.Watermark, err
}

// SetPolicy changes a stream's age policy, where 0 lifts it, and how its records get timestamps.
func (s *Session) SetPolicy(ctx context.Context, id uint64, maxAge core.Ms, timestamps format.Timestamps) error {
	return s.Configure(ctx, id, serve.Spec{MaxAge: maxAge, Timestamps: timestamps})
}

// Configure changes the settings of a stream that spec.Change names.
func (s *Session) Configure(ctx context.Context, id uint64, spec serve.Spec) error {
	var m serve.SetPolicy
	err := s.runUntilDefinite(ctx, fmt.Sprintf("set the policy of stream %d", id), transcript.Begin{Role: transcript.SetPolicy, Stream: id, Spec: spec}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.SetPolicy{}
		return func(t core.Turn, e *core.Env) core.Verdict { return m.Configure(t, e, id, spec) }
	})
	if err == nil {
		err = records.ReasonError(m.Reason)
	}
	return err
}

// Get reads rows. A row that is absent has Rev 0.
func (s *Session) Get(ctx context.Context, ks ...string) ([]core.Row, error) {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	// The reads of one turn share a request to etcd.
	replies := make([]core.Reply, len(ks))
	var reads core.Group[core.Call]
	if err := s.host.Driver.Run(ctx, driver.StepFunc(func(t core.Turn) bool {
		return reads.Run(t, len(ks), core.TxnOps, func(i int, c *core.Call, t core.Turn) bool {
			r, answered := c.Await(t, core.Get(ks[i]))
			if answered {
				replies[i] = *r
			}
			return answered
		})
	})); err != nil {
		return nil, fmt.Errorf("read rows %s: %w: %s", ks, err, s.Cluster.WhoIsAway())
	}
	rows := make([]core.Row, len(ks))
	for i, k := range ks {
		r := &replies[i]
		if _, definite := r.Found(); !definite {
			return nil, fmt.Errorf("read row %s: %s: %s", k, r.Outcome, s.Cluster.WhoIsAway())
		}
		rows[i] = r.Row(k)
	}
	if lacksListed(rows) {
		return rows, s.awaitLog(ctx)
	}
	return rows, nil
}

// Commit sends a transaction. It reports whether the transaction was applied: if not, a compare
// has failed. After an error nobody knows.
func (s *Session) Commit(ctx context.Context, writes ...core.Write) (applied bool, err error) {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return false, err
	}
	defer done()
	switch r := s.host.Driver.Do(ctx, core.Txn(writes...)); r.Outcome {
	case core.OK:
		return true, nil
	case core.Conflict:
		return false, nil
	case core.Unknown:
		return false, fmt.Errorf("commit a change: %w: %s", records.ErrUndecided, s.Cluster.WhoIsAway())
	default:
		return false, fmt.Errorf("write to the metastore: %s: %w", r.Outcome, records.ErrUndecided)
	}
}

// Scan reads the first rows of a range, at most limit, and reports whether there are more.
func (s *Session) Scan(ctx context.Context, from, end string, limit int) (rows []core.Row, more bool, err error) {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return nil, false, err
	}
	defer done()
	r := s.host.Driver.Do(ctx, core.Scan(from, end, limit))
	if r.Outcome != core.OK {
		return nil, false, fmt.Errorf("read rows from %s on: %s: %s", from, r.Outcome, s.Cluster.WhoIsAway())
	}
	if cluster.IsListed(from) {
		err = s.awaitLog(ctx)
	}
	return r.Rows, r.More, err
}

// Lookup is the id of the stream at an address; serve.NoStream when there is none.
func (s *Session) Lookup(ctx context.Context, bucket, name string) (uint64, error) {
	rows, err := s.Get(ctx, keys.Name(bucket, name))
	if err != nil {
		return 0, fmt.Errorf("look stream %s/%s up: %w", bucket, name, err)
	}
	if rows[0].Rev == 0 {
		return 0, records.ReasonError(serve.NoStream)
	}
	found, err := format.DecodeName(rows[0].Val)
	if err != nil {
		return 0, fmt.Errorf("look stream %s/%s up: %w", bucket, name, err)
	}
	return found.ID, nil
}

// Info is what is known of one stream.
type Info struct {
	ID     uint64
	Stream format.Stream
	First  uint64 // records below it are gone
	End    uint64 // after the last record that is absorbed
	Star   string // whose chain holds its newest records
}

// Info reads what is known of a stream; serve.NoStream when there is none.
func (s *Session) Info(ctx context.Context, id uint64) (Info, error) {
	rows, err := s.Get(ctx, keys.Stream(id), keys.Writer(id), keys.Trim(id))
	if err != nil {
		return Info{}, fmt.Errorf("describe stream %d: %w", id, err)
	}
	if rows[0].Rev == 0 {
		return Info{}, fmt.Errorf("describe stream %d: %w", id, records.ReasonError(serve.NoStream))
	}
	in := Info{ID: id}
	if in.Stream, err = format.DecodeStream(rows[0].Val); err != nil {
		return Info{}, fmt.Errorf("describe stream %d: %w", id, err)
	}
	if rows[1].Rev != 0 {
		w, err := format.DecodeWriter(rows[1].Val)
		if err != nil {
			return Info{}, fmt.Errorf("describe stream %d: %w", id, err)
		}
		in.End, in.Star = w.End, w.Star
	}
	if rows[2].Rev != 0 {
		if in.First, err = format.DecodeNumber(rows[2].Val); err != nil {
			return Info{}, fmt.Errorf("describe stream %d: %w", id, err)
		}
	}
	return in, nil
}

// Streams calls f for every stream of a bucket ("": of all), in order of their
// names.
func (s *Session) Streams(ctx context.Context, bucket string, f func(Info) error) error {
	from, end := keys.NamesRange()
	if bucket != "" {
		from, end = keys.BucketNamesRange(bucket)
	}
	_, err := s.Cluster.Rows(ctx, 0, from, end, func(r core.Row) error {
		name, err := format.DecodeName(r.Val)
		if err != nil {
			return fmt.Errorf("list streams: row %s: %w", r.Key, err)
		}
		in, err := s.Info(ctx, name.ID)
		if records.Reason(err) == serve.NoStream {
			return nil // it was deleted just now
		}
		if err != nil {
			return err
		}
		return f(in)
	})
	if err == nil {
		_, err = s.Get(ctx, keys.StampKey) // See awaitLog.
	}
	return err
}

// Unsettled is how many rows of a stream still name slots of a chain.
func (s *Session) Unsettled(ctx context.Context, id uint64) (n int, err error) {
	from, end := keys.RefRange(id, 0)
	_, err = s.Cluster.Rows(ctx, 0, from, end, func(r core.Row) error {
		row, err := format.DecodeRef(r.Val)
		if err != nil {
			return fmt.Errorf("row %s: %w", r.Key, err)
		}
		if row.Kind == format.SpanRow {
			n++
		}
		return nil
	})
	return n, err
}

// Pressure says which requests etcd has room for.
func (s *Session) Pressure() *pressure.Gauge { return &s.Cluster.Pressure }

// StoreLatency is how long the stores usually take for a request; 0: not known.
func (s *Session) StoreLatency() time.Duration {
	return s.Cluster.Endpoint.Latency()
}

// UnloadedStoreLatency is StoreLatency without what the process's own load adds.
func (s *Session) UnloadedStoreLatency() time.Duration {
	return s.Cluster.Endpoint.UnloadedLatency()
}

// Origin returns the id of the cluster, and the generation that this process serves.
func (s *Session) Origin() (cluster string, generation uint32) {
	return s.Cluster.Identity().ID, s.Cluster.Generation
}
