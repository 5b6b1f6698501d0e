package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// replacedObject is what the reap-check and the orphan duty do for a dead settled object, in case a
// rewrite has replaced it.
//
//   - replacedReadSource reads the object's row of source/. Without one, nothing follows.
//   - replacedReadUnchecked, replacedCheckOutput check the rewrite's output, unless another job has.
//     replacedMarkChecked then sends { unchecked@ ; −unchecked, +checked if the output had slots }.
//   - replacedFindHold, only before a delete, looks for damage that holds the object.
//
// A rewrite may replace several objects, whose reap-checks run at the same time. So the first probe of
// the first one checks the output, and the others find that done when they come to delete.
type replacedObject struct {
	task
	step      replacedStep
	unchecked core.Row
	check     outputCheck
	hold      findHold

	Source row[format.Source] // Rev 0: no rewrite has replaced the object
}

type replacedStep uint8

const (
	replacedReadSource replacedStep = iota
	replacedReadUnchecked
	replacedCheckOutput
	replacedMarkChecked
	replacedFindHold
)

// mayDelete reports whether the object may be deleted. If not, the verdict is the duty's own: the marker
// of a held object stays as it is, and the drain's next pass finds it again.
func (r *replacedObject) mayDelete(t core.Turn, e *core.Env, object keys.Settled) (bool, core.Verdict) {
	v := r.Step(t, e, object, true)
	return v == core.Done && !r.hold.Held, v
}

// Step does the work. Deletes says that the caller wants to delete the object now.
func (r *replacedObject) Step(t core.Turn, e *core.Env, object keys.Settled, deletes bool) core.Verdict {
	for {
		switch core.AtStep(&t, r.step) {
		case replacedReadSource:
			source, v := r.readSource(t, object)
			if v != core.Done {
				return v
			}
			r.Source, r.step = source, replacedReadUnchecked
			if source.Val.Unchecked == "" || (!deletes && !source.Val.Base) {
				return core.Done
			}
		case replacedReadUnchecked:
			unchecked, v := lookup(&r.task, t, r.Source.Val.Unchecked, func(val string) (string, error) { return val, nil })
			if v != core.Done {
				return v
			}
			r.unchecked, r.step = core.Row{Version: unchecked.Version, Val: unchecked.Val}, replacedCheckOutput
			if unchecked.Rev == 0 {
				r.step = replacedFindHold
			}
		case replacedCheckOutput:
			if v := r.check.Step(t, e, r.unchecked); v != core.Done {
				r.why = r.check.why
				return v
			}
			r.check, r.step = outputCheck{}, replacedMarkChecked
		case replacedMarkChecked: // The object is checked, even if another job was faster or the metastore is full.
			reply, answered := r.call.AwaitFunc(t, func() core.Op { return core.Txn(plan.MarkChecked(r.unchecked)...) })
			if !answered {
				return core.Working
			}
			if reply.Outcome == core.Unknown || reply.Outcome == core.Refused {
				return core.Again
			}
			r.step = replacedFindHold
		case replacedFindHold:
			if !deletes {
				return core.Done
			}
			ranges := []keyRange{rangeOf(keys.StreamDamageRange(object.Stream)), rangeOf(keys.StreamRepairedRange(object.Stream))}
			return r.hold.Step(t, e, ranges, func(s *source) bool { return s.name == keys.SourceOf(object) })
		}
	}
}

// dropRow returns the write that deletes the object's row of source/, if it has one.
func (r *replacedObject) dropRow() []core.Write {
	if r.Source.Rev == 0 {
		return nil
	}
	return []core.Write{core.Del(r.Source.Key)}
}
