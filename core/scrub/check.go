package scrub

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plan"
)

// object is an object that some rows need.
type object struct {
	key    string
	size   int64
	stores []core.Store // that should have it; immutable
	// mayLackReplicas is set for the last slots of a chain that has ended. Its star may not have finished
	// writing them, so a store may have nothing under the key, or a fence. One replica is enough then.
	mayLackReplicas bool
}

func (o *object) finding(kind format.FindingKind) format.Finding {
	return format.Finding{Kind: kind, Object: o.key, Size: o.size, Stores: o.stores}
}

// finding is what a check has found.
type finding uint8

const (
	foundNothing finding = iota
	foundDamaged         // a row of damage/ says so, unless the check was read-only
	foundResized
	foundAbsent // by a check of the size alone, which does not prove that the object is still needed
)

// check judges one settled object, slot, or object of a backup or the change log.
//
// Done: found is the result. Again: an answer was not definite, or a row has changed.
type check struct {
	found finding

	step    checkStep
	calls   fanout.Calls
	size    int64        // that the ref gives
	stores  []core.Store // that are asked for a slot; immutable
	records duty.RecordCheck
	copies  duty.CopyCheck
	backups backup.List
}

type checkStep uint8

const (
	checkBegin checkStep = iota
	checkRecords
	checkReadRef
	checkStat
	checkFindReplicas
	checkReadSealed
	checkListBackups
	checkCopies
)

// checkSize checks only the size of a settled object.
func (c *check) checkSize(t core.Turn, e *core.Env, key string) core.Verdict {
	if c.step == checkBegin {
		c.step = checkReadRef
	}
	return c.run(t, e, object{key: key}, true)
}

// run checks an object. With readOnly it records nothing.
func (c *check) run(t core.Turn, e *core.Env, o object, readOnly bool) core.Verdict {
	name, notSettled := keys.ParseSettled(o.key)
	for {
		switch core.AtStep(&t, c.step) {
		case checkBegin:
			switch {
			case notSettled == nil:
				c.step = checkRecords
			case strings.HasPrefix(o.key, keys.OwnPrefix):
				c.step = checkReadSealed
			default:
				c.step = checkFindReplicas
			}
		case checkRecords:
			v := c.records.Step(t, e, duty.Suspect{Stream: name.Stream, Record: name.First, Object: o.key, ReadOnly: readOnly})
			switch {
			case v == core.Broken: // A row does not decode, which nova verify reports.
				return core.Done
			case v != core.Done:
				return v
			case c.records.Found.Ranges != nil:
				c.found = foundDamaged
				return core.Done
			}
			c.step = checkReadRef
		case checkReadRef:
			page, v := c.calls.One(t, func() core.Op { return scanRefOf(&name) })
			if v != core.Done {
				return v
			}
			entry, _ := liveEntry(page.Rows, &name)
			if entry == nil {
				return core.Done
			}
			c.size, c.step = entry.Bytes, checkStat
		case checkStat: // An object never changes, so it does not matter whether the ref has gone since.
			reply, v := c.calls.One(t, func() core.Op { return core.Stat(inHome(e, o.key)) })
			switch {
			case v != core.Done:
			case reply.Outcome == core.Absent:
				c.found = foundAbsent
			case reply.Size != c.size:
				c.found = foundResized
			}
			return v
		case checkFindReplicas:
			replies, answered := c.calls.Run(t, len(o.stores), func(i int) core.Op {
				return core.Stat(core.Obj{Store: o.stores[i], Key: o.key})
			})
			if !answered {
				return core.Working
			}
			stores, known := expectedIn(&o, replies)
			if !known {
				return core.Again
			}
			c.stores, c.step = stores, checkCopies
		case checkReadSealed:
			if v := c.copies.Step(t, e, o.key, o.stores, true); v != core.Done {
				return v
			}
			if c.copies.Intact && c.copies.Bad == nil {
				return core.Done
			}
			c.step = checkListBackups
		case checkListBackups: // After the read: a prune may have deleted the object by right.
			if !c.backups.RunWith(t, &e.Dials, o.stores) {
				return core.Working
			}
			switch {
			case c.backups.Answered < max(len(o.stores)-len(c.copies.Unknown), 1):
				return core.Again
			case !Needs(c.backups.Restorable(), o.key):
				return core.Done
			case c.copies.Bad == nil:
				return core.Again
			}
			c.stores, c.copies, c.step = o.stores, duty.CopyCheck{}, checkCopies
		case checkCopies:
			v := c.copies.Step(t, e, o.key, c.stores, readOnly)
			switch {
			case v != core.Done:
			case c.copies.Bad != nil:
				c.found = foundDamaged
			case c.copies.Unknown != nil && !c.copies.Intact:
				return core.Again
			}
			return v
		}
	}
}

// expectedIn returns the stores that must have a slot, given what each has answered.
func expectedIn(slot *object, stats []core.Reply) (stores []core.Store, known bool) {
	hasIt := func(stat core.Reply) bool { return stat.Outcome == core.OK && stat.Size == slot.size }
	oneIsEnough := slot.mayLackReplicas && slices.ContainsFunc(stats, hasIt)
	isUnsure := slices.ContainsFunc(stats, func(stat core.Reply) bool { _, definite := stat.Found(); return !definite && !stat.Retired() })
	if slot.mayLackReplicas && !oneIsEnough && isUnsure {
		return nil, false
	}
	for i := range stats {
		if !stats[i].Retired() && (!oneIsEnough || hasIt(stats[i])) {
			stores = append(stores, slot.stores[i])
		}
	}
	return stores, true
}

func inHome(e *core.Env, key string) core.Obj {
	return core.Obj{Store: e.Stores.Home(core.Standard), Key: key}
}

// scanRefOf reads the only ref that can name a settled object.
func scanRefOf(name *keys.Settled) core.Op {
	from, end := keys.RefRange(name.Stream, name.First)
	return core.Scan(from, end, 1)
}

// liveEntry returns the entry with live records that names an object in the first of some refs, or nil.
func liveEntry(refs []core.Row, name *keys.Settled) (*format.Entry, error) {
	if len(refs) == 0 {
		return nil, nil
	}
	ref, err := format.DecodeRef(refs[0].Val)
	if i, found := plan.FindEntry(&ref, name); found && isLive(&ref.Entries[i]) {
		return &ref.Entries[i], nil
	}
	return nil, err
}

func isLive(entry *format.Entry) bool { return !entry.Lost && entry.LiveFrom < entry.End() }
