package datadir

import (
	"bytes"
	"context"
	"math"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
)

const (
	pinFor     = 2 * time.Minute  // after the last request
	pinAtEnd   = 10 * time.Second // after the last page of a backup that has one part
	longestPin = time.Hour        // No store accepts a backup that took so long.
	onePart    = 4 << 20          // Rows of fewer bytes overfill no part of a backup.
)

// pins are the old revisions that are being read. They are learned from the requests, so they cover
// the commands of other processes, and need no write to an etcd that may be full.
//
// A page at an old revision pins it. A backup's revision is pinned from the transaction that takes it
// to its last page.
type pins struct {
	mu         sync.Mutex
	byRevision map[int64]*pin
}

type pin struct {
	first, last time.Time
	backup      bool
	atEnd       bool // the last request has reached the end of all rows
	bytes       int  // of the rows that were read
}

// life is how long a pin lasts after its last request. If its last page overfills a part, a backup
// reads the rest again after that part's PUT, which may be slow.
func (p *pin) life() time.Duration {
	if p.backup && p.atEnd && p.bytes < onePart {
		return pinAtEnd
	}
	return pinFor
}

// touch renews a pin. p.mu is held.
func (p *pins) touch(revision int64) *pin {
	now := time.Now()
	if p.byRevision[revision] == nil {
		p.byRevision[revision] = &pin{first: now}
	}
	p.byRevision[revision].last = now
	return p.byRevision[revision]
}

// oldest returns the oldest revision of the backups, and of the other reads that have been idle for
// less than a time. Without one it is math.MaxInt64.
func (p *pins) oldest(now time.Time, idleUnder time.Duration) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := int64(math.MaxInt64)
	for revision, pin := range p.byRevision {
		switch idle := max(now.Sub(pin.last), 0); {
		case idle > pin.life():
			delete(p.byRevision, revision)
		case now.Sub(pin.first) > longestPin:
		case pin.backup, idle < idleUnder:
			oldest = min(oldest, revision)
		}
	}
	return oldest
}

// pinningKV is etcd's key-value service, which reports to pins.
type pinningKV struct {
	etcdserverpb.KVServer
	pins *pins
}

func (k pinningKV) Range(ctx context.Context, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	page, err := k.KVServer.Range(ctx, r)
	if err != nil || r.Revision <= 0 || len(r.RangeEnd) == 0 {
		return page, err
	}
	k.pins.mu.Lock()
	defer k.pins.mu.Unlock()
	pin := k.pins.touch(r.Revision)
	for _, row := range page.Kvs {
		pin.bytes += len(row.Key) + len(row.Value)
	}
	pin.atEnd = !page.More && bytes.HasSuffix(r.RangeEnd, []byte(backup.EndKey))
	return page, nil
}

func (k pinningKV) Txn(ctx context.Context, r *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	if !BeginsBackup(r.Success) {
		return k.KVServer.Txn(ctx, r)
	}
	k.pins.mu.Lock() // No compaction is planned between the commit and the pin.
	defer k.pins.mu.Unlock()
	reply, err := k.KVServer.Txn(ctx, r)
	if reply.GetSucceeded() {
		pin := k.pins.touch(reply.Header.Revision)
		pin.backup, pin.atEnd = true, false
	}
	return reply, err
}

var revisionKey = []byte(core.ReadRevision().Txn[0].Version.Key)

// BeginsBackup recognises the two writes of a stamp without a change, and core.ReadRevision, which
// a backup sends instead while etcd is full.
func BeginsBackup(writes []*etcdserverpb.RequestOp) bool {
	switch len(writes) {
	case 1:
		return bytes.HasSuffix(writes[0].GetRequestDeleteRange().GetKey(), revisionKey)
	case 2:
		put := writes[1].GetRequestPut()
		return len(put.GetValue()) == 0 && bytes.HasSuffix(put.GetKey(), []byte(keys.StampKey))
	}
	return false
}
