package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"nova/internal/human"
	"nova/internal/retry"
	"nova/prod/client"
	"nova/prod/s2"
)

const (
	// maxBatchRecords is the most records that a command gets between two saves of the positions.
	maxBatchRecords = 1000
	// fullBatchBytes is the size from which a command's batch takes no further read.
	fullBatchBytes = 1 << 20
	// signalSkew is how much later than the program at its other end nova may notice a signal that was sent to both.
	signalSkew = 20 * time.Millisecond
)

// watchdogScript reads the process group of each command, and an empty line when that has ended. If the worker dies
// in between, the script kills the group, which would otherwise run beside the commands of the next worker.
const watchdogScript = `while read -r line; do group=$line; done; [ -z "$group" ] || kill -s KILL -- "-$group"`

// workerCommand passes a worker's records to the command of --exec, which it runs once for each batch.
type workerCommand struct {
	ctx            context.Context
	shell          shell
	script         string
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
	watchdog := shell{path: w.shell.path}.command(watchdogScript)
	groups, err := watchdog.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := watchdog.Start(); err != nil {
		return nil, fmt.Errorf("start the shell of --exec: %w", err)
	}
	w.watchdog = groups
	return func() { _, _ = groups.Close(), watchdog.Wait() }, nil // It has nothing left to do.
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

func (w *workerCommand) handleGone(gone client.Gone) error {
	w.batch = append(w.batch, eventLine(gone)...)
	w.records++
	w.summary.events++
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
		return fmt.Errorf("the command of --exec has failed, and the next run repeats its %s: %w\n%s%s",
			human.Count(w.records, "record"), err, &w.summary, w.adviceOn(err))
	}
	w.batch, w.records, w.summary = w.batch[:0], 0, batchSummary{}
	return nil
}

// adviceOn returns a further line if a command may have failed only because a grep has found nothing.
func (w *workerCommand) adviceOn(err error) string {
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	if !hasExited || exit.ExitCode() != 1 || !strings.Contains(w.script, "grep") {
		return ""
	}
	return "\nA grep without matches fails too. To allow that, write { grep PATTERN || [ $? = 1 ]; }"
}

// run fails after a signal whatever the exit status is, because many programs then exit with 0 halfway.
func (w *workerCommand) run(input *os.File) (err error) {
	c := w.shell.command(w.script)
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
	if retry.Sleep(w.ctx, signalSkew) != nil {
		err = w.ctx.Err()
	}
	if err == nil {
		err = w.checkRead(input)
	}
	if err != nil {
		endGroup(c.Process.Pid)
	}
	return err
}

// checkRead fails if the command has stopped within its batch, as the offset of their shared file shows. An offset of
// zero is no fault: the command may have opened /dev/stdin again, or may only want to be woken.
func (w *workerCommand) checkRead(input *os.File) error {
	offset, err := input.Seek(0, io.SeekCurrent)
	if err != nil || offset == 0 || offset >= int64(len(w.batch)) {
		return err
	}
	return fmt.Errorf("it has read only %d of the batch's %d bytes, and must read its input to the end", offset, len(w.batch))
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
