package star

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/prod/budget"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
	"nova/prod/star/tails"
)

// Config says what star to run.
type Config struct {
	ID       string // the star's name: it outlives its processes
	Class    core.Class
	URL      string // where it serves clients, so that other stars can send them here; "": nowhere
	Batch    ingest.BatchLimits
	Counters *cluster.Counters // may be shared; nil makes one
}

// Star runs a star in this process: the core's root machine, and beside it what
// gathers records into slots.
type Star struct {
	id         string
	host       *cluster.Host
	log        *slog.Logger
	batch      *ingest.Batcher
	recent     *ingest.Recent
	queue      *driver.Queue
	retryAfter time.Duration
	replicas   *replication

	ctx    context.Context
	cancel context.CancelCauseFunc
	done   chan struct{}  // closed when the machine has ended
	err    error          // why, once done is closed
	polls  sync.WaitGroup // They use the driver, which may be closed as soon as done is.

	giving  sync.RWMutex // read-locked from a request's entry in waiting until it is queued
	closing atomic.Bool  // the machine takes no request that is queued from now on
	lastID  atomic.Uint64
	mu      sync.Mutex
	waiting map[uint64]chan serve.Answer
	led     ledStreams
	tails   *tails.Gatherer
	notices atomic.Pointer[plan.Notices] // the machine's, stored before its answers are sent
	c       *cluster.Cluster
}

// errStarGone is the cause when a star's machine ended.
var errStarGone = errors.New("the server has ended")

// Start starts a star. It runs until Close or Kill, or its machine ends; Done
// says so.
func Start(c *cluster.Cluster, cfg Config) (*Star, error) {
	if err := keys.CheckStar(cfg.ID); err != nil {
		return nil, fmt.Errorf("start a server: %w", err)
	}
	if err := c.CheckHome(); err != nil {
		return nil, fmt.Errorf("start server %s: %w", cfg.ID, err)
	}
	if err := cluster.CheckReplicas(&c.Dials, cfg.Class, len(c.Stores.ByClass[cfg.Class])); err != nil {
		return nil, fmt.Errorf("start server %s: %w", cfg.ID, err)
	}
	log := c.Log.With("star", cfg.ID)
	s := &Star{id: cfg.ID, log: log, done: make(chan struct{}), waiting: map[uint64]chan serve.Answer{}, c: c}
	s.notices.Store(&plan.Notices{})
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	if cfg.Batch.Buffered <= 0 {
		cfg.Batch.Buffered = c.Memory.Batches
	}
	s.recent = ingest.NewRecent(cfg.ID, c.Memory.Recent)
	s.batch = ingest.NewBatcher(s.ctx, cfg.Batch, c.Now, s.recent, s.giveRequest)
	s.batch.CountWaits(c.Memory.Meters.Of(budget.Slots))
	s.batch.StoreLatency, s.batch.LargeChunk = c.Endpoint.UnloadedLatency, plan.LargeChunk(&c.Dials)
	s.batch.Busy = ingest.BusyLimits{Period: time.Duration(c.Dials.Linger[core.Standard]) * time.Millisecond, Bytes: plan.LeastOfBusy(&c.Dials)}
	s.batch.SlowDownWhile(func() bool { return c.Endpoint.Disk().IsTight() })
	s.retryAfter = time.Duration(c.Dials.BackoffFirst) * time.Millisecond
	var err error
	s.host, err = c.StarHost(cfg.ID, Lease(c), s.batch.Blobs(), cfg.Counters, log)
	if err != nil {
		return nil, fmt.Errorf("start server %s: %w", cfg.ID, err)
	}
	s.host.Env.Dials.KeptStreams = int(int64(c.Dials.KeptStreams) * c.Memory.Process / cluster.ProcessMemory)
	s.queue, s.tails = s.host.Driver.QueueNamed(serve.Queue), tails.NewGatherer()
	c.Running.Add(s.ctx, "server "+cfg.ID)
	if backup.IsReplaceable(cfg.ID) {
		c.Gate.ShortenLease()
	}
	c.Gate.BeginTerm()
	c.Gate.BoundFlushes(cfg.Batch.PerSecond)
	c.Peers.AddOwn(cfg.ID)
	go s.tails.Run(s.ctx, s.sendTails)
	s.polls.Go(func() { s.keepRegistered(time.Duration(min(c.Dials.SessionTTL, starTTL)) * time.Millisecond / 3) })
	s.polls.Go(func() { s.pollEmptyHints(&c.Kept) })
	s.replicas = &replication{c: c, star: s, class: cfg.Class}
	s.polls.Go(s.replicas.keep)
	go s.runMachine(func() error {
		m, announced := &serve.Star{Name: cfg.ID, Class: cfg.Class, URL: cfg.URL}, uint64(0)
		return c.RunMachine(s.ctx, s.host, transcript.Begin{Role: transcript.Star, Name: m.Name, Class: m.Class, URL: m.URL}, m, func(t core.Turn) bool {
			done := m.Step(t, &s.host.Env)
			if notices := m.Notices(); notices.Rev != s.notices.Load().Rev {
				s.notices.Store(new(notices))
			}
			epoch, stores := m.Chain()
			if s.replicas.note(epoch, stores); epoch != announced {
				announced = epoch
				c.Gate.AnnounceLease(cfg.ID, epoch)
			}
			return done
		})
	})
	return s, nil
}

// RunMachine drives the machine and hands its answers out until it ends.
func (s *Star) runMachine(drive func() error) {
	var answers sync.WaitGroup
	running, ended := context.WithCancel(s.ctx)
	answers.Go(func() { s.deliver(running) })
	err := s.acrossReconnections(drive)
	if err == nil {
		err = errStarGone
	}
	ended()
	answers.Wait() // The last answers arrive before those who wait for them hear of the end.
	s.cancel(err)
	s.batch.Wait()
	s.polls.Wait()
	s.err = err
	close(s.done)
}

// deliver hands the machine's answers to those who wait for them, until ctx has ended and none is left.
func (s *Star) deliver(ctx context.Context) {
	for {
		v, err := s.queue.Answer(ctx)
		if err != nil {
			return
		}
		a, err := serve.DecodeAnswer(v)
		if err != nil {
			s.log.Error("the server's state machine gave an answer that does not decode: this is a bug", "err", err)
			continue
		}
		s.mu.Lock()
		to := s.waiting[a.ID]
		delete(s.waiting, a.ID)
		s.mu.Unlock()
		if to != nil {
			to <- a
		}
	}
}

// sendRequest sends a request to the machine and waits for its answer.
func (s *Star) sendRequest(ctx context.Context, r serve.Request) (serve.Answer, error) {
	answer, err := s.giveRequest(ctx, r)
	if err != nil {
		return serve.Answer{}, err
	}
	return answer()
}

// giveRequest gives the machine a request, behind all that were given before, and returns what
// waits for the answer.
func (s *Star) giveRequest(ctx context.Context, r serve.Request) (answer func() (serve.Answer, error), err error) {
	s.giving.RLock()
	defer s.giving.RUnlock()
	if s.closing.Load() && r.Verb != serve.VerbClose {
		return nil, records.ReasonError(serve.Closing)
	}
	var to <-chan serve.Answer
	r.ID, to = s.expectAnswer()
	if err := s.queue.Push(ctx, r.Encode()); err != nil {
		s.forgetRequest(r.ID)
		return nil, fmt.Errorf("ask server %s: %w: %w", s.id, records.ErrUndecided, err)
	}
	return func() (serve.Answer, error) {
		defer s.forgetRequest(r.ID)
		return s.awaitAnswer(ctx, to)
	}, nil
}

// expectAnswer returns the ID for a request, and where its answer will come.
func (s *Star) expectAnswer() (id uint64, answer <-chan serve.Answer) {
	id, to := s.lastID.Add(1), make(chan serve.Answer, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting[id] = to
	return id, to
}

func (s *Star) forgetRequest(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiting, id)
}

func (s *Star) awaitAnswer(ctx context.Context, to <-chan serve.Answer) (serve.Answer, error) {
	select {
	case a := <-to:
		return a, nil
	case <-ctx.Done():
		return serve.Answer{}, fmt.Errorf("await server %s's answer: %w: %w", s.id, records.ErrUndecided, context.Cause(ctx))
	case <-s.ctx.Done():
		select {
		case a := <-to: // it came with the star's end
			return a, nil
		default:
		}
		return serve.Answer{}, fmt.Errorf("await server %s's answer: %w: %w", s.id, records.ErrUndecided, context.Cause(s.ctx))
	}
}

// Open makes the star the leader of a stream, unless it is already, and returns the stream's
// next sequence number. Where the stream was not open here, or its last append failed, that
// number says which records are in. While another star leads it, or no answer is
// definite, Open tries again until ctx ends.
func (s *Star) Open(ctx context.Context, stream uint64) (next uint64, err error) {
	for {
		next, err := s.TryOpen(ctx, stream)
		if r := records.Reason(err); r != serve.Held && r != serve.Undecided && r != serve.Busy {
			return next, err
		}
		select {
		case <-time.After(s.retryAfter):
		case <-ctx.Done():
			return 0, err
		}
	}
}

// TryOpen is one try of Open.
func (s *Star) TryOpen(ctx context.Context, stream uint64) (next uint64, err error) {
	return s.open(ctx, serve.Request{Verb: serve.VerbOpen, Stream: stream})
}

// Leads reports whether the star leads a stream, as far as this process knows. If not, the next
// append or question for the tail says so.
func (s *Star) Leads(stream uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.led.use(stream)
}

// Forget notes that the star does not lead a stream any more, or that the stream is deleted.
func (s *Star) Forget(stream uint64) {
	s.recent.Forget(stream)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.led.remove(stream)
}

// Leave is Forget for a stream that is not deleted. The star keeps its records that are not absorbed.
func (s *Star) Leave(stream uint64) {
	s.recent.Leave(stream)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.led.remove(stream)
}

// Appender begins a session of appends to a stream. Like Session's reads it takes records as they are
// stored, and so must not be used for an encrypted stream: package streams encrypts and decrypts.
func (s *Star) Appender(stream uint64) *ingest.Appender { return s.batch.Appender(stream) }

// Append appends one batch to a stream that the star has open. It blocks while too much is on
// its way.
func (s *Star) Append(ctx context.Context, stream uint64, b ingest.Batch) (*ingest.Pending, error) {
	return s.Appender(stream).Add(ctx, b)
}

// Tail is where a stream ends that the star has open. Every record that was acknowledged before
// the call, by whomever, is below it. If the star does not lead the stream any more, the error
// has the reason serve.NotOpen.
func (s *Star) Tail(ctx context.Context, stream uint64) (serve.Tail, error) {
	id, answer := s.expectAnswer()
	defer s.forgetRequest(id)
	s.tails.Begin(id, stream)
	defer s.tails.End(id)
	a, err := s.awaitAnswer(ctx, answer)
	if err == nil && a.Outcome != serve.Tailed {
		err = records.ReasonError(a.Reason)
	}
	if err != nil {
		return serve.Tail{}, fmt.Errorf("ask server %s where stream %d ends: %w", s.id, stream, err)
	}
	return a.Tail, nil
}

// sendTails does without s.giving: a tail changes nothing, so it may reach a new machine although
// its caller was told that it is undecided.
func (s *Star) sendTails(all []serve.TailRequest) {
	_ = s.queue.Push(s.ctx, serve.Request{Verb: serve.VerbTails, Tails: all}.Encode()) // It fails only with s.ctx, which the callers see.
}

// Await returns once the star has acknowledged a record of a stream with this sequence number or
// a higher one, or ctx has ended.
func (s *Star) Await(ctx context.Context, stream, seq uint64) error {
	return s.recent.Await(ctx, stream, seq)
}

// Trimmed is where a stream begins by the trim commands that the star has acknowledged last; 0: it
// knows of none. The stream's watermark has them only once they are absorbed.
func (s *Star) Trimmed(stream uint64) uint64 { return s.recent.Trimmed(stream) }

// Seek is Session.Seek among the records that the star has acknowledged last; 0: none of them is older.
func (s *Star) Seek(stream, timestamp uint64) uint64 { return s.recent.Seek(stream, timestamp) }

// Done is closed when the star's machine has ended; Err then says why.
func (s *Star) Done() <-chan struct{} { return s.done }

// Err is why the star ended; call it once Done is closed.
func (s *Star) Err() error {
	if errors.Is(s.err, errStarGone) || errors.Is(s.err, errKilled) {
		return nil
	}
	return s.err
}

// Close asks the star to absorb everything, hand its streams back and end, and
// gives its registration back. When ctx ends before it has, the star is dropped
// as it is, like by Kill.
func (s *Star) Close(ctx context.Context) error {
	s.refuseRequests(ctx)
	a, err := s.sendRequest(ctx, serve.Request{Verb: serve.VerbClose})
	if err == nil && a.Outcome != serve.Closed {
		err = records.ReasonError(a.Reason)
	}
	if err != nil {
		s.Kill()
		return fmt.Errorf("stop server %s: %w", s.id, err)
	}
	select {
	case <-s.done:
	case <-ctx.Done():
		s.Kill()
		return fmt.Errorf("stop server %s: %w", s.id, context.Cause(ctx))
	}
	if err := s.host.ReleaseLeases(ctx); err != nil {
		return errors.Join(s.Err(), fmt.Errorf("stop server %s: %w", s.id, err))
	}
	return s.Err()
}

// refuseRequests returns once no request can be queued behind a close, where it would end as undecided.
func (s *Star) refuseRequests(ctx context.Context) {
	s.closing.Store(true)
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		if s.giving.TryLock() { // Lock would outlast ctx if the queue is full.
			s.giving.Unlock()
			return
		}
	}
}

var errKilled = errors.New("the server was killed")

// Kill drops the star as a crash would: nothing is absorbed, handed back or
// released. Only a lease in an embedded metastore ends, as it would at the start after a crash.
func (s *Star) Kill() {
	s.cancel(errKilled)
	<-s.done
	if !s.c.EmbedsMetastore {
		s.host.EndAsCrash()
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), revokeWithin)
	defer cancel()
	_ = s.host.ReleaseLeases(ctx) // If this fails, the lease runs out.
}
