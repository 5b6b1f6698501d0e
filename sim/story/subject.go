package story

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Subject is an object or a row that a story is about.
type Subject struct {
	Key string // of an object without its store

	isSlot, isSettled bool
	star              string
	epoch, slot       uint64
	settledKey        keys.Settled
	stream            uint64
	isRow             bool
}

// NewSubject makes a subject of the key of an object or a row.
func NewSubject(key string) Subject {
	s := Subject{Key: key}
	if star, epoch, at, err := keys.ParseSlot(key); err == nil {
		s.isSlot, s.star, s.epoch, s.slot = true, star, epoch, at
		return s
	}
	if settled, err := keys.ParseSettled(key); err == nil {
		s.isSettled, s.settledKey, s.stream = true, settled, settled.Stream
		return s
	}
	s.isRow = true
	if star, epoch, _, err := keys.ParseChain(key); err == nil {
		s.star, s.epoch = star, epoch
	}
	if id, _, err := keys.ParseRef(key); err == nil {
		s.stream = id
	}
	for _, parse := range []func(string) (uint64, error){keys.ParseStream, keys.ParseWriter, keys.ParseTrim, keys.ParseStreamLease, keys.ParseProducer, keys.ParseEmptyHint} {
		if id, err := parse(key); err == nil {
			s.stream = id
		}
	}
	if d, err := keys.ParseDue(key); err == nil {
		s.star, s.epoch, s.stream = d.Star, d.Epoch, d.Stream
	}
	return s
}

// Relation says what a row means to a subject.
type Relation uint8

const (
	Unrelated Relation = iota
	Governs            // a descriptor, a cursor, a lease or a copy for the change log, on which decisions about the subject depend
	Watches            // a marker or an intent for the subject or its chain; Watchers says when it really watches
	Names              // a ref that names the subject
	Itself
)

// RelationTo returns the relation of a row to the subject, and what kind of row it is.
func (s *Subject) RelationTo(key, val string) (Relation, string) {
	if key == s.Key {
		return Itself, "the row"
	}
	switch head, rest, _ := strings.Cut(key, "/"); head {
	case "change":
		if rel, _ := s.RelationTo(rest, ""); rel != Unrelated {
			return Governs, "a copy for the change log"
		}
	case "ref":
		id, _, err := keys.ParseRef(key)
		if err != nil || s.isSettled && id != s.stream {
			return Unrelated, ""
		}
		if s.isNamedBy(id, val) {
			return Names, "ref"
		}
		if s.isRow && id == s.stream && s.stream != 0 {
			return Governs, "ref"
		}
	case "due", "sched", "park":
		return s.markerRelation(strings.TrimPrefix(key, "park/"))
	case "chain":
		if star, epoch, part, err := keys.ParseChain(key); err == nil && s.star != "" && star == s.star && epoch == s.epoch {
			return Governs, "chain " + part
		}
	case "stream", "writer", "trim", "lease":
		if s.stream != 0 {
			for _, k := range []string{keys.Stream(s.stream), keys.Writer(s.stream), keys.Trim(s.stream), keys.StreamLease(s.stream)} {
				if k == key {
					return Governs, head
				}
			}
		}
		if s.star != "" && (key == keys.SettleClaim(s.star, s.epoch) || key == keys.ChainLease(s.star, s.epoch)) {
			return Governs, head
		}
	}
	return Unrelated, ""
}

// markerRelation is RelationTo for markers.
func (s *Subject) markerRelation(key string) (Relation, string) {
	d, err := keys.ParseDue(key)
	if err != nil {
		if _, rest, ok := strings.Cut(key, "/"); ok { // a parked marker, whose key begins with its queue
			d, err = keys.ParseDue(rest)
		}
	}
	if err != nil {
		return Unrelated, ""
	}
	switch {
	case s.isSettled && d.Object != "":
		if d.Object == s.Key || d.Object == s.settledKey.Derived().Key() {
			return Watches, d.Queue.String()
		}
	case s.isSlot && d.Object == "" && d.Star == s.star && d.Star != "" && d.Epoch == s.epoch:
		if d.Queue == keys.Denorm && d.Slot > s.slot {
			return Unrelated, ""
		}
		return Watches, d.Queue.String()
	case s.stream != 0 && d.Object == "" && d.Stream == s.stream && d.Star == "":
		return Governs, d.Queue.String()
	case s.isRow && s.star != "" && d.Star == s.star && d.Epoch == s.epoch:
		return Governs, d.Queue.String()
	}
	return Unrelated, ""
}

// isNamedBy reports whether a ref of a stream names the subject. A lost entry leads no reader to its object.
func (s *Subject) isNamedBy(id uint64, val string) bool {
	if s.isRow || val == "" {
		return false
	}
	row, err := format.DecodeRef(val)
	if err != nil {
		return false
	}
	if s.isSlot && row.Star == s.star && row.Epoch == s.epoch {
		for i := range row.Spans {
			if row.Spans[i].Slot == s.slot {
				return true
			}
		}
	}
	for i := range row.Entries {
		e := &row.Entries[i]
		if s.isSettled && id == s.settledKey.Stream && e.Epoch == s.settledKey.Epoch && e.First == s.settledKey.First && e.Revision == s.settledKey.Revision && e.LiveFrom < e.End() && !e.Lost &&
			(!s.settledKey.HasInc || e.Generation == s.settledKey.Inc.Generation && e.CreatedRev == s.settledKey.Inc.CreatedRev) {
			return true
		}
	}
	return false
}

// ReadMatters reports whether an operation reads the subject, or a row that is related to it.
func (s *Subject) ReadMatters(op *core.Op) bool {
	switch op.Kind {
	case core.KGet:
		rel, _ := s.RelationTo(op.Key, "")
		return rel != Unrelated || s.stream != 0 && strings.HasPrefix(op.Key, "ref/") && strings.Contains(op.Key, keys.Stream(s.stream)[len("stream/"):])
	case core.KScan:
		if s.stream != 0 && strings.HasPrefix(op.Key, "ref/") && strings.HasPrefix(op.Key[4:], keys.Stream(s.stream)[len("stream/"):]) {
			return true
		}
		return s.isRow && op.Key <= s.Key && s.Key < op.End || s.star != "" && (strings.Contains(op.Key, s.star+"~") || strings.HasPrefix(op.Key, keys.ChainPrefix(s.star, s.epoch)))
	case core.KReadTail, core.KReadRange, core.KStat, core.KList, core.KListUploads:
		return op.Key == s.Key || s.isSettled && op.Key == s.settledKey.Derived().Key()
	}
	return false
}
