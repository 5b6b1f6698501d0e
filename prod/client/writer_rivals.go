package client

import (
	"context"
	"fmt"
	"time"
)

// A Writer inspects at most so many records of others, for so long.
const maxInspected, inspectWithin = 1000, 5 * time.Second

// errMayBeAnothers ends a Writer that has lost an answer. It recognises its batch by the content, which proves nothing
// in a stream that has other producers.
var errMayBeAnothers = fmt.Errorf("%w: equal records are at their position, but another producer may have sent those", ErrUndecided)

// hasOnlyCommands reports whether all records in [from, to) are known to be trims or fences.
func (s *Stream) hasOnlyCommands(ctx context.Context, from, to uint64) bool {
	if to <= from {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, inspectWithin)
	defer cancel()
	for record, err := range s.Read(ctx, From(from), Count(min(to-from, maxInspected))) {
		if _, isCommand := record.Command(); err != nil || !isCommand || record.SeqNum != from {
			return false
		}
		from++
	}
	return from == to
}
