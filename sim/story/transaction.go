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
	lines := []string{"the last transaction in full:"}
	for _, w := range e.Op.Txn {
		key := printableKey(w.Version.Key)
		switch w.Verb {
		case core.VIf:
			lines = append(lines, "  if   "+key+" "+comparedWith(w.Version.Rev))
		case core.VPut, core.VPutLeased:
			lines = append(lines, "  put  "+key+" = "+rowValue(w.Val)+formerValue(e, w.Version.Key))
		case core.VDel:
			lines = append(lines, "  del  "+key+formerValue(e, w.Version.Key))
		case core.VDelRange:
			lines = append(lines, "  del  from "+key+" to "+printableKey(w.Val))
			for _, c := range e.Changes {
				if c.Kind == world.RowDel && w.Version.Key <= c.Key && c.Key < w.Val {
					lines = append(lines, "       "+printableKey(c.Key)+", was "+rowValue(c.Was))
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

// formerValue says what a row held before the event changed it. The events of a journal do not know.
func formerValue(e *sim.Event, key string) string {
	i := slices.IndexFunc(e.Changes, func(c world.Change) bool { return c.Key == key && !c.New })
	if i < 0 {
		return ""
	}
	return ", was " + rowValue(e.Changes[i].Was)
}

// printableKey is ShortKey with control characters escaped.
func printableKey(key string) string {
	return strings.TrimSuffix(strconv.Quote(ShortKey(key))[1:], `"`)
}
