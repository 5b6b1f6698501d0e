package faults

import (
	"fmt"
	"strconv"
)

// Tour is a run's share of all crash points. The run strikes at each of them: the first time
// that a process passes it, the second, the fourth, the eighth and so on. Some mistakes show only
// if a process stands still at one crash point, or if a request is slow there, and nobody knows
// beforehand at which: so every crash point has its turn.
//
// Tours are numbered from 1. ToursPerRound tours that follow each other make a round, and each
// crash point is in exactly one tour of a round. The next round deals the crash points out anew,
// so that others are struck in one run, and with other faults.
//
// Every tour also cuts at every row of the crash table, twice at most. The zero Tour strikes nowhere.
type Tour uint32

// ToursPerRound is how many tours make a round.
const ToursPerRound = 12

// tourKinds are the faults of a tour. A crash point begins with another of them in each round,
// and takes the next one with each strike.
var tourKinds = [...]Kind{Pause, Slow, Refusal, CutAfter, Pause, Late, DamagedRow, Slow, CutSilent, LostReply, Pause, Jump, CutBefore}

// tourOf returns the tour of a seed. Every third seed has none.
func tourOf(seed uint64) Tour {
	if seed%3 == 2 {
		return 0
	}
	return Tour(1 + (seed-seed/3)%(1<<31))
}

// Visits reports whether the tour strikes at a crash point, an index of boundaries.CrashPoints.
func (t Tour) Visits(crashPoint int) bool {
	return t > 0 && spread(crashPoint, t.round())%ToursPerRound == uint32(t-1)%ToursPerRound
}

// Kind returns the fault with which the tour strikes at a crash point, if it has struck there
// this many times before.
func (t Tour) Kind(crashPoint, before int) Kind {
	return tourKinds[(spread(crashPoint, 0)+t.round()+uint32(before))%uint32(len(tourKinds))]
}

// round returns the number of the tour's round, from 1.
func (t Tour) round() uint32 { return 1 + uint32(t-1)/ToursPerRound }

// spread returns a number that looks random, but depends on the crash point and the round alone.
func spread(crashPoint int, round uint32) uint32 {
	h := uint64(crashPoint+1)*0x9e3779b97f4a7c15 ^ uint64(round)*0xd1342543de82ef95
	h = (h ^ h>>32) * 0xda942042e4dd58b5
	return uint32(h >> 40)
}

// tourWord begins the tour in the text of a plan.
const tourWord = "tour="

func parseTour(s string) (Tour, error) {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("%w: tour %q is no number from 1 on", ErrPlan, s)
	}
	return Tour(n), nil
}
