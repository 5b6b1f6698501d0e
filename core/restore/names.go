package restore

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
)

// Log objects and slots name the log objects before them (see package backup). A restore reports each named
// object that it needs and that no store has.

// linksIn returns the names in a log object that the restore needs. One to a time needs no later object.
func linksIn(key string, object *format.LogObject, until core.Ms, report *Report) []backup.Link {
	return slices.DeleteFunc(backup.LinksIn(key, object, report.Backup), func(l backup.Link) bool { return until != 0 && l.To.At > until })
}

// noteLinks takes the links of an absorbed slot.
func (f *found) noteLinks(links format.Links, report *Report) {
	if links.Log > f.namedBySlots && backup.IsLogAfter(links.Log, report.Backup) {
		f.namedBySlots = strings.Clone(links.Log) // It is a part of the footer.
	}
}

// checkLogEnd adds the newest object that a slot names to the unlisted ones, if the log ends before its stamp.
// Otherwise the log has its changes, or names it too.
func (f *found) checkLogEnd() {
	if _, stamp, err := keys.ParseLog(f.namedBySlots); err == nil && stamp > f.lastStamp {
		f.unlisted = append(slices.Clip(f.unlisted), f.namedBySlots)
	}
	f.namedBySlots = ""
}

// reportUnlisted reports those of the unlisted objects that no store has. Any other has landed while the log was
// being listed, or lies beyond the part that a restore to a time lists. Nobody had acted on it by then.
func (r *Restore) reportUnlisted(t core.Turn, e *core.Env, o *Order) core.Verdict {
	stores := o.standard(e)
	for len(r.found.unlisted) > 0 {
		key := r.found.unlisted[0]
		replies, v := r.calls.All(t, len(stores), func(i int) core.Op { return core.Stat(core.Obj{Store: stores[i], Key: key}) })
		if v != core.Done {
			return v
		}
		if !slices.ContainsFunc(replies, func(reply core.Reply) bool { return reply.Outcome == core.OK }) {
			r.Report.loseLog(key, "is missing")
		}
		r.found.unlisted = r.found.unlisted[1:]
	}
	return core.Done
}

// loseLog reports a log object of which no store has an intact replica.
func (r *Report) loseLog(key, state string) {
	r.lose("the log object " + key + " " + state + ": the changes that only it held are undone," +
		" so a revoked token or a deleted stream may return, and a new stream or setting may be gone")
}
