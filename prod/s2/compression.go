package s2

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Compression is how a body, or that of a frame, is compressed. The values are
// those of a frame's flags.
type Compression uint8

const (
	NoCompression Compression = iota
	Zstd
	Gzip
)

// String is the compression's name in Content-Encoding; "" for none.
func (c Compression) String() string { return [...]string{"", "zstd", "gzip"}[c] }

// requestCompression says how a request's body is compressed.
func requestCompression(h http.Header) (Compression, error) {
	switch name := strings.ToLower(strings.TrimSpace(h.Get("Content-Encoding"))); name {
	case "", "identity":
		return NoCompression, nil
	case "zstd":
		return Zstd, nil
	case "gzip", "x-gzip":
		return Gzip, nil
	default:
		return 0, Errorf(CodeMediaType, "Content-Encoding %.40q is not understood: send gzip, zstd or none", name)
	}
}

// AnswerCompression is the best compression that a client accepts. For a session it
// is that of each frame.
func AnswerCompression(h http.Header) Compression {
	best := NoCompression
	for _, name := range strings.Split(strings.Join(h.Values("Accept-Encoding"), ","), ",") {
		name, weight := weigh(name)
		if weight == 0 {
			continue // Weight 0 means: not this one.
		}
		switch name {
		case "zstd":
			return Zstd
		case "gzip":
			best = Gzip
		}
	}
	return best
}

// minCompressed is how many bytes are worth compressing.
const minCompressed = 1 << 10

// The window is small, since no body is much longer. Clients must have as much
// memory as it takes.
var zstdEncoder = sync.OnceValue(func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithWindowSize(2<<20))
	if err != nil {
		panic(err) // The options are constants.
	}
	return e
})

var gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// Compress compresses a body, if that makes it shorter. It returns how the result is
// compressed.
func (c Compression) Compress(body []byte) ([]byte, Compression) { return c.compress(body, len(body)) }

// compress is Compress with an upper estimate of the result's length.
func (c Compression) compress(body []byte, expected int) ([]byte, Compression) {
	if c == NoCompression || len(body) < minCompressed {
		return body, NoCompression
	}
	packed := make([]byte, 0, min(len(body), expected)+minCompressed)
	if c == Zstd {
		packed = zstdEncoder().EncodeAll(body, packed)
	} else {
		packed = compressGzip(body, packed)
	}
	if len(packed) >= len(body) {
		return body, NoCompression
	}
	return packed, c
}

func compressGzip(body, room []byte) []byte {
	out := bytes.NewBuffer(room)
	w := gzipWriters.Get().(*gzip.Writer)
	w.Reset(out)
	_, err := w.Write(body)
	if err = errors.Join(err, w.Close()); err != nil {
		panic(err) // A buffer takes everything.
	}
	w.Reset(nil)
	gzipWriters.Put(w)
	return out.Bytes()
}

// maxWindow is how far back a zstd body may refer, and so how much memory its reader
// takes: what every decoder has to support by the format's specification. Clients
// that stream announce 2 MiB for the shortest body.
const maxWindow = 8 << 20

var zstdReaders = sync.Pool{New: func() any {
	r, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecodeBuffersBelow(0))
	if err != nil {
		panic(err) // The options are constants.
	}
	return r
}}

// newReader returns a reader of what r's bytes are once unpacked. Close it to give
// back its memory; r stays open.
func (c Compression) newReader(r io.Reader) (io.ReadCloser, error) {
	switch c {
	case Zstd:
		z := zstdReaders.Get().(*zstd.Decoder)
		if err := z.Reset(r); err != nil {
			zstdReaders.Put(z)
			return nil, err
		}
		return &zstdReader{z}, nil
	case Gzip:
		return gzip.NewReader(r)
	}
	return io.NopCloser(r), nil
}

type zstdReader struct{ *zstd.Decoder }

// Close keeps the decoder for the next body.
func (r *zstdReader) Close() error {
	if r.Decoder != nil {
		_ = r.Reset(nil)
		zstdReaders.Put(r.Decoder)
		r.Decoder = nil
	}
	return nil
}

// unpack reads everything from r, at most limit bytes once unpacked.
func (c Compression) unpack(r io.Reader, limit int) ([]byte, error) {
	u, err := c.newReader(r)
	if err != nil {
		return nil, err
	}
	defer u.Close()
	return readAtMost(u, limit)
}

// errTooLong is the error of a reader that has more bytes than allowed.
var errTooLong = errors.New("it is too long, unpacked")

func readAtMost(r io.Reader, limit int) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(b) > limit {
		return nil, errTooLong
	}
	return b, err
}
