package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// emptyCheck is the retention duty's work for a marker of delete-on-empty (plan.ArmEmpty).
//
// Until the writer's chain is swept it may hold acknowledged records that no row shows. So the
// duty deletes only a stream without such a chain. For any other it leaves a hint for the leader,
// and comes back in case the leader does not act. A hint never exists without a marker.
//
// A stream is empty if its watermark has reached the writer record's End. A retention marker with
// keys.EmptyOf(id) is armed with each write of a descriptor that has DeleteOnEmpty, and when an age
// policy or a trim has removed every record.
//
//   - emptyReadRows reads descriptor, writer record and watermark. If the stream is not empty,
//     emptyResolve follows. Before the deadline (birth or last record time, plus the minimum age),
//     emptyComeBack does.
//   - emptyDeleteStream, if there is no writer record, or emptyReadHead finds its chain swept:
//     { M@, stream@, writer@, name@ ; −M, +tombstone, −name, +due/teardown, −empty/{id} }, with the
//     notice.
//   - emptyAskLeader otherwise: { M@ ; −M, +empty/{id}, +M at the next check }.
//
// A run writes only its last transaction, so a crash before that changes nothing.
//
// Each star polls the hints, and reads the same rows for those of its epoch. If it has numbered
// nothing beyond End and is not claiming the stream, it drops the stream from memory and deletes it in
// the same way. A later append needs a claim, which writes writer/{id} and compares the descriptor. So
// either the claim or the deletion fails.
type emptyCheck struct {
	task
	step emptyStep
	rows protocol.Emptiness
}

type emptyStep uint8

const (
	emptyReadRows emptyStep = iota
	emptyReadHead
	emptyDeleteStream
	emptyAskLeader
	emptyComeBack
	emptyResolve
)

func (d *emptyCheck) run(t core.Turn, e *core.Env, due *Due, id uint64) core.Verdict {
	stream, writer := &d.rows.Stream.Val, &d.rows.Writer.Val
	for {
		switch core.AtStep(&t, d.step) {
		case emptyReadRows:
			switch v := d.rows.Step(t, id); {
			case v != core.Done:
				d.why = d.rows.Why
				return v
			case !d.rows.Empty:
				d.step = emptyResolve
			case t.Now < d.rows.Deadline():
				d.step = emptyComeBack
			case d.rows.Writer.Rev == 0:
				d.step = emptyDeleteStream
			default:
				d.step = emptyReadHead
			}
		case emptyReadHead: // A chain without a head was settled, and its star decommissioned.
			head, v := lookup(&d.task, t, keys.ChainHead(writer.Star, writer.Epoch), format.DecodeChainHead)
			if v != core.Done {
				return v
			}
			d.step = emptyAskLeader
			if head.Rev == 0 || head.Val.State >= format.ChainSwept {
				d.step = emptyDeleteStream
			}
		case emptyDeleteStream:
			if d.startedEarly(t, d.rows.Deadline()) {
				t.Explain("its clock check has refused: the stream has not been empty for long enough")
				return core.Again
			}
			return d.do(t, func() core.Op { return due.Resolve(d.rows.Delete(&e.Dials, id, t.Now)...) })
		case emptyAskLeader:
			return d.do(t, func() core.Op {
				hint := core.Put(keys.EmptyHint(id), format.EncodeNumber(writer.Epoch))
				return due.Resolve(hint, plan.EmptyMarker(&e.Dials, id, plan.NextTick(stream, plan.BetweenEmptyChecks(&e.Dials), t.Now)))
			})
		case emptyComeBack: // A hint is left if the deadline has moved. No star drops one of an ended epoch.
			return d.do(t, func() core.Op {
				return due.Resolve(core.Del(keys.EmptyHint(id)), plan.EmptyMarker(&e.Dials, id, plan.NextEmptyCheck(&e.Dials, stream, d.rows.Deadline(), t.Now)))
			})
		case emptyResolve: // Whoever empties the stream, or configures it, arms a new marker.
			return d.do(t, func() core.Op { return due.Resolve(core.Del(keys.EmptyHint(id))) })
		}
	}
}
