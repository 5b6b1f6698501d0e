package law

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

type chainID struct {
	star  string
	epoch uint64
}

// chain is everything that stands or is said about one epoch of a star.
type chain struct {
	id    chainID
	dirty bool

	consts value[format.ChainConst]
	head   value[format.ChainHead]
	trim   value[format.ChainTrim]

	settleMarkers, trimChecks int // markers that stand or are parked

	batches        []*batch      // by first slot
	slots          []*slot       // by number
	waitingAcks    []*ackedChunk // that no ref leads to, and a slot of the chain holds
	objects        int           // slots that stand, counted in each store
	strays         int           // objects in stores outside the bucket set
	untidy         bool          // slots or batches may be empty: see tidy
	damagedMarkers int           // batch markers that do not decode
}

// slot is one slot of a chain.
type slot struct {
	number       uint64
	objects      []*object // at the slot's key, one in each store
	refs         []*ref    // that name the slot, once for each span
	batchMarkers int
}

func (s *slot) setRef(r *ref, add bool) {
	if add {
		s.refs = append(s.refs, r)
	} else if i := slices.Index(s.refs, r); i >= 0 {
		s.refs = slices.Delete(s.refs, i, i+1)
	}
}

func (s *slot) empty() bool { return len(s.objects)+len(s.refs)+s.batchMarkers == 0 }

func (s *slot) objectIn(store core.Store) *object {
	for _, o := range s.objects {
		if o.addr.Store == store {
			return o
		}
	}
	return nil
}

// batch has the rows that stand for one absorbed batch.
type batch struct {
	first     uint64
	markers   []batchMarker // one, unless another stands in a wrong shard
	schedules []*fact
	parked    []*fact
}

// batchMarker is a decoded batch marker.
type batchMarker struct {
	fact    *fact
	mark    format.BatchMarker
	damaged bool
}

func (b *batch) empty() bool { return len(b.markers)+len(b.schedules)+len(b.parked) == 0 }

func (c *chain) empty() bool {
	return !c.recorded() && c.settleMarkers+c.trimChecks+len(c.batches)+len(c.slots) == 0
}

func (c *chain) recorded() bool { return c.consts.present || c.head.present || c.trim.present }

func (c *chain) damaged() bool { return c.consts.damaged || c.head.damaged || c.trim.damaged }

func (c *chain) complete() bool { return c.consts.ok() && c.head.ok() && c.trim.ok() }

func (c *chain) findSlot(n uint64) (int, bool) {
	return slices.BinarySearchFunc(c.slots, n, func(s *slot, n uint64) int { return cmp.Compare(s.number, n) })
}

func (c *chain) slot(n uint64) *slot {
	i, ok := c.findSlot(n)
	if !ok {
		c.slots = slices.Insert(c.slots, i, &slot{number: n})
	}
	return c.slots[i]
}

func (c *chain) batch(first uint64) *batch {
	i, ok := slices.BinarySearchFunc(c.batches, first, func(b *batch, n uint64) int { return cmp.Compare(b.first, n) })
	if !ok {
		c.batches = slices.Insert(c.batches, i, &batch{first: first})
	}
	return c.batches[i]
}

// rewriteOwed reports whether a batch marker names a slot, so that its rewrite is still
// to come. A marker that does not decode may name every slot from its first on.
func (c *chain) rewriteOwed(s *slot) bool {
	if s.batchMarkers > 0 || c.damagedMarkers == 0 {
		return s.batchMarkers > 0
	}
	for _, b := range c.batches {
		for i := range b.markers {
			if b.markers[i].damaged && b.first <= s.number {
				return true
			}
		}
	}
	return false
}

// tidy drops the slots and batches of which nothing stands.
func (c *chain) tidy() {
	if c.untidy {
		c.batches = slices.DeleteFunc(c.batches, (*batch).empty)
		c.slots = slices.DeleteFunc(c.slots, (*slot).empty)
		c.untidy = false
	}
}

// judgeChain judges law 5 on the cursors, law 1 on the chain and its slots, and law 8 on
// its markers.
func (j *Judge) judgeChain(c *chain) (bad []Breach) {
	c.tidy()
	for _, b := range c.batches {
		bad = j.judgeBatch(b, bad)
	}
	key := keys.ChainHead(c.id.star, c.id.epoch)
	gone := j.decommissions[c.id.star]
	if gone.ok() && gone.v.Phase == format.DecommissionDone && (c.recorded() || c.settleMarkers+c.trimChecks+len(c.batches) > 0) {
		bad = append(bad, Breach{8, key, "the star is decommissioned, and a row of the chain exists"})
	}
	switch {
	case c.damaged():
		return bad // a breach of law 0; the slots are nobody's to delete
	case !c.recorded():
	case !c.complete():
		return append(bad, Breach{1, key, "the chain's record is incomplete: constants, head and trim must all exist, or none"})
	default:
		bad = j.judgeCursors(c, key, bad)
		j.evaluated(1)
		if c.head.v.State != format.ChainSettled && c.settleMarkers == 0 {
			bad = append(bad, Breach{1, key, "the chain is not settled, and no settle marker exists"})
		}
		if c.head.v.State == format.ChainOpen && c.settleMarkers > 1 && j.liveHead(c) {
			bad = append(bad, Breach{8, key, fmt.Sprintf("%d settle markers exist for the epoch that a live star writes to: each of them would tick for ever", c.settleMarkers)})
		}
	}
	if !gone.present && c.allWatched() {
		j.report.Evaluated[1] += c.objects
		return bad
	}
	for _, s := range c.slots {
		for _, o := range s.objects {
			j.evaluated(1)
			if why := c.unwatched(o, gone.present && (gone.damaged || gone.v.Phase != format.DecommissionDone)); why != "" {
				bad = append(bad, Breach{1, objectName(o.addr), why})
			}
		}
	}
	return bad
}

// liveHead reports whether a live star writes to an epoch: the epoch is the star's
// newest, and was minted since the star registered. An epoch from before may have two
// settle markers for a while, the mint's and the one that the star wrote as it closed;
// the next mint ends the epoch, and both are resolved.
func (j *Judge) liveHead(c *chain) bool {
	star, mint := j.rows[keys.Star(c.id.star)], j.rows[keys.Mint(c.id.star, c.consts.v.Class)]
	if star == nil || mint == nil || star.row.Rev > mint.row.Rev {
		return false
	}
	j.evaluated(8)
	newest, err := format.DecodeNumber(mint.row.Val)
	return err == nil && newest == c.id.epoch
}

// allWatched reports whether unwatched is "" for every object of the chain. It looks
// only at the first and the last slot: what holds for both holds for all between.
func (c *chain) allWatched() bool {
	lo, hi := c.outerSlots()
	if lo == nil {
		return true
	}
	h := &c.head.v
	switch {
	case !c.recorded() || c.strays > 0 || lo.number < c.trim.v.Trimmed:
		return false
	case hi.number >= h.Checkpoint && (c.settleMarkers == 0 || h.State == format.ChainSettled ||
		h.State >= format.ChainCut && hi.number >= h.Cut && hi.number-h.Cut >= sweptPipelines*uint64(c.consts.v.Pipeline)):
		return false
	case lo.number >= h.Checkpoint || c.trimChecks > 0:
		return true
	}
	for _, b := range c.batches {
		if len(b.markers)+len(b.parked) > 0 {
			return b.first <= lo.number
		}
	}
	return false
}

// outerSlots returns the first and the last slot with an object.
func (c *chain) outerSlots() (lo, hi *slot) {
	if c.objects == 0 {
		return nil, nil
	}
	i, k := 0, len(c.slots)-1
	for len(c.slots[i].objects) == 0 {
		i++
	}
	for len(c.slots[k].objects) == 0 {
		k--
	}
	return c.slots[i], c.slots[k]
}

// count adds an object to objects and strays (by 1), or takes it away (by -1).
func (c *chain) count(o *object, by int) {
	c.objects += by
	if c.consts.ok() && !slices.Contains(c.consts.v.Stores, o.addr.Store) {
		c.strays += by
	}
}

// recount counts objects and strays anew, after the bucket set has changed.
func (c *chain) recount() {
	c.objects, c.strays = 0, 0
	for _, s := range c.slots {
		for _, o := range s.objects {
			c.count(o, 1)
		}
	}
}

// judgeCursors judges law 5: trimmed ≤ rewritten ≤ checkpoint ≤ cut, and a chain that is
// swept is absorbed up to its cut.
func (j *Judge) judgeCursors(c *chain, key string, bad []Breach) []Breach {
	j.evaluated(5)
	h, t := &c.head.v, &c.trim.v
	refuse := func(what string) {
		bad = append(bad, Breach{5, key, fmt.Sprintf("%s (trimmed %d, rewritten %d, checkpoint %d, cut %d)", what, t.Trimmed, t.Rewritten, h.Checkpoint, h.Cut)})
	}
	if t.Trimmed > t.Rewritten {
		refuse("trimmed is above rewritten")
	}
	if t.Rewritten > h.Checkpoint {
		refuse("rewritten is above the checkpoint")
	}
	if h.State >= format.ChainCut && h.Checkpoint > h.Cut {
		refuse("the checkpoint is above the cut")
	}
	if h.State >= format.ChainSwept && h.Checkpoint < h.Cut {
		refuse("the chain is swept, and not absorbed to its cut")
	}
	return bad
}

// sweptPipelines is how far above its cut a chain is swept, in pipelines. The writer's
// slots lie less than one pipeline above the cut. A settler that was cut off before it
// published a higher cut may have written fences for one pipeline more.
const sweptPipelines = 2

// unwatched says why no duty will ever come for a slot's object; "" if one will. swept
// means that the star's decommission is under way: its sweeps delete what no duty
// comes for any more. A slot that is still to be rewritten or trimmed needs its
// watcher even then.
func (c *chain) unwatched(o *object, swept bool) string {
	h, t := &c.head.v, &c.trim.v
	if swept && (!c.recorded() || h.State == format.ChainSettled && (o.slotNumber >= h.Checkpoint || o.slotNumber < t.Trimmed)) {
		return ""
	}
	if !c.recorded() {
		return "the chain has no record"
	}
	if !slices.Contains(c.consts.v.Stores, o.addr.Store) {
		return "the store is not in the chain's bucket set"
	}
	if o.slotNumber >= h.Checkpoint {
		switch {
		case h.State == format.ChainSettled:
			return "the chain is settled, and the slot is above its cut"
		case h.State >= format.ChainCut && o.slotNumber >= h.Cut && o.slotNumber-h.Cut >= sweptPipelines*uint64(c.consts.v.Pipeline):
			return "the slot is too far above the cut: no sweep reaches it"
		case c.settleMarkers == 0:
			return "no settle marker exists for the chain, and the slot is not absorbed"
		}
		return ""
	}
	if o.slotNumber < t.Trimmed {
		return "the slot is below trimmed"
	}
	if c.trimChecks > 0 {
		return ""
	}
	for _, b := range c.batches {
		if b.first <= o.slotNumber && len(b.markers)+len(b.parked) > 0 {
			return ""
		}
	}
	return "neither a batch marker nor a trim-check exists for the slot"
}

// judgeBatch judges that a batch marker has its schedule row unless it is parked, and
// that a schedule row has its marker.
func (j *Judge) judgeBatch(b *batch, bad []Breach) []Breach {
	j.evaluated(1)
	var due *batchMarker
	if len(b.markers) > 0 {
		due = &b.markers[0]
	}
	onTime := 0
	for _, f := range b.schedules {
		d, _ := keys.ParseDue(f.row.Key)
		switch {
		case due == nil:
			bad = append(bad, Breach{1, f.row.Key, "no batch marker exists for the schedule row"})
		case due.damaged:
			onTime++
		case d.At != max(due.mark.Ready, 0):
			bad = append(bad, Breach{8, f.row.Key, "the schedule row is for another time than its marker's"})
		default:
			onTime++
		}
	}
	switch {
	case due == nil:
	case !due.damaged && due.mark.Parked:
		if onTime > 0 {
			bad = append(bad, Breach{8, due.fact.row.Key, "a parked batch marker is on the schedule"})
		}
	case onTime == 0 && len(b.parked) == 0:
		bad = append(bad, Breach{1, due.fact.row.Key, "no schedule row brings the batch marker up"})
	}
	return bad
}
