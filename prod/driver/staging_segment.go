package driver

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"iter"
	"slices"
	"sync"
	"time"

	"nova/core"
)

// slotPart is the bytes of a slot that one ring takes.
type slotPart struct {
	slot         core.Obj
	first, start int64 // offsets in the slot: of its small range, and of these bytes
	bytes        []byte
	runs         []stagedRun
}

// stagedRun is neighbouring chunks of one stream in a slot, or the slot's footer.
type stagedRun struct {
	stream   uint64
	off, len int64
}

// No stream has the id 0.
const footerStream, unknownStream = 0, 0

func (p *slotPart) addRun(stream uint64, off, n int64) {
	if last := len(p.runs) - 1; last >= 0 && p.runs[last].stream == stream && p.runs[last].off+p.runs[last].len == off {
		p.runs[last].len += n
	} else if n > 0 {
		p.runs = append(p.runs, stagedRun{stream, off, n})
	}
}

func (p *slotPart) size() int64 { return int64(len(p.bytes) + len(p.runs)*runHead) }

// segment is some slots that are written together, sorted by stream. A round rewrites streams in the order of their ids,
// and each has a chunk in hundreds of slots. Sorted, the file serves many streams with each read of the disk, so the
// round depends neither on the page cache nor on the disk's rate of random reads.
//
// A byte's origin is its offset in the slots as they were added. In the file, each run follows its key and its length.
type segment struct {
	// While it is open.
	added []byte
	runs  []keyedRun

	at, len int64 // at counts as ring.written does
	sum     uint32
	blocks  blockIndex
	sealed  time.Time

	isDropped bool         // nothing in it is read any more
	doomed    []originSpan // await erasure
}

type keyedRun struct {
	key uint64
	len uint32
}

// originSpan is the origins [from, end).
type originSpan struct{ from, end uint32 }

// runKey sorts by stream. The origin alone makes it unique.
func runKey(stream uint64, origin uint32) uint64 { return stream<<32 | uint64(origin) }

// blockIndex divides a segment into blocks of whole runs. It takes a 700th of the file's size in memory.
type blockIndex struct {
	keys    []uint64 // of each block's first run
	offsets []uint32
}

const (
	runHead    = 12
	blockBytes = 8 << 10
)

// size is at least the length of an open segment in the file. That of nil is 0.
func (g *segment) size() int64 {
	if g == nil {
		return 0
	}
	return int64(len(g.added) + len(g.runs)*runHead)
}

// add returns the origin of the part.
func (g *segment) add(p *slotPart) (origin uint32) {
	origin, g.added = uint32(len(g.added)), append(g.added, p.bytes...)
	for _, run := range p.runs {
		g.runs = append(g.runs, keyedRun{runKey(run.stream, origin+uint32(run.off-p.start)), uint32(run.len)})
	}
	return origin
}

func (g *segment) readOpen(origin uint32, n int64) []byte { return bytes.Clone(g.added[origin:][:n]) }

// sorted returns the bytes of an open segment for the file. A long run has a block of its own.
func (g *segment) sorted() (b []byte, index blockIndex) {
	slices.SortFunc(g.runs, func(x, y keyedRun) int { return cmp.Compare(x.key, y.key) })
	b, begun := make([]byte, 0, g.size()), 0
	for i, run := range g.runs {
		if i == 0 || len(b)-begun >= blockBytes || run.len >= blockBytes {
			begun, index.keys, index.offsets = len(b), append(index.keys, run.key), append(index.offsets, uint32(len(b)))
		}
		b = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(b, run.key), run.len)
		b = append(b, g.added[uint32(run.key):][:run.len]...)
	}
	return b, blockIndex{slices.Clone(index.keys), slices.Clone(index.offsets)}
}

// become notes that an open segment now lies in the file.
func (g *segment) become(at int64, b []byte, blocks blockIndex) {
	g.added, g.runs, g.at, g.len, g.sum, g.blocks, g.sealed = nil, nil, at, int64(len(b)), checksum(b), blocks, time.Now()
}

func (g *segment) drop() { g.isDropped, g.blocks, g.doomed = true, blockIndex{}, nil }

// blockOf returns where in the segment the block lies that may have a byte of a stream.
func (g *segment) blockOf(stream uint64, origin uint32) (from, end int64) {
	i, found := slices.BinarySearch(g.blocks.keys, runKey(stream, origin))
	if !found {
		i = max(i-1, 0)
	}
	if i+1 == len(g.blocks.keys) {
		return int64(g.blocks.offsets[i]), g.len
	}
	return int64(g.blocks.offsets[i]), int64(g.blocks.offsets[i+1])
}

// runsIn yields the key and the bytes of each run, as far as they are whole.
func runsIn(b []byte) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		for len(b) >= runHead {
			key, n := binary.LittleEndian.Uint64(b), uint64(binary.LittleEndian.Uint32(b[8:]))
			if b = b[runHead:]; n > uint64(len(b)) || !yield(key, b[:n]) {
				return
			}
			b = b[n:]
		}
	}
}

var blockBuffers = sync.Pool{New: func() any { return new([2*blockBytes + runHead]byte) }}

// readRun reads a block, and returns n bytes from a key on, or nil if no run has them all.
func readRun(file io.ReaderAt, at, size int64, key uint64, n int64) ([]byte, error) {
	buffer := blockBuffers.Get().(*[2*blockBytes + runHead]byte)
	defer blockBuffers.Put(buffer)
	block := slices.Grow(buffer[:0], int(size))[:size]
	if _, err := file.ReadAt(block, at); err != nil {
		return nil, err
	}
	for first, run := range runsIn(block) {
		if skipped := key - first; key >= first && skipped <= uint64(len(run)) && n <= int64(len(run))-int64(skipped) {
			return bytes.Clone(run[skipped:][:n]), nil
		}
	}
	return nil, nil
}
