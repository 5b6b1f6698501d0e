package bench

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/pgtest"
	"nova/prod/client"
	"nova/prod/meta"
)

const day = core.Ms(24 * 3600 * 1000)

// population is idle streams with the ids 1 to streams, written in the last 20 of their 30 days of
// retention. Each has five rows, and one record in a settled object.
type population struct {
	streams uint64
	now     core.Ms
}

var (
	idleRecord = strings.Repeat("r", 100)
	idleChunk  = "\x02\x00\x00\x64" + idleRecord // version, timestamp, headers, length
)

// name looks random, but ascends with the id.
func (p population) name(id uint64) string {
	return fmt.Sprintf("run_%016x", id*(math.MaxUint64/(p.streams+1)))
}

func (p population) birth(id uint64) core.Ms {
	return p.now - 20*day*core.Ms(p.streams+1-id)/core.Ms(p.streams)
}

// object returns the settled object of a stream.
func (p population) object(id uint64) (key, content string, footer format.FooterWindow) {
	chunk := format.Chunk{Stream: id, Count: 1, CRC: format.CRC([]byte(idleChunk)), Len: int64(len(idleChunk)), Oldest: p.birth(id), Newest: p.birth(id)}
	tail, footer := format.EncodeTail(format.SettledObject, chunk.Len, []format.Chunk{chunk})
	name := keys.Settled{Bucket: client.DefaultBasin, Stream: id, Epoch: 1}
	return name.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 1}).Key(), idleChunk + tail, footer
}

// counters are the rows that keep the streams' ids and epoch from being given out again.
func (p population) counters() []core.Write {
	rows := []core.Write{core.Put(keys.CounterEpoch, format.EncodeNumber(1))}
	for id := p.streams; id > 0 && id+keys.StreamCounters > p.streams; id-- {
		rows = append(rows, core.Put(keys.StreamCounter(id), format.EncodeNumber(id)))
	}
	return rows
}

// rows calls put for the rows of all streams, in the order of their keys.
func (p population) rows(put func(key, value string)) {
	each := func(f func(id uint64, at core.Ms)) {
		for id := uint64(1); id <= p.streams; id++ {
			f(id, p.birth(id))
		}
	}
	dials, stream := core.SpecDials(), format.Stream{Bucket: client.DefaultBasin, MaxAge: 30 * day}
	for shard := range dials.Shards {
		each(func(id uint64, at core.Ms) {
			if keys.ShardOfStream(id, dials.Shards) == shard {
				marker := plan.ArmRetention(&dials, id, &stream, at)
				put(marker.Version.Key, marker.Val)
			}
		})
	}
	each(func(id uint64, at core.Ms) {
		put(keys.Name(stream.Bucket, p.name(id)), format.Name{ID: id, Birth: at}.Encode())
	})
	_, content, footer := p.object(1)
	each(func(id uint64, at core.Ms) {
		entry := format.Entry{Epoch: 1, Count: 1, Generation: 1, CreatedRev: 1, Footer: footer, Bytes: int64(len(content)), Oldest: at, Newest: at}
		put(keys.Ref(id, 0), format.Ref{Kind: format.CatalogRow, End: 1, Entries: []format.Entry{entry}}.Encode())
	})
	each(func(id uint64, at core.Ms) {
		stream.Name, stream.Birth = p.name(id), at
		put(keys.Stream(id), stream.Encode())
	})
	each(func(id uint64, at core.Ms) {
		put(keys.Writer(id), format.Writer{Star: "earlier", Epoch: 1, End: 1, AbsorbedBytes: int64(len(idleChunk)), Newest: at}.Encode())
	})
}

// putInto loads the rows by transactions.
func (p population) putInto(b *testing.B, meta meta.Metastore) {
	var writers errgroup.Group
	writers.SetLimit(16)
	send := func(txn []core.Write) {
		writers.Go(func() error {
			_, err := meta.Txn(b.Context(), txn)
			return err
		})
	}
	var txn []core.Write
	p.rows(func(key, value string) {
		if len(txn) == core.TxnOps {
			send(txn)
			txn = make([]core.Write, 0, core.TxnOps)
		}
		txn = append(txn, core.Put(key, value))
	})
	send(txn)
	check(b, writers.Wait())
}

// copyInto loads some rows by one binary COPY, at revision 1.
func copyInto(b *testing.B, server *pgtest.Server, each func(put func(key, value string))) {
	conn, err := pgconn.Connect(b.Context(), server.URL())
	check(b, err)
	defer func() { _ = conn.Close(b.Context()) }()
	in, pipe := io.Pipe()
	defer func() { _ = in.Close() }()
	var rows, bytes int64
	go func() {
		const header, revision, trailer = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x00\x00\x00\x01", "\xff\xff"
		out := bufio.NewWriterSize(pipe, 1<<16) // Flush returns the first error of any write.
		_, _ = out.WriteString(header)
		each(func(key, value string) {
			fields := [...]string{revision, key, value}
			row := binary.BigEndian.AppendUint16(out.AvailableBuffer(), uint16(len(fields)))
			for _, field := range fields {
				row = append(binary.BigEndian.AppendUint32(row, uint32(len(field))), field...)
			}
			_, _ = out.Write(row)
			rows, bytes = rows+1, bytes+int64(len(key)+len(value))
		})
		_, _ = out.WriteString(trailer)
		_ = pipe.CloseWithError(out.Flush())
	}()
	_, err = conn.CopyFrom(b.Context(), in, "COPY nova.kv (rev, key, val) FROM STDIN (FORMAT binary)")
	check(b, err)
	server.SQL(fmt.Sprintf("UPDATE nova.head SET bytes = bytes + %d + %d::bigint * nova.weight('', '')", bytes, rows))
	server.SQL("VACUUM ANALYZE nova.kv")
	server.SQL("CHECKPOINT")
}
