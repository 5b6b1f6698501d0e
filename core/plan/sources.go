package plan

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// mostChecked is how many bytes the check of a new object reads. Of a larger object it reads the footer
// and the last chunks, because reading all would double what the auditors download.
const mostChecked = 1 << 20

// SourceWrites is the part of a commit that records the output's sources, and asks for its check
// (decision 0161). It puts a row for the slots, one for each replaced object, and
// one for the check.
func SourceWrites(d *core.Dials, o *Output, du *DurableObject) (writes []core.Write) {
	check := checkOf(d, du)
	var first keys.Source
	if rows := o.Rows[:du.Rows]; len(rows) > 0 {
		source := slotsOf(rows)
		first = keys.Source{Stream: o.Key.Stream, First: max(rows[0].First, o.Key.First), Object: keys.Slot(rows[0].Star, rows[0].Epoch, source.Slots[0])}
		check.LastSlot = source.Slots[len(source.Slots)-1]
		writes = append(writes, core.Put(first.Key(), source.Encode()))
	} else {
		first = keys.SourceOf(o.BaseKey())
	}
	for i := range o.Replaces() {
		old := o.replaced(i)
		source := format.Source{End: old.End(), Unchecked: first.Unchecked(), Base: i == 0}
		writes = append(writes, core.Put(keys.SourceOf(ObjectOf(o.Key.Bucket, o.Key.Stream, old)).Key(), source.Encode()))
	}
	return append(writes, core.Put(first.Unchecked(), check.Encode()))
}

// slotsOf describes the slots of some span rows of one chain.
func slotsOf(rows []RefRow) format.Source {
	source := format.Source{End: rows[len(rows)-1].End, Stores: rows[0].Stores}
	for i := range rows {
		for k := range rows[i].Spans {
			source.Slots = append(source.Slots, rows[i].Spans[k].Slot)
		}
	}
	slices.Sort(source.Slots)
	source.Slots = slices.Compact(source.Slots)
	return source
}

// checkOf plans the one read that checks an object.
func checkOf(d *core.Dials, du *DurableObject) format.Unchecked {
	last := du.Footer.Chunk(du.Footer.Len() - 1)
	check := format.Unchecked{Object: du.Obj.Key, Last: last.End() - 1, Off: du.Window.Off}
	for i := range du.Footer.Len() {
		if c := du.Footer.Chunk(i); !c.Lost() && du.Size-c.Off <= d.LimitBytes(mostChecked) {
			check.Off, check.CRC = min(check.Off, c.Off), format.CombineCRC(check.CRC, c.CRC, c.Len)
		}
	}
	tail := string(du.Footer) + format.EncodeTrailer(format.SettledObject, du.Window, du.Footer)
	check.Len, check.CRC = du.Size-check.Off, format.CombineCRC(check.CRC, format.CRC([]byte(tail)), int64(len(tail)))
	return check
}

// MarkChecked returns the writes that replace a row of unchecked/ once its object is checked. A row
// that names slots gets a successor, which lasts until the last of those slots is deleted.
func MarkChecked(row core.Row) []core.Write {
	writes := []core.Write{core.If(row.Version), core.Del(row.Key)}
	source, _ := keys.ParseUnchecked(row.Key) // A foreign key names no slot.
	if star, epoch, first, err := keys.ParseSlot(source.Object); err == nil {
		check, _ := format.DecodeUnchecked(row.Val) // Without the last slot, the first will do.
		writes = append(writes, core.Put(source.Checked(keys.Slot(star, epoch, max(first, check.LastSlot))), source.Key()))
	}
	return writes
}

// LongestHold is how long auditors keep the sources of a damaged object that they cannot rebuild.
func LongestHold(d *core.Dials) core.Ms { return scaled(d, 60*minute) }

// AfterFailedRebuild returns what a row of damage/records says after an auditor has tried in vain to
// rebuild its object. Only the time between such tries counts towards LongestHold, so the sources
// outlast a time in which no auditor runs, or in which the home is unavailable.
func AfterFailedRebuild(d *core.Dials, h format.Hold, now core.Ms) format.Hold {
	between := BetweenDamageChecks(d)
	switch passed := now - h.TriedAt; {
	case h.Released:
	case h.TriedAt == 0 || passed < 0:
		h.TriedAt = now
	case passed >= between/2: // Each change of the row makes an auditor try again at once.
		h.TriedAt, h.Lasted = now, h.Lasted+min(passed, 2*between)
		h.Released = h.Lasted >= LongestHold(d)-2*between // The next try may come too late.
	}
	return h
}

// EndOfHold is when the sources of a rebuilt object may go, even if the backups lack the new object.
// It leaves time for the auditor's next pass over the rows of damage/.
func EndOfHold(d *core.Dials, h format.Hold) core.Ms {
	return h.TriedAt + LongestHold(d) - h.Lasted - 2*BetweenDamageChecks(d)
}
