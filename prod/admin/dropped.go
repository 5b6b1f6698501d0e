package admin

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
)

// DroppedRange is records in an intact slot above the cut of its chain. They were never acknowledged,
// unless the buckets have lost the slot at the cut.
type DroppedRange struct {
	Stream string     `json:"stream"` // basin/name; "": it is gone, or the slot's footer is too long to tell
	First  uint64     `json:"first"`  // sequence numbers, which later records may have too
	Last   uint64     `json:"last"`
	Object string     `json:"object"`
	Store  core.Store `json:"store"`
	Until  core.Ms    `json:"until_ms"` // when the slot is deleted
}

// Dropped returns the records of the slots that cuts have dropped, and that are still kept.
func Dropped(ctx context.Context, c *cluster.Cluster) (all []DroppedRange, err error) {
	_, err = c.Rows(ctx, 0, "chain/", keys.PrefixEnd("chain/"), func(r core.Row) error {
		star, epoch, part, _ := keys.ParseChain(r.Key) // nova verify reports foreign and damaged rows.
		head, _ := format.DecodeChainHead(r.Val)
		if part != keys.PartHead || head.State != format.ChainSwept {
			return nil
		}
		row, err := c.Row(ctx, keys.ChainConst(star, epoch))
		chain, _ := format.DecodeChainConst(row.Val)
		for slot := head.Cut; err == nil && slot < head.Cut+uint64(chain.Pipeline); slot++ {
			var found []DroppedRange
			found, err = droppedIn(ctx, c, chain.Stores, DroppedRange{Object: keys.Slot(star, epoch, slot), Until: head.SweptAt + c.Dials.KeepDropped})
			all = append(all, found...)
		}
		return err
	})
	return all, err
}

// droppedIn completes a range for each chunk of its slot, by the first store that has the slot intact.
func droppedIn(ctx context.Context, c *cluster.Cluster, stores []core.Store, in DroppedRange) (all []DroppedRange, _ error) {
	for _, in.Store = range stores {
		if c.Routes[in.Store] == nil { // It is retired.
			continue
		}
		tail, err := tailOf(ctx, c, core.Obj{Store: in.Store, Key: in.Object})
		if err != nil {
			return nil, err
		}
		if tail == nil || tail.Kind != format.SlotObject {
			continue
		}
		if !tail.Whole {
			return []DroppedRange{in}, nil
		}
		for _, chunk := range tail.Footer.Chunks() {
			row, err := c.Row(ctx, keys.Stream(chunk.Stream))
			if err != nil {
				return nil, err
			}
			in.Stream, in.First, in.Last = "", chunk.First, chunk.End()-1
			if s, err := format.DecodeStream(row.Val); err == nil {
				in.Stream = s.Bucket + "/" + s.Name
			}
			all = append(all, in)
		}
		break
	}
	return all, nil
}

// tailOf returns nil for an object that is absent or damaged. One damaged read proves nothing.
func tailOf(ctx context.Context, c *cluster.Cluster, object core.Obj) (*format.Tail, error) {
	for range core.DamagedReads {
		r, err := c.Routes[object.Store].Do(ctx, core.ReadTail(object, format.TailRead), nil)
		if r.Outcome == core.Unknown || r.Outcome == core.Refused {
			return nil, fmt.Errorf("read %s from %s: %w", object.Key, object.Store, err)
		}
		if tail, err := format.ParseTail(r.Val, r.Size); err == nil {
			return &tail, nil
		}
		if r.Outcome == core.Absent {
			break
		}
	}
	return nil, nil
}

// CountCuts counts the chains that were cut, and whose slots behind the cut are not deleted yet. Dropped
// finds records only there.
func CountCuts(ctx context.Context, c *cluster.Metadata) (n int64, err error) {
	_, err = c.Rows(ctx, 0, "chain/", keys.PrefixEnd("chain/"), func(r core.Row) error {
		_, _, part, _ := keys.ParseChain(r.Key) // nova verify reports foreign and damaged rows.
		if head, _ := format.DecodeChainHead(r.Val); part == keys.PartHead && head.State == format.ChainSwept {
			n++
		}
		return nil
	})
	return n, err
}
