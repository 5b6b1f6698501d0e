// Package salvage finds the records that a cluster loses with one of its buckets, and rebuilds lost or
// damaged settled objects from the copies that remain. It deletes nothing.
package salvage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/prod/daemon/internal/scan"
	"nova/prod/exec"
)

// Cluster is a cluster without the bucket in question.
type Cluster struct {
	Meta   exec.Database
	Driver *exec.Driver
	Env    *core.Env    // its home is the one that remains
	Stores []core.Store // that remain, and answer
	Now    func() core.Ms

	slots   map[string][]core.Store // by key: where each stands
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
	// Chains are not settled, and have no other bucket. Nobody can say which records their last slots
	// had, and those sequence numbers are given out again.
	Chains []string `json:"chains"`
	// Rebuilt counts the records of lost settled objects that are still in slots. They are kept.
	Rebuilt uint64 `json:"rebuilt"`
	// Passed counts the damaged records that have a copy, and whose object Mend has left as it is.
	Passed uint64 `json:"passed,omitempty"`
	// Objects are the first hundred that Mend has rebuilt in part. They had the other records.
	Objects []string `json:"objects,omitempty"`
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
	_, err := scan.Rows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		ref, err := plan.DecodeRefRow(r)
		if err != nil {
			return fmt.Errorf("%w: see nova verify", err)
		}
		id, _, err := keys.ParseRef(r.Key)
		if s := c.streams[id]; err == nil && s != nil && ref.Kind == kind {
			return f(s, &ref)
		}
		return err
	})
	return err
}

// read reads the live streams, and lists the slots.
func (c *Cluster) read(ctx context.Context) error {
	c.streams, c.slots = map[uint64]*stream{}, map[string][]core.Store{}
	from, end := keys.StreamsRange()
	if _, err := scan.Rows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		id, err := keys.ParseStream(r.Key)
		if s, _ := format.DecodeStream(r.Val); err == nil && !s.Deleted { // A damaged one counts as live.
			c.streams[id] = &stream{Stream: s, id: id}
		}
		return nil
	}); err != nil {
		return err
	}
	from, end = keys.TrimsRange()
	if _, err := scan.Rows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		if id, err := keys.ParseTrim(r.Key); err == nil && c.streams[id] != nil {
			c.streams[id].watermark, _ = format.DecodeNumber(r.Val) // A damaged one hides nothing.
		}
		return nil
	}); err != nil {
		return err
	}
	for _, store := range c.Stores {
		var unread error
		err := c.list(ctx, store, keys.SlotsPrefix, func(item core.Item) {
			slot, err := c.isSlot(ctx, core.Obj{Store: store, Key: item.Key}, item.Size)
			if unread = cmp.Or(unread, err); slot {
				c.slots[item.Key] = append(c.slots[item.Key], store)
			}
		})
		if err = cmp.Or(err, unread); err != nil {
			return err
		}
	}
	return nil
}

// isSlot reports whether an object is a slot, and no fence. A small slot of a star with a long name
// can have the size of one.
func (c *Cluster) isSlot(ctx context.Context, o core.Obj, size int64) (bool, error) {
	star, epoch, slot, unparsed := keys.ParseSlot(o.Key)
	fence := format.EncodeFence(star, epoch, slot)
	if unparsed != nil || size != int64(len(fence)) {
		return unparsed == nil, nil
	}
	r := c.Driver.Do(ctx, core.ReadTail(o, size))
	if r.Outcome != core.OK && !protocol.IsBad(r.Outcome) {
		return false, fmt.Errorf("read %s in bucket %s: %s: try again", o.Key, o.Store, r.Outcome)
	}
	return r.Outcome == core.OK && r.Val != fence, nil
}

// listPage is the most keys that S3 lists at once.
const listPage = 1000

func (c *Cluster) list(ctx context.Context, store core.Store, prefix string, f func(core.Item)) error {
	for after := ""; ; {
		page := c.Driver.Do(ctx, core.List(store, prefix, after, listPage))
		if page.Outcome != core.OK {
			return fmt.Errorf("list %s in bucket %s: %s: try again", prefix, store, page.Outcome)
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

// Slots adds to a loss the records whose slots are in one bucket alone. Stars may be running.
// With checkBytes, a copy in another bucket counts only if it has its checksum.
func (c *Cluster) Slots(ctx context.Context, gone core.Store, checkBytes bool, loss *Loss) error {
	if err := c.read(ctx); err != nil {
		return err
	}
	err := c.eachChain(ctx, func(star string, epoch uint64, stores []core.Store, head format.ChainHead) {
		unabsorbed := head.State == format.ChainOpen || head.Checkpoint < head.Cut
		if unabsorbed && slices.Contains(stores, gone) && !slices.ContainsFunc(stores, c.remains) {
			loss.Chains = append(loss.Chains, fmt.Sprintf("%s/%d", star, epoch))
		}
	})
	if err != nil {
		return err
	}
	var spans []chunkCopy
	err = c.eachRef(ctx, format.SpanRow, func(s *stream, ref *plan.RefRow) error {
		for _, x := range ref.Spans {
			if key := keys.Slot(ref.Star, ref.Epoch, x.Slot); slices.Contains(ref.Stores, gone) && x.Chunk.End() > s.watermark {
				c.findSlot(ctx, ref.Stores, key)
				spans = append(spans, chunkCopy{x.Chunk, key, c.slots[key]})
			}
		}
		if len(spans) < width {
			return ctx.Err()
		}
		defer func() { spans = nil }()
		return c.addUncopied(ctx, spans, checkBytes, loss)
	})
	if err != nil {
		return err
	}
	return c.addUncopied(ctx, spans, checkBytes, loss)
}

// addUncopied adds to a loss the spans that have no copy in the buckets that remain.
func (c *Cluster) addUncopied(ctx context.Context, spans []chunkCopy, checkBytes bool, loss *Loss) (err error) {
	var intact []bool
	if checkBytes {
		intact, err = c.checkChunks(ctx, spans)
	}
	for i, x := range spans {
		if len(x.stores) == 0 || checkBytes && !intact[i] {
			loss.add(c.streams[x.Stream], x.First, x.End())
		}
	}
	return cmp.Or(ctx.Err(), err)
}

func (c *Cluster) remains(s core.Store) bool { return slices.Contains(c.Stores, s) }

// findSlot asks again for a slot that the listing lacks: it may be newer.
func (c *Cluster) findSlot(ctx context.Context, stores []core.Store, key string) {
	if _, known := c.slots[key]; !known {
		c.slots[key] = slices.DeleteFunc(slices.Clone(stores), func(s core.Store) bool {
			if !c.remains(s) {
				return true
			}
			o := core.Obj{Store: s, Key: key}
			r := c.Driver.Do(ctx, core.Stat(o))
			slot, _ := c.isSlot(ctx, o, r.Size) // What cannot be read is no copy.
			return r.Outcome != core.OK || !slot
		})
	}
}

func (c *Cluster) eachChain(ctx context.Context, f func(star string, epoch uint64, stores []core.Store, head format.ChainHead)) error {
	var constants format.ChainConst // A chain's constants come before its head.
	from, end := keys.ChainsRange()
	_, err := scan.Rows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		star, epoch, part, err := keys.ParseChain(r.Key)
		var head format.ChainHead
		switch part {
		case keys.PartConst:
			constants, err = format.DecodeChainConst(r.Val)
		case keys.PartHead:
			if head, err = format.DecodeChainHead(r.Val); err == nil {
				f(star, epoch, constants.Stores, head)
			}
		}
		if err != nil {
			return fmt.Errorf("row %s: %w: see nova verify", r.Key, err)
		}
		return nil
	})
	return err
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
