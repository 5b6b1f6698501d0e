package mirror

import (
	"math"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
)

// Recent finds the objects that a restore needs although its backup does not name them: the later log,
// and the slots from each chain's checkpoint to its cut. A source that lacks one of them has lost it.
type Recent struct {
	logEnd string
	slots  map[uint64]slotRange // by epoch
	chains []chain              // that the backup has, or the log begins

	pipelines map[uint64]uint64 // by epoch

	since keys.Backup
	logs  []string // that TakeLog has had
	links []backup.Link
}

type chain struct {
	star  string
	epoch uint64
}

type slotRange struct{ from, end uint64 }

// NewRecent takes the backup that Select has chosen.
func NewRecent(b keys.Backup) *Recent {
	return &Recent{since: b, logEnd: keys.LogEnd(b.Generation, b.Rev), slots: map[uint64]slotRange{}, pipelines: map[uint64]uint64{}}
}

// Log returns those of the chosen objects that are the log after the backup.
func (r *Recent) Log(chosen []core.Item) []core.Item {
	from, _ := find(chosen, r.logEnd)
	end, _ := find(chosen, keys.PrefixEnd(keys.LogsPrefix))
	return chosen[from:end]
}

// Take takes a row of the backup.
func (r *Recent) Take(row core.Row) {
	star, epoch, part, _ := keys.ParseChain(row.Key) // Any other key has no part.
	if part == keys.PartConst {
		r.takeConstants(epoch, row.Val)
	}
	if head, err := format.DecodeChainHead(row.Val); part == keys.PartHead && err == nil {
		r.slots[epoch] = slotRange{head.Checkpoint, endOf(head)}
		r.chains = append(r.chains, chain{star, epoch})
	}
}

// TakeLog takes the objects of Log in their order, once Take has had all of the backup.
func (r *Recent) TakeLog(key string, object *format.LogObject) {
	r.logs, r.links = append(r.logs, key), append(r.links, backup.LinksIn(key, object, r.since)...)
	for _, row := range object.Copies {
		r.TakeChange(row)
	}
}

// Holes returns the objects that the log names and lacks.
func (r *Recent) Holes() []string { return backup.Unlisted(r.logs, r.links) }

// TakeChange takes a row of the later log, once Take has had all of the backup.
func (r *Recent) TakeChange(row core.Row) {
	change, _ := backup.ChangeOf(row)
	star, epoch, part, err := keys.ParseChain(change.Key)
	if err != nil {
		return
	}
	slots, known := r.slots[epoch]
	if head, err := format.DecodeChainHead(change.Val); part == keys.PartHead && err == nil && head.State != format.ChainOpen {
		r.slots[epoch] = slotRange{slots.from, head.Cut}
	} else if part == keys.PartConst && !change.Deleted && !known {
		r.slots[epoch] = slotRange{0, math.MaxUint64}
		r.takeConstants(epoch, change.Val)
		r.chains = append(r.chains, chain{star, epoch})
	}
}

func (r *Recent) takeConstants(epoch uint64, val string) {
	if constants, err := format.DecodeChainConst(val); err == nil {
		r.pipelines[epoch] = uint64(constants.Pipeline)
	}
}

func endOf(head format.ChainHead) uint64 {
	if head.State == format.ChainOpen {
		return math.MaxUint64
	}
	return head.Cut
}

// Needs reports whether a restore needs the object with a key.
func (r *Recent) Needs(key string) bool {
	if _, epoch, slot, err := keys.ParseSlot(key); err == nil {
		return r.slots[epoch].from <= slot && slot < r.slots[epoch].end
	}
	_, _, err := keys.ParseLog(key)
	return err == nil && key > r.logEnd
}

// MayBeOutdated reports whether a removal that seems needed is among Listings.GoneMeanwhile. It may be a fence
// that was purged after a cut which the chosen log lacks. Only new listings tell that from a loss.
func (r *Recent) MayBeOutdated(removals []string, gone []core.Item) bool {
	return slices.ContainsFunc(removals, func(key string) bool {
		_, found := find(gone, key)
		return found && r.Needs(key)
	})
}

// Missing returns the first needed slot of each chain that is not among the chosen objects. One below a cut is lost.
// A gap before a later slot of an open chain may also be a write that is under way, or that a crash has ended.
func (r *Recent) Missing(chosen []core.Item) (lost, gaps []string) {
	for _, c := range r.chains {
		slots := r.slots[c.epoch]
		for slot := slots.from; slot < slots.end; slot++ {
			key := keys.Slot(c.star, c.epoch, slot)
			next, found := find(chosen, key)
			if found {
				continue
			}
			if slots.end != math.MaxUint64 {
				lost = append(lost, key)
			} else if next < len(chosen) && folder(chosen[next].Key) == folder(key) {
				gaps = append(gaps, key)
			}
			break
		}
	}
	return lost, gaps
}

// Behind returns the chosen objects that follow a gap in its chain.
func Behind(gap string, chosen []core.Item) []core.Item {
	from, _ := find(chosen, gap)
	end, _ := find(chosen, keys.PrefixEnd(folder(gap)))
	return chosen[from:end]
}

// Proves reports whether an object behind one of the gaps that Missing has returned shows that the missing slot was
// committed. A crash leaves no such gap. At any other, the server and a restore cut the chain. The tail of a
// damaged object is zero.
func (r *Recent) Proves(gap, key string, tail *format.Tail) bool {
	_, epoch, missing, _ := keys.ParseSlot(gap) // Missing has made the key.
	_, _, slot, _ := keys.ParseSlot(key)        // Select leaves out other keys.
	isFar := slot >= missing+r.pipelines[epoch]
	return tail.Kind != format.FenceObject && (isFar || tail.Footer.Links().Acked > missing)
}
