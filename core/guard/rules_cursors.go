package guard

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// judgeCursors is rule 10.
func (t *txn) judgeCursors(w *core.Write) *Objection {
	key := w.Version.Key
	star, epoch, part, _ := keys.ParseChain(key)
	_, compared := t.old(key)
	switch {
	case !compared:
		return t.objectToBlindWrite(key)
	case w.Verb != core.VPut:
		return object(Compared, "%s is deleted or leased, and a duty may only put it", key)
	case !t.chain.is(star, epoch):
		return object(Compared, "%s is replaced, and the job has not read %s", key, keys.ChainHead(star, epoch))
	}
	if was, ok := oldAs(t, key, format.DecodeChainHead); ok && part == keys.PartHead {
		is, _ := format.DecodeChainHead(w.Val)
		return t.judgeHead(key, &was, &is)
	}
	if was, ok := oldAs(t, key, format.DecodeChainTrim); ok && part == keys.PartTrim {
		is, _ := format.DecodeChainTrim(w.Val)
		return t.judgeTrim(key, &was, &is)
	}
	return object(Compared, "%s is put, and the job has read no cursors there", key)
}

func (t *txn) judgeHead(key string, was, is *format.ChainHead) *Objection {
	c := &t.chain
	constants, _ := decoded(t.evidence, keys.ChainConst(c.star, c.epoch), format.DecodeChainConst)
	switch {
	case is.State < was.State || is.State > was.State+1 || is.Checkpoint < was.Checkpoint,
		was.State > format.ChainOpen && is.Cut != was.Cut,
		is.State > format.ChainOpen && is.Cut < is.Checkpoint,
		is.State >= format.ChainSwept && is.Cut != is.Checkpoint:
		return object(Cursor, "%s: cursors or states are out of order", key)
	case is.Checkpoint > was.Checkpoint && !t.lists(c.star, c.epoch, was.Checkpoint, is.Checkpoint):
		return object(Cursor, "%s: the checkpoint passes slots that no batch marker lists", key)
	case was.State == format.ChainOpen && is.State == format.ChainCut:
		return t.judgeCut(key, is, &constants)
	case is.State == format.ChainSwept && is.SweptAt < t.now:
		return object(Cursor, "%s: the sweep is dated back", key)
	case is.State == format.ChainSettled && !t.hasDeleted(c.star, c.epoch, is.Cut, is.Cut+2*uint64(max(constants.Pipeline, 1))):
		return object(Cursor, "%s: the chain is settled, and the slots above its cut were not seen deleted", key)
	}
	return nil
}

// judgeCut judges a new cut. No star can commit that slot any more, and no absorb has listed it.
func (t *txn) judgeCut(key string, head *format.ChainHead, constants *format.ChainConst) *Objection {
	c := &t.chain
	if !c.fenced.has(head.Cut) && slices.ContainsFunc(constants.Stores, func(s core.Store) bool { return !c.retired[s] }) {
		return object(Cursor, "%s: no fence was seen at the cut %d", key, head.Cut)
	}
	old, compared := t.old(t.batchKey(head.Checkpoint))
	if batch, ok := decode(old, format.DecodeBatchMarker); !compared || old.rev != 0 && (!ok || batch.End() > head.Cut) {
		return object(Cursor, "%s: a batch marker may list slots above the cut %d", key, head.Cut)
	}
	return nil
}

// lists reports whether the batch marker at the checkpoint of a compared head lists the slots [from, end).
func (t *txn) lists(star string, epoch, from, end uint64) bool {
	head, compared := oldAs(t, keys.ChainHead(star, epoch), format.DecodeChainHead)
	if !compared || !t.chain.is(star, epoch) {
		return false
	}
	key, c := t.batchKey(head.Checkpoint), &t.chain
	if r, _ := t.row(key); c.batch != (core.Version{Key: key, Rev: r.rev}) || c.listed == nil {
		batch, _ := decode(r, format.DecodeBatchMarker)
		c.batch, c.listed = core.Version{Key: key, Rev: r.rev}, nil
		for _, s := range batch.Slots {
			c.listed.add(s.Slot, s.Slot+1)
		}
	}
	return c.listed.cover(from, end)
}

func (t *txn) judgeTrim(key string, was, is *format.ChainTrim) *Objection {
	if is.Trimmed < was.Trimmed || is.Rewritten < was.Rewritten || is.Trimmed > is.Rewritten {
		return object(Cursor, "%s: cursors are out of order", key)
	}
	if o := t.judgeRange(key, was.Range(), is.Range()); o != nil {
		return o
	}
	ahead := was.Ahead
	if is.Ahead.Rewritten != ahead.Rewritten || is.Ahead.Trimmed < ahead.Trimmed {
		// It is another gap. The cursors will pass what is left of the last one.
		ahead = format.TrimRange{Trimmed: is.Ahead.Trimmed, Rewritten: is.Ahead.Trimmed}
	}
	return t.judgeRange(key, ahead, is.Ahead)
}

func (t *txn) judgeRange(key string, was, is format.TrimRange) *Objection {
	switch grows := is.Rewritten > was.Rewritten; {
	case !t.hasDeleted(t.chain.star, t.chain.epoch, was.Trimmed, is.Trimmed):
		return object(Cursor, "%s: trimmed passes slots that were not seen deleted", key)
	case !t.chain.unowed.cover(was.Rewritten, is.Rewritten):
		return object(Cursor, "%s: rewritten passes slots that were not seen absorbed and without a batch marker", key)
	case is.RewrittenAt == format.DeletionBegun && !grows && is.Trimmed > was.Trimmed: // Rule 9 has allowed those deletes.
	case (grows || is.RewrittenAt != was.RewrittenAt) && is.RewrittenAt < t.now:
		return object(Cursor, "%s: the grace is dated back", key)
	}
	return nil
}
