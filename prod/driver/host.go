package driver

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"nova/core"
)

// Metastore is what the driver needs of etcd; prod/meta/etcd implements it. Every
// method answers with an outcome. The error is only for logs: it says why an
// outcome is not OK. The methods are called from many goroutines, do not retry,
// and give up when ctx ends (Unknown).
type Metastore interface {
	// Get reads rows, one reply for each key, all at one revision.
	Get(ctx context.Context, keys []string) ([]core.Reply, error)
	// Scan reads at most limit rows of [from, end), ascending.
	Scan(ctx context.Context, from, end string, limit int) (core.Reply, error)
	// Txn applies a transaction.
	Txn(ctx context.Context, ws []core.Write) (core.Reply, error)
}

// Session is a metastore with a lease of its own. Rows that are put under the lease
// go when the session closes, or some time after its process has died.
type Session interface {
	Metastore
	// Watch calls wrote with the key of every row that is put in [from, end), until
	// ctx ends. The key "" means that some rows may have been missed.
	Watch(ctx context.Context, from, end string, wrote func(key string))
	// Close gives the lease back. If ctx has ended already, the lease runs out on its
	// own, as after a crash.
	Close(ctx context.Context) error
}

// Database holds the rows of one cluster: etcd in production, a model of it in a
// simulated cluster.
type Database interface {
	// Session begins a session whose rows outlive its process by ttl. No request is sent.
	Session(ttl core.Ms, log *slog.Logger) (Session, error)
	// Rows reads at most limit rows of [from, end) as they were at revision rev; 0 is
	// the newest. An empty end reads to the last row of the cluster. The reply names
	// the revision.
	Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error)
	// Count counts the rows of [from, end).
	Count(ctx context.Context, from, end string) (int64, error)
}

// ErrNoDatabase is wrapped by the error of a request if the server says that the cluster's tables do not
// exist. Unlike an outage, that ends a running process.
var ErrNoDatabase = errors.New("the schema holds no cluster")

// MeasuredDatabase is all that a server needs of its metastore. Every adapter asserts it. On a mere
// Database, a process neither holds appends back before it is full, nor reports to nova status.
type MeasuredDatabase interface {
	Database
	// Space says how full the member is that answers, and whether it refuses puts. Quota 0: it reports none.
	Space(ctx context.Context) (member uint64, space core.Space, alarm bool, err error)
	// Follow calls changed with all writes to [from, end) after a revision: in order, and those of one
	// transaction together. A deleted row has revision 0. It returns when it cannot go on, or ctx ends.
	Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row))
	// History returns the revisions that can be read. knownOldest is the last result, or 0.
	History(ctx context.Context, knownOldest int64) (oldest, newest int64, err error)
}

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
