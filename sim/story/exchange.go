package story

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/sim"
)

// ExchangeLines returns an operation and its outcome in a line, and indented lines with what it has
// written or read. The reply is nil if the operation was not sent.
func ExchangeLines(op *core.Op, reply *core.Reply) []string {
	head := ShortKey(op.String())
	if op.Kind == core.KTxn {
		head = "transaction"
	}
	details := writeLines(&sim.Event{Op: op})
	if reply == nil {
		return append([]string{head}, details...)
	}
	head += " -> " + reply.Outcome.String()
	if reply.Outcome == core.OK {
		head += contents(op, reply)
	}
	for _, row := range reply.Rows {
		details = append(details, fmt.Sprintf("  %s = %s (revision %d)", printableKey(row.Key), RowValue(row.Val), row.Rev))
	}
	for _, item := range reply.Items {
		details = append(details, "  "+printableKey(item.Key))
	}
	return append([]string{head}, details...)
}

// contents says what a successful read has brought, beside rows and items.
func contents(op *core.Op, reply *core.Reply) string {
	switch op.Kind {
	case core.KGet:
		return fmt.Sprintf(": %s (revision %d)", RowValue(reply.Val), reply.Rev)
	case core.KScan, core.KList, core.KListUploads:
		return when(len(reply.Rows)+len(reply.Items) == 0, ": nothing") + when(reply.More, ", and there is more")
	case core.KReadTail:
		tail, err := format.ParseTail(reply.Val, reply.Size)
		return when(err == nil && tail.Whole, ": %s", footerWords(tail.Footer))
	case core.KReadRange:
		if footer, err := format.DecodeFooter(reply.Val); err == nil {
			return ": " + footerWords(footer)
		}
		return ""
	default:
		return ""
	}
}

func footerWords(f format.Footer) string {
	return "a footer with " + listOf("chunk", f.Len(), func(i int) string {
		c := f.Chunk(i)
		return fmt.Sprintf("(%s of stream %d)", records(c.First, c.End()), c.Stream)
	})
}
