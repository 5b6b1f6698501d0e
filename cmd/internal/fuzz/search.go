// Package fuzz is the search of nova sim fuzz. It runs consecutive seeds for as long as it is told,
// and keeps one shrunk record of each distinct failure in a directory, from which it can resume.
//
// Seeds run in child processes, so that a stack overflow or an endless loop is a failure like any
// other. Only the parent writes to the directory.
package fuzz

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/human"
	"nova/sim/story"
)

// Options configure a search.
type Options struct {
	Dir      string
	For      time.Duration // 0: no limit
	Runs     int64         // how many seeds to run; 0: no limit
	First    *uint64       // the first seed of a new directory; nil: a random one
	Parallel int
	Shrink   Budget // for each failure
	Targets  Targets

	Worker   []string            // the command line of a process that calls Serve
	Host     string              // the seeded test binary of scenarios/host, with those of components beside it; "": neither run
	Program  string              // how a user starts the simulator: "nova sim"
	Quote    func(string) string // makes a path one word of a shell's command line
	Progress io.Writer
}

const (
	// seedsPerHostSeed gives the core, the host and the components about the same processor time.
	seedsPerHostSeed = 15
	// saveEvery bounds the work that is repeated after a kill.
	saveEvery = 2 * time.Second
	// Progress is printed after a minute, and then at intervals that double.
	firstProgress, longestSilence = time.Minute, 30 * time.Minute
)

// search is one invocation.
type search struct {
	Options
	began time.Time
	build string // of the workers
	host  *host  // nil: no host seeds run

	mu          sync.Mutex // guards Targets and the rest
	dir         *directory
	resumed     []run      // unfinished runs of an earlier invocation, and batches that are next
	stale       []*failure // of another build, and not yet tried again
	unshrunk    []*failure
	started     int64 // runs
	finished    tally
	tested      story.Totals
	gone        int      // failures that this build no longer has
	interrupted []string // names the runs that the end of the search has cut short
	saved       time.Time
	announced   time.Time
}

// Search searches until a limit is reached or the context ends, and prints a summary. It returns the
// number of failures that the directory holds, including those found earlier.
func Search(ctx context.Context, o Options, out io.Writer) (failures int, err error) {
	s := &search{Options: o, began: time.Now()}
	s.announced = s.began
	if s.build, err = buildOf(o.Worker[0]); err != nil {
		return 0, err
	}
	if o.Host != "" {
		if s.host, err = newHost(o.Host); err != nil {
			return 0, err
		}
	}
	if s.dir, err = openDirectory(o.Dir, o.First); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.dir.close()) }()
	s.printf("searching from seed %d in %s, %d at a time; Ctrl-C stops", s.dir.NextSeed, o.Quote(o.Dir), o.Parallel)
	if o.Targets.since != "" {
		s.printf("%s", &o.Targets)
	}

	// Old failures go first, or a new one could be taken for a duplicate of one that is then dropped.
	s.stale = filter(s.dir.Failures, func(f *failure) bool { return s.canRun(f.run) && f.Build != s.buildFor(f.run) })
	if err = s.work(ctx, s.nextRecheck); err == nil {
		s.resumed = filter(s.dir.Unfinished, s.canRun)
		s.unshrunk = filter(s.dir.Failures, (*failure).needsShrinking)
		err = s.work(ctx, s.nextTask)
	}
	if err = cmp.Or(err, s.dir.save()); err != nil {
		return 0, err
	}
	if err := s.dir.write(summaryFile, []byte(s.summary(mostFailures, math.MaxInt))); err != nil {
		return 0, err
	}
	_, err = io.WriteString(out, s.summary(failuresPerScreen, stepsPerScreen))
	return len(s.dir.Failures), err
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}

// pop removes the first element of a queue that is not empty.
func pop[T any](queue *[]T) T {
	first := (*queue)[0]
	*queue = (*queue)[1:]
	return first
}

func (s *search) canRun(r run) bool {
	return !r.Host || (s.host != nil && s.host.builds[r.Component] != "")
}

func (s *search) buildFor(r run) string {
	if r.Host {
		return s.host.builds[r.Component]
	}
	return s.build
}

// task is work for one worker.
type task func(context.Context, *worker) error

// work runs tasks in parallel until next, which is called under the lock, returns nil. The end of the
// context is no error.
func (s *search) work(ctx context.Context, next func() task) error {
	group, running := errgroup.WithContext(ctx)
	for range s.Parallel {
		group.Go(func() error {
			w := &worker{command: s.Worker}
			defer func() { _ = w.stop() }() // It reports its own kill.
			for running.Err() == nil {
				s.mu.Lock()
				do := next()
				s.mu.Unlock()
				if do == nil {
					break
				}
				if err := do(running, w); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}

func (s *search) nextRecheck() task {
	if len(s.stale) == 0 {
		return nil
	}
	f := pop(&s.stale)
	return func(ctx context.Context, w *worker) error { return s.recheck(ctx, w, f) }
}

// nextTask prefers shrinking, and goes on with it beyond the limits of the search.
func (s *search) nextTask() task {
	if len(s.unshrunk) > 0 {
		f := pop(&s.unshrunk)
		return func(ctx context.Context, w *worker) error { return s.shrink(ctx, w, f) }
	}
	if s.Runs > 0 && s.started >= s.Runs || s.For > 0 && time.Since(s.began) >= s.For {
		return nil
	}
	s.started++
	var r run
	switch {
	case len(s.resumed) > 0:
		r = pop(&s.resumed)
	case s.host != nil && s.started%(seedsPerHostSeed+1) == 0:
		r = s.dir.beginHostSeed()
		if len(s.host.components) > 0 {
			s.resumed = append(s.resumed, s.dir.beginComponent(s.host.components))
		}
	default:
		r = s.dir.beginSeed(s.Targets.take(s.dir.NextSeed))
	}
	return func(ctx context.Context, w *worker) error { return s.try(ctx, w, r) }
}

func (s *search) execute(ctx context.Context, w *worker, r run) (got outcome, err error) {
	if r.Host {
		got, err = s.host.run(ctx, r)
	} else {
		got, err = w.do(ctx, job{Seed: r.Seed, At: r.At})
	}
	if err != nil && ctx.Err() != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.interrupted = append(s.interrupted, r.String())
	}
	return got, err
}

// try runs a seed, and keeps its failure if it is of a new kind.
func (s *search) try(ctx context.Context, w *worker, r run) error {
	got, err := s.execute(ctx, w, r)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dir.finish(r)
	s.finished.add(r)
	s.tested.Add(got.Tested)
	s.Targets.note(r.At, got.ReachedTarget)
	s.printProgress()
	if got.failed() {
		f := &failure{run: r, Build: s.buildFor(r), Count: 1}
		kept, err := s.dir.keep(f, got)
		if err != nil {
			return err
		}
		if kept {
			if f.Count == 1 {
				s.printf("%s fails: %s\n%10s%s", r, shorten(f.What), "", s.howToRepeat(f))
			}
			if f.needsShrinking() {
				s.unshrunk = append(s.unshrunk, f)
			}
			s.saved = time.Time{}
		}
	}
	if time.Since(s.saved) < saveEvery {
		return nil
	}
	s.saved = time.Now()
	return s.dir.save()
}

// shrink replaces a record by a shorter one. If that fails, the long one stays. An interruption keeps the shortest so
// far, with which the next search continues.
func (s *search) shrink(ctx context.Context, w *worker, f *failure) error {
	text, err := s.dir.read(f)
	if err != nil || text == nil {
		return err
	}
	got, err := w.do(ctx, job{Record: text, Shrink: &s.Shrink})
	if err != nil && got.Record == nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.Shrunk = !got.Interrupted
	if got.Record == nil {
		s.printf("the replay file of %s could not be shrunk, and stays as it is", f.run)
		return s.dir.save()
	}
	if err := s.dir.writeFileOf(f, got.Record); err != nil {
		return err
	}
	f.What, f.OutOfTime = got.What, got.OutOfTime
	return s.dir.save()
}

// recheck tries a failure of another build again: its record, and then its seed.
func (s *search) recheck(ctx context.Context, w *worker, f *failure) error {
	again := &failure{run: f.run, Build: s.buildFor(f.run), Count: f.Count}
	text, err := s.dir.read(f)
	var got outcome
	if err == nil && text != nil && f.HasRecord {
		got, err = w.do(ctx, job{Record: text})
		again.Shrunk = f.Shrunk && got.Record != nil
		again.OutOfTime = f.OutOfTime && again.Shrunk
	}
	if err == nil && got.Record == nil {
		got, err = s.execute(ctx, w, f.run)
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if got.failed() {
		err = s.dir.replace(f, again, got)
	} else {
		s.gone++
		s.printf("%s no longer fails: %s", f.run, shorten(f.What))
		err = s.dir.retire(f)
	}
	return cmp.Or(err, s.dir.save())
}

func (s *search) printProgress() {
	if time.Since(s.announced) < min(max(s.announced.Sub(s.began), firstProgress), longestSilence) {
		return
	}
	s.announced = time.Now()
	s.printf("%s, %s", s.finished, human.Count(len(s.dir.Failures), "distinct failure"))
}

func (s *search) elapsed() time.Duration { return time.Since(s.began).Round(time.Second) }

// printf prints a line of progress. A search goes on if nobody reads it.
func (s *search) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(s.Progress, "%8s  %s\n", s.elapsed(), fmt.Sprintf(format, args...))
}
