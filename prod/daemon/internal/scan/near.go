package scan

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/prod/exec"
)

// Near performs core.ScanAt for one machine. etcd walks the whole range of a scan, whatever the
// limit, and holds writes up meanwhile. So each request gets a near end: that of the keys that
// share a prefix with the first. The prefix grows with full pages, and shrinks with sparse ones.
type Near struct {
	Meta exec.Database

	rev    int64
	depth  int // bytes of the prefix
	sparse int // pages in a row
	// A shorter prefix can run into a dense range. Keys that were landmarkPages apart in the last
	// scan prevent that.
	landmarks, nextLandmarks []string
	sinceLandmark            int
}

const landmarkPages = 4

// largeKinds are the landmarks of a first scan: the bounds of the kinds of rows that can be many.
var largeKinds = []string{"name/", "name0", "ref/", "ref0", "stream/", "stream0", "writer/"}

// ScanAt reads one page.
func (n *Near) ScanAt(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if rev != n.rev {
		*n = Near{Meta: n.Meta, rev: rev, landmarks: n.nextLandmarks, nextLandmarks: []string{}}
		if n.landmarks == nil {
			n.landmarks = largeKinds
		}
	}
	near := end
	if n.depth = min(n.depth, len(from)); n.depth > 0 {
		if prefixEnd := keys.PrefixEnd(from[:n.depth]); prefixEnd > from {
			near = min(near, prefixEnd)
		}
	}
	if i, _ := slices.BinarySearch(n.landmarks, from+"\x00"); i < len(n.landmarks) {
		near = min(near, n.landmarks[i])
	}
	page, err := n.Meta.Rows(ctx, rev, from, near, limit)
	if err != nil {
		return page, err
	}
	n.adapt(&page, limit, len(from) == n.depth)
	if !page.More && near < end {
		page.More, page.Val = true, near
	}
	return page, nil
}

// adapt chooses the next prefix. A sparse page counts only if it began with its prefix: otherwise it
// may be the rest of a dense range.
func (n *Near) adapt(page *core.Reply, limit int, wholePrefix bool) {
	rows := page.Rows
	switch {
	case page.More && len(rows) > 0:
		last := len(rows) - 1
		shared := func(back int) int { return sharedBytes(rows[last-back].Key, rows[last].Key) }
		n.depth, n.sparse = max(n.depth, shared(last/2), shared(last/48)-1), 0 // A dense range may have just begun.
	case len(rows) > limit/8:
		n.sparse = 0
	case wholePrefix:
		n.depth, n.sparse = max(n.depth-1-n.sparse/3, 0), n.sparse+1
	}
	if n.sinceLandmark += len(rows); n.sinceLandmark >= landmarkPages*limit {
		n.nextLandmarks, n.sinceLandmark = append(n.nextLandmarks, rows[len(rows)-1].Key), 0
	}
}

func sharedBytes(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}
