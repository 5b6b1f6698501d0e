package status

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/api/unfinished"
	"nova/prod/restore"
)

// Closed is a stream, or a basin, that refuses clients until its recovery has finished.
type Closed struct {
	Basin  string `json:"basin"`
	Stream string `json:"stream,omitempty"`
}

const (
	// closedSearch is how many basins, and of the newest streams, a status reads at least. nova why tells of any other.
	closedSearch = 1000
	// mostClosed is how many it names.
	mostClosed = 5
)

// closed finds the unfinished results of recoveries.
func (o *Overview) closed(ctx context.Context) (all []Closed, err error) {
	from, end := keys.BasinsRange()
	if _, err := o.sample(ctx, from, end, closedSearch, func(r core.Row, _ float64) {
		name, _ := keys.ParseBasin(r.Key) // nova verify reports damaged rows.
		if b, _ := format.DecodeBasin(r.Val); b.DeletedAt == 0 && unfinished.In(b.Request) != "" {
			all = append(all, Closed{Basin: name})
		}
	}); err != nil {
		return nil, err
	}
	var lowest uint64 // of the counters, each of which gives the next id to some names
	from, end = keys.StreamCountersRange()
	if _, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
		last, _ := format.DecodeNumber(r.Val)
		lowest = min(cmp.Or(lowest, last), last)
		return nil
	}); err != nil {
		return nil, err
	}
	_, end = keys.StreamsRange()
	_, err = o.sample(ctx, keys.Stream(lowest-min(lowest, closedSearch)), end, mostMarkers, func(r core.Row, _ float64) {
		if s, _ := format.DecodeStream(r.Val); unfinished.Stream(&s) != "" {
			all = append(all, Closed{s.Bucket, s.Name})
		}
	})
	return all, err
}

// judgeRecoveries asks for a look once a recovery keeps clients or garbage waiting.
func (o *Overview) judgeRecoveries(s *Status) {
	for _, h := range s.Holds {
		if line := o.holdLine(h); s.At > cmp.Or(h.At, h.Since)+2*o.Dials.ReadGrace {
			s.Reasons = append(s.Reasons, line)
		} else {
			s.Delays = append(s.Delays, line)
		}
	}
	for _, c := range s.Closed[:min(len(s.Closed), mostClosed)] {
		s.Reasons = append(s.Reasons, o.closedLine(c))
	}
	if n := len(s.Closed) - mostClosed; n > 0 {
		s.Reasons = append(s.Reasons, count(int64(n), "more stream is", "more streams are")+" closed by recoveries")
	}
}

func (o *Overview) holdLine(h restore.Held) string {
	if h.Basin == "" {
		return fmt.Sprintf("a recovery that does not name its stream holds all garbage until %s, or until it has finished", human.Moment(h.Until))
	}
	token := ""
	if h.Provisional { // Its names lack the token's prefix.
		token = " with the token that began it"
	}
	return fmt.Sprintf("the unfinished recovery of %s holds all garbage until %s. Adding --abort to the following command would end that hold, "+
		"delete the unfinished copy, and give up the records that only the hold keeps. For an encrypted stream, add --encryption-key-file. "+
		"If the recovery has stopped, resume it%s: %s",
		nameOf(h.Basin, h.Stream), human.Moment(h.Until), token, recoverCommand(o.config.Spell, h.Recovery))
}

// closedLine has no command, because only a hold knows the source and the time.
func (o *Overview) closedLine(c Closed) string {
	return nameOf(c.Basin, c.Stream) + " is closed to clients until its recovery has finished. If that has stopped, repeat your command, " +
		"with the time that it had then. If that time is no longer kept, the command says how to keep what was copied"
}

func nameOf(basin, stream string) string {
	if stream == "" {
		return "basin " + human.Quote(basin)
	}
	return human.Quote(basin + "/" + stream)
}

// recoverCommand returns the command that resumes a recovery, with some further flags.
func recoverCommand(spell remedy.Speller, r restore.Recovery, flags ...string) string {
	words := append([]string{spell.Command("nova basin recover")}, flags...)
	flag := func(name, value string) {
		if value != "" {
			words = append(words, name, remedy.ShellWord(value))
		}
	}
	if r.Stream != "" {
		words[0] = spell.Command("nova stream recover")
		flag("--basin", r.Basin)
		if r.ToBasin != r.Basin {
			flag("--to-basin", r.ToBasin)
		}
	}
	if r.At != 0 {
		flag("--at", human.Instant(time.UnixMilli(int64(r.At))))
	}
	flag("--prefix", r.Prefix)
	flag("--to", cmp.Or(r.ToStream, r.ToBasin))
	return strings.Join(append(words, remedy.Argument(cmp.Or(r.Stream, r.Basin))), " ")
}
