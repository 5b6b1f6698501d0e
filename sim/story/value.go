package story

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/world"
)

// printer returns a value in words and with all its fields, or nothing if the value is of another kind.
type printer func(val string) (words, fields string)

// printers has one function for each kind of row. A value has its kind in a tag, so only one fits.
var printers = []printer{
	inWords(format.DecodeRef, refWords), inWords(format.DecodeWriter, writerWords), inWords(format.DecodeStream, streamWords),
	inWords(format.DecodeName, nameWords), inWords(format.DecodeChainHead, headWords), inWords(format.DecodeChainTrim, trimWords),
	inWords(format.DecodeBatchMarker, batchWords), inWords(format.DecodeReapMarker, reapWords), inWords(format.DecodeIntent, intentWords),
	byFields(format.DecodeNumber), byFields(format.DecodeBasin), byFields(format.DecodeChainConst),
	byFields(format.DecodeSettleMarker), byFields(format.DecodeTrimCheckMarker), byFields(format.DecodeParked),
	byFields(format.DecodeRetentionMarker), byFields(format.DecodeTeardownMarker), byFields(format.DecodeStar),
	byFields(format.DecodeDamagedRecords), byFields(format.DecodeDamagedCopies),
	byFields(format.DecodeSource), byFields(format.DecodeUnchecked),
	byFields(format.DecodeDecommission), byFields(format.DecodeRestored), byFields(format.DecodeScrubProgress),
}

func inWords[T any](decode func(string) (T, error), words func(*T) string) printer {
	return func(val string) (string, string) {
		v, err := decode(val)
		if err != nil {
			return "", ""
		}
		unpackAttempts(reflect.ValueOf(&v).Elem())
		return words(&v), sim.DescribeWithType(v)
	}
}

func byFields[T any](decode func(string) (T, error)) printer {
	return inWords(decode, func(v *T) string { return sim.DescribeWithType(*v) })
}

func printValue(val string) (words, fields string) {
	for _, decoded := range printers {
		if words, fields = decoded(val); fields != "" {
			return words, fields
		}
	}
	return strconv.Quote(val), strconv.Quote(val)
}

// RowValue returns the value of a row in words, or quoted if its kind is unknown.
func RowValue(val string) string {
	words, _ := printValue(val)
	return words
}

// replacedValue returns the new and the old value of a row: with all fields, if the words hide the change.
func replacedValue(val, was string) string {
	words, fields := printValue(val)
	oldWords, oldFields := printValue(was)
	if words == oldWords && val != was {
		return fields + ", was " + oldFields
	}
	return words + ", was " + oldWords
}

// changedValue says what a change has written or removed, or returns "".
func changedValue(c *world.Change) string {
	switch {
	case c.Kind == world.RowPut && c.New:
		return RowValue(c.Val)
	case c.Kind == world.RowPut:
		return replacedValue(c.Val, c.Was)
	case c.Kind == world.RowDel:
		return "was " + RowValue(c.Was)
	case c.Object != nil:
		return fmt.Sprintf("%d bytes", c.Object.Size())
	}
	return ""
}

// records names the records [first, end).
func records(first, end uint64) string {
	switch end {
	case first:
		return fmt.Sprintf("no record, at %d", first)
	case first + 1:
		return fmt.Sprintf("record %d", first)
	}
	return fmt.Sprintf("records %d–%d", first, end-1)
}

// mostItems is how many items of a list are named.
const mostItems = 8

// listOf names the first of n items, after their noun: "slots 9, 10".
func listOf(noun string, n int, item func(i int) string) string {
	items := make([]string, min(n, mostItems))
	for i := range items {
		items[i] = item(i)
	}
	if n != 1 {
		noun += "s"
	}
	return noun + " " + strings.Join(items, ", ") + when(n > mostItems, " and %d more", n-mostItems)
}

// when formats a clause if it applies.
func when(applies bool, clause string, args ...any) string {
	if !applies {
		return ""
	}
	return fmt.Sprintf(clause, args...)
}

// refWords names an object as the end of its key does: epoch/first record~revision@incarnation.
func refWords(r *format.Ref) string {
	if r.Kind == format.SpanRow {
		slots := listOf("slot", len(r.Spans), func(i int) string { return fmt.Sprint(r.Spans[i].Slot) })
		return fmt.Sprintf("%s in %s of chain/%s/%d", records(r.First, r.End), slots, r.Star, r.Epoch)
	}
	return records(r.First, r.End) + " in " + listOf("object", len(r.Entries), func(i int) string {
		e := &r.Entries[i]
		return fmt.Sprintf("%d/%d%s@%d-%d", e.Epoch, e.First, when(e.Revision > 0, "~%d", e.Revision), e.Generation, e.CreatedRev) +
			when(e.LiveFrom > e.First, " (dead below %d)", e.LiveFrom) + when(e.Lost, " (lost)")
	})
}

func writerWords(w *format.Writer) string {
	return fmt.Sprintf("written to chain/%s/%d, absorbed below record %d", w.Star, w.Epoch, w.End) + when(w.Token != "", ", fenced by %q", w.Token)
}

func streamWords(s *format.Stream) string {
	return when(s.Deleted, "the tombstone of ") + fmt.Sprintf("%s stream %s/%s", s.Class, s.Bucket, s.Name) + when(s.MaxAge > 0, ", keeps records for %d ms", s.MaxAge)
}

func nameWords(n *format.Name) string { return fmt.Sprintf("the name of stream %d", n.ID) }

var chainStates = map[format.ChainState]string{format.ChainOpen: "open", format.ChainCut: "cut", format.ChainSwept: "cut and swept", format.ChainSettled: "cut and settled"}

func headWords(h *format.ChainHead) string {
	return chainStates[h.State] + when(h.State != format.ChainOpen, " at slot %d", h.Cut) + fmt.Sprintf(", absorbed below slot %d", h.Checkpoint)
}

func trimWords(t *format.ChainTrim) string {
	return fmt.Sprintf("slots are rewritten below %d, and deleted below %d", t.Rewritten, t.Trimmed) +
		when(t.Ahead != format.TrimRange{}, "; ahead of them, below %d and %d", t.Ahead.Rewritten, t.Ahead.Trimmed)
}

func batchWords(m *format.BatchMarker) string {
	return "rewrite " + listOf("slot", len(m.Slots), func(i int) string {
		return fmt.Sprint(m.Slots[i].Slot) + when(m.Slots[i].State != format.SlotStands, " (missing or damaged)")
	}) + fmt.Sprintf(" at %d", m.Ready) + when(m.Parked, ", parked") + failedTimes(m.Attempts)
}

func reapWords(m *format.ReapMarker) string {
	if m.Confirmed {
		return "found dead once: delete it if it still is" + failedTimes(m.Attempts)
	}
	return "check whether it is dead" + when(m.Dead > 0, ", %d bytes are", m.Dead) + failedTimes(m.Attempts)
}

var lookWords = map[format.Look]string{format.LookNothing: ", found absent", format.LookDead: ", found dead", format.LookVisible: ", found in use"}

func intentWords(x *format.Intent) string {
	return fmt.Sprintf("announced at %d", x.Birth) + when(x.Shared, ", shared") + when(x.Condemned, ", condemned at %d", x.JudgedAt) + lookWords[x.Look] + failedTimes(x.Attempts)
}

func failedTimes(n format.Attempts) string {
	return when(n > 0, ", failed %s", human.Count(n, "time"))
}

// unpackAttempts makes the field Attempts of a marker the number of its failures. As stored, its high bits also count
// the definite ones among them.
func unpackAttempts(value reflect.Value) {
	if value.Kind() != reflect.Struct {
		return
	}
	if field := value.FieldByName("Attempts"); field.IsValid() {
		marker := format.SettleMarker{Attempts: format.Attempts(field.Uint())}
		times, _ := duty.Failures(&duty.Due{Due: keys.Due{Queue: keys.Settle}, Row: core.Row{Val: marker.Encode()}}) // It decodes.
		field.SetUint(uint64(times))
	}
}
