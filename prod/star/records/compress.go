package records

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"

	"nova/core/format"
	"nova/internal/sizes"
	"nova/prod/s2"
)

// MaxBlock bounds the plain bytes of a block, and so what a reader allocates at a time. It holds the largest record.
// That takes more than it is metered: a byte for each name or value of 128 bytes, and some for its timestamp, its
// lengths and its encryption.
const MaxBlock = s2.MaxBatchSize + s2.MaxBatchSize/128 + 128

// blockBytes is how many plain bytes a block has at most, unless it has only one record. Longer blocks would hardly
// be smaller, and a reader of one record decompresses its whole block.
func blockBytes() int { return sizes.Limit(64<<10, 256) }

// leastCompressed is from what length a chunk can gain enough.
func leastCompressed() int { return sizes.Limit(1<<10, 64) }

// The checksum of the chunk covers the frames.
var (
	encoder = sync.OnceValue(func() *zstd.Encoder {
		return must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false), zstd.WithWindowSize(128<<10)))
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		return must(zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxMemory(2*MaxBlock),
			zstd.WithDecoderConcurrency(runtime.GOMAXPROCS(0)))) // The default is at most four.
	})
)

func must[T *zstd.Encoder | *zstd.Decoder](coder T, err error) T {
	if err != nil {
		panic(err) // The options are constants.
	}
	return coder
}

// decoderSlack is room behind a block, with which the decoder copies faster.
const decoderSlack = 16

// decompress returns the plain bytes of a block in a buffer, or nil if they have another length.
func decompress(stored []byte, n int, buffer []byte) []byte {
	plain, err := decoder().DecodeAll(stored, buffer[:0:n+decoderSlack])
	if err != nil || len(plain) != n {
		return nil
	}
	return plain
}

// scratch is the memory of one Compress.
type scratch struct{ chunk, frame, decoded []byte }

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// Compress returns the bytes to store for a plain chunk of so many records. These are the plain ones, unless
// compression saves an eighth.
func Compress(plain []byte, count uint32) []byte {
	if len(plain) < leastCompressed() || len(plain) > format.MaxSaved {
		return plain
	}
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	r := chunkReader{rest: plain[1:]}
	var tags []Tag
	if plain[0] == taggedVersion {
		tags = r.tags(count)
	}
	s.chunk = appendTags(append(s.chunk[:0], compressedVersion), tags)
	for before := uint64(0); len(r.rest) > 0 && !r.bad; {
		block, records, later := r.cutBlock()
		if len(block) > MaxBlock {
			return plain
		}
		stored := s.compressBlock(block)
		for _, n := range [...]uint64{records, before, uint64(len(block)), uint64(len(stored))} {
			s.chunk = binary.AppendUvarint(s.chunk, n)
		}
		s.chunk, before = append(s.chunk, stored...), before+later
	}
	if r.bad || len(s.chunk) > len(plain)-len(plain)/8 {
		return plain
	}
	return bytes.Clone(s.chunk)
}

// cutBlock takes the records of the next block, and returns by how much their timestamps advance.
func (r *chunkReader) cutBlock() (block []byte, records, later uint64) {
	all := r.rest
	for len(r.rest) > 0 {
		rest := r.rest
		step := r.number()
		r.headers()
		r.bytes()
		if records > 0 && len(all)-len(r.rest) > blockBytes() {
			r.rest = rest
			break
		}
		records, later = records+1, later+step
	}
	return all[:len(all)-len(r.rest)], records, later
}

// compressBlock returns the block itself if that is as short. It decompresses each frame, because a fault of the
// encoder would get a valid checksum.
func (s *scratch) compressBlock(block []byte) []byte {
	s.frame = encoder().EncodeAll(block, s.frame[:0])
	if len(s.frame) >= len(block) {
		return block
	}
	if cap(s.decoded) < len(block)+decoderSlack {
		s.decoded = make([]byte, max(len(block), blockBytes())+decoderSlack)
	}
	if !bytes.Equal(decompress(s.frame, len(block), s.decoded), block) {
		return block
	}
	return s.frame
}

// blocks decodes the rest of a compressed chunk. It skips the blocks that end before d.from. Each other one gets new
// memory, because readers keep its records.
func (d *chunkDecoder) blocks(r *chunkReader, count uint32) error {
	for left := uint64(count); left > 0; {
		records, before, n := r.number(), r.number(), r.number()
		block := r.bytes()
		if r.bad || records == 0 || records > left || n > MaxBlock || uint64(len(block)) > n {
			return d.refuse("a block is cut short, or too long")
		}
		if left -= records; d.next+records <= d.from {
			d.next += records
			continue
		}
		if uint64(len(block)) < n {
			block = decompress(block, int(n), make([]byte, n+decoderSlack))
		}
		if err := d.records(&chunkReader{rest: block}, uint32(records), before); err != nil {
			return err
		}
	}
	if len(r.rest) != 0 {
		return d.refuse("it is longer than its blocks")
	}
	return nil
}
