package checks

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// PrematureDecommission says what is wrong if a change writes a star's irrevocable record while a
// chain of the star is not settled. Otherwise it returns "".
func PrematureDecommission(m *world.Meta, c *world.Change) (why string) {
	if c.Kind != world.RowPut || !strings.HasPrefix(c.Key, "gone/") {
		return ""
	}
	star, _ := keys.ParseDecommission(c.Key)
	from, end := keys.StarChainsRange(star)
	m.Range(from, end, func(r core.Row) bool {
		if head, err := format.DecodeChainHead(r.Val); err == nil && head.State != format.ChainSettled {
			why = c.Key + " is written, and " + r.Key + " is not settled"
		}
		return why == ""
	})
	return why
}
