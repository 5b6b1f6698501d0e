package guard

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// sparesSlot is rule 11 for a slot that a trim-check deletes.
func (e *evidence) sparesSlot(key string) *Objection {
	s := &e.sources
	star, epoch, slot, _ := keys.ParseSlot(key)
	switch {
	case !s.uncheckedRead.covers(rangeOf(keys.UncheckedRange(star, epoch, slot+1))) || len(s.unchecked) > 0:
		return object(Spared, "%s is deleted, and an object with its records may be unchecked", key)
	case !s.hasSeenAll(rangeOf(keys.HoldingRange())) || s.heldSlots.has(slot):
		return object(Spared, "%s is deleted, and a rebuild may need it", key)
	}
	return nil
}

// sparesObject is rule 11 for a settled object.
func (e *evidence) sparesObject(key string) *Objection {
	s := &e.sources
	name, _ := keys.ParseSettled(key)
	r, known := e.row(keys.SourceOf(name).Key())
	source, isSource := decode(r, format.DecodeSource)
	output, seen := s.unchecked[source.Unchecked]
	switch {
	case !known:
		return object(Spared, "%s is deleted, and may be the source of another object", key)
	case !isSource:
	case !e.isAbsent(source.Unchecked) && (!seen || output != ""):
		return object(Spared, "%s is deleted, and the object that has replaced it may be unchecked", key)
	case !s.hasSeenAll(rangeOf(keys.StreamDamageRange(name.Stream)), rangeOf(keys.StreamRepairedRange(name.Stream))) || s.heldObjects[key]:
		return object(Spared, "%s is deleted, and a rebuild may need it", key)
	}
	return nil
}

// hasSeenAll reports whether the job has read some ranges of damage/, and the sources that they hold.
func (h *holds) hasSeenAll(wanted ...keyRange) bool {
	return len(h.pending) == 0 && !slices.ContainsFunc(wanted, func(w keyRange) bool {
		return !slices.ContainsFunc(h.damageRead, func(read keyRange) bool { return read.covers(w) })
	})
}

// judgeSourceRow is rule 11 for the rows of source/, unchecked/ and checked/. The first go only after
// their objects, and the second only after their check.
func (t *txn) judgeSourceRow(w *core.Write) *Objection {
	key := w.Version.Key
	if w.Verb != core.VDel {
		return nil
	}
	var isDone bool
	switch kindOf(key) {
	case "unchecked":
		output, seen := t.sources.unchecked[key]
		isDone = seen && output == ""
	case "checked":
		name, err := keys.ParseChecked(key)
		isDone = err != nil || t.isPassed(name.Object)
	default:
		name, _ := keys.ParseSource(key)
		isDone = t.isPassed(name.Object) || (isSettled(name.Object) && t.object(name.Object).absentIn != "")
	}
	if !isDone {
		return object(Spared, "%s goes, and its object was not seen checked or deleted", key)
	}
	return nil
}

// isPassed reports whether a trim-check has deleted a slot, or has gone on behind it.
func (e *evidence) isPassed(key string) bool {
	c := &e.chain
	slot, ofChain := c.slotOf(key)
	cursors, _ := decoded(e, keys.ChainTrim(c.star, c.epoch), format.DecodeChainTrim)
	return ofChain && (slot < max(cursors.Trimmed, cursors.Ahead.Trimmed) || e.hasDeleted(c.star, c.epoch, slot, slot+1))
}

// asksForCheck is rule 11 for a commit.
func (t *txn) asksForCheck(output string) *Objection {
	if !slices.ContainsFunc(t.writes, func(w core.Write) bool {
		if kindOf(w.Version.Key) != "unchecked" {
			return false
		}
		check, err := format.DecodeUnchecked(w.Val)
		return err == nil && check.Object == output
	}) {
		return object(Spared, "%s gets a ref, and no row asks for its check", output)
	}
	return nil
}

// rebuildsFromSources is rule 4 for a new object that replaces one whose footer is unknown. That one must
// be recorded as damaged, and the footer of a source must have each new chunk.
func (c *refChange) rebuildsFromSources(o, replaced *settled) *Objection {
	damage, _ := oldAs(c.txn, keys.DamagedRecords(c.id, replaced.name.First), format.DecodeDamagedRecords)
	if damage.Object != replaced.key {
		return object(Backed, "%s replaces %s, whose footer was not read", o.key, replaced.key)
	}
	for _, chunk := range o.footer.Chunks() {
		chunk.Off = 0
		if !c.sources.chunks[chunk] {
			return object(Backed, "%s has other bytes for record %d than the sources of %s", o.key, chunk.First, replaced.key)
		}
	}
	return nil
}
