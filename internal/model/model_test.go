package model

import (
	"math"
	"testing"
)

// sample has the records [0, 3) and [3, 6), is trimmed to 4 and fenced with "a".
func sample() *Stream {
	var s Stream
	s.Append(&Batch{ID: 1, Count: 3, Timestamps: []uint64{5, 3, 9}})
	s.Append(&Batch{ID: 2, Count: 3, Timestamps: []uint64{1, 10, 12}, Commands: []Command{{Trim: math.MaxUint64}, {Record: 1, Fence: new("a")}}})
	return &s
}

func TestAppend(t *testing.T) {
	if got, want := sample().Tail(), (State{Next: 6, Timestamp: 12, Token: "a", Trim: 4, Last: 2}); got != want {
		t.Errorf("tail %+v, want %+v", got, want)
	}
	for want, b := range map[Refusal]Batch{
		Accepted:    {Follows: new(uint64(2)), Token: new("a"), MatchSeqNum: new(uint64(6))},
		OutOfOrder:  {Follows: new(uint64(1)), Token: new("")},
		WrongToken:  {Token: new(""), MatchSeqNum: new(uint64(0))},
		WrongSeqNum: {MatchSeqNum: new(uint64(0))},
	} {
		s := sample()
		if _, got := s.Append(&b); got != want || (len(s.Entries()) == 3) != (want == Accepted) {
			t.Errorf("%q with %d entries, want %q", got, len(s.Entries()), want)
		}
	}
}

func TestRead(t *testing.T) {
	s := sample()
	for _, c := range []struct {
		from, limit uint64
		covering    int
		want        Refusal
	}{{0, 3, 1, Trimmed}, {2, 2, 2, Trimmed}, {4, 0, 0, Accepted}, {4, math.MaxUint64, 1, Accepted}, {6, 1, 0, Accepted}, {7, 1, 0, BeyondTail}} {
		if _, got := s.Read(c.from, c.limit); got != c.want || len(s.Covering(c.from, c.limit)) != c.covering {
			t.Errorf("%+v: %q, %v", c, got, s.Covering(c.from, c.limit))
		}
	}
	for timestamp, want := range map[uint64]uint64{0: 4, 10: 4, 11: 5, 13: 6} {
		if got := s.SeekTime(timestamp); got != want {
			t.Errorf("time %d is at %d, want %d", timestamp, got, want)
		}
	}
	if s.Trim(7) != BeyondTail || s.Trim(6) != Accepted || s.Trim(0) != Accepted || s.First() != 6 {
		t.Errorf("trimmed to %d, want 6", s.First())
	}
	s.Delete()
	if _, got := s.Read(6, 1); got != Deleted {
		t.Errorf("a deleted stream reads: %q", got)
	}
}
