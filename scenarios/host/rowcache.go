package host

import (
	"context"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/internal/rowcache"
	"nova/internal/testkit/memstores"
	"nova/prod/exec"
)

// keptRows is the row cache of nova serve --data. All processes of a run share it, so that it also meets
// rival leaders. The lock of the stores guards the other fields.
type keptRows struct {
	*rowcache.Cache
	leased    map[string]bool
	abandoned []chan struct{} // closed when a write lands for which its sender no longer waits
	hits      int
}

// cachedSession is a session behind keptRows.
type cachedSession struct {
	*session
	rows *keptRows
}

// Get also judges each row that comes from memory.
func (s cachedSession) Get(ctx context.Context, keys []string) (replies []core.Reply, err error) {
	if s.p.Thaw(); !s.p.runs.Load() { // It is an operator's command, or the process is still starting.
		return s.session.Get(ctx, keys)
	}
	rows, err := s.rows.Read(keys, func(bool) ([]rowcache.Row, error) {
		replies, err = s.session.Get(ctx, keys)
		rows := make([]rowcache.Row, len(keys))
		s.s.locked(func() {
			for i, r := range replies {
				rows[i] = rowcache.Row{Val: r.Val, Rev: r.Rev, Leased: s.rows.leased[keys[i]]}
			}
		})
		return rows, err
	})
	if replies != nil {
		return replies, err
	}
	s.s.locked(func() {
		s.rows.hits++
		for i, kept := range rows {
			if row, _ := s.s.at(s.address).Meta.Lookup(keys[i]); row.Rev != kept.Rev || row.Val != kept.Val {
				s.s.say(fmt.Sprintf("row %s is read from memory at revision %d, and the metastore has revision %d", keys[i], kept.Rev, row.Rev))
			}
			if replies = append(replies, core.Reply{Val: kept.Val, Rev: kept.Rev}); kept.Rev == 0 {
				replies[i].Outcome = core.Absent
			}
		}
	})
	time.Sleep(100 * time.Microsecond)
	return replies, nil
}

// Txn applies a transaction.
func (s cachedSession) Txn(ctx context.Context, ws []core.Write) (reply core.Reply, err error) {
	s.s.locked(func() {
		for _, w := range ws {
			if w.Verb == core.VPutLeased {
				s.rows.leased[w.Version.Key] = true
			}
		}
	})
	s.rows.Write(ws, func() (int64, error) {
		switch reply, err = s.session.Txn(ctx, ws); reply.Outcome {
		case core.OK:
			return reply.Rev, nil
		case core.Conflict:
			return 0, nil
		default:
			return 0, memstores.ErrLost
		}
	})
	return reply, err
}

// withRowCache puts a session behind the row cache, if its metastore has one.
func (s *session) withRowCache() exec.Session {
	if s.address.rows == nil {
		return s
	}
	return cachedSession{s, s.address.rows}
}

// abandon notes a write that is on its way, and for which its sender no longer waits.
func (k *keptRows) abandon(s *stores, landed chan struct{}) {
	if k != nil {
		s.locked(func() { k.abandoned = append(k.abandoned, landed) })
	}
}

// landsAfter returns the writes that a request must not overtake, as in the log of one etcd member.
func (k *keptRows) landsAfter(s *stores, op *core.Op) (earlier []chan struct{}) {
	if k != nil && op.Mutates() {
		s.locked(func() { earlier = slices.Clone(k.abandoned) })
	}
	return earlier
}
