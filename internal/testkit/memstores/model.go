package memstores

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/sim/world"
)

// KeptRevisions is how far back the metastore can be read.
const KeptRevisions = 256

// Model is the content of a metastore and of some buckets.
type Model struct {
	Mu     sync.Mutex   // guards all fields, and is held during calls of the Observer
	World  *world.World // what the cluster wrote
	Beside *world.World // what else is in its buckets: probes, backups, and whose they are
	Asked  int          // requests that were sent to a metastore
	Caller Process      // whose operation is landing; or nil
	Gets   int          // of slots and settled objects

	deleted  deletedKeys
	owners   map[string]bool // the folders in which objects of World were written over S3
	observer Observer
	watchers map[*watcher]bool
}

// Observer judges a Model.
type Observer interface {
	// Applied follows each operation. Own is false for one on Model.Beside.
	Applied(op *core.Op, at world.When, r *core.Reply, own bool)
	// Changed takes each change of the cluster's rows and objects.
	Changed(c *world.Change)
	// Check follows all changes of one operation.
	Check()
}

// NewModel returns an empty one.
func NewModel(d *core.Dials, buckets []core.Store, o Observer) *Model {
	m := &Model{observer: o, owners: map[string]bool{}, watchers: map[*watcher]bool{}}
	limits, dialect := world.LimitsOf(d), world.Dialect{RepeatComplete: core.Exists}
	m.World = world.New(limits, dialect, slices.Clone(buckets)...)
	m.World.Meta.KeepHistory(KeptRevisions)
	limits.PartMin, limits.PartMax = 1, 1<<40
	m.Beside = world.New(limits, dialect, buckets...)
	return m
}

// Locked runs a function under the lock.
func (m *Model) Locked(f func()) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	f()
}

// Apply lands an operation of the cluster. The lock is held.
func (m *Model) Apply(op core.Op, at world.When) core.Reply {
	at.Now = now()
	r := m.World.Apply(&op, at)
	m.observer.Applied(&op, at, &r, true)
	m.Publish()
	return r
}

// Publish reports the changes of World to the observer and to watches. The lock is held.
func (m *Model) Publish() {
	if len(m.World.Changes) == 0 {
		return
	}
	for i := range m.World.Changes {
		c := &m.World.Changes[i]
		if IsLock(c.Key) {
			continue
		}
		m.observer.Changed(c)
		if c.Kind == world.RowPut {
			for w := range m.watchers {
				w.tell(c.Key)
			}
		}
	}
	m.World.Changes = m.World.Changes[:0]
	m.observer.Check()
}

// IsLock reports whether a row is a server's lock, which is none of the cluster's rows.
func IsLock(key string) bool { return strings.HasPrefix(key, backup.EndKey+"lock/") }

// PutBeside puts an object beside the cluster's, into every bucket.
func (m *Model) PutBeside(key, text string) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	for _, b := range m.Beside.Buckets() {
		op := core.Create(core.Obj{Store: b.Name, Key: key}, core.LiteralBody(text), now()+1)
		m.Beside.Apply(&op, world.When{Now: now(), Admitted: now()})
	}
}

// now is the time of the bubble.
func now() core.Ms { return core.Ms(time.Now().UnixMilli()) }

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// ReplaceLeases ends all leases, as the start of an embedded etcd does. Each leased row that has time left gets a new one.
func (m *Model) ReplaceLeases(left func(core.Row) core.Ms) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	before := m.World.Clone()
	m.World.Expire(math.MaxInt64)
	m.Publish()
	for i := range before.Meta.Len() {
		row := before.Meta.Row(i)
		if _, stays := m.World.Meta.Lookup(row.Key); !stays && left(row) > 0 {
			m.World.Meta.Grant(row.Key, now()+left(row))
			m.Apply(core.Txn(core.PutLeased(row.Key, row.Val)), world.When{Admitted: now(), Session: row.Key})
		}
	}
}
