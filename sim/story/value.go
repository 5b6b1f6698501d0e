package story

import (
	"fmt"
	"strconv"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/plain"
	"nova/sim/world"
)

// printers has one function for each kind of row. A value has its kind in a tag, so only one fits.
var printers = []func(string) string{
	printer(format.DecodeRef), printer(format.DecodeNumber), printer(format.DecodeWriter),
	printer(format.DecodeStream), printer(format.DecodeName), printer(format.DecodeBasin),
	printer(format.DecodeChainConst), printer(format.DecodeChainHead), printer(format.DecodeChainTrim),
	printer(format.DecodeBatchMarker), printer(format.DecodeReapMarker), printer(format.DecodeIntent),
	printer(format.DecodeSettleMarker), printer(format.DecodeTrimCheckMarker), printer(format.DecodeParked),
	printer(format.DecodeRetentionMarker), printer(format.DecodeTeardownMarker), printer(format.DecodeStar),
	printer(format.DecodeDamagedRecords), printer(format.DecodeDamagedCopies),
	printer(format.DecodeDecommission), printer(format.DecodeRestored),
}

func printer[T any](decode func(string) (T, error)) func(string) string {
	return func(val string) string {
		v, err := decode(val)
		if err != nil {
			return ""
		}
		return plain.Print(&v)
	}
}

// rowValue returns the value of a row, decoded if its kind is known.
func rowValue(val string) string {
	for _, decoded := range printers {
		if text := decoded(val); text != "" {
			return text
		}
	}
	return strconv.Quote(val)
}

// changedValue says what a change has written or removed, or returns "".
func changedValue(c *world.Change) string {
	switch {
	case c.Kind == world.RowPut && c.New:
		return rowValue(c.Val)
	case c.Kind == world.RowPut:
		return rowValue(c.Val) + ", was " + rowValue(c.Was)
	case c.Kind == world.RowDel:
		return "was " + rowValue(c.Was)
	case c.Object != nil:
		return fmt.Sprintf("%d bytes", c.Object.Size())
	}
	return ""
}

// withStreamKeys names streams by their keys. A message has an id in decimal, and a key in hexadecimal.
func withStreamKeys(text string) string {
	return streamPattern.ReplaceAllStringFunc(text, func(name string) string {
		id, err := strconv.ParseUint(name[len("stream "):], 10, 64)
		if err != nil {
			return name
		}
		return keys.Stream(id)
	})
}
