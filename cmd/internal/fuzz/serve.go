package fuzz

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"runtime/metrics"
	"syscall"
	"time"

	"nova/core/law"
	"nova/faults"
	"nova/internal/failures"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/shrink"
	"nova/sim/story"
)

// Budget bounds the shrinking of a record. Zero stands for the defaults of package shrink.
type Budget struct {
	Time time.Duration
	Runs int
}

// job asks a worker to run a seed, to replay a record, or to shrink one.
type job struct {
	Seed   uint64
	At     string  // the seed's target, or ""
	Record []byte  // nil: run the seed
	Shrink *Budget // nil: only replay the record
}

// outcome is the result of a job or of a host seed. What is empty if nothing has failed.
type outcome struct {
	What    string
	Record  []byte // that repeats the failure; nil if a process has failed
	Output  string // of that process
	Command string // that repeats the failed case of a component

	Tested        story.Totals // by a seed of the core's simulator
	ReachedTarget bool         // that seed has injected a fault at its target
	OutOfTime     bool         // shrinking has ended for lack of time
	Interrupted   bool         // a signal has ended it
}

func (o *outcome) failed() bool { return o.What != "" }

// hasRestores selects the seeds that run with restores, because only those reach some crash points.
func hasRestores(seed uint64) bool { return seed%5 == 4 }

// answersFD is a worker's pipe to the search. Standard output stays free for debugging.
const answersFD = 3

// A run needs a small part of these. A worker that exceeds one dies, and its seed has failed.
const mostHeap, mostStack = 2 << 30, 64 << 20

// Serve is the whole life of a worker process: it does the jobs on standard input, until that ends.
func Serve(scene func(*sim.Sim)) error {
	sim.CollectSeldom()
	debug.SetMaxStack(mostStack)
	debug.SetMemoryLimit(mostHeap)
	go watchHeap()
	jobs, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.NewFile(answersFD, "answers"))
	for got := (outcome{}); ; { // The first answer says that the worker has started.
		if err := answers.Encode(got); err != nil {
			return fmt.Errorf("answer the search: %w", err)
		}
		var j job
		if err := jobs.Decode(&j); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a job: %w", err)
		}
		got = j.do(scene)
	}
}

func watchHeap() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for range time.Tick(time.Second) {
		if metrics.Read(live); live[0].Value.Uint64() > mostHeap {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("the run holds more than %d MiB", mostHeap>>20))
		}
	}
}

func (j *job) do(scene func(*sim.Sim)) outcome {
	switch {
	case j.Record == nil:
		return runSeed(j.Seed, j.At, scene)
	case j.Shrink == nil:
		return replay(j.Record, scene)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return shrinkRecord(ctx, j.Record, *j.Shrink, scene)
}

func runSeed(seed uint64, target string, scene func(*sim.Sim)) outcome {
	at, _ := faults.ParseAim(target) // A seed of an earlier build runs without its target if that step is gone.
	c := sim.Config{Seed: seed, At: at, Restores: hasRestores(seed), Scene: scene, Cover: true}
	r := sim.Guarded(c)
	got := outcome{Tested: story.TotalsOf(r), ReachedTarget: r.AtTarget > 0}
	if r.Breach != nil {
		got.What, got.Record = r.Breach.String(), record.Run(c).Record.Encode()
	}
	return got
}

// replay does as nova sim replay. A record that this build cannot read does not fail.
func replay(text []byte, scene func(*sim.Sim)) outcome {
	rec, err := record.Decode(text)
	if err != nil {
		return outcome{}
	}
	breach := record.Replay(rec, scene, nil).Report.Breach
	if breach == nil {
		return outcome{}
	}
	return outcome{What: breach.String(), Record: text}
}

// shrinkRecord returns a shorter record of the same kind of failure, or none. The end of the context ends its search.
func shrinkRecord(ctx context.Context, text []byte, b Budget, scene func(*sim.Sim)) outcome {
	rec, err := record.Decode(text)
	if err != nil || rec.Breach == nil {
		return outcome{}
	}
	kind := failures.Kind(rec.Breach.String())
	same := func(b *law.Breach) bool { return failures.Kind(b.String()) == kind }
	began := time.Now()
	small, _, _, err := shrink.Shrink(rec, shrink.Options{Scene: scene, Budget: b.Time, Runs: b.Runs, Accept: same, Stop: ctx.Done()})
	if err != nil {
		return outcome{}
	}
	outOfTime := b.Time > 0 && time.Since(began) >= b.Time
	if got := replay(small.Encode(), scene); failures.Kind(got.What) == kind {
		got.OutOfTime, got.Interrupted = outOfTime, ctx.Err() != nil
		return got
	}
	return outcome{}
}
