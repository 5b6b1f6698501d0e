package verify

import (
	"encoding/binary"
	"fmt"
	"os"

	"nova/core"
	"nova/core/law"
	"nova/internal/sizes"
)

// spillBlock is how much of a part is held in memory before it goes to the file.
const spillBlock = 8 << 10

// spill holds what a look finds, sorted into parts that are judged one after the other. The
// last bytes of each part are in memory, all others in one file. The file is removed as soon
// as it is open: so nothing of it is left, however the process ends. For a small cluster no
// file is made.
type spill struct {
	file    *os.File // nil: everything is in memory
	fileEnd int64
	bytes   int64 // of all parts
	parts   []spillPart
	line    []byte // the finding that was encoded last; kept for its memory
}

// spillPart is the findings of one part, in the order in which they were put.
type spillPart struct {
	blocks []block // in the file
	tail   []byte  // what follows them
	bytes  int64
}

// block is bytes of the file.
type block struct {
	offset int64
	length int
}

// finding is one thing that a look has found. Its kind says which of the other fields is set.
type finding struct {
	kind   byte
	row    core.Row
	object law.Object // without its tail
	upload law.Upload
}

const (
	findingRow    = 'r'
	findingGuest  = 'g' // a row that another part has as well
	findingObject = 'o'
	findingUpload = 'u'
)

func newSpill(parts int) *spill { return &spill{parts: make([]spillPart, parts)} }

func (s *spill) close() {
	if s.file != nil {
		_ = s.file.Close() // it has no name: nothing is lost
	}
}

// putFinding adds a finding to a part. It fails only if the file does, mostly for want of space.
func (s *spill) putFinding(part int, f *finding) error {
	b := append(s.line[:0], f.kind)
	switch f.kind {
	case findingObject:
		b = appendText(appendText(b, string(f.object.Store)), f.object.Key)
		b = binary.AppendVarint(b, f.object.Size)
	case findingUpload:
		b = appendText(appendText(appendText(b, string(f.upload.Store)), f.upload.Key), f.upload.ID)
	default:
		b = appendText(appendText(b, f.row.Key), f.row.Val)
		b = binary.AppendVarint(b, f.row.Rev)
	}
	s.line = b
	p := &s.parts[part]
	p.tail = append(p.tail, b...)
	p.bytes += int64(len(b))
	s.bytes += int64(len(b))
	if len(p.tail) < sizes.Limit(spillBlock, 256) {
		return nil
	}
	return s.flush(p)
}

func (s *spill) flush(p *spillPart) error {
	if s.file == nil {
		f, err := os.CreateTemp("", "nova-verify-*")
		if err != nil {
			return fmt.Errorf("make a temporary file for what does not fit into memory: %w", err)
		}
		if err := os.Remove(f.Name()); err != nil {
			_ = f.Close()
			return fmt.Errorf("make a temporary file for what does not fit into memory: %w", err)
		}
		s.file = f
	}
	if _, err := s.file.WriteAt(p.tail, s.fileEnd); err != nil {
		return fmt.Errorf("write to a temporary file what does not fit into memory: %w", err)
	}
	p.blocks = append(p.blocks, block{s.fileEnd, len(p.tail)})
	s.fileEnd += int64(len(p.tail))
	p.tail = p.tail[:0]
	return nil
}

// eachFinding calls f for every finding of a part, in the order in which they were put.
func (s *spill) eachFinding(part int, f func(*finding)) error {
	p := &s.parts[part]
	for _, b := range p.blocks {
		buf := make([]byte, b.length)
		if _, err := s.file.ReadAt(buf, b.offset); err != nil {
			return fmt.Errorf("read back from a temporary file what did not fit into memory: %w", err)
		}
		eachFinding(string(buf), f)
	}
	eachFinding(string(p.tail), f)
	return nil
}

// dropPart forgets a part that was judged.
func (s *spill) dropPart(part int) { s.parts[part] = spillPart{} }

func eachFinding(b string, f func(*finding)) {
	for b != "" {
		x := finding{kind: b[0]}
		b = b[1:]
		var store string
		switch x.kind {
		case findingObject:
			store, b = cutText(b)
			x.object.Store = core.Store(store)
			x.object.Key, b = cutText(b)
			x.object.Size, b = cutNumber(b)
		case findingUpload:
			store, b = cutText(b)
			x.upload.Store = core.Store(store)
			x.upload.Key, b = cutText(b)
			x.upload.ID, b = cutText(b)
		default:
			x.row.Key, b = cutText(b)
			x.row.Val, b = cutText(b)
			x.row.Rev, b = cutNumber(b)
		}
		f(&x)
	}
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendVarint(b, int64(len(s))), s...)
}

func cutText(b string) (s, rest string) {
	n, b := cutNumber(b)
	return b[:n], b[n:]
}

func cutNumber(b string) (int64, string) {
	var head [binary.MaxVarintLen64]byte
	v, n := binary.Varint(head[:copy(head[:], b)])
	return v, b[n:]
}
