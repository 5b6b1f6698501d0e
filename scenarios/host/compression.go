package host

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// The ways in which compressed chunks meet the rest of Nova. The seeds together must reach each.
const (
	mixedBlocks       = "a chunk has compressed and plain blocks"
	mixedStream       = "a stream has compressed and plain chunks"
	mixedObject       = "a settled object has compressed and plain chunks"
	mixedWithCipher   = "a run has compressed and encrypted chunks"
	trimInCompressed  = "a watermark lies within a compressed chunk"
	restoreCompressed = "a metastore is replaced while a stream has compressed chunks"
	repairCompressed  = "a repair moves an object with compressed chunks"
)

var causesInCompression = []string{
	mixedBlocks, mixedStream, mixedObject, mixedWithCipher, trimInCompressed, restoreCompressed, repairCompressed,
}

// chunkKinds is what a run has written.
type chunkKinds struct {
	compressed map[uint64][]format.Chunk // by stream
	hasPlain   map[uint64]bool           // by stream
	settled    map[string]bool           // the keys of settled objects with a compressed chunk
	encrypted  bool
}

func newChunkKinds() chunkKinds {
	return chunkKinds{compressed: map[uint64][]format.Chunk{}, hasPlain: map[uint64]bool{}, settled: map[string]bool{}}
}

// reaches notes a cause if it applies.
func (l *ledger) reaches(cause string, applies bool) { l.drawn[cause] = l.drawn[cause] || applies }

func isCompressed(c format.Chunk) bool { return c.Saved > 0 }
func isPlain(c format.Chunk) bool      { return c.Saved == 0 }

// noteKind takes a chunk of a slot.
func (l *ledger) noteKind(c format.Chunk) {
	k := &l.kinds
	if isCompressed(c) {
		k.compressed[c.Stream] = append(k.compressed[c.Stream], c)
	} else {
		k.hasPlain[c.Stream] = true
	}
	k.encrypted = k.encrypted || l.descriptor(c.Stream).Cipher != format.Plain
	l.reaches(mixedStream, k.hasPlain[c.Stream] && k.compressed[c.Stream] != nil)
	l.reaches(mixedWithCipher, k.encrypted && len(k.compressed) > 0)
}

// noteSettled takes the write of a settled object.
func (l *ledger) noteSettled(c *world.Change) {
	tail, err := format.ParseTail(c.Object.Tail(c.Object.Size()), c.Object.Size())
	if err != nil || !slices.ContainsFunc(tail.Footer.Chunks(), isCompressed) {
		return
	}
	l.kinds.settled[c.Key] = true
	l.reaches(mixedObject, slices.ContainsFunc(tail.Footer.Chunks(), isPlain))
}

// noteWatermark takes the write of any row.
func (l *ledger) noteWatermark(c *world.Change) {
	stream, badKey := keys.ParseTrim(c.Key)
	if first, err := format.DecodeNumber(c.Val); err == nil && badKey == nil {
		straddles := func(c format.Chunk) bool { return c.First < first && first < c.End() }
		l.reaches(trimInCompressed, slices.ContainsFunc(l.kinds.compressed[stream], straddles))
	}
}

var frameDecoder = sync.OnceValue(func() *zstd.Decoder { return must(zstd.NewReader(nil)) })

// plainChunk returns a chunk's bytes as they were before compression, and judges the lengths in its footer.
// Like decodeChunk, it is a second reader of the stored form.
func (l *ledger) plainChunk(c format.Chunk, stored string) string {
	plain := stored
	if stored[0] == 4 {
		plain = l.decompress(stored)
	}
	if int64(len(plain)) != c.PlainLen() {
		l.sayf("a chunk of stream %d has %d plain bytes, and its footer says %d", c.Stream, len(plain), c.PlainLen())
	}
	return plain
}

func (l *ledger) decompress(stored string) string {
	rest := bytes.NewBufferString(stored[1:])
	number := func() int {
		n, _ := binary.ReadUvarint(rest) // A short chunk gives another length than its footer.
		return int(n)
	}
	plain := []byte{2}
	if tags := number(); tags > 0 {
		for range tags {
			number()
			rest.Next(8)
		}
		plain = append([]byte{3}, stored[1:len(stored)-rest.Len()]...)
	}
	for rest.Len() > 0 {
		number() // The reference model judges the counts and timestamps, by what readers get.
		number()
		plainLen := number()
		block := rest.Next(number())
		if len(block) == plainLen {
			l.drawn[mixedBlocks], plain = true, append(plain, block...)
			continue
		}
		var err error
		if plain, err = frameDecoder().DecodeAll(block, plain); err != nil {
			l.sayf("a block does not decompress: %v", err)
		}
	}
	return string(plain)
}
