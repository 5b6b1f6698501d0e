package main

import (
	"bufio"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"nova/internal/testkit/tier"
)

// slowHandler reads ahead, and prints each record that it has handled. With a file named hang, it stays in the middle
// of that batch until it is stopped. It makes the file for the next batch, so that each run finishes one.
const slowHandler = `
import os, signal, sys, time
on_term = {"die": signal.SIG_DFL, "ignore": signal.SIG_IGN, "succeed": lambda *_: os._exit(0)}
signal.signal(signal.SIGTERM, on_term[os.environ["ON_TERM"]])
lines = sys.stdin.buffer.readlines()
for i, line in enumerate(lines):
    if i == len(lines) // 2 and os.path.exists("hang") and "LAST" not in os.environ:
        os.remove("hang")
        os.write(1, b"handler %d\n" % os.getpid())
        for _ in range(1200):
            time.sleep(0.1)
        os.write(1, b"the handler has outlived its worker\n")
    time.sleep(0.0001)
    os.write(1, line)
open("hang", "w").close()
`

// Every record is handled, whole, and a stop repeats only the batch that it has interrupted.
func TestTwentyStopsOfAWorkerWithASlowHandler(t *testing.T) {
	tier.Soak(t)
	const stops, streams, perStream, halfABatch = 20, 3, 7500, 500
	w := newWorkerShell(t)
	w.must(os.WriteFile(filepath.Join(w.dir, "handler.py"), []byte(slowHandler), 0o600))
	w.says(0, "", "nova basin create --create-on-append "+workersBasin)
	sent, handled := map[string]bool{}, map[string]bool{}
	for s := range streams {
		w.says(0, "", fmt.Sprintf("seq -f %%080g %d | nova stream append -b %s m/%d", perStream, workersBasin, s))
		for i := range perStream {
			sent[fmt.Sprintf("m/%d\t%080d", s, i+1)] = true
		}
	}
	w.awaitTails()

	type stop struct {
		env             string
		worker, handler syscall.Signal // 0 has no effect
		code            int
	}
	repeatable := 0
	run := func(flags string, s stop) {
		worker := w.command("export " + s.env + "; exec nova stream read -b " + workersBasin + " --prefix m/ --positions p --exec 'python3 handler.py && true' " + flags)
		worker.Stderr = t.Output()
		out, err := worker.StdoutPipe()
		w.must(err)
		w.must(worker.Start())
		for lines := bufio.NewScanner(out); lines.Scan(); { // It ends once the worker and its handler have.
			var handler int
			if _, err := fmt.Sscanf(lines.Text(), "handler %d", &handler); err == nil {
				w.must(syscall.Kill(handler, s.handler))
				if s.worker != 0 {
					w.must(worker.Process.Signal(s.worker))
				}
				continue
			}
			if handled[lines.Text()] {
				repeatable--
			}
			if !sent[lines.Text()] || repeatable < 0 {
				t.Fatalf("%+v: %q was not sent, or too much is repeated", s, lines.Text())
			}
			handled[lines.Text()] = true
		}
		if err := worker.Wait(); worker.ProcessState.ExitCode() != s.code {
			t.Fatalf("%+v: the worker ends with %v", s, err)
		}
		repeatable += halfABatch
	}
	kinds := []stop{
		{env: "ON_TERM=die", worker: syscall.SIGTERM},
		{env: "ON_TERM=succeed", worker: syscall.SIGTERM},
		{env: "ON_TERM=ignore", worker: syscall.SIGTERM},
		{env: "ON_TERM=ignore", worker: syscall.SIGKILL, code: -1},
		{env: "ON_TERM=die", handler: syscall.SIGTERM, code: 1},
		{env: "ON_TERM=die", handler: syscall.SIGKILL, code: 1},
	}
	for i := range stops {
		run("--follow", kinds[i%len(kinds)])
	}
	run("", stop{env: "ON_TERM=die LAST=1"})
	if !maps.Equal(handled, sent) {
		t.Errorf("%d of %d records were handled", len(handled), len(sent))
	}
}
