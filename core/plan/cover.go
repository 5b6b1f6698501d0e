package plan

import "nova/core/format"

// Match says how an object that stands at the output's key compares with the output.
type Match uint8

const (
	MatchForeign Match = iota // the object holds records that the output does not: refuse, loudly
	MatchMidRow               // the object ends inside a row: corruption
	MatchOther                // the object was planned from newer or more rows: plan again
	MatchCovers               // the object holds the whole output, or its first rows
	MatchShorter              // the object ends among those that the output merges: another rewrite of the first has the key
)

var matchNames = [...]string{"foreign", "mid-row", "other", "covers", "shorter"}

func (m Match) String() string {
	if int(m) < len(matchNames) {
		return matchNames[m]
	}
	return "match?"
}

// Compare compares the footer of an object that stands at the output's key with the
// output. rows is how many of the output's rows the object covers. The object may
// hold chunks that the output drops: its writer read an older watermark. If the
// object lacks chunks that the output keeps, the output's watermark is the older
// one, and the output must be planned again.
func (l *Layout) Compare(f format.Footer) (rows int, m Match) {
	n := f.Len()
	if n == 0 {
		return 0, MatchForeign
	}
	from, first := 0, f.Chunk(0).First
	for from < len(l.Chunks) && l.Chunks[from].First < first {
		from++
	}
	if from == len(l.Chunks) {
		return 0, MatchForeign
	}
	for i := 0; i < n && from+i < len(l.Chunks); i++ {
		if !sameRecords(f.Chunk(i), l.Chunks[from+i]) {
			return 0, MatchForeign
		}
	}
	end := from + n
	switch {
	case from > l.DeadChunks || end > len(l.Chunks):
		return 0, MatchOther
	case end < l.BaseChunks-l.mergedChunks:
		return 0, MatchMidRow
	case end < l.BaseChunks:
		return 0, MatchShorter
	case end == l.BaseChunks && l.BaseChunks > 0:
		return 0, MatchCovers
	}
	for i, e := range l.RowEnds {
		if e == end {
			return i + 1, MatchCovers
		}
	}
	return 0, MatchMidRow
}

// sameRecords reports whether two chunks are equal but for their offsets.
func sameRecords(a, b format.Chunk) bool {
	a.Off, b.Off = 0, 0
	return a == b
}
