package records

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/klauspost/compress/zstd"
	"pgregory.net/rapid"

	"nova/core/serve"
	"nova/internal/loadgen"
	"nova/internal/sizes"
	"nova/internal/testkit/bodies"
	"nova/prod/api/encrypt"
	"nova/prod/s2"
)

func withBody(body []byte) s2.SequencedRecord {
	return s2.SequencedRecord{Record: s2.Record{Body: body}}
}

func ignore(*Record) error { return nil }

// drawnChunk is a plain chunk, and the records that a reader must get from it.
type drawnChunk struct {
	plain   []byte
	extent  serve.Extent
	records []s2.SequencedRecord
	tags    []uint64
}

func drawBody(t *rapid.T) []byte {
	most := rapid.SampledFrom([]int{10, 100, blockBytes() / 2, 3 * blockBytes()}).Draw(t, "most")
	size, number := rapid.IntRange(most/4, most).Draw(t, "size"), rapid.IntRange(0, 1<<20).Draw(t, "number")
	switch rapid.SampledFrom([]string{"run", "events", "random"}).Draw(t, "kind") {
	case "run":
		return bytes.Repeat([]byte{byte(number)}, size)
	case "events":
		return loadgen.Event(number, size)
	}
	return bodies.Numbered(uint64(number), size)
}

func drawChunk(t *rapid.T) (c drawnChunk) {
	timestamp := rapid.Uint64Max(1<<62).Draw(t, "timestamp")
	c.extent = serve.Extent{First: rapid.Uint64Max(1<<40).Draw(t, "first"), Timestamp: timestamp + rapid.Uint64Max(20).Draw(t, "floor")}
	var tags []Tag
	var before uint64
	add := func(r s2.SequencedRecord, tag uint64) {
		r.SeqNum, r.Timestamp = c.extent.First+uint64(len(c.records)), max(before, c.extent.Timestamp)
		c.records, c.tags = append(c.records, r), append(c.tags, tag)
	}
	for range rapid.IntRange(1, 20).Draw(t, "records") {
		skipped := rapid.SampledFrom([]uint32{0, 0, 0, 1, 200}).Draw(t, "skipped")
		c.plain = AppendEmpty(c.plain, skipped)
		for range skipped {
			add(s2.SequencedRecord{}, 0)
		}
		r, tag := withBody(drawBody(t)), rapid.Uint64Max(2).Draw(t, "tag")
		for range rapid.IntRange(0, 2).Draw(t, "headers") {
			r.Headers = append(r.Headers, s2.Header{Name: drawBytes(t), Value: drawBytes(t)})
		}
		if tag != 0 {
			tags = append(tags, Tag{uint32(len(c.records)), tag})
		}
		timestamp += rapid.Uint64Max(10).Draw(t, "after")
		r.Timestamp = timestamp
		c.plain, before = Append(c.plain, &r, before), timestamp
		add(r, tag)
	}
	c.plain, c.extent.Count = append(AppendHead(nil, tags), c.plain...), uint64(len(c.records))
	return c
}

// wantRange requires that a read gives the records with the indexes [from, end).
func (c *drawnChunk) wantRange(t *rapid.T, from, end int, read func(func(*Record) error) error) {
	got := 0
	err := read(func(r *Record) error {
		i := from + got
		if got++; i >= end {
			t.Fatalf("a read of [%d, %d) gives record %d", from, end, i)
		}
		have, want := r.Decode(), &c.records[i]
		if have.Position != want.Position || r.Tag != c.tags[i] {
			t.Fatalf("record %d is at %+v with tag %d, want %+v and %d", i, have.Position, r.Tag, want.Position, c.tags[i])
		}
		sameHeaders := cmp.Equal(have.Headers, want.Headers, cmpopts.EquateEmpty(), cmp.FilterValues(func(a, b []byte) bool {
			return len(a)+len(b) > 0
		}, cmp.Comparer(bytes.Equal)))
		if !sameHeaders || !bytes.Equal(have.Body, want.Body) {
			t.Fatalf("record %d has other headers or another body", i)
		}
		return nil
	})
	if err != nil || got != end-from {
		t.Fatalf("a read of [%d, %d) gives %d records: %v", from, end, got, err)
	}
}

func TestCompressedChunksRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		if rapid.IntRange(0, 4).Draw(t, "sizes") > 0 {
			defer sizes.Shrink()()
		}
		c := drawChunk(t)
		x, count := &c.extent, len(c.records)
		stored := Compress(c.plain, uint32(count))
		if len(stored) > len(c.plain)-len(c.plain)/8 && !bytes.Equal(stored, c.plain) {
			t.Fatalf("%d bytes are stored as %d others", len(c.plain), len(stored))
		}
		c.wantRange(t, 0, count, func(f func(*Record) error) error { return DecodeChunk(stored, x.First, uint32(count), x.Timestamp, f) })
		for range 3 {
			from := count - rapid.IntRange(1, count).Draw(t, "last records")
			end := rapid.IntRange(from+1, count).Draw(t, "end")
			next := x.First + uint64(from)
			c.wantRange(t, from, end, func(f func(*Record) error) error { return ReadChunk(x, stored, &next, x.First+uint64(end), f) })
			if next != x.First+uint64(end) {
				t.Fatalf("a read of [%d, %d) ends at %d", from, end, next-x.First)
			}
		}
		for _, damaged := range [][]byte{stored[:rapid.IntRange(0, len(stored)-1).Draw(t, "cut")], append(stored, 0)} {
			if err := DecodeChunk(damaged, x.First, uint32(count), 0, ignore); !errors.Is(err, ErrChunk) {
				t.Fatalf("%d bytes instead of %d: %v, want ErrChunk", len(damaged), len(stored), err)
			}
		}
	})
}

// block encodes a block whose head may lie.
func block(records, before, plainLen int, stored []byte) (b []byte) {
	for _, n := range []int{records, before, plainLen, len(stored)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return append(b, stored...)
}

func ofBlocks(blocks ...[]byte) []byte {
	return append([]byte{compressedVersion, 0}, slices.Concat(blocks...)...)
}

func TestAReadSkipsEarlierBlocksAndKeepsTheirTimestamps(t *testing.T) {
	var all []s2.SequencedRecord
	for i, body := range [][]byte{make([]byte, blockBytes()), bodies.Random(blockBytes()), make([]byte, blockBytes())} {
		all = append(all, s2.SequencedRecord{Position: s2.Position{Timestamp: 100 * uint64(1+i)}, Record: s2.Record{Body: body}})
	}
	stored := Compress(encoded(all...), 3)
	if !bytes.Contains(stored, all[1].Body) || len(stored) > blockBytes()+200 {
		t.Fatalf("%d bytes, want one plain block between two compressed ones", len(stored))
	}
	stored[bytes.Index(stored, []byte("\x28\xb5\x2f\xfd"))]++ // The first frame no longer decodes.
	var got []uint64
	err := ReadChunk(&serve.Extent{Count: 3}, stored, new(uint64(1)), 3, func(r *Record) error { got = append(got, r.Timestamp); return nil })
	if err != nil || !slices.Equal(got, []uint64{200, 300}) {
		t.Errorf("the timestamps are %v: %v", got, err)
	}
}

// The frame is written by hand: magic, one segment of 18 bytes, and a last block that repeats a zero 18 times.
func TestTheStoredFormOfACompressedChunk(t *testing.T) {
	const (
		tags       = "\x04\x01" + "\x04\x00\x00\x00\x00\x00\x00\x00\x07"
		plainBlock = "\x01\x00\x05\x05" + "\x09\x00\x02hi"
		zeros      = "\x06\x09\x12\x0a" + "\x28\xb5\x2f\xfd" + "\x20\x12" + "\x93\x00\x00\x00"
	)
	var got []Record
	err := DecodeChunk([]byte(tags+plainBlock+zeros), 0, 7, 0, func(r *Record) error { got = append(got, *r); return nil })
	if err != nil || string(got[0].Body) != "hi" || got[4].Tag != 7 || got[6].Position != (s2.Position{SeqNum: 6, Timestamp: 9}) {
		t.Errorf("%+v: %v", got, err)
	}
}

func TestShortAndRandomChunksStayPlain(t *testing.T) {
	var lines []s2.SequencedRecord
	for range 200 {
		lines = append(lines, withBody([]byte(bodies.Text(1000))))
	}
	for name, records := range map[string][]s2.SequencedRecord{
		"a short run":   {withBody(make([]byte, leastCompressed()-10))},
		"random bytes":  {withBody(bodies.Random(200_000))},
		"random text":   {withBody([]byte(bodies.Text(200_000)))},
		"random lines":  lines,
		"a tenth zeros": {withBody(bodies.Random(9000)), withBody(make([]byte, 1000))},
	} {
		if plain := encoded(records...); !bytes.Equal(Compress(plain, uint32(len(records))), plain) {
			t.Errorf("a chunk of %s is compressed", name)
		}
	}
}

func TestAMalformedChunkIsNotCompressed(t *testing.T) {
	zeros := encoded(withBody(make([]byte, 5000)))
	for name, plain := range map[string][]byte{
		"is cut short":           zeros[:4000],
		"has a tag of no record": append(AppendHead(nil, []Tag{{1, 7}}), zeros[1:]...),
	} {
		if !bytes.Equal(Compress(plain, 1), plain) {
			t.Errorf("a chunk that %s is compressed", name)
		}
	}
}

func TestABlockHoldsTheLargestRecord(t *testing.T) {
	long := bytes.Repeat([]byte("n"), 128) // Its length takes two bytes, and is metered as one.
	for _, header := range []s2.Header{{Name: long[:1]}, {Name: long}, {Name: long, Value: long}} {
		r := s2.Record{Headers: slices.Repeat([]s2.Header{header}, (s2.MaxBatchSize-8)/(2+len(header.Name)+len(header.Value)))}
		r.Body = make([]byte, s2.MaxBatchSize-r.MeteredSize())
		sealed, err := encrypt.New(new(s2.EncryptionKey), "basin", "stream").Encrypt(&s2.AppendInput{Records: []s2.AppendRecord{{Record: r}}})
		if err != nil {
			t.Fatal(err)
		}
		for _, largest := range []s2.Record{r, sealed.Records[0].Record} {
			plain := encoded(s2.SequencedRecord{Position: s2.Position{Timestamp: 1<<64 - 1}, Record: largest}, withBody(make([]byte, 300_000)))
			stored := Compress(plain, 2)
			if err := DecodeChunk(stored, 0, 2, 0, ignore); err != nil || len(stored) == len(plain) {
				t.Errorf("with %d headers, %d bytes are stored as %d: %v", len(largest.Headers), len(plain), len(stored), err)
			}
		}
	}
}

// unsizedFrame returns a frame that does not say how long its content is.
func unsizedFrame(t testing.TB, content []byte, window int) []byte {
	var frame bytes.Buffer
	w := must(zstd.NewWriter(&frame, zstd.WithWindowSize(window), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1)))
	if _, err := w.Write(content); errors.Join(err, w.Close()) != nil {
		t.Fatal("the frame is not written")
	}
	return frame.Bytes()
}

// hostileChunks claim to have one record each.
func hostileChunks(t testing.TB) map[string][]byte {
	record, tooLong := encoded(withBody(make([]byte, 2000)))[1:], encoded(withBody(make([]byte, MaxBlock)))[1:]
	frame, bomb := encoder().EncodeAll(record, nil), bytes.Repeat([]byte("bomb"), 2<<20)
	damaged := slices.Clone(frame)
	damaged[0]++
	return map[string][]byte{
		"no block":                     ofBlocks(),
		"a block of no record":         ofBlocks(block(0, 0, 0, nil), block(1, 0, len(record), frame)),
		"a block of too many records":  ofBlocks(block(2, 0, 6, make([]byte, 6))),
		"a count that wraps around":    ofBlocks(block(1<<32+1, 0, len(record), frame)),
		"a block too many":             ofBlocks(block(1, 0, len(record), frame), block(1, 0, len(record), frame)),
		"an empty block":               ofBlocks(block(1, 0, 0, nil)),
		"a block without its bytes":    ofBlocks(block(1, 0, len(record), nil)),
		"more stored than plain bytes": ofBlocks(block(1, 0, 2, make([]byte, 3))),
		"a shorter frame":              ofBlocks(block(1, 0, len(record)+1, frame)),
		"a longer frame":               ofBlocks(block(1, 0, len(record)-1, frame)),
		"a damaged frame":              ofBlocks(block(1, 0, len(record), damaged)),
		"bytes after a frame":          ofBlocks(block(1, 0, len(record), append(slices.Clone(frame), 1, 2, 3, 4, 5))),
		"a record above the largest":   ofBlocks(block(1, 0, len(tooLong), encoder().EncodeAll(tooLong, nil))),
		"a vast plain length":          ofBlocks(block(1, 0, 1<<40, frame)),
		"a bomb that gives its size":   ofBlocks(block(1, 0, MaxBlock, encoder().EncodeAll(bomb, nil))),
		"a bomb that hides its size":   ofBlocks(block(1, 0, MaxBlock, unsizedFrame(t, bomb, 128<<10))),
		"a bomb with a large window":   ofBlocks(block(1, 0, MaxBlock, unsizedFrame(t, bomb, 8<<20))),
		"a bomb of many frames":        ofBlocks(block(1, 0, MaxBlock, bytes.Repeat(frame, 4000))),
	}
}

func TestAHostileChunkIsRefusedWithinTheMemoryOfOneRecord(t *testing.T) {
	const decoderState = 256 << 10 // its buffers for literals and sequences, which it keeps
	for name, chunk := range hostileChunks(t) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := DecodeChunk(chunk, 0, 1, 0, ignore)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrChunk) || allocated > MaxBlock+decoderState {
			t.Errorf("a chunk with %s allocates %d bytes: %v, want ErrChunk", name, allocated, err)
		}
	}
}

func TestASearchFindsACompressedText(t *testing.T) {
	text := string(bytes.Repeat([]byte("secret "), 20))
	filler := withBody(make([]byte, 3*blockBytes()))
	stored := "before" + string(Compress(encoded(filler, withBody(bytes.Repeat([]byte(text), 100)), filler), 3)) + "after"
	if bytes.Contains([]byte(stored), []byte(text)) || !bodies.Contain(stored, text) || bodies.Contain(stored, "public") {
		t.Errorf("the text must be in %q, and only compressed", stored)
	}
}
