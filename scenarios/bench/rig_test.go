//go:build unix

package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/embeddedtest"
	"nova/prod/driver"
	"nova/prod/embedded"
	"nova/prod/meta/etcd"
	"nova/prod/store"
)

const (
	kib       = 1 << 10
	mib       = 1 << 20
	bucket    = "nova-standard"
	storeKind = core.Store(bucket)
	starName  = "star"
	epoch     = 1
)

// shape is what a chain's batch holds: so many slots, each with the same chunks
// of every stream, one stream's after the other's.
type shape struct {
	slots, streams int
	chunks         int   // of a stream in a slot
	size           int   // of a chunk
	cache          int64 // bytes of the fetch cache; 0 is the daemon's default
}

// window is how many bytes of a stream the batch holds: an output's data.
func (s shape) window() int64 { return int64(s.slots * s.chunks * s.size) }

func (s shape) bytes() int64 { return int64(s.streams) * s.window() }

func (s shape) String() string {
	return fmt.Sprintf("%d slots of %.1f MiB, %d streams, chunks of %d KiB", s.slots, float64(s.bytes())/float64(s.slots)/mib, s.streams, s.size/kib)
}

// rig is an auditor's driver over the embedded servers, with the daemon's dials
// and the daemon's cache, and one chain whose batch is due.
type rig struct {
	shape
	stack *embedded.Stack
	plain *s3.Client
	meta  *etcd.Store
	opts  driver.Options
	env   core.Env
	rows  []core.Write // of the batch, as an absorb leaves them

	fetched atomic.Int64 // bytes that the eras have asked for
}

// fetchCounter counts the bytes of fetches.
type fetchCounter struct {
	driver.ObjectStore
	bytes *atomic.Int64
}

func (s fetchCounter) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	body, reply, err := s.ObjectStore.Open(ctx, key, off, n)
	if n < 0 {
		n = reply.Size
	}
	s.bytes.Add(n)
	return body, reply, err
}

func newRig(b *testing.B, s shape) *rig {
	b.Helper()
	stack := embeddedtest.Start(b, bucket)
	log := slog.New(slog.DiscardHandler)
	r := &rig{shape: s, stack: stack}
	r.env = core.Env{Dials: core.SpecDials(), Process: "auditor-1", Generation: 1}
	r.env.Stores.ByClass = [core.Classes][]core.Store{{storeKind}, {storeKind}}
	r.meta = openMetastore(b, stack.Client())
	r.plain = plainClient(b, stack.S3)
	objects := fetchCounter{openStore(b, configOf(stack.S3)), &r.fetched}
	r.opts = driver.Options{Dials: r.env.Dials, Meta: r.meta, Stores: map[core.Store]driver.ObjectStore{storeKind: objects}, Log: log}
	r.writeSlots(b)
	return r
}

func configOf(e embedded.Endpoint) store.Config {
	return store.Config{URL: e.URL, Region: e.Region, AccessKey: e.AccessKey, SecretKey: e.SecretKey}
}

func openStore(b *testing.B, c store.Config) driver.ObjectStore {
	b.Helper()
	end, err := store.Connect(c)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(end.Close)
	objects, err := end.Store(storeKind, store.Bucket{Name: bucket})
	if err != nil {
		b.Fatal(err)
	}
	return objects
}

// writeSlots writes the slots, and keeps the rows that name them.
func (r *rig) writeSlots(b *testing.B) {
	b.Helper()
	now := core.Ms(time.Now().UnixMilli())
	rnd := rand.NewChaCha8([32]byte{1})
	mark := format.BatchMarker{Birth: now - r.env.Dials.AgeCap[core.Standard], Ready: now}
	spans := make([][]format.Span, r.streams)
	next := make([]uint64, r.streams)
	for slot := range uint64(r.slots) {
		body := make([]byte, 0, r.bytes()/int64(r.slots)+mib)
		var chunks []format.Chunk
		for id := range r.streams {
			for range r.chunks {
				off := len(body)
				body = body[:off+r.size]
				_, _ = rnd.Read(body[off:])
				chunks = append(chunks, format.Chunk{Stream: uint64(id + 1), First: next[id], Count: 100, CRC: format.CRC(body[off:]),
					Off: int64(off), Len: int64(r.size), Oldest: now, Newest: now})
				next[id] += 100
			}
		}
		tail, w := format.EncodeTail(format.SlotObject, int64(len(body)), chunks)
		for i := range chunks {
			id := chunks[i].Stream - 1
			spans[id] = append(spans[id], format.Span{Slot: slot, Footer: w, Chunk: chunks[i]})
		}
		mark.Slots = append(mark.Slots, format.BatchSlot{Slot: slot, Footer: w})
		put(b, r.plain, keys.Slot(starName, epoch, slot), append(body, tail...))
	}
	r.rows = append(r.rows,
		core.Put(keys.ChainConst(starName, epoch), format.ChainConst{Stores: []core.Store{storeKind}, Pipeline: 4, Birth: now}.Encode()),
		core.Put(keys.ChainHead(starName, epoch), format.ChainHead{State: format.ChainOpen, Checkpoint: uint64(r.slots)}.Encode()),
		core.Put(keys.ChainTrim(starName, epoch), format.ChainTrim{}.Encode()))
	shard := keys.ShardOfChain(starName, epoch, r.env.Dials.Shards)
	r.rows = append(r.rows,
		core.Put(keys.DueDenorm(shard, starName, epoch, 0), mark.Encode()),
		core.Put(keys.SchedDenorm(shard, mark.Ready, starName, epoch, 0), ""))
	for i, ss := range spans {
		id := uint64(i + 1)
		r.rows = append(r.rows,
			core.Put(keys.Stream(id), format.Stream{Bucket: "b", Name: fmt.Sprint("n", id), Birth: now}.Encode()),
			core.Put(keys.Writer(id), format.Writer{Star: starName, Epoch: epoch, End: next[i]}.Encode()))
		for len(ss) > 0 {
			n := min(len(ss), r.env.Dials.SpansPerRow)
			row := format.Ref{Kind: format.SpanRow, First: ss[0].Chunk.First, End: ss[n-1].Chunk.End(), Star: starName, Epoch: epoch,
				Stores: []core.Store{storeKind}, Spans: ss[:n]}
			r.rows = append(r.rows, core.Put(keys.Ref(id, row.End-1), row.Encode()))
			ss = ss[n:]
		}
	}
}

// absorbed puts the metastore back to where the batch was just absorbed.
func (r *rig) absorbed(b *testing.B) {
	b.Helper()
	from, end := keys.RefsRange()
	r.txn(b, core.DelRange(from, end))
	for rows := r.rows; len(rows) > 0; {
		n := min(len(rows), 16)
		r.txn(b, rows[:n]...)
		rows = rows[n:]
	}
}

func (r *rig) txn(b *testing.B, ws ...core.Write) {
	b.Helper()
	if reply, err := r.meta.Txn(b.Context(), ws); reply.Outcome != core.OK {
		b.Fatalf("%s: %v", reply.Outcome, err)
	}
}

// stepper makes a function a root machine.
type stepper func(core.Turn) bool

// Step calls the function.
func (s stepper) Step(t core.Turn) bool { return s(t) }

// settle runs the denorm drain once, in a fresh process, and returns what it noted.
func (r *rig) settle(b *testing.B) *[core.NoteKinds]int64 {
	b.Helper()
	var notes [core.NoteKinds]int64
	o := r.opts
	o.Cache = driver.NewCache(cmp.Or(r.cache, 256*mib))
	o.Requests = map[core.Store]*driver.Budget{}
	for name := range o.Stores {
		o.Requests[name] = driver.NewBudget(0, 64)
	}
	o.OnNote = func(n core.Note) { notes[n.Kind] += n.N }
	var drain duty.Drain[duty.SettleRewrite]
	err := driver.Run(b.Context(), stepper(func(t core.Turn) bool {
		return drain.Pass(t, &r.env, keys.Denorm, (*duty.SettleRewrite).Step)
	}), o)
	if err != nil {
		b.Fatal(err)
	}
	if notes[core.NoteSettleBytes] != r.bytes() {
		b.Fatalf("the era has moved %d of %d bytes: %v", notes[core.NoteSettleBytes], r.bytes(), notes)
	}
	return &notes
}

// deleteOutputs deletes every object but the slots.
func (r *rig) deleteOutputs(b *testing.B) {
	b.Helper()
	for _, prefix := range []string{"data/", "plain/"} {
		deleteAll(b, r.plain, prefix)
	}
}

// settled checks that the stream's rows lead to what was written.
func (r *rig) settled(b *testing.B, id uint64) {
	b.Helper()
	from, end := keys.RefRange(id, 0)
	reply, err := r.meta.Scan(b.Context(), from, end, 100)
	if reply.Outcome != core.OK || len(reply.Rows) == 0 {
		b.Fatalf("%s, %d rows: %v", reply.Outcome, len(reply.Rows), err)
	}
	var got, want bytes.Buffer
	for i := range reply.Rows {
		row, err := format.DecodeRef(reply.Rows[i].Val)
		if err != nil || row.Kind != format.CatalogRow {
			b.Fatalf("row %s is not of the catalog: %v", reply.Rows[i].Key, err)
		}
		for k := range row.Entries {
			e := &row.Entries[k]
			key := keys.Settled{Bucket: "b", Stream: id, Epoch: e.Epoch, First: e.First, Revision: e.Revision,
				Inc: keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, HasInc: true}.Key()
			got.Write(get(b, r.plain, key, 0, e.Footer.Off))
		}
	}
	run := int64(r.chunks * r.size)
	for slot := range uint64(r.slots) {
		want.Write(get(b, r.plain, keys.Slot(starName, epoch, slot), int64(id-1)*run, run))
	}
	if !bytes.Equal(got.Bytes(), want.Bytes()) {
		b.Fatalf("stream %d: %d bytes settled, %d written, and they differ", id, got.Len(), want.Len())
	}
}
