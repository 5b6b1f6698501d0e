// Package meta is the contract of a metastore, and what is built on it alone: scans, locks and kept revisions.
//
// The folders below implement Database: etcd, postgres and pebble. Package conformance tests each against the contract.
package meta

import (
	"context"
	"errors"
	"log/slog"

	"nova/core"
)

// Metastore is what the driver needs of a metastore. Every
// method answers with an outcome. The error is only for logs: it says why an
// outcome is not OK. The methods are called from many goroutines, do not retry,
// and give up when ctx ends (Unknown).
type Metastore interface {
	// Get reads rows, one reply for each key, all at one revision.
	Get(ctx context.Context, keys []string) ([]core.Reply, error)
	// Scan reads at most limit rows of [from, end), ascending.
	Scan(ctx context.Context, from, end string, limit int) (core.Reply, error)
	// ScanMany performs at most core.TxnOps scans. It returns one reply for each, or an error.
	ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error)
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

// Database holds the rows of one cluster. It is all that a process needs of its metastore.
type Database interface {
	// Session begins a session whose rows outlive its process by ttl. No request is sent.
	Session(ttl core.Ms, log *slog.Logger) (Session, error)
	// Rows reads at most limit rows of [from, end) as they were at revision rev; 0 is
	// the newest. An empty end reads to the last row of the cluster. The reply names
	// the revision.
	Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error)
	// Count counts the rows of [from, end).
	Count(ctx context.Context, from, end string) (int64, error)
	// Space says how full the member is that answers, and whether it refuses puts. Quota 0: it reports none.
	Space(ctx context.Context) (member uint64, space core.Space, alarm bool, err error)
	// Follow calls changed with all writes to [from, end) after a revision: in order, and those of one
	// transaction together. A deleted row has revision 0. It returns when it cannot go on, or ctx ends.
	Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row))
	// History returns the revisions that can be read. knownOldest is the last result, or 0.
	History(ctx context.Context, knownOldest int64) (oldest, newest int64, err error)
	// Health asks each member how it fares, for nova status. The error says that none answers.
	Health(ctx context.Context) ([]Member, error)
}

// ErrNoDatabase is wrapped by the error of a request if the server says that the cluster's tables do not
// exist. Unlike an outage, that ends a running process.
var ErrNoDatabase = errors.New("the schema holds no cluster")

// ScanInTurn is Metastore.ScanMany for one that gains nothing by reading several ranges in one request.
func ScanInTurn(ctx context.Context, m Metastore, scans []core.Op) ([]core.Reply, error) {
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

// Abandon ends a session as a crash would: its rows stay until the lease runs out.
func Abandon(s Session) {
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	_ = s.Close(gone) // Its only failure is that the lease was not revoked.
}

// Unmeasured completes a Database whose rows no server uses, such as the temporary ones of a dry run.
type Unmeasured struct{}

// Space reports an unknown size.
func (Unmeasured) Space(context.Context) (member uint64, space core.Space, alarm bool, err error) {
	return 0, core.Space{}, false, nil
}

// Follow cannot go on.
func (Unmeasured) Follow(context.Context, int64, string, string, func([]core.Row)) {}

// History knows no revision.
func (Unmeasured) History(context.Context, int64) (oldest, newest int64, err error) { return 0, 0, nil }

// Health names no member.
func (Unmeasured) Health(context.Context) ([]Member, error) { return nil, nil }

// Member is one member of etcd, the primary of PostgreSQL, or Pebble, by its own account.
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
