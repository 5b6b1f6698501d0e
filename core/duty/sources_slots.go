package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// rewrittenSlots is what a trim-check does because its slots are the sources of settled objects.
//
// Before it deletes the first page of a range, it checks each object that has records from a slot of the
// range, unless another job has:
//
//   - slotsReadUnchecked reads a page of their rows of unchecked/, and slotsCheckOutputs checks the objects.
//   - slotsMarkChecked sends { each unchecked@ ; −unchecked, +checked }.
//
// Before it deletes any page, slotsFindHold looks for damage that holds a slot of that page.
type rewrittenSlots struct {
	task
	step    slotsStep
	pages   pager
	page    []core.Row // immutable
	checks  core.Group[outputCheck]
	verdict core.Verdict // the worst of the page's checks
	hold    findHold
}

type slotsStep uint8

const (
	slotsReadUnchecked slotsStep = iota
	slotsCheckOutputs
	slotsMarkChecked
	slotsFindHold
)

// mayDelete reports whether the first n slots of a range may be deleted. If not, the verdict is the duty's
// own: the marker of held slots stays as it is, and the drain's next pass finds it again.
func (s *rewrittenSlots) mayDelete(t core.Turn, e *core.Env, due *Due, r format.TrimRange, n int) (bool, core.Verdict) {
	for {
		switch core.AtStep(&t, s.step) {
		case slotsReadUnchecked:
			rows, v := s.pages.next(t, e, rangeOf(keys.UncheckedRange(due.Star, due.Epoch, r.Rewritten)))
			if v != core.Done {
				return false, v
			}
			s.page, s.verdict, s.step = rows, core.Done, slotsCheckOutputs
			if len(rows) == 0 {
				s.step = slotsFindHold
			}
		case slotsCheckOutputs:
			if !s.checks.Run(t, len(s.page), e.Dials.ProbeWidth, func(i int, c *outputCheck, t core.Turn) bool {
				v := c.Step(t, e, s.page[i])
				if v > s.verdict {
					s.verdict, s.why = v, c.why
				}
				return v != core.Working
			}) {
				return false, core.Working
			}
			if s.verdict != core.Done {
				return false, s.verdict
			}
			s.checks, s.step = core.Group[outputCheck]{}, slotsMarkChecked
		case slotsMarkChecked:
			reply, answered := s.call.AwaitFunc(t, s.markChecked)
			switch {
			case !answered:
				return false, core.Working
			case reply.Outcome == core.Conflict: // A reap-check has checked one of the objects too.
				s.pages, s.step = pager{after: s.page[0].Key}, slotsReadUnchecked
			case reply.Outcome != core.OK:
				return false, core.Again
			case s.pages.ended:
				s.step = slotsFindHold
			default:
				s.step = slotsReadUnchecked
			}
			s.page = nil
		case slotsFindHold:
			v := s.hold.Step(t, e, []keyRange{rangeOf(keys.HoldingRange())}, func(x *source) bool {
				star, epoch, _, _ := keys.ParseSlot(x.name.Object) // A settled object is of no star.
				inPage := func(slot uint64) bool { return r.Trimmed <= slot && slot < r.Trimmed+uint64(n) }
				return star == due.Star && epoch == due.Epoch && slices.ContainsFunc(x.Slots, inPage)
			})
			if v != core.Done || s.hold.Held {
				return false, v
			}
			s.hold = findHold{} // The next page looks again.
			return true, core.Done
		}
	}
}

func (s *rewrittenSlots) markChecked() core.Op {
	var writes []core.Write
	for _, row := range s.page {
		writes = append(writes, plan.MarkChecked(row)...)
	}
	return core.Txn(writes...)
}

// deletedSlots deletes the rows of the sources whose last slot a trim-check has deleted, page by page:
// { −checked, −source }.
type deletedSlots struct {
	task
	step  deletedStep
	pages pager
	page  []core.Row // immutable
}

type deletedStep uint8

const (
	deletedReadChecked deletedStep = iota
	deletedDropRows
)

// Step deletes the rows of the sources that end below a slot.
func (d *deletedSlots) Step(t core.Turn, e *core.Env, due *Due, below uint64) core.Verdict {
	for !d.pages.ended || len(d.page) > 0 {
		switch core.AtStep(&t, d.step) {
		case deletedReadChecked:
			rows, v := d.pages.next(t, e, rangeOf(keys.CheckedRange(due.Star, due.Epoch, below)))
			if v != core.Done {
				return v
			}
			d.page, d.step = rows, deletedDropRows
		case deletedDropRows:
			if v := d.do(t, d.dropRows); v != core.Done {
				return v
			}
			d.page, d.step = nil, deletedReadChecked
		}
	}
	return core.Done
}

func (d *deletedSlots) dropRows() core.Op {
	var writes []core.Write
	for _, row := range d.page {
		writes = append(writes, core.Del(row.Key))
		if _, err := keys.ParseSource(row.Val); err == nil {
			writes = append(writes, core.Del(row.Val))
		}
	}
	return core.Txn(writes...)
}
