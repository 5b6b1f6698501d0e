package pebble_test

import (
	"flag"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/meta/pebble"
)

var backlogRows = flag.Uint64("backlog-rows", 2_000_000, "span rows that BenchmarkBacklog absorbs and deletes")

// BenchmarkBacklog absorbs one append at a time for each of 80,000 streams, with a star's reads and compares, and then
// deletes the rows as a round of rewrites does. Build it without cgo, so that the cache is on Go's heap.
func BenchmarkBacklog(b *testing.B) {
	const streams, streamsPerTxn, memory = 80_000, 40, 100 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(5 * memory / 2)) // A server sets a limit too.
	db, err := pebble.Open(pebble.Config{
		Dir: b.TempDir(), Create: true, MemoryBytes: memory, History: time.Minute, Quota: 16 << 30, Exit: func(err error) { panic(err) },
	})
	if err != nil {
		b.Fatal(err)
	}
	l := backlogLoad{b, db}
	appends := *backlogRows / streams
	rows := float64(appends * streams)
	began := processorSeconds()
	for record := range appends {
		concurrently(streams/streamsPerTxn, func(i uint64) { l.absorb(1+i*streamsPerTxn, streamsPerTxn, record) })
	}
	absorbed := processorSeconds()
	files, _ := db.FileBytes()
	concurrently(streams, func(i uint64) { l.rewrite(1+i, appends) })
	b.ReportMetric((absorbed-began)*1e6/rows, "absorb-µs/row")
	b.ReportMetric((processorSeconds()-absorbed)*1e6/rows, "rewrite-µs/row")
	b.ReportMetric(float64(files)/rows, "file-bytes/row")
	b.ReportMetric(peakMiB(), "peak-MiB")
	if err := db.Close(); err != nil {
		b.Fatal(err)
	}
}

// concurrently makes n calls, as many at once as a driver has transactions in flight.
func concurrently(n uint64, f func(uint64)) {
	var next atomic.Uint64
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for i := next.Add(1); i <= n; i = next.Add(1) {
				f(i - 1)
			}
		})
	}
	all.Wait()
}

type backlogLoad struct {
	*testing.B
	db *pebble.Database
}

func (l backlogLoad) commit(txn []core.Write) {
	if reply, err := l.db.Txn(l.Context(), txn); reply.Outcome != core.OK {
		l.Error(reply.Outcome, err)
	}
}

func (l backlogLoad) absorb(first, streams, record uint64) {
	var read []string
	for id := first; id < first+streams; id++ {
		read = append(read, keys.Stream(id), keys.Writer(id), keys.Trim(id))
	}
	found, err := l.db.Get(l.Context(), read)
	if err != nil {
		l.Error(err)
	}
	var txn []core.Write
	for i := range streams {
		id, now := first+i, core.Ms(1_800_000_000_000+record*40_000+(first+i)/2)
		chunk := format.Chunk{Stream: id, First: record, Count: 1, CRC: format.CRC([]byte(keys.Ref(id, record))), Off: int64(id % 100 * 104), Len: 104, Oldest: now, Newest: now}
		span := format.Span{Slot: record*800 + id/100, Footer: format.FooterWindow{Off: 10_400, Len: format.FooterSize(100)}, Chunk: chunk}
		ref := format.Ref{Kind: format.SpanRow, First: record, End: record + 1, Star: "serve-standard", Epoch: 1, Stores: []core.Store{"bucket"}, Spans: []format.Span{span}}
		writer := format.Writer{Star: ref.Star, Epoch: 1, End: ref.End, AbsorbedBytes: int64(ref.End) * chunk.Len, Newest: now}
		txn = append(txn, core.If(found[3*i].Row(read[3*i]).Version), core.If(found[3*i+1].Row(read[3*i+1]).Version),
			core.Put(keys.Ref(id, record), ref.Encode()), core.Put(keys.Writer(id), writer.Encode()))
		if record == 0 {
			txn = append(txn, core.Put(keys.Stream(id), format.Stream{Bucket: "basin", Name: keys.Stream(id), Birth: now}.Encode()))
		}
	}
	l.commit(txn)
}

func (l backlogLoad) rewrite(id, rows uint64) {
	from, end := keys.Ref(id, 0), keys.Ref(id, rows)
	if page, err := l.db.Scan(l.Context(), from, end, int(rows)); len(page.Rows) != int(rows) {
		l.Errorf("stream %d has %d rows, want %d: %v", id, len(page.Rows), rows, err)
	}
	last := keys.Ref(id, rows-1)
	l.commit([]core.Write{core.DelRange(from, last), core.Put(last, "a catalog row")})
}

func ownUsage() (u syscall.Rusage) {
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // The arguments are valid.
	return u
}

func processorSeconds() float64 {
	u := ownUsage()
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()).Seconds()
}

func peakMiB() float64 {
	if runtime.GOOS == "darwin" { // It counts in bytes.
		return float64(ownUsage().Maxrss) / (1 << 20)
	}
	return float64(ownUsage().Maxrss) / (1 << 10)
}
