package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"nova/internal/human"
	"nova/internal/positions"
	"nova/internal/retry"
	"nova/internal/sizes"
	"nova/prod/s2"
)

// Worker processes the records of all streams of a basin whose names have a prefix; see Client.Work.
// Its functions are called one at a time, on the goroutine of Work.
type Worker struct {
	Basin, Prefix string
	// Positions names the file that says how far each stream has been delivered. It is created if it is
	// missing. Beside it are the files NAME.lock and, during a save, NAME.new.
	// Without Follow it may be empty. The run is then an export, which delivers each stream from its start.
	Positions string
	// Follow keeps the worker running. Otherwise it ends once it has delivered every record that was
	// acknowledged before it began.
	Follow bool
	// Since and Until, unless zero, limit an export to the records whose timestamps are from Since on, and before Until.
	Since, Until time.Time

	// Handle takes the next records of a stream, including trims and fences. An error ends the work.
	Handle func(stream s2.StreamTail, records []s2.SequencedRecord) error
	// HandleGone, unless nil, takes the event that a stream is gone, also if that happened while no worker ran. Each
	// event comes at least once, after the delivered records of its stream, and before any record of a later stream of
	// that name. It counts as a record for Flush and Room. An error ends the work.
	HandleGone func(Gone) error
	// Flush, unless nil, makes the results of Handle durable. It is called before positions are saved.
	// An error ends the work, and the records since the last Flush are delivered again by the next.
	Flush func() error
	// Room, unless nil, returns how many more records Handle can take before the next Flush. When it returns 0,
	// the worker flushes and saves at once. Otherwise it does so every second, and when it has caught up.
	Room func() int
	// Report is told of all that is skipped, repeated or delayed.
	Report func(Notice)
}

const (
	listEvery  = 5 * time.Second
	saveEvery  = time.Second
	maxReading = 16 // streams at a time
)

// Work delivers each record at least once, in the order of its stream. It lists the streams with their tails,
// reads those that have grown, and saves a position only after Handle and Flush have returned. Streams whose
// last read has failed get at most half of the concurrent reads, so that they do not hold up the others.
//
// Without Follow, the error is nil only if every record that was acknowledged before the call is delivered, or is in a
// Notice. With Follow, Work returns the error of ctx when that ends. It then outlasts any outage that begins after the
// first list.
func (c *Client) Work(ctx context.Context, w Worker) error {
	return c.workOn(ctx, positions.System{}, w)
}

func (c *Client) workOn(ctx context.Context, disk positions.Disk, w Worker) error {
	if w.Handle == nil || w.Report == nil {
		return errors.New("a worker needs Handle and Report")
	}
	if w.Room == nil {
		w.Room = func() int { return math.MaxInt }
	}
	file, err := w.openPositions(disk)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &work{Worker: w, c: c, file: file, isNewFile: file.Cluster == "", behind: map[string]*backlog{}, results: make(chan readResult, maxReading)}
	err = r.run(ctx)
	unsaved := cmp.Or(r.save(), file.Close())
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) { // The caller expects that error, and would miss the other.
		return cmp.Or(unsaved, err)
	}
	return cmp.Or(err, unsaved)
}

func (w Worker) openPositions(disk positions.Disk) (*positions.File, error) {
	switch isUnlimited := w.Since.IsZero() && w.Until.IsZero(); {
	case w.Positions != "" && !isUnlimited:
		return nil, errors.New("a worker with Positions cannot have Since or Until: it would pass over the other records for good")
	case w.Positions != "":
		return positions.Open(disk, w.Positions)
	case w.Follow:
		return nil, errors.New("a worker that follows needs Positions")
	}
	return positions.InMemory(), nil
}

// work is one call of Work. Only the requests of reads run on other goroutines.
type work struct {
	Worker
	c    *Client
	file *positions.File

	isNewFile  bool                // until the first list into a new file of positions has ended
	listed     bool                // a page of a list has come
	listCost   time.Duration       // how long the servers have worked on the last list
	stuckSince time.Time           // when only failing streams were left; zero once one of them is read
	behind     map[string]*backlog // by the streams' ids
	queue      []*backlog          // those that wait for their next read
	retries    []*backlog          // the same, if their last read has failed
	reading    int
	retrying   int // how many of those reads are retries
	results    chan readResult

	saved   time.Time
	unsaved error // why a save has failed; no later one is tried
}

func (r *work) run(ctx context.Context) error {
	for {
		began := time.Now()
		switch err := r.list(ctx); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
		case !r.Follow || !r.listed || needsAPerson(err) || errors.As(err, new(handlerError)):
			return err
		default:
			r.Report(Notice{Kind: ListFailed, Err: err})
		}
		if err := r.save(); err != nil { // The next run must know the listed tails, even if Handle fails.
			return err
		}
		// Long lists take at most half of the time, and even a slow save leaves some for reads.
		nextList := time.Now().Add(max(listEvery-time.Since(began), r.listCost, listEvery/2))
		if err := r.readQueue(ctx, nextList); err != nil {
			return err
		}
		if !r.Follow {
			r.stuckSince = cmp.Or(r.stuckSince, time.Now())
			if mayPass, err := r.failures(); !mayPass || time.Since(r.stuckSince) >= r.c.patience {
				return err
			}
		}
		if err := r.save(); err != nil {
			return err
		}
		if retry.Sleep(ctx, time.Until(nextList)) != nil {
			return ctx.Err()
		}
	}
}

// readQueue gives each stream of the queue one read in turn, until none is left. A worker that follows stops
// at a time, and leaves its reads running.
func (r *work) readQueue(ctx context.Context, until time.Time) error {
	var due <-chan time.Time
	if r.Follow {
		due = time.After(time.Until(until))
	}
	for r.beginReads(ctx); r.reading > 0; r.beginReads(ctx) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-due:
			return nil
		case <-time.After(saveEvery - time.Since(r.saved)): // A read that hangs must not delay the save.
		case result := <-r.results:
			r.reading--
			if result.of.failures > 0 {
				r.retrying--
			}
			if err := ctx.Err(); err != nil { // The read has failed for no other reason.
				return err
			}
			if err := r.take(ctx, result); err != nil {
				return err
			}
		}
		if time.Since(r.saved) >= saveEvery {
			if err := r.save(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *work) enqueue(b *backlog) {
	b.queued = true
	if b.failures > 0 {
		r.retries = append(r.retries, b)
	} else {
		r.queue = append(r.queue, b)
	}
}

// beginReads starts as many of the queued reads as may run.
func (r *work) beginReads(ctx context.Context) {
	for most := sizes.Limit(maxReading, 2); r.reading < most; r.reading++ {
		var b *backlog
		switch {
		case len(r.retries) > 0 && r.retrying < most/2:
			b, r.retries = r.retries[0], r.retries[1:]
			r.retrying++
		case len(r.queue) > 0:
			b, r.queue = r.queue[0], r.queue[1:]
		default:
			return
		}
		p, _ := r.file.Get(b.ID)
		b.readAt = time.Now()
		go func() { r.results <- r.read(ctx, b, p) }()
	}
}

func (r *work) save() error {
	defer func() { r.saved = time.Now() }()
	if r.unsaved != nil || !r.file.Changed() {
		return r.unsaved
	}
	if r.Flush != nil {
		r.unsaved = r.Flush()
	}
	if r.unsaved == nil {
		r.unsaved = r.file.Save()
	}
	return r.unsaved
}

// failures returns the error of the streams that are behind, and whether a later read of one may succeed.
func (r *work) failures() (mayPass bool, err error) {
	var first *backlog
	for _, b := range r.behind {
		mayPass = mayPass || isTemporary(b.err)
		if first == nil || b.Name < first.Name {
			first = b
		}
	}
	if first == nil {
		return false, nil
	}
	return mayPass, fmt.Errorf("%s could not be read to the end, and the next run tries again; the first is %s: %w",
		human.Count(len(r.behind), "stream"), human.Quote(first.Name), first.err)
}
