package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	"nova/internal/human"
	"nova/internal/wait"
	"nova/prod/s2"
)

const (
	// fullBatchBytes is the size from which a command's batch takes no further read.
	fullBatchBytes = 1 << 20
	// signalSkew is how much later than the program at its other end nova may notice a signal that was sent to both.
	signalSkew = 20 * time.Millisecond
)

// watchdogScript reads the process group of each command, and an empty line when that has ended. If the worker dies
// in between, the script kills the group, which would otherwise run beside the commands of the next worker.
const watchdogScript = `while read -r line; do group=$line; done; [ -z "$group" ] || kill -s KILL -- "-$group"`

// notAPipe matches the parts of a shell command in which a | joins no programs.
var notAPipe = regexp.MustCompile(`(?s)` + strings.Join([]string{
	`\\.`, `'[^']*'`, `"(\\.|[^"\\])*"`, // quoting
	`(^|[\s;])#[^\n]*`, // a comment
	`\|\|`, `>\|`,      // other operators
	`\$\(\([^)]*\)\)`,           // arithmetic
	`(\sin\s|;;)\s*[^\s;()]+\)`, // a pattern of case
}, "|"))

// setsPipefail matches the command by which a shell turns pipefail on for itself, and not for an inner shell.
var setsPipefail = regexp.MustCompile(`\bset\s[^;|&\n]*-\w*o\s+pipefail`)

// hidesFailures reports whether a shell command seems to have a pipeline without pipefail. It does not look into
// quotes or scripts.
func hidesFailures(script string) bool {
	script = notAPipe.ReplaceAllString(script, "")
	return strings.Contains(script, "|") && !setsPipefail.MatchString(script)
}

// workerCommand passes a worker's records to the command of --exec, which it runs once for each batch.
type workerCommand struct {
	ctx            context.Context
	shell, script  string
	stdout, stderr io.Writer
	format         workerFormat
	getsCommands   bool // format has trims and fences
	limit          int  // of the records in a batch

	watchdog io.Writer
	batch    []byte
	records  int // in the batch
	summary  batchSummary
}

// start fails if no command could run.
func (w *workerCommand) start() (stop func(), err error) {
	input, err := unlinkedFile(nil)
	if err != nil {
		return nil, err
	}
	_ = input.Close() // It is empty.
	watchdog := w.command(watchdogScript)
	groups, err := watchdog.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := watchdog.Start(); err != nil {
		return nil, fmt.Errorf("--exec needs a shell, which Nova's image lacks: copy nova into the image of your program: %w", err)
	}
	w.watchdog = groups
	return func() { _, _ = groups.Close(), watchdog.Wait() }, nil // It has nothing left to do.
}

// command leads a process group of its own, which the signals of a terminal do not reach.
func (w *workerCommand) command(script string) *exec.Cmd {
	c := exec.Command(w.shell, "-c", script)
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return c
}

func (w *workerCommand) room() int {
	if len(w.batch) >= fullBatchBytes {
		return 0
	}
	return w.limit - w.records
}

func (w *workerCommand) handle(stream s2.StreamTail, records []s2.SequencedRecord) error {
	for record := range w.format(stream, records) {
		w.batch = append(w.batch, record...)
		w.records++
	}
	for i := range records {
		if _, isCommand := records[i].Command(); !isCommand || w.getsCommands {
			w.summary.add(stream.Name, records[i].SeqNum, isCommand)
		}
	}
	return nil
}

// flush returns nil only if the command has accepted the batch.
func (w *workerCommand) flush() error {
	if w.records == 0 {
		return nil
	}
	if err := w.ctx.Err(); err != nil {
		return err
	}
	input, err := unlinkedFile(w.batch)
	if err != nil {
		return err
	}
	defer func() { _ = input.Close() }() // Nothing needs it any more.
	if err := w.run(input); err != nil {
		return fmt.Errorf("the command of --exec has failed, and the next run repeats its %s: %w\n%s", human.Count(w.records, "record"), err, &w.summary)
	}
	w.batch, w.records, w.summary = w.batch[:0], 0, batchSummary{}
	return nil
}

// run fails after a signal whatever the exit status is, because many programs then exit with 0 halfway.
func (w *workerCommand) run(input *os.File) (err error) {
	c := w.command(w.script)
	c.Stdin, c.Stdout, c.Stderr = input, w.stdout, w.stderr
	if err := c.Start(); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(w.watchdog, c.Process.Pid) // No record is lost without the watchdog.
	defer func() { _, _ = fmt.Fprintln(w.watchdog) }()
	exited := make(chan error, 1)
	go func() { exited <- c.Wait() }()
	select {
	case err = <-exited:
	case <-w.ctx.Done():
	}
	if wait.Sleep(w.ctx, signalSkew) != nil {
		err = w.ctx.Err()
	}
	if err != nil {
		endGroup(c.Process.Pid)
	}
	return err
}

// endGroup asks the processes of a group to end, and kills those that are left after stopGrace.
func endGroup(id int) {
	deadline := time.Now().Add(stopGrace)
	for err := syscall.Kill(-id, syscall.SIGTERM); err == nil; err = syscall.Kill(-id, 0) {
		if time.Now().After(deadline) {
			_ = syscall.Kill(-id, syscall.SIGKILL) // They may just have ended.
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// unlinkedFile returns a file that vanishes with its last reader. Unlike a pipe, it stays whole if the worker dies.
func unlinkedFile(content []byte) (*os.File, error) {
	const remedy = "--exec needs a temporary file: set TMPDIR to a writable folder with free space"
	file, err := os.CreateTemp("", "nova-batch-")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", remedy, err)
	}
	if err = os.Remove(file.Name()); err == nil {
		_, err = file.WriteAt(content, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", remedy, errors.Join(err, file.Close()))
	}
	return file, nil
}
