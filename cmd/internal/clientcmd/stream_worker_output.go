package clientcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"nova/cmd/internal/cmdio"
	"nova/internal/human"
	"nova/prod/s2"
)

// outputGrace is how long a worker that has to stop still waits for the reader of its output.
const outputGrace = 2 * time.Second

var errOutputUnread = errors.New("the reader of the output has not taken the last records: the next run writes them again")

// workerOutput writes records with the names of their streams.
type workerOutput struct {
	to               io.Writer
	asJSON, terminal bool
	graceOver        chan struct{}
	inLine           bool // an earlier run has left half a line, which must not spoil the next record
}

func newWorkerOutput(ctx context.Context, to io.Writer, asJSON bool) *workerOutput {
	o := &workerOutput{to: to, asJSON: asJSON, terminal: cmdio.IsTerminal(to), graceOver: make(chan struct{}), inLine: endsInLine(to)}
	context.AfterFunc(ctx, func() { time.AfterFunc(outputGrace, func() { close(o.graceOver) }) })
	return o
}

// endsInLine reports whether the output is a file whose last line has no end. Standard output is open only for
// writing, so the file is opened again. Linux allows that.
func endsInLine(to io.Writer) bool {
	file, ok := to.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	readable, err := os.Open(file.Name())
	if err != nil {
		return false
	}
	defer func() { _ = readable.Close() }()
	var last [1]byte
	_, err = readable.ReadAt(last[:], info.Size()-1) // It fails if the file is empty.
	return err == nil && last[0] != '\n'
}

func (o *workerOutput) print(stream s2.StreamTail, records []s2.SequencedRecord) error {
	format := textLines
	if o.asJSON {
		format = jsonLines
	}
	lines := format(stream, records)
	if o.inLine {
		lines, o.inLine = append([]byte("\n"), lines...), false
	}
	if o.terminal {
		lines = []byte(human.Escape(string(lines)))
	}
	written := make(chan error, 1)
	go func() { // A signal does not end a write to a full pipe.
		_, err := o.to.Write(lines)
		written <- err
	}()
	select {
	case err := <-written:
		return err
	case <-o.graceOver:
		return errOutputUnread
	}
}

// textLines puts the name and a tab before each line of a body, so that no record can pose as another stream's.
func textLines(stream s2.StreamTail, records []s2.SequencedRecord) (lines []byte) {
	name := human.Quote(stream.Name)
	for i := range records {
		if _, isCommand := records[i].Command(); !isCommand {
			for line := range bytes.SplitSeq(records[i].Body, []byte("\n")) {
				lines = fmt.Appendf(lines, "%s\t%s\n", name, line)
			}
		}
	}
	return lines
}

// jsonLines adds the stream's name and id to the objects of a single stream's read.
func jsonLines(stream s2.StreamTail, records []s2.SequencedRecord) (lines []byte) {
	name, _ := json.Marshal(stream.Name) // A string cannot fail.
	id, _ := json.Marshal(stream.ID)
	for i := range records {
		lines = fmt.Appendf(lines, `{"stream":%s,"stream_id":%s,%s`, name, id, records[i].AppendLine(nil, s2.Lines)[1:])
	}
	return lines
}

// flush returns once a file has the records on its disk, or the reader of a pipe has taken them.
func (o *workerOutput) flush() error {
	file, ok := o.to.(*os.File)
	if !ok {
		return nil
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if info.Mode().IsRegular() {
		return file.Sync()
	}
	for pause := time.Millisecond; info.Mode()&fs.ModeNamedPipe != 0 && unreadBytes(file) > 0; pause = min(2*pause, 100*time.Millisecond) {
		select {
		case <-time.After(pause):
		case <-o.graceOver:
			return errOutputUnread
		}
	}
	return nil
}
