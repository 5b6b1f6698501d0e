package clientcmd

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"nova/cmd/internal/cmdio"
	"nova/internal/human"
)

const (
	// stopGrace is how long a command that has to stop still waits for the program that takes its records.
	stopGrace = 2 * time.Second
	// atomicWrite is the most bytes that a pipe of Linux takes either whole or not at all.
	atomicWrite = 4 << 10
)

var (
	errOutputUnread = errors.New("the reader of the output has not taken the last records")
	errRecordCut    = errors.New("the output may end with half a record, because its reader has not taken the rest in time")
)

// recordWriter writes records to standard output. When its context ends it stops after a whole record, even if the
// output is a full pipe, or else returns errRecordCut.
// A terminal gets control characters as escapes, and a pipe or file the bytes as they are.
type recordWriter struct {
	ctx       context.Context
	to        io.Writer
	file      *os.File // the same, or nil
	mode      fs.FileMode
	terminal  bool
	graceOver chan struct{}
	writing   atomic.Int64 // bytes of the current system call

	text []byte // of the records that were added since the last write
	cuts []int  // the offsets in text at which one system call ends and the next begins
}

func newRecordWriter(ctx context.Context, to io.Writer) *recordWriter {
	w := &recordWriter{ctx: ctx, to: to, mode: fs.ModeIrregular, terminal: cmdio.IsTerminal(to), graceOver: make(chan struct{})}
	if file, ok := to.(*os.File); ok {
		if info, err := file.Stat(); err == nil { // Otherwise the first write fails too.
			w.file, w.mode = file, info.Mode()
		}
	}
	context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, func() { close(w.graceOver) }) })
	return w
}

// isPipe also counts sockets, which Node and ksh use as pipes.
func (w *recordWriter) isPipe() bool { return w.mode&(fs.ModeNamedPipe|fs.ModeSocket) != 0 }

// add copies the lines of one record, for the next write.
func (w *recordWriter) add(record []byte) {
	if w.terminal {
		record = []byte(human.Escape(string(record)))
	}
	uncut := len(w.text)
	if len(w.cuts) > 0 {
		uncut -= w.cuts[len(w.cuts)-1]
	}
	if w.isPipe() && uncut > 0 && uncut+len(record) > atomicWrite {
		w.cuts = append(w.cuts, len(w.text))
	}
	w.text = append(w.text, record...)
}

// write writes the added records. Nothing may be added after an error.
func (w *recordWriter) write() error {
	written := make(chan error, 1)
	go func() { written <- w.writePieces() }() // A signal does not end a write to a full pipe.
	select {
	case err := <-written:
		return err
	case <-w.ctx.Done():
	}
	if w.isPipe() {
		enlargePipe(w.file) // The rest of a long record then fits.
	}
	select {
	case err := <-written:
		return err
	case <-w.graceOver:
		if w.writing.Load() > atomicWrite {
			return errRecordCut
		}
		return errOutputUnread
	}
}

func (w *recordWriter) writePieces() error {
	from := 0
	for _, to := range append(w.cuts, len(w.text)) {
		if err := w.ctx.Err(); err != nil {
			return err
		}
		w.writing.Store(int64(to - from))
		if _, err := w.to.Write(w.text[from:to]); err != nil {
			return err
		}
		from = to
	}
	w.text, w.cuts = w.text[:0], w.cuts[:0]
	return nil
}

// sync returns once a file has the written records on its disk.
func (w *recordWriter) sync() error {
	if !w.mode.IsRegular() {
		return nil
	}
	return w.file.Sync()
}
