package restore

import "nova/core"

// LateSlot is a slot whose records a restore to a time has left out for their date. The time at which its store has
// written it is a second witness of that date.
//
// A slot that the store had earlier is not restored on that account. The time to recover may come from the same wrong
// clock, and the slot may then hold the very trim that is to be undone.
type LateSlot struct {
	SlotLoss // What is empty unless the restore has reported it
	Date     core.Ms
	Earlier  uint64 // a later slot that has an earlier date; 0: none
}

const (
	// storeTimeError is how exact a store's time of an object is: it has whole seconds.
	storeTimeError core.Ms = 1500
	// longestWait is longer than an append waits in a star.
	longestWait core.Ms = 5 * 60_000
)

// WrittenTooEarly reports whether a store had the slot by the time to recover, and well before its date. Its star's clock
// was ahead then. A copy is written later than its original, so its time proves that too.
func (l *LateSlot) WrittenTooEarly(written, until core.Ms, d *core.Dials) bool {
	return written <= until+d.Skew && written+d.Skew+storeTimeError < l.Date
}

// OnlyWaited reports whether the store's times of the slot and of Earlier show that the date is right, and that the
// appends of Earlier had to wait. A time up to copiedUntil may be that of a copy or a move, which proves nothing.
// A directory shares the star's clock, and then has the two times in the wrong order as well.
func (l *LateSlot) OnlyWaited(written, earlierWritten, copiedUntil core.Ms, d *core.Dials) bool {
	agrees := l.Date <= written+d.Skew+storeTimeError && written <= l.Date+longestWait
	return agrees && written > copiedUntil && earlierWritten+d.Skew+storeTimeError >= written
}
