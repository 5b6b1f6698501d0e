package server

import (
	"context"
	"errors"
	"net/http"
	"time"

	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/journal"
	"nova/prod/star"
	"nova/prod/streams"
)

// Roles is what a process runs. Without stars, the fields from API to Declare are not read.
type Roles struct {
	// Process has the listeners, which may be older than the open cluster; nil makes one without any.
	Process  *Process
	Auditors []auditor.Config
	Stars    []star.Config // at most one of a class
	API      api.Config    // Serve sets all but Domain, Location and Stars.
	Tokens   string        // the file of tokens; "": everything is allowed
	// TenantLimits bound what the holders of issued tokens use of this process.
	TenantLimits api.TenantLimits
	// Together keeps streams on one server; see streams.Service.
	Together bool
	// ShutdownDelay is how long a balancer needs to notice that /readyz fails.
	ShutdownDelay time.Duration
	// Settings are the values, by flag, that nova status compares between servers.
	Settings map[string]string
	// Listen serves the API, and returns the URL at which other stars reach it.
	Listen func(api *http.ServeMux) (url string, err error)
	// Declare creates basins and streams before the process is ready; nil: none.
	Declare func(context.Context, *streams.Service) error

	// Journal records the machines, if it has a directory.
	Journal journal.Config
	// Lost receives why a store in this process, or a lock, has ended; may be nil.
	Lost <-chan error
	// Started is called with the URL of the stars once every role runs. Its error ends the process.
	Started func(url string) error
	// Stopping is called with the cause as the process begins to end, and Ended with the error of that. All three may be nil.
	Stopping, Ended func(error)
}

// ErrKilled, as the cause of its context, ends a process as a crash would.
var ErrKilled = errors.New("the process is killed")

// Failure is an error of a running process that the end of its context has not caused.
type Failure struct{ Err error }

func (f Failure) Error() string { return f.Err.Error() }

func (f Failure) Unwrap() error { return f.Err }

// AsFailure marks an error, unless it is nil.
func AsFailure(err error) error {
	if err == nil {
		return nil
	}
	return Failure{err}
}

// Serve runs roles on an open cluster until ctx ends, or one of them does. It then ends the process in good order.
func Serve(ctx context.Context, on *cluster.Cluster, r Roles) error {
	p := r.Process
	if p == nil {
		p = New(on.Log)
	}
	life, end := context.WithCancel(ctx)
	defer end()
	var cause, stopped error
	if ctx.Err() == nil {
		cause = p.work(life, on, r)
	}
	if r.Stopping != nil {
		r.Stopping(cause)
	}
	if end(); errors.Is(context.Cause(ctx), ErrKilled) {
		p.kill()
	} else {
		stopped = p.Stop()
	}
	err := errors.Join(cause, stopped)
	if errors.As(cause, new(Failure)) { // The stop has failed because of it.
		err = cause
	}
	if p.journal != nil {
		err = errors.Join(err, AsFailure(p.journal.Close()))
	}
	if r.Ended != nil {
		r.Ended(stopped)
	}
	return err
}

// work starts the roles, and returns when the process is to end.
func (p *Process) work(ctx context.Context, on *cluster.Cluster, r Roles) (err error) {
	r.Journal.Log = p.Log
	if r.Journal.Dir != "" {
		p.journal, err = journal.Open(r.Journal)
		if err != nil {
			return err
		}
		on.Journal = p.journal
	}
	url, err := p.start(ctx, on, r)
	if err == nil && r.Started != nil {
		err = r.Started(url)
	}
	if err != nil {
		return err
	}
	defer p.Log.Info("closing")
	return AsFailure(p.Wait(ctx, r.Lost))
}
