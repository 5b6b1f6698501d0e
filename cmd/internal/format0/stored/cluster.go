package stored

import (
	"context"
	"errors"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Cluster reads the streams of a stopped cluster. After Load, many goroutines may use it.
type Cluster struct {
	Rows    Rows
	Buckets *Buckets
	// AcceptLost turns records whose bytes are gone or damaged into lost ranges, instead of errors.
	AcceptLost bool

	unabsorbed map[uint64][]format.Ref // by stream: the refs that absorbing would write
}

// Load finds the slots that were not absorbed. It keeps their footers in memory.
func (c *Cluster) Load(ctx context.Context) error {
	c.unabsorbed = map[uint64][]format.Ref{}
	return c.Chains(ctx, func(chain Chain) error {
		for slot := chain.Head.Checkpoint; ; slot++ {
			chunks, ok, err := c.Slot(ctx, chain, slot)
			if !ok && err == nil {
				ok, err = c.skipGap(ctx, chain, slot)
			}
			if !ok {
				return err
			}
			for _, chunk := range chunks {
				ref := format.Ref{Star: chain.Star, Epoch: chain.Epoch, Stores: chain.Stores, Spans: []format.Span{{Slot: slot, Chunk: chunk}}}
				c.unabsorbed[chunk.Stream] = append(c.unabsorbed[chunk.Stream], ref)
			}
		}
	})
}

// skipGap reports whether a chain goes on after a slot that is absent. The slot was acknowledged,
// and so is lost, if a later one is below the cut or a whole pipeline above it.
func (c *Cluster) skipGap(ctx context.Context, chain Chain, gap uint64) (bool, error) {
	after := gap + uint64(chain.Pipeline) - 1
	if chain.Head.State != format.ChainOpen && gap < chain.Head.Cut {
		after = gap
	}
	for _, store := range chain.Stores {
		page, err := c.Buckets.Do(ctx, core.List(store, keys.ChainPrefix(chain.Star, chain.Epoch), keys.Slot(chain.Star, chain.Epoch, after), 1), nil)
		if err != nil {
			return false, err
		}
		for _, item := range page.Items {
			switch kind, _, err := c.readTail(ctx, core.Obj{Store: store, Key: item.Key}); {
			case err != nil && !IsLoss(err):
				return false, err
			case kind == format.SlotObject && c.AcceptLost:
				return true, nil
			case kind == format.SlotObject:
				return false, fmt.Errorf("slot %d, which comes before %s: %w", gap, item.Key, ErrAbsent)
			}
		}
	}
	return false, nil
}

// Chain is a chain of either format.
type Chain struct {
	Star     string
	Epoch    uint64
	Stores   []core.Store
	Head     format.ChainHead
	Pipeline uint32
}

// Chains calls f for every chain.
func (c *Cluster) Chains(ctx context.Context, f func(Chain) error) error {
	var constants format.ChainConst // Their row comes before the head.
	from, end := keys.ChainsRange()
	return c.Rows.Each(ctx, from, end, func(row core.Row) error {
		star, epoch, part, err := keys.ParseChain(row.Key)
		switch part {
		case keys.PartConst:
			constants, err = format.DecodeChainConst(row.Val)
		case keys.PartHead:
			var head format.ChainHead
			if head, err = format.DecodeChainHead(row.Val); err == nil {
				err = f(Chain{star, epoch, constants.Stores, head, constants.Pipeline})
			}
		}
		if err != nil {
			return fmt.Errorf("row %s: %w", row.Key, err)
		}
		return nil
	})
}

// Slot returns the chunks of a slot, and reports whether the slot counts. A published cut does not
// end a chain here, only a fence or a gap does: a release of format 1 looks for slots elsewhere,
// finds none, and cuts below acknowledged records.
func (c *Cluster) Slot(ctx context.Context, chain Chain, slot uint64) (chunks []format.Chunk, counts bool, err error) {
	var damage error
	for _, store := range chain.Stores {
		kind, found, err := c.readTail(ctx, core.Obj{Store: store, Key: keys.Slot(chain.Star, chain.Epoch, slot)})
		switch {
		case errors.Is(err, ErrAbsent):
		case IsLoss(err):
			damage = fmt.Errorf("slot %d in bucket %s: %w", slot, store, err)
		case err != nil:
			return nil, false, err
		case kind == format.SlotObject:
			chunks, counts = found, true
		case chain.Head.State == format.ChainOpen || slot >= chain.Head.Cut:
			return nil, false, nil
		}
	}
	if counts || damage != nil && c.AcceptLost {
		return chunks, true, nil
	}
	return nil, false, damage
}

func (c *Cluster) readTail(ctx context.Context, o core.Obj) (format.ObjectKind, []format.Chunk, error) {
	reply, err := c.Buckets.Do(ctx, core.ReadTail(o, format.TrailerSize), nil)
	if err != nil {
		return 0, nil, err
	}
	kind, window, err := decodeTrailer(reply.Val)
	if err != nil {
		return 0, nil, err
	}
	chunks, err := c.readFooter(ctx, o, window)
	return kind, chunks, err
}

func (c *Cluster) readFooter(ctx context.Context, o core.Obj, w format.FooterWindow) ([]format.Chunk, error) {
	footer, err := c.Buckets.read(ctx, o, w.Off, w.Len)
	if err != nil {
		return nil, err
	}
	return decodeFooter(footer)
}

// Stream is a stream that is not deleted.
type Stream struct {
	format.Stream
	ID         uint64
	First, End uint64 // its records, the unabsorbed ones included
	// Overwritten says that a release of format 1 gave the id to another stream. Only the bucket and
	// the name of the descriptor are known then.
	Overwritten bool

	absorbedEnd uint64
	unabsorbed  []format.Ref
}

// Streams calls f for every stream of format 0.
func (c *Cluster) Streams(ctx context.Context, f func(*Stream) error) error {
	from, end := keys.NamesRange()
	return c.Rows.Each(ctx, from, end, func(row core.Row) error {
		if _, err := format.DecodeName(row.Val); err == nil {
			return nil
		}
		s := &Stream{}
		err := c.readDescriptor(ctx, row, s)
		if err == nil {
			err = c.readBounds(ctx, s)
		}
		if err != nil {
			return fmt.Errorf("the stream of row %q: %w", row.Key, err)
		}
		return f(s)
	})
}

func (c *Cluster) readDescriptor(ctx context.Context, name core.Row, s *Stream) (err error) {
	if s.ID, err = format.DecodeNumber(name.Val); err != nil {
		return err
	}
	row, err := c.Rows.Get(ctx, keys.Stream(s.ID))
	if err != nil {
		return err
	}
	if _, err = format.DecodeStream(row.Val); err == nil || row.Rev == 0 {
		s.Overwritten = true
		s.Bucket, s.Name, err = parseName(name.Key)
	} else {
		s.Stream, err = DecodeStream(row.Val)
	}
	return err
}

func (c *Cluster) readBounds(ctx context.Context, s *Stream) error {
	row, err := c.Rows.Get(ctx, keys.Writer(s.ID))
	if err != nil {
		return err
	}
	var writer format.Writer // Zero if the stream was never opened, or format 1 has reused the id of a stream without refs.
	if _, notToday := format.DecodeWriter(row.Val); row.Rev != 0 && notToday != nil {
		if writer, err = DecodeWriter(row.Val); err != nil {
			return err
		}
		if s.First, err = c.Rows.Number(ctx, keys.Trim(s.ID)); err != nil {
			return err
		}
	}
	s.End, s.absorbedEnd = writer.End, writer.End
	for _, ref := range c.unabsorbed[s.ID] {
		// A stream leaves a chain only after all of it is absorbed.
		if chunk := ref.Spans[0].Chunk; (ref.Epoch == writer.Epoch || writer.Epoch == 0) && chunk.End() > s.End {
			s.End, s.unabsorbed = chunk.End(), append(s.unabsorbed, ref)
		}
	}
	return nil
}
