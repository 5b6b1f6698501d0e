// Package model is the reference model of a stream: what a client may expect of one, with no
// stores, processes or faults. It imports nothing of Nova. The simulator and the tests of the
// HTTP interface compare every answer with it.
//
// The model holds no bytes. A batch has an ID, by which the caller finds its records.
package model

import "sort"

// Batch is records that are appended together, or not at all.
type Batch struct {
	ID    uint64 // chosen by the caller; not 0
	Count uint64 // of records

	// Timestamps are those that the client asks for: one for each record, or only those of the
	// first and the last if the caller does not use SeekTime.
	Timestamps []uint64

	// Conditions. Nil: none.
	Follows     *uint64 // the ID of the stream's last batch
	Token       *string // the stream's fencing token
	MatchSeqNum *uint64 // the sequence number that the first record gets

	Commands []Command // in the order of their records
}

// Command is a record that fences or trims its stream.
type Command struct {
	Record uint64  // its index in the batch
	Fence  *string // the new fencing token; nil: the command trims
	Trim   uint64  // the first record to keep
}

// Refusal says why a request is refused.
type Refusal string

// The refusals. An append gets the first that applies.
const (
	Accepted    Refusal = ""
	Deleted     Refusal = "deleted"
	OutOfOrder  Refusal = "out of order"
	WrongToken  Refusal = "wrong fencing token"
	WrongSeqNum Refusal = "wrong sequence number"
	Trimmed     Refusal = "trimmed"
	BeyondTail  Refusal = "beyond the tail"
)

// State is what a sequence of batches has made of a stream.
type State struct {
	Next      uint64 // the sequence number of the next record
	Timestamp uint64 // of the last record
	Token     string // the fencing token
	Trim      uint64 // commands have trimmed the records below
	Last      uint64 // the ID of the last batch
}

// Check says whether the conditions of a batch hold.
func (s State) Check(b *Batch) Refusal {
	switch {
	case b.Follows != nil && (*b.Follows != s.Last || s.Last == 0):
		return OutOfOrder
	case b.Token != nil && *b.Token != s.Token:
		return WrongToken
	case b.MatchSeqNum != nil && *b.MatchSeqNum != s.Next:
		return WrongSeqNum
	}
	return Accepted
}

// Entry is a batch in a stream. It holds the records [Before.Next, After.Next).
type Entry struct {
	ID            uint64
	Before, After State
	Timestamps    []uint64 // the batch's, raised so that they never fall
}

// Stream is one stream. The zero value is an empty one.
type Stream struct {
	entries []Entry
	trim    uint64
	deleted bool
}

// Entries returns every batch that was ever appended. The caller must not change them.
func (s *Stream) Entries() []Entry { return s.entries }

// StateAfter returns the state after the first n batches.
func (s *Stream) StateAfter(n int) State {
	if n == 0 {
		return State{}
	}
	return s.entries[n-1].After
}

// Tail returns the present state.
func (s *Stream) Tail() State { return s.StateAfter(len(s.entries)) }

// First returns the first record that is not trimmed, or the tail if all are.
func (s *Stream) First() uint64 { return max(s.trim, s.Tail().Trim) }

// Append appends a batch if its conditions hold.
func (s *Stream) Append(b *Batch) (Entry, Refusal) {
	if s.deleted {
		return Entry{}, Deleted
	}
	state := s.Tail()
	if why := state.Check(b); why != Accepted {
		return Entry{}, why
	}
	e := Entry{ID: b.ID, Before: state, Timestamps: make([]uint64, len(b.Timestamps))}
	for i, t := range b.Timestamps {
		state.Timestamp = max(state.Timestamp, t)
		e.Timestamps[i] = state.Timestamp
	}
	for _, c := range b.Commands {
		if c.Fence != nil {
			state.Token = *c.Fence
		} else { // A command trims itself at most, and nothing that follows it.
			state.Trim = max(state.Trim, min(c.Trim, state.Next+c.Record+1))
		}
	}
	state.Next, state.Last = state.Next+b.Count, b.ID
	e.After = state
	s.entries = append(s.entries, e)
	return e, Accepted
}

// Trim removes the records below a sequence number, without a command.
func (s *Stream) Trim(to uint64) Refusal {
	switch {
	case s.deleted:
		return Deleted
	case to > s.Tail().Next:
		return BeyondTail
	}
	s.trim = max(s.trim, to)
	return Accepted
}

// Delete deletes the stream for good.
func (s *Stream) Delete() { s.deleted = true }

// IsDeleted reports whether the stream is deleted.
func (s *Stream) IsDeleted() bool { return s.deleted }

// Index returns the index of the entry that holds a record, or the number of entries.
func (s *Stream) Index(seqNum uint64) int {
	return sort.Search(len(s.entries), func(i int) bool { return s.entries[i].After.Next > seqNum })
}

// Covering returns the entries that hold the first limit records from a sequence number on,
// whether or not they can still be read.
func (s *Stream) Covering(from, limit uint64) []Entry {
	rest := s.entries[s.Index(from):]
	n := sort.Search(len(rest), func(i int) bool { return max(rest[i].Before.Next, from)-from >= limit })
	return rest[:n]
}

// Read returns the entries that a read of at most limit records needs.
func (s *Stream) Read(from, limit uint64) ([]Entry, Refusal) {
	switch {
	case s.deleted:
		return nil, Deleted
	case from < s.First():
		return nil, Trimmed
	case from > s.Tail().Next:
		return nil, BeyondTail
	}
	return s.Covering(from, limit), Accepted
}

// SeekTime returns the first record that is not trimmed and has this timestamp or a later one,
// or the tail if there is none.
func (s *Stream) SeekTime(timestamp uint64) uint64 {
	for _, e := range s.entries {
		for i, t := range e.Timestamps {
			if t >= timestamp {
				return max(e.Before.Next+uint64(i), s.First())
			}
		}
	}
	return s.Tail().Next
}
