package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/faults"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/world"
)

var faultMeanings = map[faults.Kind]string{
	faults.CutBefore: "the process ends before it lands", faults.CutAfter: "it lands, and the process ends after its turn",
	faults.CutSilent: "it lands, and the process never hears of it", faults.CutUpload: "the process ends, the upload stays",
	faults.LostReply: "it lands, and its answer is lost", faults.Dropped: "it never lands, and nobody knows",
	faults.Late: "it lands later, after it was given up", faults.Refusal: "it is refused", faults.KeyNotDeleted: "this key alone is refused",
	faults.DamagedTail: "the bytes arrive damaged", faults.Pause: "the process stalls", faults.LeaseLost: "its session ends",
	faults.Flaky: "its network is bad for a while", faults.Slow: "it lands late", faults.Jump: "its clock is wrong for a while",
	faults.StoreDown: "an outage of a store begins", faults.MetaDown: "an outage of the metastore begins",
	faults.StoreSlow: "a store becomes slow", faults.NoSpace: "the metastore becomes full",
	faults.DamagedRow: "a row does not decode for a while", faults.CutMark: "the process ends after its turn",
}

// faultEvent makes an event of a fault.
func faultEvent(e *sim.Event) *Event {
	t := &Event{Verb: "FAULT " + e.Text, Why: "a fault", weight: 90}
	if e.Op != nil {
		t.Object = e.Op.Kind.String() + " " + ShortKey(record.KeyOf(e.Op))
	}
	for k, why := range faultMeanings {
		if k.String() == e.Text {
			t.Why = why
		}
	}
	return t
}

// tellHarm makes an event of a request that loses or damages a subject, or returns nil.
func (s *Story) tellHarm(r *sim.Request) *Event {
	harms := r.Kind == sim.AskLose.String() || r.Kind == sim.AskDamage.String()
	if !harms || !slices.ContainsFunc(s.Subjects, func(t Subject) bool { return strings.HasSuffix(r.Key, t.Key) }) {
		return nil
	}
	return &Event{Verb: "FAULT " + r.Kind, Object: ShortKey(r.Key), Why: "in the store", weight: disasterWeight}
}

// tellChanges returns the heaviest change that an event made to a subject, or nil.
func (s *Story) tellChanges(e *sim.Event) (best *Event) {
	best = tellWatchers(e, s.watchChanges[e])
	for i := range e.Changes {
		c := &e.Changes[i]
		for k := range s.Subjects {
			if t := s.tellChange(&s.Subjects[k], c); t != nil && (best == nil || t.weight > best.weight) {
				best = t
				best.Why += when(isCopied(e, c.Key), ", with a copy for the change log")
			}
		}
	}
	if best == nil {
		return nil
	}
	switch {
	case e.Reply != nil:
		best.Outcome = e.Reply.Outcome.String()
		if e.What == "late" {
			best.Outcome += ", late"
		}
	default:
		best.Outcome = e.Text
	}
	return best
}

// isCopied reports whether an event has put the change of a row where a flush finds it. A restore replays no other.
func isCopied(e *sim.Event, row string) bool {
	return slices.ContainsFunc(e.Changes, func(c world.Change) bool { return c.Kind == world.RowPut && c.Key == keys.ChangePrefix+row })
}

// changedName is the short name of the row or object of a change.
func changedName(c *world.Change) string {
	return ShortKey(strings.TrimPrefix(string(c.Store)+"/"+c.Key, "/"))
}

// tellChange returns what one change means to a subject, or nil.
func (s *Story) tellChange(t *Subject, c *world.Change) *Event {
	event := &Event{Object: changedName(c)}
	switch c.Kind {
	case world.ObjectPut, world.ObjectDel, world.UploadPut, world.UploadGone:
		if c.Key != t.Key {
			if first, end, ok := t.writtenRecords(c); ok {
				event.Verb, event.Why, event.weight, event.key = "writes", fmt.Sprintf("%s of stream %d", records(first, end), t.stream), 65, c.Key
				return event
			}
			return nil
		}
		event.weight, event.key = 80, c.Key
		switch c.Kind {
		case world.ObjectPut:
			event.Verb, event.Why = "writes", "the bytes are stored"
		case world.ObjectDel:
			event.Verb, event.Why = "deletes", "the bytes are gone"
			event.weight++
		case world.UploadPut:
			event.Verb, event.Why, event.weight = "uploads", "parts of an unfinished upload exist", 55
		default:
			event.Verb, event.Why, event.weight = "ends upload", "the upload is gone", 55
		}
		return event
	}
	rel, what := t.RelationTo(c.Key, c.Val)
	was, _ := t.RelationTo(c.Key, c.Was)
	put := c.Kind == world.RowPut
	event.Verb = "puts"
	if !put {
		event.Verb = "removes"
	}
	switch {
	case rel == Itself:
		event.weight, event.Why = 80, cmp.Or(rowSummary(c), "the row itself")
	case c.Key == keys.ChangePrefix+t.Key:
		event.weight, event.Why = 70, "its copy for the change log"
	case put && rel == Names && was != Names:
		event.weight, event.Why = 75, "a ref names it"
	case was == Names && (!put || rel != Names):
		event.weight, event.Why = 78, "no such ref names it any more"
	case rel == Names:
		event.weight, event.Why = 40, "a ref that names it changes"
	case rel == Governs && what == "stream" && !put:
		event.weight, event.Why = 50, "the stream's tombstone goes"
	case rel == Governs && what == "stream" && rowSummary(c) != "":
		event.weight, event.Why = disasterWeight, rowSummary(c)
	case rel == Governs, rel == Watches:
		event.weight, event.Why = 20, "beside it: "+cmp.Or(rowSummary(c), what)
		if what == "stream" || strings.HasPrefix(what, "chain ") || what == "trim" {
			event.weight = 45
		}
	default:
		return nil
	}
	return event
}

// writtenRecords returns the sequence numbers [first, end) of the subject's stream that a new
// object holds.
func (s *Subject) writtenRecords(c *world.Change) (first, end uint64, ok bool) {
	if c.Kind != world.ObjectPut || !s.isRow || s.stream == 0 {
		return 0, 0, false
	}
	tail, err := format.ParseTail(c.Object.Tail(c.Object.Size()), c.Object.Size())
	if err != nil {
		return 0, 0, false
	}
	for i := range tail.Footer.Len() {
		if k := tail.Footer.Chunk(i); k.Stream == s.stream {
			if !ok {
				first = k.First
			}
			end, ok = k.End(), true
		}
	}
	return first, end, ok
}

// isSameWork reports whether two paths of effects belong to the same run of a duty.
func isSameWork(a, b string) bool {
	x, y := strings.Split(a, "."), strings.Split(b, ".")
	n := min(2, len(x), len(y))
	return slices.Equal(x[:n], y[:n])
}

// storesOf returns the part of an object's name before the first slash: its stores.
func storesOf(object string) string {
	st, _, _ := strings.Cut(object, "/")
	return st
}

// rowSummary returns the value of a row in words, if a few words are enough.
func rowSummary(c *world.Change) string {
	if c.Kind == world.RowDel {
		return ""
	}
	switch {
	case strings.HasSuffix(c.Key, "/"+keys.PartHead):
		if h, err := format.DecodeChainHead(c.Val); err == nil {
			return headWords(&h)
		}
	case strings.HasSuffix(c.Key, "/"+keys.PartTrim):
		if t, err := format.DecodeChainTrim(c.Val); err == nil {
			return trimWords(&t)
		}
	case strings.HasPrefix(c.Key, "stream/"):
		if t, err := format.DecodeStream(c.Val); err == nil && t.Deleted {
			return "the stream's tombstone"
		}
	}
	return ""
}
