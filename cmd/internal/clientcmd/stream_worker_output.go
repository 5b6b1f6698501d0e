package clientcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"os"
	"time"

	"nova/internal/human"
	"nova/prod/s2"
)

const (
	// maxBatchRecords is the most records that a pipe or a command gets between two saves of the positions.
	maxBatchRecords = 1000
	// pipeBatchTime is how long the reader of a pipe should need for a batch. It is well within stopGrace.
	pipeBatchTime = 500 * time.Millisecond
)

// workerFormat yields the lines of each record, with the name of its stream. They are valid until the next.
type workerFormat func(s2.StreamTail, []s2.SequencedRecord) iter.Seq[[]byte]

// textLines puts the name and a tab before each line of a body, so that no record can pose as another stream's.
func textLines(stream s2.StreamTail, records []s2.SequencedRecord) iter.Seq[[]byte] {
	name := human.Quote(stream.Name)
	return func(yield func([]byte) bool) {
		var lines []byte
		for i := range records {
			if _, isCommand := records[i].Command(); isCommand {
				continue
			}
			lines = lines[:0]
			for line := range bytes.SplitSeq(records[i].Body, []byte("\n")) {
				lines = fmt.Appendf(lines, "%s\t%s\n", name, line)
			}
			if !yield(lines) {
				return
			}
		}
	}
}

// jsonLines adds the stream's name and id to the objects of a single stream's read.
func jsonLines(stream s2.StreamTail, records []s2.SequencedRecord) iter.Seq[[]byte] {
	name, _ := json.Marshal(stream.Name) // A string cannot fail.
	id, _ := json.Marshal(stream.ID)
	return func(yield func([]byte) bool) {
		var line []byte
		for i := range records {
			line = fmt.Appendf(line[:0], `{"stream":%s,"stream_id":%s,%s`, name, id, records[i].AppendLine(nil, s2.Lines)[1:])
			if !yield(line) {
				return
			}
		}
	}
}

// workerOutput passes a worker's records to standard output.
//
// A pipe gets them in batches that fit its reader's pace, beginning with a single record. So a stop repeats little
// for a slow reader, and one that reads ahead finds little to hold.
type workerOutput struct {
	out    *recordWriter
	format workerFormat
	onPipe func() // is called before records go into a pipe

	limit, records int           // of the current batch
	waited         time.Duration // for the reader, during that batch
}

// newWorkerOutput refuses a file that cannot be synced, since every run would write the same records to it.
func newWorkerOutput(out *recordWriter, format workerFormat, onPipe func()) (*workerOutput, error) {
	if out.mode.IsRegular() {
		if err := out.sync(); err != nil {
			return nil, fmt.Errorf("the output cannot be made durable: write to another file, or give --exec: %w", err)
		}
		if endsInLine(out.file) { // The half line of an earlier run must not spoil the next record.
			out.add([]byte("\n"))
		}
	}
	return &workerOutput{out: out, format: format, onPipe: onPipe, limit: 1}, nil
}

// endsInLine reports whether a file's last line has no end. Standard output is open only for writing, so the file is
// opened again. Linux allows that.
func endsInLine(file *os.File) bool {
	info, err := file.Stat()
	if err != nil {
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

func (o *workerOutput) room() int {
	if !o.out.isPipe() {
		return math.MaxInt
	}
	return o.limit - o.records
}

func (o *workerOutput) handle(stream s2.StreamTail, records []s2.SequencedRecord) error {
	if o.out.isPipe() {
		o.onPipe()
	}
	for record := range o.format(stream, records) {
		o.out.add(record)
		o.records++
	}
	return o.await(o.out.write)
}

func (o *workerOutput) flush() error {
	err := o.await(o.out.sync)
	switch {
	case o.waited > pipeBatchTime:
		o.limit = max(1, int(time.Duration(o.records)*pipeBatchTime/o.waited))
	case o.waited < pipeBatchTime/2:
		o.limit = min(max(o.limit, 2*o.records), maxBatchRecords)
	}
	o.records, o.waited = 0, 0
	return err
}

// await adds the time of a call to that of the batch.
func (o *workerOutput) await(call func() error) error {
	began := time.Now()
	err := call()
	o.waited += time.Since(began)
	if err != nil {
		return fmt.Errorf("%w: the next run repeats the records since the last save", err)
	}
	return nil
}
