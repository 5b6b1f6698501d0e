package law

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// These markers have only a latest date here, because other clauses say how long their work must wait. The
// dates follow from the dials and the sender's clock, and from no function that dates a marker. A marker
// that has failed is due after its backoff instead.

// judgeLatest judges a marker that must be due by a time.
func (j *Judge) judgeLatest(key string, sent, due, latest core.Ms) {
	j.evaluated(Drains)
	if due > latest {
		j.transient = append(j.transient, Breach{Drains, key,
			fmt.Sprintf("the marker was written at %d, and is due %d ms later: it must be within %d ms", sent, due-sent, latest-sent)})
	}
}

// judgeReapDate judges a reap-check, which waits for one read grace, or a GC marker, which does not wait.
func (j *Judge) judgeReapDate(sent core.Ms, due *keys.Due, w *RowWrite, writes []RowWrite) {
	marker, err := format.DecodeReapMarker(w.Is.Val)
	switch _, putBack := predecessor(due, writes); {
	case err != nil || marker.Attempts > 0:
	case due.Queue == keys.GC:
		j.judgeLatest(w.Is.Key, sent, marker.NotBefore, sent)
	case !putBack: // An unparked marker keeps the date in its key.
		j.judgeLatest(w.Is.Key, sent, due.At, sent+j.dials.ReadGrace+j.dials.ReapBucket)
	}
}

// judgeBatchDate judges a batch marker that is new or postponed. It waits until its age cap at most, and
// beyond that only for missing slots.
func (j *Judge) judgeBatchDate(sent core.Ms, w *RowWrite) {
	is, err := format.DecodeBatchMarker(w.Is.Val)
	if err != nil || is.Attempts > 0 {
		return
	}
	born, retry := sent, sent
	if w.Was.Rev != 0 {
		was, err := format.DecodeBatchMarker(w.Was.Val)
		if err != nil || is.Ready <= was.Ready {
			return
		}
		if is.Birth == was.Birth { // Otherwise a wrong clock had dated it, and it is born again.
			born = was.Birth
		}
	}
	if is.Missing != 0 {
		retry += j.dials.GateRetry
	}
	j.judgeLatest(w.Is.Key, sent, is.Ready, max(born+j.dials.AgeCap[is.Class], retry))
}

// judgeIntentDate judges the schedule row of an intent, which is due one orphan grace after the time in its
// key. A new intent waits for that grace, and a condemned one for a read grace.
func (j *Judge) judgeIntentDate(sent core.Ms, due *keys.Due, w *RowWrite, writes []RowWrite) {
	if hasFailed := w.Is.Val != ""; hasFailed || due.Queue != keys.Orphan {
		return
	}
	wasLater := slices.ContainsFunc(writes, func(other RowWrite) bool {
		before, err := keys.ParseDue(other.Was.Key)
		return err == nil && before.Sched && before.Object == due.Object && before.At > due.At
	})
	wait := j.dials.OrphanGrace
	switch object, _ := keys.ParseSettled(due.Object); { // Invariant 0 reports a key that does not parse.
	case object.HasInc && wasLater: // A wrong clock had dated it, so it may wait like a new one.
		wait = max(wait, j.dials.ReadGrace)
	case object.HasInc:
		wait = j.dials.ReadGrace
	}
	earliest := j.dials.OrphanGrace // No key has a time before zero.
	j.judgeLatest(w.Is.Key, sent, due.At+j.dials.OrphanGrace, max(sent+wait, earliest))
}
