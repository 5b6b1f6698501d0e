package records

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"nova/internal/loadgen"
	"nova/prod/s2"
)

func drawBytes(t *rapid.T) []byte { return rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "bytes") }

// encoded is a chunk of records, whose timestamps must not fall.
func encoded(records ...s2.SequencedRecord) []byte {
	b, before := []byte{ChunkVersion}, uint64(0)
	for i := range records {
		b = Append(b, &records[i], before)
		before = records[i].Timestamp
	}
	return b
}

func TestChunksComeBackAsTheyWere(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		records := make([]s2.SequencedRecord, rapid.IntRange(1, 20).Draw(t, "records"))
		timestamp := rapid.Uint64Max(1<<62).Draw(t, "timestamp")
		floor := timestamp + rapid.Uint64Max(50).Draw(t, "floor")
		room := 1
		for i := range records {
			timestamp += rapid.Uint64Max(10).Draw(t, "after")
			records[i] = s2.SequencedRecord{Position: s2.Position{SeqNum: 7 + uint64(i), Timestamp: timestamp}, Record: s2.Record{Body: drawBytes(t)}}
			for range rapid.IntRange(0, 3).Draw(t, "headers") {
				records[i].Headers = append(records[i].Headers, s2.Header{Name: drawBytes(t), Value: drawBytes(t)})
			}
			room += Room(&records[i])
		}
		b := encoded(records...)
		if len(b) > room {
			t.Fatalf("%d bytes, and room for %d", len(b), room)
		}
		var got []s2.SequencedRecord
		if err := DecodeChunk(b, 7, uint32(len(records)), floor, func(r *Record) error { got = append(got, r.Decode()); return nil }); err != nil {
			t.Fatal(err)
		}
		for i := range records {
			records[i].Timestamp = max(records[i].Timestamp, floor)
		}
		if d := cmp.Diff(records, got, cmpopts.EquateEmpty()); d != "" {
			t.Fatal(d)
		}
		cut := b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")]
		for _, damaged := range [][]byte{cut, append(b, 0), append([]byte{compressedVersion + 1}, b[1:]...)} {
			if err := DecodeChunk(damaged, 7, uint32(len(records)), floor, func(*Record) error { return nil }); !errors.Is(err, ErrChunk) {
				t.Fatalf("%x instead of %x: %v, want ErrChunk", damaged, b, err)
			}
		}
	})
}

func TestOnlyTheFirstRecordOfABatchHasItsTag(t *testing.T) {
	const stored = "\x03\x02" + "\x00\x00\x00\x00\x00\x00\x00\x00\x07" + "\x02\x01\x00\x00\x00\x00\x00\x00\x00"
	head := AppendHead(nil, []Tag{{0, 7}, {2, 1 << 56}})
	var got []uint64
	err := DecodeChunk(AppendEmpty(head, 4), 0, 4, 0, func(r *Record) error { got = append(got, r.Tag); return nil })
	if err != nil || string(head) != stored || !slices.Equal(got, []uint64{7, 0, 1 << 56, 0}) {
		t.Errorf("a chunk that begins with %x has the tags %v: %v", head, got, err)
	}
}

func TestADamagedChunkIsRefused(t *testing.T) {
	whole := encoded(s2.SequencedRecord{Record: s2.Record{Body: []byte("one")}}, s2.SequencedRecord{Record: s2.Record{Body: []byte("two"), Headers: []s2.Header{{Name: []byte("n")}}}})
	for name, c := range map[string]struct {
		bytes []byte
		count uint32
	}{
		"with more than its count": {whole, 1},
		"with less than its count": {whole, 3},
		"with a body beyond it":    {[]byte{ChunkVersion, 0, 0, 0xff, 0xff, 0x7f}, 1},
		"with headers beyond it":   {[]byte{ChunkVersion, 0, 0xff, 0xff, 0xff, 0xff, 0x7f, 0}, 1},
		"with a tag of no record":  {AppendEmpty(AppendHead(nil, []Tag{{1, 7}}), 1), 1},
		"with tags out of order":   {AppendEmpty(AppendHead(nil, []Tag{{1, 7}, {0, 8}}), 2), 2},
		"with tags beyond it":      {[]byte{taggedVersion, 0xff, 0xff, 0xff, 0x7f, 0, 1}, 1},
		"with an overlong number":  {[]byte{ChunkVersion, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1}, 1},
	} {
		if err := DecodeChunk(c.bytes, 0, c.count, 0, func(*Record) error { return nil }); !errors.Is(err, ErrChunk) {
			t.Errorf("a chunk %s: %v, want ErrChunk", name, err)
		}
	}
}

func FuzzDecodeChunk(f *testing.F) {
	f.Add(encoded(s2.SequencedRecord{Record: s2.Record{Body: []byte("one")}}), uint32(1))
	f.Add(Compress(encoded(withBody(loadgen.Event(0, 2000)), withBody(loadgen.Event(1, 2000))), 2), uint32(2))
	f.Add(Compress(AppendEmpty(AppendHead(nil, []Tag{{0, 7}, {29_999, 8}}), 30_000), 30_000), uint32(30_000))
	for _, chunk := range hostileChunks(f) {
		f.Add(chunk, uint32(1))
	}
	f.Fuzz(func(t *testing.T, b []byte, count uint32) {
		var got uint32
		err := DecodeChunk(b, 0, count, 0, func(*Record) error { got++; return nil })
		if got > count || (err == nil && got < count) || (err != nil && !errors.Is(err, ErrChunk)) {
			t.Errorf("%d of %d records: %v", got, count, err)
		}
	})
}

func TestDecodingAllocatesNothingForRecordsOrHeaders(t *testing.T) {
	crowded := s2.SequencedRecord{Record: s2.Record{Headers: slices.Repeat([]s2.Header{{Name: []byte("a")}}, 349_000)}}
	chunk, metered := AppendEmpty(encoded(crowded), 1000), 0
	allocations := testing.AllocsPerRun(1, func() {
		metered = 0
		if err := DecodeChunk(chunk, 0, 1001, 0, func(r *Record) error { metered += r.MeteredSize(); return nil }); err != nil {
			t.Error(err)
		}
	})
	if want := crowded.MeteredSize() + 1000*8; allocations > 1 || metered != want {
		t.Errorf("%v allocations for %d metered bytes, want one for %d", allocations, metered, want)
	}
}
