package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

// checkDeletedAsEmpty judges a tombstone that a star or an auditor writes: every committed record
// is trimmed, and a claim or an absorb would have stopped the deletion.
func (o *Oracle) checkDeletedAsEmpty(id uint64) {
	if role := o.landingRole(); role != "star" && role != keys.Retention.String() {
		return
	}
	o.deletedEmpty = true
	o.sim.Count.LawChecks[law.Acked]++
	if first, end := number(o.row(keys.Trim(id)).Val), o.stream(id).Tail().Next; first < end {
		o.sim.BreakLaw(law.Acked, "%s is deleted as empty, and the records [%d, %d) are committed", keys.Stream(id), first, end)
	}
	if !compares(&o.sim.LandingEffect().Op, keys.Writer(id)) {
		o.sim.BreakLaw(law.Cursors, "%s is deleted as empty without a compare of its writer record", keys.Stream(id))
	}
}

// noteRelease notes that a star which tries to delete a stream has dropped it from memory.
func (o *Oracle) noteRelease(e *sim.Effect) {
	if e.Proc.Role(e.Path) != "star" {
		return
	}
	for _, w := range e.Op.Txn {
		if w.Verb == core.VPut && strings.HasPrefix(w.Version.Key, "stream/") {
			id, _ := keys.ParseStream(w.Version.Key)
			o.process(e.Proc).lead(id).releasedAt = o.changes + 1
			if slices.ContainsFunc(e.Proc.InFlight(), func(x *sim.Effect) bool { return writes(&x.Op, keys.Writer(id)) && !writes(&x.Op, "ref/") }) {
				o.sim.BreakLaw(law.Acked, "%s deletes %s as empty while it claims the stream", e.Proc.Name, keys.Stream(id))
			}
		}
	}
}

// checkReclaimed judges an open that follows the star's own try to delete the stream. That deletion
// may still land, unless the writer record has been written since.
func (q *request) checkReclaimed() {
	past := q.past[keys.Writer(q.Stream)]
	if len(past) > 0 && past[len(past)-1].until < q.lead.releasedAt {
		q.wrong(law.Acked, "%s is opened from memory after the star has sent its deletion", keys.Stream(q.Stream))
	}
}
