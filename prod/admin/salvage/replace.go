package salvage

import (
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// replacement is what takes the place of one catalog entry.
// Invariant: its parts ascend, touch, and cover exactly the entry's records.
//  1. layOut plans the parts, and sends no request. A dry run ends here.
//  2. publish writes their objects, each under an intent.
//  3. swap puts them into the entry's row, unless the entry or an intent has changed.
type replacement struct {
	old   *target
	parts []part
	also  []core.Write // follow the swap, in its transaction as far as they fit
}

// part is a new entry.
type part struct {
	format.Entry
	copies []plan.ChunkCopy // of its chunks; nil: the records have none
}

// layOut plans an object for each run of chunks that touch, and a lost entry for each gap.
func layOut(old *target, chunks []plan.ChunkCopy) replacement {
	r := replacement{old: old}
	gap := old.Entry // A gap has the times of its neighbours. One that begins the old object still names it.
	endGap := func(end uint64, newest core.Ms, lastTimestamp uint64) {
		if gap.First < end {
			gap.Count, gap.Newest, gap.LastTimestamp = end-gap.First, max(gap.Oldest, newest), lastTimestamp
			gap.Lost, gap.LiveFrom = true, min(max(gap.First, old.LiveFrom), end)
			r.parts = append(r.parts, part{Entry: gap})
		}
	}
	for len(chunks) > 0 {
		p := objectOf(&old.Entry, plan.Touching(chunks))
		endGap(p.First, p.Oldest, p.FirstTimestamp)
		r.parts, chunks = append(r.parts, p), chunks[len(p.copies):]
		gap = format.Entry{Epoch: old.Epoch, First: p.End(), Class: old.Class, Oldest: p.Newest, FirstTimestamp: p.LastTimestamp}
	}
	endGap(old.End(), old.Newest, old.LastTimestamp)
	return r
}

// objectOf plans the next revision of an old object, from chunks that touch. Until the part is published,
// its entry names no existing object.
func objectOf(old *format.Entry, run []plan.ChunkCopy) part {
	p, first, last := part{Entry: *old, copies: run}, &run[0], &run[len(run)-1]
	p.First, p.Count, p.LiveFrom = first.First, last.End()-first.First, max(first.First, old.LiveFrom)
	p.Oldest, p.Newest, p.Revision = first.Oldest, first.Newest, old.Revision+1
	p.FirstTimestamp, p.LastTimestamp = first.FirstTimestamp, last.LastTimestamp
	for _, c := range run {
		p.Oldest, p.Newest = min(p.Oldest, c.Oldest), max(p.Newest, c.Newest)
	}
	return p
}

// mostWrites is how many of replacement.also share the transaction of the swap.
const mostWrites = core.TxnOps / 4

// mostOutputs is how many intents one swap compares.
func (c *Cluster) mostOutputs() int { return c.Env.Dials.EntriesPerRow }

// replace carries a replacement out. Parts beyond mostOutputs first get an entry without an object,
// which is then replaced in turn.
func (c *Cluster) replace(ctx context.Context, r replacement) error {
	var entries []format.Entry
	var compares []core.Write
	var later []replacement
	for _, p := range r.parts {
		switch {
		case p.copies == nil:
		case len(compares) == c.mostOutputs():
			later = append(later, replacement{old: &target{Entry: p.Entry, of: r.old.of}, parts: []part{p}})
		default:
			intent, err := c.publish(ctx, r.old.of, &p)
			if err != nil {
				return err
			}
			compares = append(compares, core.If(intent))
		}
		entries = append(entries, p.Entry)
	}
	n := min(len(r.also), mostWrites)
	err := c.swap(ctx, r.old, entries, append(compares, r.also[:n]...))
	for ; err == nil && n < len(r.also); n++ {
		err = c.commit(ctx, r.also[n].Version.Key, r.also[n])
	}
	if err != nil {
		return err
	}
	return c.replaceAll(ctx, later)
}

func (c *Cluster) replaceAll(ctx context.Context, all []replacement) (err error) {
	for i := 0; i < len(all) && err == nil; i++ {
		err = c.replace(ctx, all[i])
	}
	return err
}

// refOf reads the ref that now covers the first record of an entry. Without an answer, the ref is empty.
func (c *Cluster) refOf(ctx context.Context, t *target) (ref plan.RefRow) {
	from, end := keys.RefRange(t.of.id, t.First)
	if page := c.Driver.Do(ctx, core.Scan(from, end, 1)); len(page.Rows) > 0 {
		ref, _ = plan.DecodeRefRow(page.Rows[0]) // A damaged row has no entries.
	}
	return ref
}

// swap replaces the row of an entry by as many rows as the new entries need.
func (c *Cluster) swap(ctx context.Context, old *target, entries []format.Entry, writes []core.Write) error {
	ref := c.refOf(ctx, old)
	i := slices.Index(ref.Entries, old.Entry)
	if i < 0 {
		return fmt.Errorf("the index entry of %s has changed, or the metastore does not answer: try again", old.object().Key())
	}
	for some := range slices.Chunk(slices.Replace(ref.Entries, i, i+1, entries...), c.Env.Dials.EntriesPerRow) {
		row := format.Ref{Kind: format.CatalogRow, First: some[0].First, End: some[len(some)-1].End(), Entries: some}
		writes = append(writes, core.Put(keys.Ref(old.of.id, row.End-1), row.Encode()))
	}
	return c.commit(ctx, ref.Key, append(writes, core.If(ref.Version))...)
}

func (c *Cluster) commit(ctx context.Context, row string, writes ...core.Write) error {
	if reply := c.Driver.Do(ctx, core.Txn(writes...)); reply.Outcome != core.OK {
		return fmt.Errorf("replace row %s: %s: try again", row, reply.Outcome)
	}
	return nil
}
