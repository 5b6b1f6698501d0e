package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"sort"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/meta/etcd"
)

// differ says how two verdicts differ, but for how long they took.
func differ(a, b verify.Verdict) string {
	a.Seconds, b.Seconds = 0, 0
	return gocmp.Diff(a, b)
}

// The vast cluster: streams of a hundred settled objects each and one chunk that is
// still in a slot, thirty-two streams to a chain. Nothing of it is stored: every row,
// listing and tail is made when it is asked for.
const (
	vastObjects = 100 // of a stream
	vastEntries = 20  // of a row
	vastRows    = vastObjects/vastEntries + 1
	vastSlots   = 32 // of a chain
	vastBytes   = 1000
	vastStore   = core.Store("std")
)

type vast struct {
	streams int
	rows    []segment
	objects []segment
	crc     uint32
	missing string // an object that rows name, and that does not stand
	lists   atomic.Int64
}

// segment is keys that ascend, of one kind.
type segment struct {
	n   int
	key func(i int) string
	val func(i int) string // of rows
}

func newVast(streams int) *vast {
	v := &vast{streams: streams, crc: format.CRC(make([]byte, vastBytes))}
	chains := (streams + vastSlots - 1) / vastSlots
	epoch := func(i int) uint64 { return uint64(i + 1) }
	id := func(i int) uint64 { return uint64(i + 1) }
	slotsOf := func(e int) int { return min(vastSlots, streams-e*vastSlots) }
	consts := format.ChainConst{Stores: []core.Store{vastStore}, Pipeline: 4}.Encode()
	mark := func(e int) string {
		m := format.BatchMarker{Birth: 1, Ready: 5}
		for n := range slotsOf(e) {
			_, w := v.tail(format.SlotObject, id(e*vastSlots+n), vastObjects)
			m.Slots = append(m.Slots, format.BatchSlot{Slot: uint64(n), Footer: w})
		}
		return m.Encode()
	}
	number := func(n uint64) func(int) string { return func(int) string { return format.EncodeNumber(n) } }
	none := func(int) string { return "" }
	v.rows = []segment{
		{3 * chains, func(i int) string {
			return []func(string, uint64) string{keys.ChainConst, keys.ChainHead, keys.ChainTrim}[i%3]("s", epoch(i/3))
		}, func(i int) string {
			n := uint64(slotsOf(i / 3))
			return []string{consts, format.ChainHead{State: format.ChainSettled, Checkpoint: n, Cut: n}.Encode(), format.ChainTrim{}.Encode()}[i%3]
		}},
		{1, func(int) string { return keys.CounterEpoch }, number(uint64(chains))},
		{chains, func(i int) string { return keys.DueDenorm(0, "s", epoch(i), 0) }, mark},
		{1, func(int) string { return keys.GenerationKey }, number(1)},
		{streams, func(i int) string { return keys.Name("b", fmt.Sprintf("%09d", i)) }, func(i int) string { return format.Name{ID: id(i)}.Encode() }},
		{vastRows * streams, func(i int) string { return keys.Ref(id(i/vastRows), vastLast(i%vastRows)) }, func(i int) string { return v.ref(id(i/vastRows), i/vastRows, i%vastRows) }},
		{chains, func(i int) string { return keys.SchedDenorm(0, 5, "s", epoch(i), 0) }, none},
		{streams, func(i int) string { return keys.Stream(id(i)) }, func(i int) string {
			return format.Stream{Bucket: "b", Name: fmt.Sprintf("%09d", i)}.Encode()
		}},
		{streams, func(i int) string { return keys.Writer(id(i)) }, func(int) string {
			return format.Writer{Star: "s", Epoch: 1, End: vastObjects + 1}.Encode()
		}},
	}
	v.objects = []segment{
		{streams, func(i int) string { return keys.Slot("s", epoch(i/vastSlots), uint64(i%vastSlots)) }, nil},
		{streams * vastObjects, func(i int) string { return vastObject(id(i/vastObjects), uint64(i%vastObjects)) }, nil},
	}
	return v
}

func vastLast(row int) uint64 {
	if row == vastRows-1 {
		return vastObjects
	}
	return uint64((row+1)*vastEntries - 1)
}

func vastObject(id, first uint64) string {
	return keys.Settled{Bucket: "b", Stream: id, Epoch: 1, First: first}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: int64(first + 1)}).Key()
}

// tail is the footer and trailer of an object of one record.
func (v *vast) tail(kind format.ObjectKind, id, first uint64) (string, format.FooterWindow) {
	return format.EncodeTail(kind, vastBytes, []format.Chunk{v.chunk(id, first)})
}

func (v *vast) chunk(id, first uint64) format.Chunk {
	return format.Chunk{Stream: id, First: first, Count: 1, CRC: v.crc, Len: vastBytes}
}

func (v *vast) ref(id uint64, i, row int) string {
	if row == vastRows-1 {
		_, w := v.tail(format.SlotObject, id, vastObjects)
		return format.Ref{Kind: format.SpanRow, First: vastObjects, End: vastObjects + 1, Star: "s", Epoch: uint64(i/vastSlots + 1), Stores: []core.Store{vastStore},
			Spans: []format.Span{{Slot: uint64(i % vastSlots), Footer: w, Chunk: v.chunk(id, vastObjects)}}}.Encode()
	}
	r := format.Ref{Kind: format.CatalogRow, First: uint64(row * vastEntries), End: vastLast(row) + 1}
	for first := r.First; first < r.End; first++ {
		t, w := v.tail(format.SettledObject, id, first)
		r.Entries = append(r.Entries, format.Entry{Epoch: 1, First: first, Count: 1, LiveFrom: first, Generation: 1, CreatedRev: int64(first + 1), Footer: w, Bytes: vastBytes + int64(len(t))})
	}
	return r.Encode()
}

// eachKeyFrom calls f for the keys from one on, in order, until it returns false.
func eachKeyFrom(segments []segment, from string, f func(s *segment, i int, key string) bool) {
	for k := range segments {
		s := &segments[k]
		i := sort.Search(s.n, func(i int) bool { return s.key(i) >= from })
		for ; i < s.n; i++ {
			if !f(s, i, s.key(i)) {
				return
			}
		}
	}
}

// vastMeta is the vast cluster's metastore: it only reads.
type vastMeta struct {
	clientv3.KV
	v *vast
}

func (m vastMeta) Get(_ context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	op := clientv3.OpGet(key, opts...)
	end := string(op.RangeBytes())
	r := &clientv3.GetResponse{Header: &etcdserverpb.ResponseHeader{Revision: 7}}
	eachKeyFrom(m.v.rows, key, func(s *segment, i int, key string) bool {
		if key >= end {
			return false
		}
		if r.More = int64(len(r.Kvs)) == op.Limit(); r.More {
			return false
		}
		r.Kvs = append(r.Kvs, &mvccpb.KeyValue{Key: []byte(key), Value: []byte(s.val(i)), ModRevision: 5})
		return true
	})
	return r, nil
}

// vastObjectStore is its store: it only lists and reads.
type vastObjectStore struct {
	memstores.Lone
	v *vast
}

func (s vastObjectStore) Do(_ context.Context, op core.Op, _ *driver.Body) (core.Reply, error) {
	switch op.Kind {
	case core.KList:
		s.v.lists.Add(1)
		var r core.Reply
		eachKeyFrom(s.v.objects, max(op.Key, op.End), func(_ *segment, _ int, key string) bool {
			if key == op.End || key == s.v.missing {
				return true
			}
			if r.More = len(r.Items) == int(op.Num); r.More {
				return false
			}
			r.Items = append(r.Items, core.Item{Key: key})
			return true
		})
		return r, nil
	case core.KReadTail:
		tail, ok := s.v.tailOf(op.Key)
		if !ok {
			return core.Reply{Outcome: core.Absent}, nil
		}
		return core.Reply{Val: tail, Size: vastBytes + int64(len(tail))}, nil
	}
	return core.Reply{}, errors.New("the vast store only lists, and reads tails")
}

// Open reads the chunk, which is all zeros.
func (s vastObjectStore) Open(_ context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	if _, ok := s.v.tailOf(key); !ok || off != 0 {
		return nil, core.Reply{Outcome: core.Absent}, nil
	}
	return io.NopCloser(strings.NewReader(string(make([]byte, min(n, vastBytes))))), core.Reply{Size: vastBytes}, nil
}

func (v *vast) tailOf(key string) (string, bool) {
	if key == v.missing {
		return "", false
	}
	if strings.HasPrefix(key, "chain/") {
		_, e, n, err := keys.ParseSlot(key)
		t, _ := v.tail(format.SlotObject, (e-1)*vastSlots+n+1, vastObjects)
		return t, err == nil
	}
	at, err := keys.ParseSettled(key)
	t, _ := v.tail(format.SettledObject, at.Stream, at.First)
	return t, err == nil
}

func (v *vast) cluster() *verify.Cluster {
	c := &verify.Cluster{
		Dials: core.SpecDials(), Meta: etcd.Database{Client: &clientv3.Client{KV: vastMeta{v: v}}}, Now: cluster.WallClock,
		Objects: map[core.Store]verify.Bucket{vastStore: vastObjectStore{v: v}},
	}
	c.Dials.Shards = 1
	c.Stores.ByClass = [core.Classes][]core.Store{{vastStore}, {vastStore}}
	return c
}

// mostMemory runs f, and returns the most memory that was in use meanwhile: of the heap,
// and everything that the runtime held of the operating system.
func mostMemory(f func()) (heap, held uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // The heap includes garbage.
	runtime.GC()
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			heap, held = max(heap, m.HeapInuse), max(held, m.Sys-m.HeapReleased)
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	f()
	close(stop)
	<-done
	return heap, held
}

const mebi = 1 << 20

// TestVerifyOfManyKeys (C33): 202,000 objects are verified part by part, in a part
// of the memory that they take together: 2 MiB for a thousand.
//
// Spec C33: `nova verify --quick` of five million objects in 50,000 streams, and a decommission's
// sweep of five million slots, stay under 300 MiB. Verify holds one stream whole.
func TestVerifyOfManyKeys(t *testing.T) {
	tier.Computing(t)
	v := newVast(2000)
	c := v.cluster()
	var got verify.Verdict
	var err error
	heap, _ := mostMemory(func() { got, err = c.Verify(t.Context(), verify.Options{Quick: true}) })
	if err != nil || !got.OK {
		t.Fatalf("%+v, %v", got, err)
	}
	if got.Standing.Objects != 202_000 || got.Standing.Streams != 2000 || got.Evaluated[2] != 202_000 || got.Looks != 1 {
		t.Errorf("%+v", got)
	}
	t.Logf("%.0f MiB of heap at most, in %.1f s", float64(heap)/mebi, got.Seconds)
	if heap > 128*mebi {
		t.Errorf("%d MiB of heap were in use", heap/mebi)
	}
}

// TestVerifyPartByPart: whatever is judged together, the verdict is the same, also
// where something is wrong, and bytes are read.
func TestVerifyPartByPart(t *testing.T) {
	v := newVast(40)
	v.missing = vastObject(9, 30)
	slot := v.objects[0].key
	v.objects[0].key = func(i int) string { // the last slot stands elsewhere: in a chain of which nothing is recorded
		if i == 39 {
			return keys.Slot("s", 3, 7)
		}
		return slot(i)
	}
	var whole verify.Verdict
	for _, batch := range []int64{1 << 40, 1, 100_000} {
		parts := v.cluster()
		parts.Together = batch
		got, err := parts.Verify(t.Context(), verify.Options{Again: time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		if batch == 1<<40 {
			whole = got
			laws := map[law.Law]bool{}
			for _, b := range got.Breaches {
				laws[b.Law] = true
			}
			if got.OK || !laws[1] || !laws[2] || got.Summed == 0 {
				t.Fatalf("as a whole: %+v", got)
			}
		}
		if d := differ(whole, got); d != "" {
			t.Errorf("in batches of %d bytes: %s", batch, d)
		}
	}
}

// BenchmarkVerifyFiveMillion is C33 at its size: five million keys, under 300 MiB.
// It fails where verify holds more. `make soak` runs it.
//
// Spec C33.
func BenchmarkVerifyFiveMillion(b *testing.B) {
	v := newVast(50_000)
	c := v.cluster()
	for b.Loop() {
		var got verify.Verdict
		var err error
		heap, held := mostMemory(func() { got, err = c.Verify(b.Context(), verify.Options{Quick: true}) })
		if err = cmp.Or(err, context.Cause(b.Context())); err != nil || !got.OK || got.Standing.Objects < 5_000_000 {
			b.Fatalf("%+v, %v", got, err)
		}
		b.ReportMetric(float64(heap)/mebi, "MiB-heap")
		b.ReportMetric(float64(held)/mebi, "MiB-held")
		b.ReportMetric(float64(got.Standing.Objects)/got.Seconds, "objects/s")
		if held > 300*mebi {
			b.Fatalf("%d objects: %d MiB were held, %d of them in use by the heap", got.Standing.Objects, held/mebi, heap/mebi)
		}
	}
}
