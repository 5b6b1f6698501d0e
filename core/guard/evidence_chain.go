package guard

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// chain is what a job knows of the chain whose head it has read last.
type chain struct {
	star  string
	epoch uint64
	head  format.ChainHead
	rev   int64 // of the head

	// Of a trim-check.
	unowed    ranges // slots below the checkpoint that no batch marker lists
	firstOwed uint64 // the lowest slot that a scan has found listed, or not absorbed; endless: there was no scan
	listedTo  uint64 // the end of the batches that the scan has passed
	nextBatch string // where the scan goes on

	// Of a settlement.
	claimed  core.Ms // when the request was sent that last showed the process's claim
	fenced   ranges  // slots that have a fence in some store
	retired  map[core.Store]bool
	noFence  map[core.Obj]bool // objects above the cut of a swept chain that were something else when last read
	accepted ranges            // slots whose loss a person has accepted
	batch    core.Version      // the marker that was decoded last: each span row of a batch asks for it
	listed   ranges            // its slots

	deleted map[core.Obj]bool // slots, since the job last wrote a row of the chain
}

func (c *chain) is(star string, epoch uint64) bool { return c.star == star && c.epoch == epoch }

func (c *chain) isNamedBy(x *format.Ref) bool {
	return x.Kind == format.SpanRow && c.is(x.Star, x.Epoch)
}

// absorbed is the slot below which no absorb will write a ref.
func (c *chain) absorbed() uint64 {
	if c.head.State >= format.ChainSwept {
		return endless
	}
	return c.head.Checkpoint
}

// learnHead takes the head of a chain.
func (e *evidence) learnHead(r *core.Row) {
	star, epoch, _, _ := keys.ParseChain(r.Key)
	head, err := format.DecodeChainHead(r.Val)
	c := &e.chain
	if err != nil || c.is(star, epoch) && r.Rev < c.rev {
		return
	}
	if !c.is(star, epoch) && c.star != "" {
		*c = chain{}
	}
	if e.isOf(keys.Settle) && head.Checkpoint > c.head.Checkpoint { // The rows of the last batch are of no use.
		for id := range e.streams {
			e.forgetStream(id)
		}
		delete(e.rows, e.batchKey(c.head.Checkpoint))
	}
	c.star, c.epoch, c.head, c.rev, c.firstOwed = star, epoch, head, r.Rev, endless
	e.beginBatch()
}

// batchKey is the key of the chain's batch marker that begins with a slot.
func (e *evidence) batchKey(first uint64) string {
	c := &e.chain
	return keys.DueDenorm(keys.ShardOfChain(c.star, c.epoch, e.env.Dials.Shards), c.star, c.epoch, first)
}

// noteAccepted notes the slots of a batch marker whose loss a person has accepted.
func (e *evidence) noteAccepted(r *core.Row) {
	if !e.isOf(keys.Settle) && !e.isOf(keys.Denorm) || !isMarkerOf(keys.Denorm, r.Key) {
		return
	}
	m, _ := format.DecodeBatchMarker(r.Val)
	for _, s := range m.Slots {
		if s.State == format.SlotAccepted {
			e.chain.accepted.add(s.Slot, s.Slot+1)
		}
	}
}

// learnBatches follows a scan of the chain's batch markers from the first on. Every slot below the
// checkpoint, which was read before, has had its marker by then.
func (c *chain) learnBatches(d *core.Dials, op *core.Op, r *core.Reply) {
	from, end := keys.ChainBatchesRange(keys.ShardOfChain(c.star, c.epoch, d.Shards), c.star, c.epoch)
	switch {
	case c.rev == 0 || op.End != end:
		return
	case op.Key == from:
		c.listedTo = 0
	case op.Key != c.nextBatch:
		return
	}
	checkpoint := c.head.Checkpoint
	c.firstOwed = min(c.firstOwed, checkpoint)
	for _, row := range r.Rows {
		key, _ := keys.ParseDue(row.Key)
		c.firstOwed, c.nextBatch = min(c.firstOwed, key.Slot), row.Key+"\x00"
		c.unowed.add(c.listedTo, min(key.Slot, checkpoint))
		if m, err := format.DecodeBatchMarker(row.Val); err == nil {
			c.listedTo = max(c.listedTo, m.End())
		} else {
			c.listedTo = endless
		}
	}
	if !r.More {
		c.unowed.add(c.listedTo, checkpoint)
	}
}

// learnSlot takes the reply to an operation on a slot.
func (e *evidence) learnSlot(op *core.Op, r *core.Reply) {
	c := &e.chain
	reads := op.Kind == core.KReadRange || op.Kind == core.KReadTail
	switch {
	case op.Kind == core.KDelete && (r.Outcome == core.OK || r.Outcome == core.Absent):
		set(&c.deleted, op.Obj(), true)
	case r.Retired() && e.isOf(keys.Settle):
		set(&c.retired, op.Store, true)
		delete(c.noFence, op.Obj()) // An earlier read may have damaged it.
	case e.isOf(keys.Settle) && (reads || op.Kind == core.KCreate):
		c.learnFence(op, r)
	case e.isOf(keys.Denorm) && reads && !e.era.readsRefs:
		e.learnFooter(op, r)
	}
}

// slotOf returns the number of a slot of the chain.
func (c *chain) slotOf(key string) (uint64, bool) {
	star, epoch, slot, err := keys.ParseSlot(key)
	return slot, err == nil && c.is(star, epoch)
}

// learnFence notes whether a settlement has met a fence. A settlement reads thousands of slots, so only
// their sizes are compared, and the trailers of those that may be fences.
func (c *chain) learnFence(op *core.Op, r *core.Reply) {
	slot, ok := c.slotOf(op.Key)
	if ok && op.Kind == core.KReadTail && (r.Outcome == core.OK || r.Outcome == core.Absent) {
		delete(c.noFence, op.Obj()) // An earlier read may have damaged it.
	}
	if !ok || op.Kind == core.KReadRange || r.Outcome != core.OK && r.Outcome != core.OutOfRange && r.Outcome != core.Damaged {
		return
	}
	isFence := r.Outcome == core.OK && op.Kind == core.KCreate
	if r.Size == int64(len(format.EncodeFence(c.star, c.epoch, slot))) {
		tail, err := format.ParseTail(r.Val, r.Size)
		isFence = isFence || err == nil && tail.Kind == format.FenceObject
	}
	switch {
	case isFence:
		c.fenced.add(slot, slot+1)
	case op.Kind == core.KReadTail && c.head.State >= format.ChainSwept && slot >= c.head.Cut:
		set(&c.noFence, op.Obj(), true)
	}
}

// hasDeleted reports whether the job has deleted the slots [from, end) from every store of their chain.
func (e *evidence) hasDeleted(star string, epoch, from, end uint64) bool {
	if from >= end {
		return true
	}
	constants, ok := decoded(e, keys.ChainConst(star, epoch), format.DecodeChainConst)
	for slot := from; ok && slot < end; slot++ {
		key := keys.Slot(star, epoch, slot)
		for _, store := range constants.Stores {
			ok = ok && e.chain.deleted[core.Obj{Store: store, Key: key}]
		}
	}
	return ok
}
