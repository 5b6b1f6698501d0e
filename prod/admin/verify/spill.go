package verify

import (
	"encoding/binary"
	"fmt"
	"os"

	"nova/core"
	"nova/core/law"
	"nova/internal/sizes"
)

const (
	// spillBlock is how much of a part is held in memory before it goes to the file.
	spillBlock = 8 << 10
	// spillMemory is how much all parts hold together. Beyond that, smaller blocks go to the file.
	spillMemory = 32 << 20
)

// spill holds what a look finds, sorted into parts that are judged one after the other. The
// last bytes of each part are in memory, all others in one file. The file is removed as soon
// as it is open: so nothing of it is left, however the process ends. For a small cluster no
// file is made.
type spill struct {
	file    *os.File // nil: everything is in memory
	fileEnd int64
	held    int // bytes of all tails
	parts   []spillPart
	line    []byte // the finding that was encoded last; kept for its memory
}

// spillPart is the findings of one part, in the order in which they were put.
type spillPart struct {
	blocks []block // in the file
	tail   []byte  // what follows them
}

// block is bytes of the file.
type block struct {
	offset int64
	length int
}

// finding is one thing that a look has found. Its kind says whether row, object or upload is set.
type finding struct {
	kind    byte
	unit    uint64 // its stream, or its slot. The findings of one unit are judged together.
	footers int64  // about how many bytes of footers its judge must read
	row     core.Row
	object  law.Object // without its tail
	upload  law.Upload
}

const (
	findingRow    = 'r'
	findingSpan   = 's' // a span row with its own key, but with only one of its spans
	findingObject = 'o'
	findingUpload = 'u'
)

// weight is the finding's share of judgedTogether. A judge needs four times as much memory for a byte
// of a row as for a byte of a footer.
func (f *finding) weight() int64 {
	return int64(len(f.row.Key)+len(f.row.Val)+len(f.object.Key)+len(f.upload.Key)) + f.footers/4
}

func newSpill(parts int) *spill { return &spill{parts: make([]spillPart, parts)} }

// addPart returns the number of a new, empty part.
func (s *spill) addPart() int {
	s.parts = append(s.parts, spillPart{})
	return len(s.parts) - 1
}

func (s *spill) close() {
	if s.file != nil {
		_ = s.file.Close() // it has no name: nothing is lost
	}
}

// putFinding adds a finding to a part. It fails only if the file does, mostly for want of space.
func (s *spill) putFinding(part int, f *finding) error {
	b := binary.AppendVarint(binary.AppendVarint(append(s.line[:0], f.kind), int64(f.unit)), f.footers)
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
	s.held += len(b)
	switch {
	case len(p.tail) >= sizes.Limit(spillBlock, 256):
		return s.flush(p)
	case s.held >= sizes.Limit(spillMemory, 2<<10):
		return s.flushAll()
	}
	return nil
}

func (s *spill) flushAll() error {
	for i := range s.parts {
		if p := &s.parts[i]; len(p.tail) > 0 {
			if err := s.flush(p); err != nil {
				return err
			}
		}
	}
	return nil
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
	s.held, p.tail = s.held-len(p.tail), nil
	return nil
}

// take returns the findings of some parts, in the order in which each got them, and forgets them.
func (s *spill) take(parts ...int) (all []*finding, _ error) {
	for _, part := range parts {
		p := s.parts[part]
		s.held, s.parts[part] = s.held-len(p.tail), spillPart{}
		for _, b := range p.blocks {
			buf := make([]byte, b.length)
			if _, err := s.file.ReadAt(buf, b.offset); err != nil {
				return nil, fmt.Errorf("read back from a temporary file what did not fit into memory: %w", err)
			}
			all = appendFindings(all, string(buf))
		}
		all = appendFindings(all, string(p.tail))
	}
	return all, nil
}

func appendFindings(all []*finding, b string) []*finding {
	for b != "" {
		x := &finding{kind: b[0]}
		var unit int64
		unit, b = cutNumber(b[1:])
		x.unit = uint64(unit)
		x.footers, b = cutNumber(b)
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
		all = append(all, x)
	}
	return all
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
