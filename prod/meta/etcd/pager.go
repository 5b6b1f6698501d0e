package etcd

import (
	"slices"
	"sort"
	"strings"
	"sync"

	"nova/core"
	"nova/core/keys"
)

const (
	longWalk     = 16_000 // rows that a request may visit beyond those that it returns
	minRows      = 64     // that a narrow request asks for, so that they show how dense the keys are
	maxLandmarks = 4096   // of a pager; beyond that it starts over
)

// pager reads a page of a large range without visiting the rest of it. etcd visits every key of a
// range, whatever the limit, and holds writes up meanwhile.
//
// Invariant: a page is what one request for the whole range would return. Landmarks change only its cost.
//
//  1. A range without landmarks is read by one request.
//  2. A request that has visited many rows leaves a landmark at the last row that it returned.
//  3. Later requests end at the next landmark, or with the keys that share a prefix with their first.
//  4. Until the page is full, more requests follow at the same revision. Sparse ones shorten the prefix.
//
// The zero value is ready. Many goroutines may use it.
type pager struct {
	mu     sync.Mutex
	ranges map[string][]landmark // each sorted and immutable
	total  int
}

// landmark is a place at which keys are dense.
type landmark struct {
	end   string // directly after a row
	depth int    // bytes that the keys of about one page share
}

// rangeReader sends one request, and also returns the number of rows in its range.
type rangeReader func(rev int64, from, end string, limit int) (page core.Reply, visited int, err error)

// rangeName is the same for all pages of a range. The ripe markers of a shard are one range, although
// its end moves with the time.
func rangeName(end string) string {
	if strings.HasPrefix(end, "due/") || strings.HasPrefix(end, "sched/") {
		if parts := strings.SplitN(end, "/", 4); len(parts) == 4 {
			return strings.TrimSuffix(end, parts[3])
		}
	}
	return end
}

// page reads at most limit rows of [from, end). An empty end is after all keys.
func (p *pager) page(read rangeReader, name string, rev int64, from, end string, limit int) (core.Reply, error) {
	p.mu.Lock()
	marks := p.ranges[name]
	p.mu.Unlock()
	if len(marks) == 0 {
		page, visited, err := read(rev, from, end, limit)
		if visited-limit > longWalk {
			p.update(name, nil, page.Rows)
		}
		return page, err
	}
	var rows []core.Row
	for c := newCursor(marks, from); ; {
		near := c.nearEnd(end)
		page, visited, err := read(rev, c.from, near, max(limit-len(rows), minRows))
		if err != nil {
			return page, err
		}
		rev, rows = page.Rev, append(rows, page.Rows...)
		more := page.More || len(rows) > limit
		if !more && near != end {
			c.advance(near, visited, limit)
			continue
		}
		if more && (len(c.stale) > 0 || visited-len(page.Rows) > longWalk) {
			p.update(name, c.stale, page.Rows)
		} else if len(c.stale) > 0 {
			p.update(name, c.stale, nil)
		}
		return core.Reply{Rows: rows[:min(len(rows), limit)], More: more, Rev: rev}, nil
	}
}

// update drops stale landmarks, and adds one after some dense rows, if there are any.
func (p *pager) update(name string, stale []landmark, dense []core.Row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ranges == nil || p.total >= maxLandmarks {
		p.ranges, p.total = map[string][]landmark{}, 0
	}
	marks := slices.DeleteFunc(slices.Clone(p.ranges[name]), func(m landmark) bool { return slices.Contains(stale, m) })
	if len(dense) > 0 {
		mark := landmarkAfter(dense)
		marks = slices.DeleteFunc(marks, func(m landmark) bool { return m.end == mark.end })
		marks = slices.Insert(marks, firstAfter(marks, mark.end), mark)
	}
	p.total += len(marks) - len(p.ranges[name])
	p.ranges[name] = marks
	if len(marks) == 0 {
		delete(p.ranges, name)
	}
}

func landmarkAfter(rows []core.Row) landmark {
	last := len(rows) - 1
	key := rows[last].Key
	shared := func(back int) (n int) {
		for other := rows[max(last-back, 0)].Key; n < min(len(key), len(other)) && key[n] == other[n]; {
			n++
		}
		return n
	}
	// The dense keys may have begun only in the last few rows.
	return landmark{end: key + "\x00", depth: max(shared(last/2+1), shared(minRows/2)-1)}
}

func firstAfter(marks []landmark, key string) int {
	return sort.Search(len(marks), func(i int) bool { return marks[i].end > key })
}

// cursor is where the next request for a page begins.
type cursor struct {
	from   string
	depth  int        // bytes of from that the keys of the request share
	sparse int        // requests in a row
	ahead  []landmark // after from
	stale  []landmark // that were passed, and whose rows are gone
}

func newCursor(marks []landmark, from string) cursor {
	i := firstAfter(marks, from)
	c := cursor{from: from, ahead: marks[i:]}
	if i > 0 {
		c.depth = min(marks[i-1].depth, len(from))
	}
	return c
}

// nearEnd is the end of the next request: after from, and not after end.
func (c *cursor) nearEnd(end string) string {
	end = earlierEnd(end, keys.PrefixEnd(c.from[:c.depth]))
	if len(c.ahead) > 0 {
		end = earlierEnd(end, c.ahead[0].end)
	}
	return end
}

func earlierEnd(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return min(a, b)
}

// advance moves behind a request that has found too few rows.
func (c *cursor) advance(near string, found, limit int) {
	switch {
	case len(c.ahead) > 0 && c.ahead[0].end == near:
		if found == 0 {
			c.stale = append(c.stale, c.ahead[0])
		}
		c.depth, c.sparse, c.ahead = c.ahead[0].depth, 0, c.ahead[1:]
	case found > limit/4:
		c.sparse = 0
	case len(c.from) == c.depth: // Otherwise these were only the last keys of their prefix.
		c.depth = max(c.depth-1-c.sparse/3, 0)
		c.sparse++
	}
	c.from, c.depth = near, min(c.depth, len(near))
}
