package meta

import (
	"context"
	"errors"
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

// MultiScanner is a Metastore that can read several ranges in one request.
type MultiScanner interface {
	// ScanMany performs at most core.TxnOps scans. It returns one reply for each, or an error.
	ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error)
}

// ScanMany performs scans in one request if the metastore can, and otherwise in turn.
func ScanMany(ctx context.Context, m Metastore, scans []core.Op) ([]core.Reply, error) {
	if many, ok := m.(MultiScanner); ok {
		return many.ScanMany(ctx, scans)
	}
	replies := make([]core.Reply, len(scans))
	for i := range scans {
		reply, err := m.Scan(ctx, scans[i].Key, scans[i].End, int(scans[i].Num))
		if err != nil {
			return nil, err
		}
		replies[i] = reply
	}
	return replies, nil
}

// Member is one member of etcd, by its own account.
type Member struct {
	Name    string   `json:"name"`
	Address string   `json:"address"` // at which it answered, or should have
	Answers bool     `json:"answers"`
	Leads   bool     `json:"leads"`
	Problem string   `json:"problem,omitempty"` // why it does not answer
	Alarms  []string `json:"alarms,omitempty"`
	Bytes   int64    `json:"bytes"`  // of its database, as a file; 0 if the member does not tell
	InUse   int64    `json:"in_use"` // of these
	Quota   int64    `json:"quota"`  // with so many bytes it is full
	// Engine is PebbleVersion if the member is no etcd. InUse then counts the rows before compression, and may exceed Bytes.
	Engine string `json:"engine,omitempty"`
}

// PebbleVersion is the version that nova serve reports on its socket if its metastore is Pebble.
const PebbleVersion = "pebble"
