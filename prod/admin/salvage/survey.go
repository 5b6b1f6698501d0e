// Package salvage finds the records that a cluster loses with one of its buckets, and rebuilds lost or
// damaged settled objects from the copies that remain. It deletes nothing.
package salvage

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/internal/remedy"
	"nova/internal/sizes"
	"nova/prod/driver"
	"nova/prod/meta"
)

// Cluster is a cluster without the bucket in question.
type Cluster struct {
	Meta   meta.Database
	Driver *driver.Driver
	Env    *core.Env    // its home is the one that remains
	Stores []core.Store // that remain, and answer
	Now    func() core.Ms
	Spell  remedy.Speller

	streams map[uint64]*stream
}

// Range is consecutive records of a stream.
type Range struct {
	Basin  string `json:"basin"`
	Stream string `json:"stream"`
	First  uint64 `json:"first"`
	Last   uint64 `json:"last"`
}

// Loss is what has no copy in the buckets that remain.
type Loss struct {
	Records uint64  `json:"records"`
	Ranges  []Range `json:"ranges"` // the first hundred
	// Chains have slots without refs that no other bucket has, or may have some. Their sequence numbers
	// may be given out again. Ranges has their records only as far as a bucket still shows them.
	Chains []string `json:"chains"`
	// Rebuilt counts the records of lost settled objects that are still in slots. They are kept.
	Rebuilt uint64 `json:"rebuilt"`
	// Passed counts the damaged records that have a copy, and whose object Mend has left as it is.
	Passed uint64 `json:"passed,omitempty"`
	// Objects are the first hundred that Mend has rebuilt in part. They had the other records.
	Objects []string `json:"objects,omitempty"`
	// Kept are objects that were put back with damage. Their damaged bytes are the last of some records.
	Kept []string `json:"kept,omitempty"`
}

// mostRanges bounds Loss.Ranges.
const mostRanges = 100

// Any reports whether something is lost.
func (l *Loss) Any() bool { return l.Records > 0 || len(l.Chains) > 0 }

// add counts the records [first, end) of a stream, as far as they can be read.
func (l *Loss) add(s *stream, first, end uint64) {
	if first = max(first, s.watermark); first >= end {
		return
	}
	l.Records += end - first
	next, n := Range{s.Bucket, s.Name, first, end - 1}, len(l.Ranges)
	if n > 0 && l.Ranges[n-1] == (Range{s.Bucket, s.Name, l.Ranges[n-1].First, first - 1}) {
		l.Ranges[n-1].Last = next.Last
	} else if n < mostRanges {
		l.Ranges = append(l.Ranges, next)
	}
}

func (l *Loss) addAll(s *stream, ranges []format.Records) {
	for _, r := range ranges {
		l.add(s, r.First, r.End)
	}
}

type stream struct {
	format.Stream
	id, watermark uint64
}

// eachRef calls f for the refs of one kind of every live stream.
func (c *Cluster) eachRef(ctx context.Context, kind format.RowKind, f func(*stream, *plan.RefRow) error) error {
	from, end := keys.RefsRange()
	_, err := meta.ScanRows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		ref, err := plan.DecodeRefRow(r)
		if err != nil {
			return fmt.Errorf("%w: see %s", err, c.Spell.Command("nova verify"))
		}
		id, _, err := keys.ParseRef(r.Key)
		if s := c.streams[id]; err == nil && s != nil && ref.Kind == kind {
			return f(s, &ref)
		}
		return err
	})
	return err
}

// readStreams reads the live streams.
func (c *Cluster) readStreams(ctx context.Context) error {
	c.streams = map[uint64]*stream{}
	from, end := keys.StreamsRange()
	if _, err := meta.ScanRows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		id, err := keys.ParseStream(r.Key)
		if s, _ := format.DecodeStream(r.Val); err == nil && !s.Deleted { // A damaged one counts as live.
			c.streams[id] = &stream{Stream: s, id: id}
		}
		return nil
	}); err != nil {
		return err
	}
	from, end = keys.TrimsRange()
	_, err := meta.ScanRows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		if id, err := keys.ParseTrim(r.Key); err == nil && c.streams[id] != nil {
			c.streams[id].watermark, _ = format.DecodeNumber(r.Val) // A damaged one hides nothing.
		}
		return nil
	})
	return err
}

// listPage is the most keys that S3 lists at once.
const listPage = 1000

func (c *Cluster) list(ctx context.Context, store core.Store, prefix string, f func(core.Item)) error {
	for after := ""; ; {
		page := c.Driver.Do(ctx, core.List(store, prefix, after, sizes.Limit(listPage, 5)))
		if page.Outcome != core.OK {
			return c.Driver.Explain(fmt.Errorf("list %s in the store %s: %s: try again", prefix, store, page.Outcome))
		}
		for _, item := range page.Items {
			f(item)
			after = item.Key
		}
		if !page.More || len(page.Items) == 0 {
			return nil
		}
	}
}

type chain struct {
	protocol.Chain
	format.ChainHead
}

func (c *Cluster) readChains(ctx context.Context) (all []chain, err error) {
	var constants format.ChainConst // A chain's constants come before its head.
	from, end := keys.ChainsRange()
	_, err = meta.ScanRows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		star, epoch, part, err := keys.ParseChain(r.Key)
		var head format.ChainHead
		switch part {
		case keys.PartConst:
			constants, err = format.DecodeChainConst(r.Val)
		case keys.PartHead:
			if head, err = format.DecodeChainHead(r.Val); err == nil {
				all = append(all, chain{protocol.Chain{Star: star, Epoch: epoch, Const: constants}, head})
			}
		}
		if err != nil {
			return fmt.Errorf("row %s: %w: see %s", r.Key, err, c.Spell.Command("nova verify"))
		}
		return nil
	})
	return all, err
}

// locate lists a prefix in some stores, and returns which of them have each key.
func (c *Cluster) locate(ctx context.Context, stores []core.Store, prefix string) (map[string][]core.Store, error) {
	all := map[string][]core.Store{}
	for _, store := range stores {
		if err := c.list(ctx, store, prefix, func(item core.Item) { all[item.Key] = append(all[item.Key], store) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}
