package law

import (
	"cmp"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// decodeDamage says what is wrong with a row of damage/.
func decodeDamage(row core.Row) (err error) {
	if _, _, err = keys.ParseHolding(row.Key); err == nil {
		_, err = format.DecodeDamagedRecords(row.Val)
	} else if _, err = keys.ParseDamagedCopies(row.Key); err == nil {
		_, err = format.DecodeDamagedCopies(row.Val)
	}
	return err
}

// decodeSource says what is wrong with a row of source/, unchecked/ or checked/.
func decodeSource(kind string, row core.Row) error {
	var badKey, badValue error
	switch kind {
	case "source":
		_, badKey = keys.ParseSource(row.Key)
		_, badValue = format.DecodeSource(row.Val)
	case "unchecked":
		_, badKey = keys.ParseUnchecked(row.Key)
		_, badValue = format.DecodeUnchecked(row.Val)
	default:
		_, badKey = keys.ParseChecked(row.Key)
		_, badValue = keys.ParseSource(row.Val)
	}
	return cmp.Or(badKey, badValue)
}
