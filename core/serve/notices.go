package serve

import (
	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
)

// noticeReader keeps the star's copy of the notice rows. Unless a descriptor has changed, bringing
// it up to date takes one point read.
type noticeReader struct {
	step   noticeStep
	call   core.Call
	failed bool // the last read had no definite answer
	last   plan.Notices
}

type noticeStep uint8

const (
	noticeIdle noticeStep = iota
	noticeReadAny
	noticeScanGroups
)

// advance reports whether no read is in flight.
func (n *noticeReader) advance(t core.Turn) bool {
	for {
		switch core.AtStep(&t, n.step) {
		case noticeIdle:
			return true
		case noticeReadAny:
			reply, answered := n.call.Await(t, core.Get(keys.Notices))
			if !answered {
				return false
			}
			_, definite := reply.Found()
			n.failed, n.step = !definite, noticeIdle
			if definite && reply.Row(keys.Notices).Rev != n.last.Rev {
				n.step = noticeScanGroups
			}
		case noticeScanGroups:
			reply, answered := n.call.AwaitFunc(t, func() core.Op { return plan.ScanNotices() })
			if !answered {
				return false
			}
			if n.failed, n.step = reply.Outcome != core.OK, noticeIdle; !n.failed {
				n.last = plan.NoticesOf(reply.Rows, reply.More)
			}
		}
	}
}

// NoticeVersion returns the version of a stream's notice at which the star last found the stream
// live, or 0. The simulator checks it.
func (s *Star) NoticeVersion(id uint64) int64 {
	if stream := s.streams.find(id); stream != nil {
		return stream.version
	}
	return 0
}

// Notices returns the star's copy of the notices. Once it has answered a request for a tail, the copy
// was read after that request came.
func (s *Star) Notices() plan.Notices { return s.right.notices.last }

// awaitNotices spares a committed slot the reads of descriptors that have not changed. It reports
// whether the remaining reads may go on: the notices must have been read after the commit.
func (d *deletions) awaitNotices(r *right, table *openStreams, streams []uint64) bool {
	if d.deleted.Len() > 0 {
		return true
	}
	if d.round == 0 {
		d.round = r.begun + 1
	}
	if r.passed < d.round {
		r.want = r.want || r.begun < d.round
		return false
	}
	d.useNotices(r, table, streams)
	return true
}

// useNotices marks the streams whose descriptors have not changed since the star found them live.
func (d *deletions) useNotices(r *right, table *openStreams, streams []uint64) {
	d.notices, d.unchanged = r.notices.last, make([]bool, len(streams))
	for i, id := range streams {
		stream := table.find(id)
		d.unchanged[i] = stream != nil && d.notices.Unchanged(id, stream.version)
	}
}
