package readahead

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/steptest"
	"nova/prod/driver"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// noise has the bodies of all records, each from another offset.
var noise = sync.OnceValue(func() []byte {
	b := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // It never fails.
	return b
})

type storedStream struct {
	bodies [][]byte
	chunks []*storedChunk
}

type storedChunk struct {
	serve.Extent
	unreadable time.Time // since when no replica has it; zero: one has
}

// from returns the chunks from the one that holds a record.
func (m *storedStream) from(seq uint64) []*storedChunk {
	if i := slices.IndexFunc(m.chunks, func(c *storedChunk) bool { return c.End() > seq }); i >= 0 {
		return m.chunks[i:]
	}
	return nil
}

// addObject stores a slot with chunks of any streams, or a settled object of one.
func (s *seed) addObject(number int) {
	key, stream, isSlot := fmt.Sprint("data/", number), s.pickStream(), steptest.Pick(s.Case, "slot", false, true)
	if isSlot {
		key = keys.Slot("s", 1, uint64(number))
	}
	at := []core.Obj{{Store: "a", Key: key}, {Store: "b", Key: key}}[:steptest.Pick(s.Case, "replicas", 1, 2, 2)]
	var object []byte
	for range steptest.Pick(s.Case, "chunks", 1, 2, 6) {
		if isSlot {
			stream = s.pickStream()
		}
		m, off := &s.streams[stream], len(object)
		x := serve.Extent{First: uint64(len(m.bodies)), Count: uint64(1 + len(m.chunks)%2), At: at, Off: int64(off)}
		size := steptest.Pick(s.Case, "bytes", 20, 20, 500, 500, int(smallChunk())-100, int(blockSize())-400) / int(x.Count)
		object = append(object, records.ChunkVersion)
		for range x.Count {
			body := noise()[2*len(m.bodies)+int(stream):][:size]
			m.bodies, object = append(m.bodies, body), records.Append(object, &s2.SequencedRecord{Record: s2.Record{Body: body}}, 0)
		}
		x.Len, x.CRC = int64(len(object)-off), format.CRC(object[off:])
		m.chunks = append(m.chunks, &storedChunk{Extent: x})
	}
	for _, replica := range at {
		s.objects[replica] = object
	}
}

func (s *seed) damage() {
	m := &s.streams[s.pickStream()]
	if m.chunks == nil {
		return
	}
	hit := m.chunks[s.Below("chunk", len(m.chunks))]
	at := hit.At[s.Below("replica", len(hit.At))]
	switch object, how := s.objects[at], steptest.Pick(s.Case, "by", "a wrong byte", "a wrong byte", "truncation", "deletion"); {
	case how == "deletion" || int64(len(object)) <= hit.Off:
		delete(s.objects, at)
	case how == "truncation":
		s.objects[at] = object[:hit.Off+1]
	default:
		s.objects[at] = bytes.Clone(object)
		s.objects[at][hit.Off] = 0
	}
	for _, c := range slices.Concat(s.streams[0].chunks, s.streams[1].chunks) {
		isIntact := func(replica core.Obj) bool { return format.CRC(within(s.objects[replica], c.Off, c.Len)) == c.CRC }
		if c.At[0].Key == at.Key && c.unreadable.IsZero() && !slices.ContainsFunc(c.At, isIntact) {
			c.unreadable = time.Now()
		}
	}
}

func (s *seed) plan(ctx context.Context, stream, from, limit uint64) (serve.ReadPlan, error) {
	return steptest.Call(ctx, s.Case, "plan", func() (p serve.ReadPlan) {
		for _, c := range s.streams[stream].from(from) {
			if c.First < from+limit && len(p.Extents) < s.planChunks {
				p.Extents = append(p.Extents, c.Extent)
			}
		}
		return p
	})
}

// fetch does what serve.Fetch does: it tries every extent, and reports the first that fails.
func (s *seed) fetch(ctx context.Context, extents []serve.Extent, _ core.Ms) ([][]byte, error) {
	got, reasons := make([][]byte, len(extents)), make([]serve.Reason, len(extents))
	var all sync.WaitGroup
	for i := range extents {
		all.Go(func() { got[i], reasons[i] = s.fetchOne(ctx, &extents[i]) })
	}
	all.Wait()
	return got, records.ReasonError(cmp.Or(reasons...))
}

func (s *seed) fetchOne(ctx context.Context, x *serve.Extent) ([]byte, serve.Reason) {
	var undecided, damaged serve.Reason
	for _, at := range x.At {
		body, reply, err := s.stores[at.Store].Open(ctx, at.Key, x.Off, x.Len)
		if err != nil {
			undecided = serve.Undecided
		} else if reply.Outcome == core.OK {
			got := make([]byte, x.Len)
			if _, err := io.ReadFull(body, got); err == nil && format.CRC(got) == x.CRC {
				return got, serve.None
			}
			damaged = serve.Damaged
		}
	}
	return nil, cmp.Or(undecided, damaged, serve.Missing)
}

// remoteStore has a seed's objects behind faults.
type remoteStore struct {
	driver.ObjectStore
	seed *seed
	name core.Store
}

func (r remoteStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	object, err := steptest.Call(ctx, r.seed.Case, "get "+string(r.name)+" "+key, func() []byte {
		return r.seed.objects[core.Obj{Store: r.name, Key: key}]
	})
	switch {
	case err != nil:
		return nil, core.Reply{Outcome: core.Unknown}, err
	case object == nil:
		return nil, core.Reply{Outcome: core.Absent}, nil
	}
	return io.NopCloser(bytes.NewReader(within(object, off, n))), core.Reply{Size: int64(len(object))}, nil
}

// footerOf differs between stores, as a slot and a fence under one key do.
func footerOf(op core.Op) string {
	return string(format.EncodeFooter([]format.Chunk{{Stream: uint64(op.Store[0]), Count: 1, Len: int64(op.Key[0])}}))
}

// Do returns a footer. The reply's revision says when it was read.
func (r remoteStore) Do(ctx context.Context, op core.Op, _ *driver.Body) (core.Reply, error) {
	reply, err := steptest.Call(ctx, r.seed.Case, "footer", func() core.Reply {
		if op.Key == "damaged" {
			return core.Reply{Rev: time.Now().UnixNano()}
		}
		return core.Reply{Val: footerOf(op), Rev: time.Now().UnixNano()}
	})
	if err != nil {
		reply.Outcome = core.Unknown
	}
	return reply, err
}
