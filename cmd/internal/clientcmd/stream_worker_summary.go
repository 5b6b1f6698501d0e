package clientcmd

import (
	"fmt"
	"slices"
	"strings"

	"nova/internal/human"
)

const maxNamedStreams = 10

// batchSummary says which records a batch has, so that the user can find the one at which a command has failed.
type batchSummary struct {
	streams    []streamSpan // in the order of the batch
	hasCommand bool
	events     int // of streams that are gone
}

type streamSpan struct {
	name        string
	first, last uint64
}

func (b *batchSummary) add(stream string, seqNum uint64, isCommand bool) {
	b.hasCommand = b.hasCommand || isCommand
	i := slices.IndexFunc(b.streams, func(s streamSpan) bool { return s.name == stream })
	if i < 0 {
		b.streams = append(b.streams, streamSpan{stream, seqNum, seqNum})
		return
	}
	s := &b.streams[i]
	s.first, s.last = min(s.first, seqNum), max(s.last, seqNum)
}

func (b *batchSummary) String() string {
	var spans []string
	for _, s := range b.streams[:min(len(b.streams), maxNamedStreams)] {
		if s.first == s.last {
			spans = append(spans, fmt.Sprintf("record %d of %q", s.first, s.name))
		} else {
			spans = append(spans, fmt.Sprintf("records %d to %d of %q", s.first, s.last, s.name))
		}
	}
	if others := len(b.streams) - len(spans); others > 0 {
		spans = append(spans, "and records of "+human.Count(others, "more stream"))
	}
	if b.events > 0 {
		spans = append(spans, human.Count(b.events, "event")+" of --deletions")
	}
	text := "The batch has " + strings.Join(spans, ", ")
	if b.hasCommand {
		text += "\nIt has a trim or fence, which the command may have to skip: its only header has an empty name"
	}
	if len(b.streams)+b.events > 1 || (len(b.streams) == 1 && b.streams[0].first != b.streams[0].last) {
		text += "\n--limit N makes batches smaller, and --limit 1 finds a record that always fails"
	}
	return text
}
