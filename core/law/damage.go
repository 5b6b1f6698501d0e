package law

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// decodeDamage says what is wrong with a row of damage/.
func decodeDamage(row core.Row) (err error) {
	if _, _, err = keys.ParseDamagedRecords(row.Key); err == nil {
		_, err = format.DecodeDamagedRecords(row.Val)
	} else if _, err = keys.ParseDamagedCopies(row.Key); err == nil {
		_, err = format.DecodeDamagedCopies(row.Val)
	}
	return err
}
