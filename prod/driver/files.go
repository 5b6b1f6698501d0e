package driver

import (
	"context"
	"io"
	"time"

	"nova/core"
	"nova/internal/retry"
)

// slowFile is the time of a read that has missed the page cache. After one, the machine's further fetches go
// the usual way, which is concurrent.
const slowFile = 500 * time.Microsecond

// fetchFile performs a fetch from one of Options.Files in the caller's goroutine: a file needs no
// hedge, connection or timeout, and these would cost more than reading it. It reports whether the
// bytes are in their sink. If not, the caller performs the fetch like any other, which finds out why.
func (d *Driver) fetchFile(ctx context.Context, op *core.Op) (reply core.Reply, took time.Duration, ok bool) {
	if op.Kind != core.KFetch || op.Num == core.NoSink {
		return reply, 0, false
	}
	files := d.options.Files[op.Store]
	if files == nil || d.options.Retired(op.Store) || ctx.Err() != nil {
		return reply, 0, false
	}
	reading := d.stores[op.Store].fetches // On a slow disk, each read holds a thread.
	if !reading.tryEnter() {
		return reply, 0, false
	}
	defer reading.leave()
	began := time.Now()
	b, ok := readIntact(ctx, files, op)
	reply = core.Reply{Size: op.Len}
	ok = ok && d.passes(*op, reply) && d.options.Sinks.Put(int(op.Num), b) == nil
	return reply, time.Since(began), ok
}

// readIntact tries once to read the bytes of a fetch, and reports whether their checksum is right.
func readIntact(ctx context.Context, from ObjectStore, op *core.Op) ([]byte, bool) {
	file, reply, _ := from.Open(retry.Once(ctx), op.Key, op.Off, op.Len)
	if reply.Outcome != core.OK {
		return nil, false
	}
	defer func() { _ = file.Close() }() // It was only read.
	b := make([]byte, op.Len)
	_, err := io.ReadFull(file, b)
	return b, err == nil && checksum(b) == op.CRC
}
