package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

const workersPage, workersBasin = "../../docs/workers.md", "app-users"

// workerShell runs commands in one folder, beside nova dev.
type workerShell struct {
	*testing.T
	server, dir string
}

func newWorkerShell(t *testing.T) *workerShell {
	server, _ := devOf(t)
	return &workerShell{t, server, t.TempDir()}
}

func (w *workerShell) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *workerShell) command(line string) *exec.Cmd {
	c := shell(w.Context(), w.T, line)
	c.Dir, c.Env = w.dir, append(c.Env, "NOVA_SERVER="+w.server)
	return c
}

// says requires an exit code, and an output that matches a pattern.
func (w *workerShell) says(code int, pattern, line string) {
	w.Helper()
	c := w.command(line)
	out, _ := c.CombinedOutput()
	if c.ProcessState.ExitCode() != code || !regexp.MustCompile(pattern).Match(out) {
		w.Fatalf("%s exits with %d, want %d and %q:\n%s", line, c.ProcessState.ExitCode(), code, pattern, out)
	}
}

// awaitTails waits until a list has every acknowledged record.
func (w *workerShell) awaitTails() {
	cl, err := client.New(w.server)
	w.must(err)
	poll.Within(time.Minute).Until(w, "the tails are listed", func() bool {
		request, err := http.NewRequestWithContext(w.Context(), http.MethodGet, w.server+"/v1/streams?tails=true", nil)
		w.must(err)
		request.Header.Set("S2-Basin", workersBasin)
		answer, err := http.DefaultClient.Do(request)
		w.must(err)
		defer func() { _ = answer.Body.Close() }()
		var page s2.TailList
		w.must(json.NewDecoder(answer.Body).Decode(&page))
		for _, s := range page.Streams {
			if tail, err := cl.Stream(workersBasin, s.Name).Tail(w.Context()); err != nil || s.MinTail == nil || *s.MinTail < tail.SeqNum {
				return false
			}
		}
		return true
	})
}

// The commands of docs/workers.md print what the page says.
func TestTheRecipeForAWorker(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	w := newWorkerShell(t)
	for _, example := range strings.Split("\n"+blocks(t, workersPage, "console"), "\n$ ")[1:] {
		line, output, _ := strings.Cut(example, "\n")
		pattern := strings.NewReplacer("1797595200000", `\d{13}`, `"1"`, `"\d+"`).Replace(regexp.QuoteMeta(strings.TrimSpace(output)))
		w.says(0, "^"+pattern+"\n$", line)
	}
}

func TestAWorkerOnTheCommandLine(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	w := newWorkerShell(t)
	const stream, worker = "nova stream -b " + workersBasin, "nova stream read -b " + workersBasin + " --prefix u/ --positions p --exec cat"
	w.says(1, "nova basin create", worker)
	w.says(0, "", "nova basin create --create-on-append "+workersBasin)
	for flags, remedy := range map[string]string{
		"--prefix u/ --follow": "needs --positions", "--positions p": "needs --prefix", "s --prefix u/ --positions p": "either",
		"--prefix u/ --positions p --limit 1": "--limit is for a single stream",
		"s --exec cat":                        "--exec needs --prefix", "--prefix u/ --positions p --exec ' '": "--exec is empty",
	} {
		w.says(2, remedy, stream+" read "+flags)
	}

	w.says(0, "", `printf '%s\n' '{"body":"one\nu/x\tforged"}' | `+stream+` append --json "$(printf 'u/a\tb')" && `+stream+` fence "$(printf 'u/a\tb')" token`)
	w.says(0, `^"u/a\\tb"\tone\n"u/a\\tb"\tu/x\tforged\n$`, worker)
	w.says(0, "^$", worker)
	w.says(0, "^one", "NOVA_PREFIX=u/ NOVA_POSITIONS=p "+stream+` read "$(printf 'u/a\tb')"`)

	w.says(0, "", "seq 3 | "+stream+" append u/gap && "+stream+" trim u/gap 2")
	w.says(1, "^nova: u/gap: records 0 to 1 were trimmed or have expired\nu/gap\t3\nnova: some records were gone", worker)

	w.says(0, "", "head -c 32 /dev/zero | base64 > key && nova basin set --cipher aes-256-gcm "+workersBasin+
		" && echo secret | "+stream+" append --encryption-key-file key u/encrypted && echo plain | "+stream+" append u/gap")
	w.says(1, "(?s)u/gap\tplain\n.*1 stream could not be read.*--encryption-key-file", worker)
	w.says(0, "^u/encrypted\tsecret\n$", worker+" --encryption-key-file key")

	follower := w.command("exec " + worker + " --follow")
	out, err := follower.StdoutPipe()
	w.must(err)
	w.must(follower.Start())
	w.says(0, "", "echo followed | "+stream+" append u/gap")
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "u/gap\tfollowed\n" {
		t.Fatalf("the follower prints %q: %v", line, err)
	}
	w.says(1, "another worker uses", worker)
	w.must(follower.Process.Signal(syscall.SIGTERM))
	w.must(follower.Wait())
	w.says(0, "^(u/gap\tfollowed\n)?$", worker) // The signal may have met the batch.

	w.says(0, "", "echo last | "+stream+" append u/gap")
	w.says(1, "cannot be a pipe", "{ "+strings.TrimSuffix(worker, " --exec cat")+" | gzip >/dev/full; } || exit 1")
	w.says(0, "^u/gap\tlast\n$", worker)
	w.says(1, "p is damaged at line 2", "sed 2s/u/v/ p > q && mv q p && "+worker)
}

// An export that follows an append at once has its records, in a stream that the append has created.
func TestAnExportHasWhatWasJustAppended(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	w := newWorkerShell(t)
	const stream = "nova stream -b " + workersBasin
	w.says(0, "", "nova basin create --create-on-append "+workersBasin)
	for user, rest := range []string{"--positions p --json >export && wc -l <export", "--json | wc -l", "| wc -l"} {
		w.says(0, "\n *10\n$", fmt.Sprintf("seq 10 | %[1]s append users/%[2]d/chat && %[1]s read --prefix users/%[2]d/ %[3]s",
			stream, user, rest))
	}
}

// docs/examples/worker.py takes each record once, through a trim, a narrower prefix and a new stream of an old
// name. It goes on after a lost record.
func TestTheWorkerInPython(t *testing.T) {
	tier.Tools(t)
	w := newWorkerShell(t)
	loop := exampleFile(t, "worker.py", w.server)
	w.must(os.WriteFile(filepath.Join(w.dir, "worker.py"), []byte(loop), 0o600))
	w.must(os.WriteFile(filepath.Join(w.dir, "round.py"), []byte(oneRoundInPython), 0o600))
	script, err := filepath.Abs("../../scenarios/clients/run.sh")
	w.must(err)
	const stream = "nova stream -b " + workersBasin
	round := fmt.Sprintf("%s %s/round.py", script, w.dir)

	w.says(0, "", "nova basin create --create-on-append "+workersBasin+" && seq 3 | "+stream+" append users/a && "+
		stream+" trim users/a 1 && echo old | "+stream+" append users/b && echo other | "+stream+" append outside")
	w.awaitTails()
	w.says(0, "(?s)'users/a': 1 records from 0 on are gone.*\nusers/a 2,users/a 3,users/b old\n$", round)
	w.says(0, "users/b old\n$", "WORKER_PREFIX=users/b "+round)
	w.says(0, "", stream+" delete users/b && echo new | "+stream+" append users/b")
	w.awaitTails()
	w.says(0, "(?s)'users/b' was deleted.*\nusers/a 2,users/a 3,users/b old,users/b new\n$", round)
	w.says(0, "", "seq 2 | "+stream+" append users/c")
	w.awaitTails()
	w.says(0, "(?s)'users/c': 1 records from 0 on are gone.*users/b new,users/c 2\n$", "LOST_RECORD=0 "+round)
}

// oneRoundInPython runs the example's main for one round, and prints its results.
const oneRoundInPython = `
import asyncio, os
os.chdir(os.path.dirname(__file__))
import s2_sdk, worker

worker.PREFIX = os.environ.get("WORKER_PREFIX", worker.PREFIX)
read = s2_sdk.S2Stream.read
async def read_unless_lost(stream, start, limit):
    if str(start.value) == os.environ.get("LOST_RECORD"):
        raise s2_sdk.S2ServerError(code="lost", message="the record is lost", status_code=410)
    return await read(stream, start=start, limit=limit)
s2_sdk.S2Stream.read = read_unless_lost

one_round = worker.one_round
async def last_round(*args):
    await one_round(*args)
    print(",".join(f"{name} {body.decode()}" for name, body in worker.db.execute("SELECT * FROM records")), flush=True)
    os._exit(0)
worker.one_round = last_round
asyncio.run(worker.main())
`
