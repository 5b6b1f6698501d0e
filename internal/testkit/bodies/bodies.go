// Package bodies keeps compression from defeating a test. Stars compress chunks, so a run of one letter fills no disk,
// and a search of an object may miss a text that it has.
package bodies

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// Random returns bytes that do not compress. Each call returns others, because a body that a chunk has twice does compress.
func Random(size int) []byte { return Numbered(rand.Uint64(), size) }

// Numbered is like Random, but returns the same bytes for the same number.
func Numbered(number uint64, size int) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], number)
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(b) // It never fails.
	return b
}

// Text is like Random, but needs no escape in JSON, and has no space or newline. Stars store it plain,
// because their level of zstd compresses only what repeats.
func Text(size int) string { return NumberedText(rand.Uint64(), size) }

// NumberedText is like Text, but returns the same text for the same number.
func NumberedText(number uint64, size int) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	b := Numbered(number, size)
	for i := range b {
		b[i] = alphabet[int(b[i])%len(alphabet)]
	}
	return string(b)
}

// Contain reports whether an object or a file has a text, plain or compressed.
func Contain(stored, text string) bool { return strings.Contains(Expanded(stored), text) }

// Expanded returns an object or a file, followed by the content of each zstd frame in it. It needs no footer, so it
// also finds the frames of a damaged object or a staging file.
func Expanded(stored string) string {
	const magic = "\x28\xb5\x2f\xfd"
	if !strings.Contains(stored, magic) {
		return stored
	}
	frames, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8<<20))
	if err != nil {
		panic(err) // The options are constants.
	}
	defer frames.Close()
	var all strings.Builder
	all.WriteString(stored)
	for rest := stored; strings.Contains(rest, magic); rest = rest[len(magic):] {
		rest = rest[strings.Index(rest, magic):]
		if frames.Reset(strings.NewReader(rest)) == nil {
			_, _ = io.Copy(&all, frames) // It fails at the first byte after the frame.
		}
	}
	return all.String()
}
