package cheapstore

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/snappy"
)

// content is the bytes of an object or a part. Runs of the loads' filler, x, are kept as their lengths: minutes
// of bulk would not fit into memory, and fresh pages cost more than the packing. Other bytes are kept as they are.
type content []block

// block is the bytes [from, to) of what was packed.
type block struct {
	packed   []byte // again and again: the length of a text, that of the filler behind it, and the text
	from, to int
	shrunk   bool // packed is compressed
}

// newBlock packs some bytes. With shrink, it also compresses what is left of them.
func newBlock(b []byte, shrink bool) block {
	packed := pack(b)
	if shrink {
		packed = snappy.Encode(nil, packed)
	}
	return block{slices.Clone(packed), 0, len(b), shrink}
}

const blockSize = 512 << 10

var (
	filler     = bytes.Repeat([]byte("x"), blockSize)
	buffers    = sync.Pool{New: func() any { return new([blockSize]byte) }}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

func (s *Store) receive(r *http.Request) (c content, _ *refusal) {
	if r.ContentLength < 0 || r.Header.Get("X-Amz-Decoded-Content-Length") != "" {
		return nil, &refusal{501, "NotImplemented"}
	}
	buffer, link := buffers.Get().(*[blockSize]byte), newWire()
	defer buffers.Put(buffer)
	sum, announced := crc32.New(castagnoli), r.Header.Get("X-Amz-Checksum-Crc32c")
	for left := r.ContentLength; left > 0; left -= blockSize {
		b := buffer[:min(left, blockSize)]
		link.carry(len(b))
		if _, err := io.ReadFull(r.Body, b); err != nil {
			return nil, &refusal{400, "IncompleteBody"}
		}
		if announced != "" {
			sum.Write(b)
		}
		c = append(c, newBlock(b, s.Shrinks))
	}
	if announced != "" && announced != base64.StdEncoding.EncodeToString(sum.Sum(nil)) {
		return nil, &refusal{400, "BadDigest"}
	}
	return c, nil
}

func (c content) send(w io.Writer) {
	link := newWire()
	for _, b := range c {
		link.carry(b.to - b.from)
		buffer := buffers.Get().(*[blockSize]byte)
		_, err := w.Write(b.unpack(buffer[:]))
		buffers.Put(buffer)
		if err != nil {
			return
		}
	}
}

func pack(b []byte) (packed []byte) {
	for len(b) > 0 {
		text, _, _ := bytes.Cut(b, filler[:32])
		rest := b[len(text):]
		for _, step := range [...]int{256, 32, 4} {
			for bytes.HasPrefix(rest, filler[:step]) {
				rest = rest[step:]
			}
		}
		packed = binary.AppendUvarint(packed, uint64(len(text)))
		packed = binary.AppendUvarint(packed, uint64(len(b)-len(text)-len(rest)))
		packed, b = append(packed, text...), rest
	}
	return packed
}

func (b block) unpack(buffer []byte) []byte {
	if b.shrunk {
		b.packed, _ = snappy.Decode(nil, b.packed) // newBlock has encoded it.
	}
	for at, p := 0, b.packed; at < b.to; {
		text, i := binary.Uvarint(p)
		fill, j := binary.Uvarint(p[i:])
		for _, run := range [...][]byte{p[i+j:][:text], filler[:fill]} {
			if from, to := max(at, b.from), min(at+len(run), b.to); from < to {
				copy(buffer[from:to], run[from-at:])
			}
			at += len(run)
		}
		p = p[i+j:][text:]
	}
	return buffer[b.from:b.to]
}

func (c content) size() (n int) {
	for _, b := range c {
		n += b.to - b.from
	}
	return n
}

func (c content) slice(from, to int) (part content) {
	for _, b := range c {
		n := b.to - b.from
		if from < n && to > 0 {
			part = append(part, block{b.packed, b.from + max(from, 0), b.from + min(to, n), b.shrunk})
		}
		from, to = from-n, to-n
	}
	return part
}

// span returns the bytes that a Range header means, and all for none.
func (c content) span(header string) (from, to int) {
	switch first, last, _ := strings.Cut(strings.TrimPrefix(header, "bytes="), "-"); {
	case last == "":
		return number(first), c.size()
	case first == "":
		return max(c.size()-number(last), 0), c.size()
	default:
		return number(first), min(number(last)+1, c.size())
	}
}

// wire holds one body to the speed of a connection. It makes up for a late wake-up, but not for a long stall of its peer.
type wire struct{ due time.Time }

func newWire() *wire { return &wire{time.Now()} }

func (w *wire) carry(n int) {
	const megabytesASecond = 90
	stall := max(time.Since(w.due)-20*time.Millisecond, 0)
	w.due = w.due.Add(stall + time.Duration(n*1000/megabytesASecond))
	if wait := time.Until(w.due); wait > time.Millisecond/2 {
		time.Sleep(wait)
	}
}
