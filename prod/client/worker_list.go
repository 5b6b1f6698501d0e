package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"nova/internal/positions"
	"nova/internal/sizes"
	"nova/prod/s2"
)

// ErrOtherCluster is wrapped by the error of a worker whose positions are of another cluster than its servers.
var ErrOtherCluster = errors.New("the positions are of another cluster")

// errNoTails is the error of a server that does not know the list's value of tails.
var errNoTails = errors.New("the server cannot list tails: a worker needs Nova servers of a release after 0.9, and after 0.13 unless it follows")

// needsAPerson reports whether a list would fail again, however long the worker waited.
func needsAPerson(err error) bool {
	return errors.Is(err, ErrOtherCluster) || s2.HasCode(err, s2.CodeAuthn) || s2.HasCode(err, s2.CodePermissionDenied) ||
		s2.HasCode(err, s2.CodeBasinNotFound)
}

// listTails returns one page. It tries each server, since some may not be upgraded yet.
func (c *Client) listTails(ctx context.Context, basin string, l s2.List, which s2.Tails) (page s2.TailList, err error) {
	query := l.Query()
	query.Set("tails", string(which))
	for range c.stars {
		r := &request{method: "GET", path: "/streams", query: query, basin: basin, repeatable: true, want: success{field: "has_more"}}
		_, err = c.call(ctx, r, nil, &page)
		ignored := err == nil && page.Cluster == ""
		if !ignored && !s2.HasCode(err, s2.CodeBadQuery) {
			return page, err
		}
		c.leave(r.server)
	}
	return page, errNoTails
}

// maxPageCost is the most that a page adds to the cost of a list. A slower one has waited for the end of an outage,
// and a pause for as long would double that outage.
const maxPageCost = time.Second

// list queues the streams that have grown, and forgets those that are deleted.
func (r *work) list(ctx context.Context) error {
	var origin s2.ListOrigin
	seen, uniform := map[string]bool{}, true
	isFirst := !r.listed
	var earlier predecessors
	which := s2.CurrentTails
	if r.Follow { // A later list has the rest, and these cost no request to a bucket.
		which = s2.AbsorbedTails
	}
	r.listCost = 0
	for l, more := (s2.List{Prefix: r.Prefix, Limit: sizes.Limit(s2.MaxPage, 2)}), true; more; {
		began := time.Now()
		page, err := r.c.listTails(ctx, r.Basin, l, which)
		r.listCost += min(time.Since(began), maxPageCost)
		if err != nil {
			return fmt.Errorf("list the streams of basin %s: %w", r.Basin, err)
		}
		if r.file.Cluster != "" && r.file.Cluster != page.Cluster {
			return fmt.Errorf("%w: %s has those of %s, and the server is of %q. Check its address, "+
				"or name a new file to have all records delivered again", ErrOtherCluster, cmp.Or(r.Positions, "this export"), r.file.Cluster, page.Cluster)
		}
		uniform = uniform && (l.StartAfter == "" || page.ListOrigin == origin)
		r.file.Cluster, r.listed, origin, more = page.Cluster, true, page.ListOrigin, page.HasMore && len(page.Streams) > 0
		for _, s := range page.Streams {
			seen[s.ID], l.StartAfter = true, s.Name
			if err := r.forgetReplaced(&earlier, s, origin); err != nil {
				return err
			}
			r.compare(s, origin)
		}
	}
	r.isNewFile = false
	if uniform { // A restore or a change of the token between two pages could hide a stream.
		if err := r.forgetAllBut(seen, origin); err != nil {
			return err
		}
	}
	if isFirst && len(seen) == 0 {
		r.Report(Notice{Kind: NoStreams})
	}
	return nil
}

// compare queues a listed stream if it has new records, or if its position must be checked.
func (r *work) compare(s s2.StreamTail, origin s2.ListOrigin) {
	p, known := r.file.Get(s.ID)
	tail := minTail(s)
	if b := r.behind[s.ID]; b != nil && b.queued {
		if b.origin == origin {
			p.Listed = tail
			r.file.Put(p)
		}
		return
	}
	if !known {
		p = positions.Position{ID: s.ID, Created: s.CreatedAt.UnixMilli()}
		if r.isNewFile {
			p.Initial = tail
		}
	}
	p.Stream, p.Scope, p.Listed = s.Name, origin.Scope, tail
	if p.Next < tail && s.LastTimestamp < timestampOf(r.Since) { // The export wants none of its records.
		p.Next, p.Timestamp = tail, s.LastTimestamp
	}
	switch {
	case p.Next == 0, tail == p.Next && s.LastTimestamp == p.Timestamp:
		p.Generation = origin.Generation
	case tail == p.Next: // A lower tail proves nothing: a run without Follow delivers records before they are absorbed.
		p.Generation = 0
	}
	r.file.Put(p)
	if tail == p.Next && p.Generation == origin.Generation {
		delete(r.behind, s.ID)
		return
	}
	b := r.behind[s.ID]
	if b == nil || b.origin != origin {
		b = &backlog{origin: origin}
		r.behind[s.ID] = b
	}
	b.StreamTail = s
	if !time.Now().Before(b.retryAt) {
		r.enqueue(b)
	}
}

func minTail(s s2.StreamTail) uint64 {
	if s.MinTail == nil {
		return 0
	}
	return *s.MinTail
}

// forgetAllBut forgets the streams that a complete list lacks. Those of another scope may only be out of sight.
func (r *work) forgetAllBut(seen map[string]bool, origin s2.ListOrigin) error {
	for p := range r.file.All() {
		switch b := r.behind[p.ID]; {
		case seen[p.ID], b != nil && b.queued: // A read finds out.
		case p.Scope == origin.Scope:
			if err := r.forget(p, p.Generation != origin.Generation); err != nil {
				return err
			}
		case p.Scope != "":
			r.Report(Notice{Kind: Unlisted, Stream: p.Stream, ID: p.ID, From: p.Next, To: p.Next})
			p.Scope = ""
			r.file.Put(p)
			delete(r.behind, p.ID)
		}
	}
	return nil
}
