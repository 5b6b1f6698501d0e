package format

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"nova/core"
)

// ObjectKind says what an object is.
type ObjectKind uint8

const (
	SlotObject    ObjectKind = 1
	SettledObject ObjectKind = 2
	FenceObject   ObjectKind = 3 // stands at a slot's key, so that no slot can be written there
)

func (k ObjectKind) String() string {
	switch k {
	case SlotObject:
		return "slot"
	case SettledObject:
		return "settled"
	case FenceObject:
		return "fence"
	}
	return "object?"
}

// An object is its chunks, then a footer, then a trailer. Numbers are big-endian.
//
//	footer:  magic, number of chunks (4 each), one entry a chunk (72), links, commands, CRC-32C of what comes before (4)
//	entry:   stream, first (8 each), count, CRC-32C (4 each), offset (8), saved bytes (3), length (5), oldest, newest, first and last timestamp (8 each)
//	links:   only with linkedMagic: first slot that is not acknowledged (8), number of busy chunks (4), length of a log object's key (1), the key
//	command: index of its chunk (4), 1 if it fences (1), first number to keep (8), length of the token (1), the token
//	trailer: magic (4), version, kind, two zeros, footer offset, footer length (8 each), CRC-32C of the footer, CRC-32C of what comes before (4 each)
const (
	footerMagic  = "nvF\x01"
	linkedMagic  = "nvF\x02"
	trailerMagic = "NOVA"
	entrySize    = 72
	commandSize  = 14 // without the token
	footerHead   = len(footerMagic) + 4
	footerFrame  = footerHead + 4

	// TrailerSize is the length of a trailer: the last bytes of every object.
	TrailerSize = 32
	// TailRead is how many bytes a ReadTail asks for while the footer's length is
	// not known: enough for a footer of 900 chunks.
	TailRead = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CRC is the CRC-32C of bytes.
func CRC(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// castagnoliAt are the tables for four bytes at a time: castagnoliAt[k] is for a byte with k
// bytes after it.
var castagnoliAt = func() (at [4]crc32.Table) {
	at[0] = *castagnoli
	for k := 1; k < len(at); k++ {
		for i, sum := range at[k-1] {
			at[k][i] = castagnoli[byte(sum)] ^ sum>>8
		}
	}
	return at
}()

// crcString is the CRC-32C of a string. Package crc32 takes bytes only, and moves them to the
// heap: for a trailer the copy costs more than the sum.
func crcString(s string) uint32 {
	t, sum := &castagnoliAt, ^uint32(0)
	for ; len(s) >= 4; s = s[4:] {
		sum ^= uint32(s[0]) | uint32(s[1])<<8 | uint32(s[2])<<16 | uint32(s[3])<<24
		sum = t[3][byte(sum)] ^ t[2][byte(sum>>8)] ^ t[1][byte(sum>>16)] ^ t[0][sum>>24]
	}
	for i := range len(s) {
		sum = t[0][byte(sum)^s[i]] ^ sum>>8
	}
	return ^sum
}

// Footer is the bytes of a sound footer: DecodeFooter has checked them, or
// EncodeFooter has made them. The zero Footer has no chunks.
type Footer string

// FooterSize is the length of a footer with n chunks, and without links and commands.
func FooterSize(n int) int64 { return int64(footerFrame + n*entrySize) }

// Len is the number of chunks.
func (f Footer) Len() int {
	if len(f) < footerFrame {
		return 0
	}
	return int(get32(string(f), len(footerMagic)))
}

// Chunk is chunk i, from 0. It does not allocate.
func (f Footer) Chunk(i int) Chunk {
	start := footerHead + i*entrySize
	entry := string(f[start : start+entrySize])
	return Chunk{
		Stream: get64(entry, 0), First: get64(entry, 8), Count: get32(entry, 16), CRC: get32(entry, 20),
		Off: int64(get64(entry, 24)), Len: int64(get64(entry, 32) & MaxChunkLen), Saved: int64(get64(entry, 32) >> chunkLenBits),
		Oldest: core.Ms(get64(entry, 40)), Newest: core.Ms(get64(entry, 48)),
		FirstTimestamp: get64(entry, 56), LastTimestamp: get64(entry, 64),
	}
}

// Commands lists the commands of a slot's chunks, in the order of the chunks. Settled objects
// have none: a command has taken effect before its chunk is rewritten.
func (f Footer) Commands() []ChunkCommand {
	_, encoded, _ := f.afterEntries()
	commands, _ := readCommands(encoded, f.Len())
	return commands
}

// readCommands reads the commands of a footer. It reports whether they are sound.
func readCommands(b string, chunks int) (commands []ChunkCommand, sound bool) {
	for last := -1; b != ""; {
		if len(b) < commandSize || len(b) < commandSize+int(b[commandSize-1]) {
			return nil, false
		}
		end := commandSize + int(b[commandSize-1])
		c := ChunkCommand{Chunk: int(get32(b, 0)), Command: Command{Fences: b[4] == 1, Trim: get64(b, 5), Token: b[commandSize:end]}}
		if c.Chunk <= last || c.Chunk >= chunks || b[4] > 1 || !c.Fences && (c.Trim == 0 || c.Token != "") {
			return nil, false
		}
		commands, last, b = append(commands, c), c.Chunk, b[end:]
	}
	return commands, true
}

// Chunks lists the chunks in the order of their bytes.
func (f Footer) Chunks() []Chunk {
	cs := make([]Chunk, f.Len())
	for i := range cs {
		cs[i] = f.Chunk(i)
	}
	return cs
}

// EncodeFooter makes the footer of an object. The chunks must be in the order of
// their bytes, and the commands in the order of the chunks. A token has at most 255 bytes.
func EncodeFooter(chunks []Chunk, commands ...ChunkCommand) Footer {
	return encodeFooter(chunks, Links{}, 0, commands)
}

func encodeFooter(chunks []Chunk, links Links, busy int, commands []ChunkCommand) Footer {
	magic, size := footerMagic, FooterSize(len(chunks))
	if links != (Links{}) || busy > 0 {
		magic, size = linkedMagic, size+int64(linksSize+len(links.Log))
	}
	b := append(make([]byte, 0, size), magic...)
	b = put32(b, uint32(len(chunks)))
	for i := range chunks {
		c := &chunks[i]
		b = put64(b, c.Stream)
		b = put64(b, c.First)
		b = put32(b, c.Count)
		b = put32(b, c.CRC)
		b = put64(b, uint64(c.Off))
		b = put64(b, uint64(c.Saved<<chunkLenBits|c.Len))
		b = put64(b, uint64(c.Oldest))
		b = put64(b, uint64(c.Newest))
		b = put64(b, c.FirstTimestamp)
		b = put64(b, c.LastTimestamp)
	}
	if magic == linkedMagic {
		b = links.appendTo(b, busy)
	}
	for _, c := range commands {
		b = put32(b, uint32(c.Chunk))
		fences := byte(0)
		if c.Fences {
			fences = 1
		}
		b = put64(append(b, fences), c.Trim)
		b = append(append(b, byte(len(c.Token))), c.Token...)
	}
	return Footer(put32(b, CRC(b)))
}

// DecodeFooter checks the bytes of a footer window. Every chunk of a sound footer
// has records, and the chunks' bytes ascend and do not overlap.
func DecodeFooter(b string) (Footer, error) {
	switch {
	case len(b) < footerFrame:
		return "", damaged("footer", "no footer is %d bytes long", len(b))
	case !hasFooterMagic(b):
		return "", damaged("footer", "wrong magic")
	case get32(b, len(b)-4) != crcString(b[:len(b)-4]):
		return "", damaged("footer", "wrong checksum")
	case int64(len(b)) < FooterSize(Footer(b).Len()):
		return "", damaged("footer", "%d bytes have no room for %d chunks", len(b), Footer(b).Len())
	}
	f, end := Footer(b), int64(0)
	for i := range f.Len() {
		c := f.Chunk(i)
		if !c.sound() || c.Off < end {
			return "", damaged("footer", "chunk %d is empty, out of order, or beyond every object", i)
		}
		end = c.Off + c.Len
	}
	_, commands, linksFit := f.afterEntries()
	if !linksFit || f.Busy() > f.Len() {
		return "", damaged("footer", "its links are cut short, or it has fewer chunks than are busy")
	}
	if _, sound := readCommands(commands, f.Len()); !sound {
		return "", damaged("footer", "its commands are cut short, out of order, or of no chunk")
	}
	return f, nil
}

func hasFooterMagic(b string) bool {
	return strings.HasPrefix(b, footerMagic) || strings.HasPrefix(b, linkedMagic)
}

// endOf is the offset after the bytes of the first n chunks.
func (f Footer) endOf(n int) int64 {
	if n > 0 {
		c := f.Chunk(n - 1)
		return c.Off + c.Len
	}
	return 0
}

// EncodeTrailer makes the trailer of an object whose footer lies in w.
func EncodeTrailer(kind ObjectKind, w FooterWindow, footer Footer) string {
	b := make([]byte, 0, TrailerSize)
	b = append(b, trailerMagic...)
	b = append(b, version, byte(kind), 0, 0)
	b = put64(b, uint64(w.Off))
	b = put64(b, uint64(w.Len))
	b = put32(b, crcString(string(footer)))
	return string(put32(b, CRC(b)))
}

// EncodeTail makes the footer and the trailer that follow bodyLen bytes of chunks. w is
// where the footer lies.
func EncodeTail(kind ObjectKind, bodyLen int64, chunks []Chunk, commands ...ChunkCommand) (tail string, w FooterWindow) {
	return tailOf(kind, bodyLen, EncodeFooter(chunks, commands...))
}

func tailOf(kind ObjectKind, bodyLen int64, f Footer) (tail string, w FooterWindow) {
	w = FooterWindow{Off: bodyLen, Len: int64(len(f))}
	return string(f) + EncodeTrailer(kind, w, f), w
}

// Tail is what the last bytes of an object say about it.
type Tail struct {
	Kind   ObjectKind
	Window FooterWindow // of the footer
	CRC    uint32       // of the footer
	Footer Footer       // set only if Whole
	Whole  bool         // the bytes that were read hold the whole footer
}

// ParseTail reads the trailer of an object of objectSize bytes, and the footer too
// if tail holds all of it. If Whole is false, read Window and call DecodeFooter.
// The error wraps ErrDamaged where the object is shorter than a trailer, or its
// trailer or footer is not sound.
func ParseTail(tail string, objectSize int64) (Tail, error) {
	if len(tail) < TrailerSize || objectSize < int64(len(tail)) {
		return Tail{}, damaged("trailer", "%d bytes were read of an object of %d; a trailer has %d", len(tail), objectSize, TrailerSize)
	}
	trailer := tail[len(tail)-TrailerSize:]
	t := Tail{Kind: ObjectKind(trailer[5]), CRC: get32(trailer, 24)}
	switch {
	case trailer[:len(trailerMagic)] != trailerMagic:
		return Tail{}, damaged("trailer", "wrong magic")
	case get32(trailer, TrailerSize-4) != crcString(trailer[:TrailerSize-4]):
		return Tail{}, damaged("trailer", "wrong checksum")
	case trailer[4] != version:
		return Tail{}, damaged("trailer", "version %d", trailer[4])
	case t.Kind < SlotObject || t.Kind > FenceObject || trailer[6] != 0 || trailer[7] != 0:
		return Tail{}, damaged("trailer", "kind %d", trailer[5])
	}
	var ok bool
	if t.Window, ok = footerWindow(trailer, objectSize); !ok {
		return Tail{}, damaged("trailer", "a footer at %d+%d in an object of %d bytes", t.Window.Off, t.Window.Len, objectSize)
	}
	footerRead := int64(len(tail) - TrailerSize)
	if footerRead < t.Window.Len {
		return t, nil
	}
	f, err := DecodeFooter(tail[footerRead-t.Window.Len : footerRead])
	if err != nil {
		return Tail{}, err
	}
	if crcString(string(f)) != t.CRC {
		return Tail{}, damaged("footer", "its checksum is not the one that the trailer names")
	}
	if f.endOf(f.Len()) > t.Window.Off {
		return Tail{}, damaged("footer", "the last chunk overlaps it")
	}
	t.Footer, t.Whole = f, true
	return t, nil
}

// footerWindow is where a trailer says that the footer lies. It reports whether
// the window fits: a footer ends where the trailer begins. No sum can overflow.
func footerWindow(trailer string, objectSize int64) (w FooterWindow, ok bool) {
	w = FooterWindow{Off: int64(get64(trailer, 8)), Len: int64(get64(trailer, 16))}
	trailerOffset := objectSize - TrailerSize
	return w, w.Off >= 0 && w.Off <= trailerOffset && w.Len == trailerOffset-w.Off && w.Len >= int64(footerFrame)
}

// EncodeFence makes the bytes of a fence: an object without chunks, whose body names the
// slot that it closes. All fences of one slot are the same bytes. Its mark is the kind in its
// trailer. A slot may have the same size.
func EncodeFence(star string, epoch, slot uint64) string {
	body := "fence " + strconv.FormatUint(epoch, 10) + " " + strconv.FormatUint(slot, 10) + " " + star
	tail, _ := EncodeTail(FenceObject, int64(len(body)), nil)
	return body + tail
}

func damaged(what, why string, args ...any) error {
	return fmt.Errorf("decode %s: %s: %w", what, fmt.Sprintf(why, args...), ErrDamaged)
}

func put64(b []byte, v uint64) []byte { return put32(put32(b, uint32(v>>32)), uint32(v)) }

func put32(b []byte, v uint32) []byte {
	return append(b, byte(v>>24), byte(v>>16), byte(v>>8), byte(v))
}

func get64(s string, offset int) uint64 {
	return uint64(get32(s, offset))<<32 | uint64(get32(s, offset+4))
}

func get32(s string, offset int) uint32 {
	return uint32(s[offset])<<24 | uint32(s[offset+1])<<16 | uint32(s[offset+2])<<8 | uint32(s[offset+3])
}
