package driver

import (
	"context"
	"errors"
	"io"

	"nova/core"
)

// ObjectStore is what the driver needs of one bucket; prod/store implements it.
// The rules of Metastore hold here too, with two exceptions: a mutation that was
// refused because of a concurrent request (409) may be sent again, and a long listing
// bounds and retries its pages itself.
type ObjectStore interface {
	// Do performs one operation other than KDelete and KFetch. body is set for
	// KCreate and KUploadPart. The store must refuse a request that reaches it after
	// the operation's NotAfter.
	Do(ctx context.Context, op core.Op, body *Body) (core.Reply, error)
	// Delete removes objects, one reply for each key. An absent object counts as deleted.
	Delete(ctx context.Context, keys []string) ([]core.Reply, error)
	// Copies reports whether the server itself can copy a part from an object of the
	// store from. If it cannot, the driver reads the range and sends the bytes.
	Copies(from core.Store) bool
	// Open begins to read n bytes of an object from an offset; n < 0 reads to its end.
	// On OK the reply's Size is that of the whole object, and the caller closes the
	// reader. A reader that ends early fails with io.ErrUnexpectedEOF.
	Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error)
}

// Body is the bytes that a Create or an UploadPart sends.
type Body struct {
	N      int64
	CRC    uint32 // CRC-32C of all N bytes, when HasCRC
	HasCRC bool
	// Open reads the bytes from their start. A reader that fails must make the request
	// fail: the store then has fewer bytes than were announced, and drops them.
	Open func() io.ReadCloser
}

// Blobs finds the bytes that clients handed to the process, for Blob pieces.
type Blobs interface {
	// Blob returns the bytes of a handle, or false once the handle was dropped. The
	// driver reads the bytes while the effect that names the handle is in flight.
	Blob(handle uint64) ([]byte, bool)
}

// Sinks takes what KFetch reads.
type Sinks interface {
	// Put hands over all bytes of one fetch, after their checksum was checked. The sink
	// may keep them. An error makes the fetch Refused.
	Put(sink int, b []byte) error
}

// Reasons in the Val of a Refused reply to a Create, an UploadPart or a CopyPart
// that was not sent, or not to its end, because the source of a piece could not be read.
const (
	// SourceAbsent means that every place that the piece names has answered: there is
	// no such object.
	SourceAbsent = "source absent"
	// SourceUnavailable means that no place has given the bytes, and that at least one
	// has not answered definitely.
	SourceUnavailable = "source unavailable"
)

// isConflict reports whether a store refused a write because another one of the key was in progress.
func isConflict(err error) bool {
	var c interface{ Conflicted() bool }
	return errors.As(err, &c) && c.Conflicted()
}
