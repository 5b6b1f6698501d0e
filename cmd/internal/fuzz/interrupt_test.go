package fuzz

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"nova/sim"
)

func TestASeedWithRestoresIsNamedWithItsFlag(t *testing.T) {
	for r, want := range map[run]string{
		{Seed: 14}: "seed 14 --restores", {Seed: 15}: "seed 15", {Seed: 14, Host: true}: "host seed 14",
		{Seed: 14, Host: true, Component: "x/TestA"}: "batch 14 of x/TestA",
	} {
		if r.String() != want {
			t.Errorf("%s, want %s", r, want)
		}
	}
	s := search{Options: Options{Program: "nova sim", Quote: filepath.Base}, dir: &directory{}}
	const want = "nova sim replay seed-14.record --story  # 2 seeds, found by seed 14 --restores"
	if got := s.howToRepeat(&failure{run: run{Seed: 14}, Count: 2, HasRecord: true, Shrunk: true}); got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// interruptAtJob replaces the worker by one that takes a job and never ends it. The context ends once the worker has
// the job. After SIGTERM the worker gives an answer.
func interruptAtJob(t *testing.T, o *Options, answer outcome) context.Context {
	text, err := json.Marshal(answer)
	hasJob := filepath.Join(t.TempDir(), "fifo")
	if err := errors.Join(err, syscall.Mkfifo(hasJob, 0o600)); err != nil {
		t.Fatal(err)
	}
	o.Worker = []string{script(t, fmt.Sprintf(`answer() { echo '%s' >&3; }; trap answer TERM
		echo '{}' >&3; read -r job; echo >'%s'; while :; do sleep 0.05; done`, text, hasJob))}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		_, _ = os.ReadFile(hasJob) // It waits for the worker.
	}()
	return ctx
}

func TestAnInterruptedSearchNamesItsRuns(t *testing.T) {
	o := options(t, t.TempDir(), "", 0)
	o.First = new(uint64(14))
	ctx := interruptAtJob(t, &o, outcome{})
	wantSearch(t, ctx, o, 0, "Interrupted while running seed 14 --restores.")
}

func TestAnInterruptedSearchKeepsWhatItHasShrunk(t *testing.T) {
	o := options(t, t.TempDir(), "", 0)
	ctx := interruptAtJob(t, &o, outcome{What: "lost", Record: []byte("short"), Interrupted: true})
	d, err := openDirectory(o.Dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	f := &failure{run: run{Seed: 1}, Count: 1}
	f.Build, err = buildOf(o.Worker[0])
	_, unkept := d.keep(f, outcome{What: "lost", Record: []byte("very long")})
	if err := errors.Join(err, unkept, d.save(), d.close()); err != nil {
		t.Fatal(err)
	}
	wantSearch(t, ctx, o, 1, "not yet shrunk")
	if text, err := os.ReadFile(d.pathOf(f.file())); string(text) != "short" {
		t.Errorf("the record is %q: %v", text, err)
	}
}

func TestAnInterruptedWorkerAnswersWithItsShortestRecord(t *testing.T) {
	scene := sceneWith("busy")
	long := runSeed(1, "", scene)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	runs := 0
	got := shrinkRecord(ctx, long.Record, Budget{Time: patience}, func(s *sim.Sim) {
		if runs++; runs == 5 {
			cancel()
		}
		scene(s)
	})
	if !got.Interrupted || got.What != long.What || len(got.Record) >= len(long.Record) || runs > 12 {
		t.Errorf("after %d runs, %d bytes with %q have become %d with %q", runs, len(long.Record), long.What, len(got.Record), got.What)
	}
}
