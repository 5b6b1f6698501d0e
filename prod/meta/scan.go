package meta

import (
	"context"
	"fmt"
	"time"

	"nova/core"
	"nova/internal/sizes"
)

const (
	// PageRows is how many rows one read asks for.
	PageRows = 1000
	// ScanTries is how often a request without a definite answer is sent.
	ScanTries = 4
)

// ScanRows calls f for every row in [from, end) at one revision (0: the newest), in the order of
// their keys, and returns the revision. An empty end stands for the last row of the cluster.
// Rows is for people who look at a live metastore, not for a path that must be quick.
func ScanRows(ctx context.Context, meta Database, rev int64, from, end string, f func(core.Row) error) (int64, error) {
	page := NewPages(meta, rev, from, end)
	for !page.done {
		rows, err := page.Next(ctx)
		if err != nil {
			return page.rev, err
		}
		for i := range rows {
			if err := f(rows[i]); err != nil {
				return page.rev, err
			}
		}
	}
	return page.rev, nil
}

// ScanTimeout bounds the read of one page of rows.
const ScanTimeout = 10 * time.Second

// ErrScanTimeout is the cause when etcd has not answered within Timeout.
var ErrScanTimeout = fmt.Errorf("the metastore has not answered for %v: does it run?", ScanTimeout)

// Pages reads the rows of a range page by page, all at the same revision.
type Pages struct {
	meta      Database
	rev       int64
	from, end string
	done      bool
}

// NewPages begins to read [from, end) at a revision (0: the newest).
func NewPages(meta Database, rev int64, from, end string) Pages {
	return Pages{meta: meta, rev: rev, from: from, end: end}
}

// Done reports whether the last page has been read.
func (p *Pages) Done() bool { return p.done }

// Next reads the next page.
func (p *Pages) Next(ctx context.Context) ([]core.Row, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, ScanTimeout, ErrScanTimeout)
	defer cancel()
	r, err := p.meta.Rows(ctx, p.rev, p.from, p.end, sizes.Limit(PageRows, 5))
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	if err != nil {
		return nil, fmt.Errorf("read rows from %q at revision %d: %w", p.from, p.rev, err)
	}
	p.rev = r.Rev
	if p.done = !r.More; !p.done {
		p.from = r.Rows[len(r.Rows)-1].Key + "\x00"
	}
	return r.Rows, nil
}
