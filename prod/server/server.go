package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/meta"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/start"
	"nova/prod/store"
)

// ErrUnreachable is wrapped by an error of Config.Connect that is worth waiting for.
var ErrUnreachable = errors.New("the metastore does not answer")

// NeedsUpgrade is why a process on a shared metastore of an old format is not ready.
const NeedsUpgrade = string(start.NeedsUpgrade)

// Config says which cluster Run serves, and how it may come by it.
type Config struct {
	Restore, TakeOver bool // the flags
	Shared            bool // the metastore is a database, and not a directory
	// Options has the flags that say what to restore. Those that accept a loss hold only for a metastore that
	// is empty when the process starts: they were given for that loss. The restore also ignores those with which a
	// server has served before.
	Options restore.Options
	// RefuseNew, unless it is nil, is why the server may not create a cluster.
	RefuseNew error
	Log       *slog.Logger

	// CheckFiles refuses a file that the roles could not use. It is called before each attempt; nil: there is none.
	CheckFiles func() error
	// Connect is called for each attempt, since the database may have lost its schema.
	Connect func(context.Context) (Connection, error)
	// Observer is told of each restore; nil: nobody is.
	Observer restore.Observer
	// Roles says what to run on the open cluster. Its context ends after they have.
	Roles func(context.Context, *cluster.Cluster) (Roles, error)
	// Unready is told why the server does not serve, in words that clients may read.
	Unready func(why string)
}

// Run is a nova serve. It makes, opens or restores the cluster as package start decides, serves it, and begins again
// if the metastore changes under it. It returns when ctx ends, or with why the server is refused or has failed.
func Run(ctx context.Context, c Config) error { return (&life{given: c}).run(ctx) }

// given names a Config where a cluster.Config is embedded too.
type given = Config

// life is what a server remembers from one attempt to the next.
type life struct {
	given

	served       string            // the id of the cluster
	unexplained  int               // attempts in a row that have failed for no known cause
	denied       [core.Kinds]uint8 // attempts since it last served that a bucket has denied, by the kind of request
	heardServing time.Time
	heardLost    time.Time // since when the others are disconnected
	superseded   time.Time // when it first saw that a later generation has begun
	restored     bool      // it has begun a restore since it last served, so it waits for no other's servers
	rest         time.Duration
}

// Connection is a metastore and the buckets, for one attempt.
type Connection struct {
	cluster.Config
	Name string // of the metastore, for messages
	// Place tells the database of a Shared server from its copies.
	Place  Place
	Copied bool // it is a directory that was copied while in use
	// Receipt names the move of a directory's objects to a bucket; "": there was none.
	Receipt string
	// Check refuses flags or files that do not fit the cluster in the metastore; nil: all do.
	Check func(context.Context, format.Membership) error
	// Checked is called once the checks of a start have passed, before the metastore is changed; nil: nobody asks.
	Checked func() error
	Close   func()
}

// Place is what a metastore that several servers share knows of where it runs; see postgres.Database.
type Place interface {
	HasServed(context.Context) (bool, error)
	HasMoved(context.Context) (bool, error)
	IsKnownCopy(context.Context) (bool, error)
	IsInUse(ctx context.Context, within time.Duration) (bool, error)
	MarkPlace(context.Context) error
	MarkCopy(context.Context) error
}

const (
	// openWithin bounds the opening of a cluster. initWithin leaves time to compare a large one with its buckets.
	openWithin, initWithin = time.Minute, 10 * time.Minute
	// longestPause is between two attempts.
	longestPause = 5 * time.Second
)

func (s *life) run(ctx context.Context) error {
	var said start.Reason
	var saidAt time.Time
	for pause := time.Duration(0); ; pause = min(max(2*pause, time.Second), longestPause) {
		d, served, err := s.attempt(ctx)
		if d.Action != start.Wait || ctx.Err() != nil {
			return err
		}
		s.Unready(string(d.Reason))
		if served {
			pause, said = 0, ""
			s.Log.Warn("the server starts again", "why", err.Error())
		} else if d.Reason != said || d.Reason == start.Failed || time.Since(saidAt) > time.Minute {
			said, saidAt = d.Reason, time.Now()
			s.Log.Warn(string(d.Reason)+": waiting", "err", err.Error())
		}
		if err := retry.Sleep(ctx, max(pause, s.rest)); err != nil {
			return err
		}
		s.rest = 0
	}
}

// attempt ends with Wait or Refuse and an error, or when ctx ends.
func (s *life) attempt(ctx context.Context) (_ start.Decision, served bool, _ error) {
	if s.CheckFiles != nil {
		if err := s.CheckFiles(); err != nil {
			return s.fail(start.Lasting), false, err
		}
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return s.fail(s.unlessRepeated(classify(err), err)), false, err
	}
	defer c.Close()
	if err := c.CheckReplicas(); err != nil {
		return s.fail(start.Lasting), false, err
	}
	a := &attempt{life: s, Connection: c, Log: s.Log}
	if d, err := a.prepareInTurn(ctx); err != nil {
		return d, false, err
	}
	c.OpenWithin = openWithin
	on, err := cluster.Open(ctx, c.Config)
	if err != nil {
		return s.fail(s.unlessRepeated(a.classify(ctx, err), err)), false, err
	}
	defer on.Close()
	s.served, s.unexplained, s.restored = on.Identity().ID, 0, false
	clear(s.denied[:])
	s.heardServing, s.heardLost, s.superseded = time.Time{}, time.Time{}, time.Time{}
	if s.Options.AcceptLoss || !s.Shared { // Another server of a database may still have the flag.
		restore.NoteConsent(ctx, on.Buckets, s.Options.AcceptLoss)
	}
	if s.Shared { // A standby that is promoted under running servers serves the cluster from then on.
		on.OnEachConnection(a.Place.MarkPlace)
	}
	if err = s.serve(ctx, on); ctx.Err() != nil && on.IsSuperseded() { // Its successor absorbs what its stars could not.
		err = nil
	}
	if err == nil || ctx.Err() != nil || !s.mode().Unattended() {
		return s.fail(start.Fatal), true, err
	}
	return s.fail(cmp.Or(a.classify(ctx, err), start.Fatal)), true, err
}

func (s *life) serve(ctx context.Context, on *cluster.Cluster) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	roles, err := s.Roles(ctx, on)
	if err != nil {
		return err
	}
	return Serve(ctx, on, roles)
}

func (s *life) mode() start.Mode {
	switch {
	case s.TakeOver:
		return start.TakeOver
	case s.Restore && s.Shared:
		return start.Recover
	case s.Restore:
		return start.RestoreOnce
	}
	return start.Plain
}

func (s *life) fail(how start.Failure) start.Decision {
	return start.Decide(start.Facts{Mode: s.mode(), Served: s.served != "", Failure: how})
}

// classify returns start.None for an error without a known cause.
func classify(err error) start.Failure {
	fault, ofStore := errors.AsType[*store.Fault](err)
	_, changed := metastoreBy(err)
	switch {
	case errors.Is(err, ErrUnreachable), ofStore && fault.Unavailable():
		return start.Unanswered
	case changed, errors.Is(err, gate.ErrReplaced), errors.Is(err, meta.ErrLockLost), restore.IsTransient(err),
		s2.HasCode(err, s2.CodeUnavailable): // From an init file.
		return start.Temporary
	}
	return start.None
}

// lastingDenials is how often a bucket must deny one kind of request before that counts as its policy. Buckets
// also answer 403 now and then while credentials are renewed.
const lastingDenials = 4

// unlessRepeated lets a failure without a known cause pass once, and a bucket's denial several times.
func (s *life) unlessRepeated(how start.Failure, err error) start.Failure {
	if how != start.None {
		s.unexplained = 0
		return how
	}
	if kind, denied := deniedRequest(err); denied {
		if s.denied[kind] == lastingDenials-1 {
			return start.Lasting
		}
		s.denied[kind]++
		return start.Temporary
	}
	if s.unexplained++; s.unexplained > 1 {
		return start.Lasting
	}
	return start.Temporary
}

func deniedRequest(err error) (_ core.Kind, denied bool) {
	if fault, ok := errors.AsType[*store.Fault](err); ok {
		return fault.Op, fault.Status == http.StatusForbidden
	}
	wrong, ok := errors.AsType[*store.WrongStore](err)
	return core.KStat, ok && wrong.Denied
}

// metastoreBy returns the state that an error has shown.
func metastoreBy(err error) (_ start.Metastore, shown bool) {
	switch {
	case errors.Is(err, cluster.ErrRestoring):
		return start.Unfinished, true
	case errors.Is(err, gate.ErrSuperseded):
		return start.Superseded, true
	case errors.Is(err, gate.ErrForked):
		return start.Forked, true
	}
	return start.SetBack, errors.Is(err, gate.ErrSetBack)
}

// expects notes an answer, and returns start.Facts.Expected. The grace period, four minutes by default,
// outlasts a restart of the other servers or of their database, and their first start after a restore.
// A rival does not start it: two that wait would renew it for each other.
func (s *life) expects(f start.Facts, d *core.Dials) bool {
	if f.Metastore == start.Superseded && s.superseded.IsZero() {
		s.superseded = time.Now()
	}
	switch heard := f.Others; {
	case heard == start.Serving, heard == start.Operator:
		s.heardServing, s.heardLost = time.Now(), time.Time{}
	case heard == start.Nobody:
		s.heardLost = time.Time{}
	case heard == start.Disconnected && s.heardLost.IsZero():
		s.heardLost = time.Now()
	}
	grace := 8 * gate.CheckEvery(d)
	return min(time.Since(s.heardServing), time.Since(s.heardLost)) < grace || !s.restored && time.Since(s.superseded) < grace
}

// Lock is held until Release. What Lost receives belongs in Roles.Lost: another process has the lock then.
type Lock interface {
	Lost() <-chan error
	Release()
}

// TakeNumber takes the lowest number from 1 that no other server of a database has, and that is not retired.
func TakeNumber(ctx context.Context, db meta.Database, log *slog.Logger, retired func(number int) bool) (Lock, int, error) {
	return meta.TakeNumber(ctx, db, log, retired)
}
