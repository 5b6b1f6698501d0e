package story

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/sim"
	"nova/sim/world"
)

// transactionLines lists the compares and writes of a transaction. Other operations have none.
func transactionLines(e *sim.Event) []string {
	if e.Op.Kind != core.KTxn {
		return nil
	}
	return append([]string{"the last transaction in full:"}, writeLines(e)...)
}

// writeLines has a line for each compare and write of an event's operation.
func writeLines(e *sim.Event) (lines []string) {
	for _, w := range e.Op.Txn {
		key := printableKey(w.Version.Key)
		switch w.Verb {
		case core.VIf:
			lines = append(lines, "  if   "+key+" "+comparedWith(w.Version.Rev))
		case core.VPut, core.VPutLeased:
			lines = append(lines, "  put  "+key+" = "+putValue(e, &w))
		case core.VDel:
			was, known := formerValue(e, w.Version.Key)
			lines = append(lines, "  del  "+key+when(known, ", was %s", RowValue(was)))
		case core.VDelRange:
			lines = append(lines, "  del  from "+key+" to "+printableKey(w.Val))
			for _, c := range e.Changes {
				if c.Kind == world.RowDel && w.Version.Key <= c.Key && c.Key < w.Val {
					lines = append(lines, "       "+printableKey(c.Key)+", was "+RowValue(c.Was))
				}
			}
		}
	}
	return lines
}

func comparedWith(revision int64) string {
	if revision == 0 {
		return "is absent"
	}
	return fmt.Sprintf("has revision %d", revision)
}

// putValue says what a put has written, and what it has replaced.
func putValue(e *sim.Event, w *core.Write) string {
	if was, known := formerValue(e, w.Version.Key); known {
		return replacedValue(w.Val, was)
	}
	return RowValue(w.Val)
}

// formerValue returns what a row held before the event changed it. The events of a journal do not know.
func formerValue(e *sim.Event, key string) (was string, known bool) {
	i := slices.IndexFunc(e.Changes, func(c world.Change) bool { return c.Key == key && !c.New })
	if i < 0 {
		return "", false
	}
	return e.Changes[i].Was, true
}

// printableKey is ShortKey with control characters escaped.
func printableKey(key string) string {
	return strings.TrimSuffix(strconv.Quote(ShortKey(key))[1:], `"`)
}
