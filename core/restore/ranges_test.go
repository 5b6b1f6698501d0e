package restore

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/sim/world"
)

func TestTheSearchPassesNoOldChainAndFindsALostOne(t *testing.T) {
	for name, test := range map[string]struct {
		leased    []string
		lostStar  string
		passesOld bool
	}{
		"of a known star":                   {[]string{"old"}, "old", false},
		"of a known star without leases":    {[]string{"old"}, "older", false},
		"of a star that only a lease names": {[]string{"a new one", "old"}, "a new one", false},
		"of a release without leases":       {nil, "new", true},
		"after a return to such a release":  {[]string{"older"}, "new", true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			id := c.create("s")
			c.fillChain("older", 1, 0, 1, id)
			c.fillChain("old", 2, 1, 1, id)
			c.backUp()
			c.fillChain(test.lostStar, 3, 2, 4, id)
			c.remove(c.newestLog())
			for _, star := range test.leased {
				c.World.PutObject("a", keys.ReadLease(star, 1, 1, 0), world.Literal("read lease"), c.Now)
			}
			var passing []string
			c.Meta, c.fails = world.Meta{}, func(op *core.Op) bool {
				for _, first := range []string{keys.Slot("older", 1, 0), keys.Slot("old", 2, 0)} {
					if op.Kind == core.KList && strings.HasPrefix(first, op.Key) && op.End < first {
						passing = append(passing, op.String())
					}
				}
				return false
			}
			report, v := c.restore(Order{AcceptLoss: true})
			if v != core.Done || c.end(id) != 6 || len(report.Losses) == 0 || (passing != nil) != test.passesOld {
				t.Errorf("the restore ends %s with %d of 6 records; it passes old chains by %q; %q", v, c.end(id), passing, report.Losses)
			}
		})
	}
}
