package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// A transaction compares the rows on which it was decided. A missing compare does harm only in a
// rare race, so the rule is checked on every transaction, race or not.

// guard says that whoever writes one kind of row compares another.
type guard struct {
	writes, compares string   // prefixes of keys
	roles            []string // of which this is asked; nil: all
}

var (
	absorbers = []string{"star", "settle", "decommission"}
	guards    = []guard{
		{"ref/", "stream/", nil},
		{"trim/", "stream/", nil},
		{"writer/", "stream/", nil},
		{"ref/", "lease/chain/", []string{"denorm"}},
		{"due/trimcheck/", "lease/chain/", []string{"denorm"}},
		{"ref/", "chain/", absorbers},
		{"due/denorm/", "chain/", []string{"star", "settle"}},
		{"ref/", "lease/settle/", []string{"settle", "decommission"}},
		{"chain/", "lease/settle/", []string{"settle"}},
		{"sched/denorm/", "due/denorm/", nil},
		{"sched/orphan/", "due/orphan/", nil},
		{"due/settle/", "star/", []string{"auditor"}},
		{"due/settle/", "chain/", []string{"auditor"}},
		{"park/", "due/", []string{"unpark"}},
		{"mint/", "gone/", nil},
		{"mint/", "star/", []string{"star"}},
	}
)

// mayWriteBlind reports whether a row that stands may be changed without a compare of it.
func mayWriteBlind(c *world.Change, role string) bool {
	put := c.Kind == world.RowPut
	switch kind, _, _ := strings.Cut(c.Key, "/"); kind {
	case "due": // Arming a marker again is harmless. Batch markers and intents hold more than a date.
		return put && !strings.HasPrefix(c.Key, "due/denorm/") && !strings.HasPrefix(c.Key, "due/orphan/")
	case "sched": // An intent does not change when its schedule row moves.
		return !strings.HasPrefix(c.Key, "sched/orphan/")
	case "notice", "late":
		return put
	case "source", "checked": // They never change, and go after the objects that they describe.
		return !put
	case "damage": // A second rebuild of the same records prolongs the hold of the first.
		return put && strings.HasPrefix(c.Key, "damage/repaired/")
	case "empty": // Nothing is decided by a hint.
		return true
	case "park":
		return role != "unpark"
	case "trim", "writer", "producer":
		return role == "teardown"
	case "lease", "mint": // Giving up a span ends the era of its chain.
		return role == "decommission" || role == "auditor" && !put && strings.HasPrefix(c.Key, "lease/chain/")
	}
	return role == "pause"
}

// isObsoleteMarker reports whether a key is that of a retention marker of a deleted stream.
func (o *Oracle) isObsoleteMarker(key string) bool {
	due, err := keys.ParseDue(key)
	id, _ := due.Emptied()
	return err == nil && due.Queue == keys.Retention && descriptor(o.row(keys.Stream(id)).Val).Deleted
}

// checkCompares judges a transaction that has made changes.
func (o *Oracle) checkCompares(e *sim.Effect, cs []world.Change) {
	role := e.Proc.Role(e.Path)
	if prefix := guardOfStep(e, cs, role); !compares(&e.Op, prefix) && prefix != "" {
		o.sim.BreakLaw(law.Cursors, "%s is written by a transaction that compares no row under %q", cs[0].Key, prefix)
	}
	for i := range cs {
		c := &cs[i]
		o.checkLeadership(e, c)
		// Of a range of refs, the first and the last are compared.
		inside := func(w core.Write) bool { return w.Verb == core.VDelRange && w.Version.Key < c.Key && c.Key < w.Val }
		if !c.New && !compares(&e.Op, c.Key) && !mayWriteBlind(c, role) && !o.isObsoleteMarker(c.Key) && !slices.ContainsFunc(e.Op.Txn, inside) {
			o.sim.BreakLaw(law.Cursors, "%s is changed by a transaction that does not compare it", c.Key)
		}
		if c.Was == c.Val && strings.HasPrefix(c.Key, "ref/") && role != "gc" {
			o.sim.BreakLaw(law.Drains, "%s is written as it was", c.Key)
		}
		for _, g := range guards {
			if c.Key[0] == g.writes[0] && strings.HasPrefix(c.Key, g.writes) && (g.roles == nil || slices.Contains(g.roles, role)) && !compares(&e.Op, g.compares) {
				o.sim.BreakLaw(law.Cursors, "%s is written by a transaction that compares no row under %q", c.Key, g.compares)
			}
		}
	}
}

// guardOfStep returns what a transaction must compare because of the step that it takes, or "".
func guardOfStep(e *sim.Effect, cs []world.Change, role string) string {
	c := &cs[0]
	is := func(prefix string) bool { return c.Kind == world.RowPut && strings.HasPrefix(c.Key, prefix) }
	switch {
	case is("chain/") && strings.HasSuffix(c.Key, keys.PartHead) && !c.New: // A checkpoint rises, or a settler goes on.
		if decoded(c.Val, format.DecodeChainHead).Checkpoint > decoded(c.Was, format.DecodeChainHead).Checkpoint {
			return "due/denorm/"
		}
		return "lease/settle/"
	case is("writer/") && len(cs) == 1: // An open.
		return "stream/"
	case is("lease/") && c.New, is("due/settle/") && role == "decommission":
		return "chain/"
	case is("star/"), role == "decommission" && strings.HasPrefix(c.Key, "chain/"):
		return "gone/"
	case is("gone/") && c.New:
		return "star/"
	case role == "denorm" && writes(&e.Op, "due/reap/") && writes(&e.Op, "ref/"): // A commit that replaces an object.
		return "due/orphan/"
	}
	return ""
}
