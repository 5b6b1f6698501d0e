package s2

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// Bodies of 3000 zeros, as other programs compress them. The first was streamed:
// its window is 2 MiB although it is short.
var (
	zerosZstd   = unhex("28b52ffd00584d00001000000100b3f30116")
	zerosZstd19 = unhex("28b52ffd006845000008000100b4f38110") // a window of 8 MiB
	zerosGzip   = unhex("1f8b0800000000000203edc13101000000c2a0f54f6d0d0fa000008077030d5b86dab80b0000")
)

func frameOf(flags byte, body []byte) []byte {
	return append(appendFrameHead(nil, flags, len(body)), body...)
}

func TestFramesAsTheSpecificationHasThem(t *testing.T) {
	for _, c := range []struct {
		name  string
		frame []byte
		want  Frame
	}{
		{"an acknowledgement", append(unhex("00 00 12 00"), goldenAckProto...), Frame{Body: goldenAckProto}},
		{"without a body", unhex("00 00 01 00"), Frame{}},
		{"with advice to reconnect", unhex("00 00 02 10 41"), Frame{Body: text("A"), Reconnect: true}},
		{"with reserved flags", unhex("00 00 02 0f 41"), Frame{Body: text("A")}},
		{"the end", append(unhex("00 00 19 80 01 9c"), `{"seq_num_mismatch":7}`...), Frame{Status: 412, Body: text(`{"seq_num_mismatch":7}`)}},
		{"zstd", frameOf(0x20, zerosZstd), Frame{Body: make([]byte, 3000)}},
		{"zstd with the largest window", frameOf(0x20, zerosZstd19), Frame{Body: make([]byte, 3000)}},
		{"gzip", frameOf(0x40, zerosGzip), Frame{Body: make([]byte, 3000)}},
	} {
		r := iotest.OneByteReader(bytes.NewReader(c.frame))
		if got, err := ReadFrame(r, nil); err != nil || !cmp.Equal(got, c.want, emptyIsNil) {
			t.Errorf("%s: %v, %v", c.name, got, err)
		}
		if _, err := ReadFrame(r, nil); err != io.EOF {
			t.Errorf("%s: after it comes %v, want io.EOF", c.name, err)
		}
	}
	if got, err := EncodeFrame(goldenAckProto, Zstd, false); err != nil || !bytes.Equal(got, append(unhex("00 00 12 00"), goldenAckProto...)) {
		t.Errorf("the acknowledgement's frame is % x, %v", got, err)
	}
	if got := EncodeEnd(&SeqNumMismatch{Next: 7}); !bytes.Equal(got, append(unhex("00 00 19 80 01 9c"), `{"seq_num_mismatch":7}`...)) {
		t.Errorf("the end's frame is % x", got)
	}
}

func TestFramesComeBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var session bytes.Buffer
		var want []Frame
		for range rapid.IntRange(0, 5).Draw(t, "frames") {
			body := bytes.Repeat(drawBytes(t, "part", 1), rapid.IntRange(0, 500).Draw(t, "times"))
			f := Frame{Body: body, Reconnect: rapid.Bool().Draw(t, "reconnect")}
			frame, err := EncodeFrame(f.Body, rapid.SampledFrom([]Compression{NoCompression, Zstd, Gzip}).Draw(t, "compression"), f.Reconnect)
			if err != nil {
				t.Fatal(err)
			}
			session.Write(frame)
			want = append(want, f)
		}
		for i, w := range want {
			if got, err := ReadFrame(&session, nil); err != nil || !cmp.Equal(got, w, emptyIsNil) {
				t.Fatalf("frame %d: %v, %v, want %v", i, got, err, w)
			}
		}
		if _, err := ReadFrame(&session, nil); err != io.EOF {
			t.Fatalf("%v, want io.EOF", err)
		}
	})
}

func TestTheLongestFrame(t *testing.T) {
	longest := make([]byte, maxFrameBody)
	for _, c := range []Compression{NoCompression, Zstd, Gzip} {
		frame, err := EncodeFrame(longest, c, false)
		if err != nil {
			t.Fatal(err)
		}
		if f, err := ReadFrame(bytes.NewReader(frame), nil); err != nil || len(f.Body) != maxFrameBody {
			t.Errorf("compressed as %q, the longest body came back with %d bytes: %v", c, len(f.Body), err)
		}
		if _, err := EncodeFrame(make([]byte, maxFrameBody+1), c, false); err == nil {
			t.Errorf("a longer body gets a frame")
		}
		bomb, _ := c.Compress(make([]byte, maxFrameBody+1))
		_, err = ReadFrame(bytes.NewReader(frameOf(byte(c)<<5, bomb)), nil)
		wantCode(t, "a longer body compressed as "+c.String(), err, CodeBadFrame)
	}
}

func TestBadFramesAreRefused(t *testing.T) {
	bomb, _ := Gzip.Compress(make([]byte, 16<<20))
	for _, c := range []struct {
		name  string
		frame []byte
	}{
		{"a length of 0", unhex("00 00 00 00")},
		{"a length beyond the limit", unhex("20 00 01 00")},
		{"half a head", unhex("00 00")},
		{"a head alone", unhex("00 00 05 00")},
		{"half a body", unhex("00 00 05 00 41 41")},
		{"an unknown compression", unhex("00 00 02 60 41")},
		{"zstd that is none", frameOf(0x20, text("not zstd"))},
		{"half of zstd", frameOf(0x20, zerosZstd[:12])},
		{"a window of 16 MiB", frameOf(0x20, bytes.Replace(zerosZstd, []byte{0x58}, []byte{0x70}, 1))},
		{"half of gzip", frameOf(0x40, zerosGzip[:30])},
		{"gzip with a wrong sum", frameOf(0x40, append(zerosGzip[:len(zerosGzip)-8:len(zerosGzip)-8], make([]byte, 8)...))},
		{"16 MiB as gzip", frameOf(0x40, bomb)},
		{"an end without a status", unhex("00 00 02 80 01")},
		{"an end that is no text", unhex("00 00 04 80 01 9c ff")},
	} {
		_, err := ReadFrame(bytes.NewReader(c.frame), nil)
		wantCode(t, c.name, err, CodeBadFrame)
	}
	broken := errors.New("the cable is cut")
	if _, err := ReadFrame(io.MultiReader(strings.NewReader("\x00\x00\x05\x00a"), iotest.ErrReader(broken)), nil); !errors.Is(err, broken) {
		t.Errorf("%v, want the reader's error", err)
	}
}

func FuzzReadFrame(f *testing.F) {
	f.Add(append(unhex("00 00 12 00"), goldenAckProto...))
	f.Add(EncodeEnd(&SeqNumMismatch{Next: 7}))
	f.Add(frameOf(0x20, zerosZstd))
	f.Add(frameOf(0x50, zerosGzip))
	f.Fuzz(func(t *testing.T, session []byte) {
		r := bytes.NewReader(session)
		for {
			frame, err := ReadFrame(r, nil)
			if err != nil {
				return
			}
			if len(frame.Body) > maxFrameBody {
				t.Fatalf("a body of %d bytes", len(frame.Body))
			}
			if frame.Status != 0 {
				continue
			}
			again, err := EncodeFrame(frame.Body, Zstd, frame.Reconnect)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := ReadFrame(bytes.NewReader(again), nil); err != nil || !cmp.Equal(got, frame, emptyIsNil) {
				t.Fatalf("%v came back as %v, %v", frame, got, err)
			}
		}
	})
}

func TestAFrameCursorFindsTheBoundaries(t *testing.T) {
	empty, _ := EncodeFrame(nil, NoCompression, false)
	long, _ := EncodeFrame(bytes.Repeat([]byte{flagEnd}, 300), NoCompression, true)
	session := slices.Concat(empty, long, EncodeEnd(io.ErrClosedPipe))
	for size := 1; size <= len(session); size++ {
		var c FrameCursor
		at := 0
		for piece := range slices.Chunk(session, size) {
			c.Skip(piece)
			at += len(piece)
			if ended := at == len(session); c.Ended() != ended || c.Between() != (ended || at == len(empty) || at == len(empty)+len(long)) {
				t.Fatalf("after %d bytes in pieces of %d: %+v", at, size, c)
			}
		}
	}
}
