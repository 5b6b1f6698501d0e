package clientcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"os"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

// workerFormat yields the lines of each record, with the name of its stream. They are valid until the next.
type workerFormat func(s2.StreamTail, []s2.SequencedRecord) iter.Seq[[]byte]

// textLines puts the name and a tab before each line of a body, so that no record can pose as another stream's.
func textLines(stream s2.StreamTail, records []s2.SequencedRecord) iter.Seq[[]byte] {
	head := human.Quote(stream.Name) + "\t"
	return func(yield func([]byte) bool) {
		var lines []byte
		for i := range records {
			if _, isCommand := records[i].Command(); isCommand {
				continue
			}
			lines = lines[:0]
			for line := range bytes.SplitSeq(records[i].Body, []byte("\n")) {
				lines = append(append(append(lines, head...), line...), '\n')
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
		line := fmt.Appendf(nil, `{"stream":%s,"stream_id":%s`, name, id)
		head := len(line)
		for i := range records {
			line = records[i].AppendLine(line[:head], s2.Lines)
			line[head] = ',' // It replaces the record's opening brace.
			if !yield(line) {
				return
			}
		}
	}
}

// eventLine is the JSON line of a stream that is gone.
func eventLine(gone client.Gone) []byte {
	line, _ := json.Marshal(struct { // Strings cannot fail.
		Stream string           `json:"stream"`
		ID     string           `json:"stream_id"`
		Event  client.GoneCause `json:"event"`
	}{gone.Stream, gone.ID, gone.Cause})
	return append(line, '\n')
}

// workerOutput passes a worker's records to standard output.
type workerOutput struct {
	out    *recordWriter
	format workerFormat
}

// newWorkerOutput refuses a file that cannot be synced, since every run would write the same records to it.
func newWorkerOutput(out *recordWriter, format workerFormat) (*workerOutput, error) {
	if out.mode.IsRegular() {
		if err := out.sync(); err != nil {
			return nil, fmt.Errorf("the output cannot be made durable: write to another file: %w", err)
		}
		if endsInLine(out.file) { // The half line of an earlier run must not spoil the next record.
			out.add([]byte("\n"))
		}
	}
	return &workerOutput{out: out, format: format}, nil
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

func (o *workerOutput) handle(stream s2.StreamTail, records []s2.SequencedRecord) error {
	for record := range o.format(stream, records) {
		o.out.add(record)
	}
	return incomplete(o.out.write())
}

func (o *workerOutput) handleGone(gone client.Gone) error {
	o.out.add(eventLine(gone))
	return incomplete(o.out.write())
}

func (o *workerOutput) flush() error { return incomplete(o.out.sync()) }

// incomplete says what the failure of an output means.
func incomplete(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: the output is incomplete, and the next run has the missing records", err)
}
