package main

import (
	"encoding/json"
	"fmt"
	"hash"
	"hash/fnv"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"nova/core"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/clients"
	"nova/sim/explore"
	"nova/sim/world"
)

// mutantSwitch is core.Mutant in a blended build, and nil in any other.
var mutantSwitch *func(int) bool

// trial is one seed, or the search of one small world, and what came of it.
type trial struct {
	Seed  uint64
	World string

	Trace     uint64 // of a seed: a hash of every effect's outcome, stored value and answer
	Effects   int64
	Reached   []int // by mutant: how often
	Violation string
}

func (t *trial) String() string {
	if t.World != "" {
		return "world " + t.World
	}
	return fmt.Sprint("seed ", t.Seed)
}

// task is what a worker reads. It writes the trials, up to the first violation.
type task struct {
	Mutants int
	On      int // the mutant that is switched on, or -1
	States  int // of a small world, at most
	Trials  []trial
}

// worker runs the trials of one task.
type worker struct {
	task
	deadline atomic.Int64 // in processor time; 0: the watchdog sets the next
}

// A machine does not end if it takes this much processor time without sending an effect, a search
// if it takes longestSearch, and a run if it has longestRun effects: twenty times the longest seed's.
const (
	longestTurn   = 500 * time.Millisecond
	longestSearch = 30 * time.Second
	longestRun    = 2_000_000
)

// exitEndless is the status of a worker whose trial does not end.
const exitEndless = 3

func work(in io.Reader, out io.Writer) error {
	var w worker
	if err := json.NewDecoder(in).Decode(&w.task); err != nil {
		return err
	}
	sim.CollectSeldom()
	go w.watch()
	for _, t := range w.Trials {
		w.run(&t)
		if err := json.NewEncoder(out).Encode(t); err != nil || t.Violation != "" {
			return err
		}
	}
	return nil
}

// watch ends the process when a trial does not end.
func (w *worker) watch() {
	for range time.Tick(longestTurn / 5) {
		now := processorTime()
		if deadline := w.deadline.Load(); deadline != 0 && int64(now) > deadline {
			os.Exit(exitEndless)
		}
		w.deadline.CompareAndSwap(0, int64(now+longestTurn))
	}
}

func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano())
}

func (w *worker) run(t *trial) {
	t.Reached = make([]int, w.Mutants)
	*mutantSwitch = func(n int) bool { t.Reached[n]++; return n == w.On }
	defer func() {
		if p := recover(); p != nil {
			t.Violation = fmt.Sprint("panic: ", p)
		}
	}()
	if t.World != "" {
		w.deadline.Store(int64(processorTime() + longestSearch))
		if r := explore.Search(explore.FindWorld(t.World), explore.Options{Limit: w.States}); r.Breach != nil {
			t.Violation = r.Breach.String()
		}
		return
	}
	trace := fnv.New64a()
	r := sim.Run(sim.Config{Seed: t.Seed, Scene: func(s *sim.Sim) {
		s.Input = func(any) { w.noteProgress(s) } // Machines on copies of the world send no effect of the run.
		clients.Nova(s)
		if judge, ok := s.Laws.(*checks.Judge); ok {
			judge.Observe(w.tracer(s, trace))
		}
	}})
	if t.Trace, t.Effects = r.Sum^trace.Sum64(), r.Count.Effects; r.Breach != nil {
		t.Violation = r.Breach.String()
	}
}

// noteProgress gives the run the time for another turn, unless it is too long.
func (w *worker) noteProgress(s *sim.Sim) {
	if s.Count.Effects < longestRun {
		w.deadline.Store(0)
	}
}

// tracer hashes what the fingerprint of a run leaves out: answers, keys and stored values.
func (w *worker) tracer(s *sim.Sim, trace hash.Hash64) checks.Observer {
	return checks.Observer{
		Sent: func(e *sim.Effect) {
			w.noteProgress(s)
			if e.Op.Kind == core.KGive {
				trace.Write([]byte(e.Op.Val))
			}
		},
		Changed: func(cs []world.Change) {
			for i := range cs {
				trace.Write([]byte(cs[i].Key + cs[i].Val))
			}
		},
	}
}
