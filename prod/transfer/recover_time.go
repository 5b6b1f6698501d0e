package transfer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"nova/core"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/restore"
)

// checkTime warns of a time that evidently brings no record back. It refuses one that brings nothing at
// all, since the empty result would take the name from the next attempt.
func (s *session) checkTime(ctx context.Context, past *restore.Past, source, present *client.Client) error {
	hadRecords, isGone, err := s.survey(ctx, source, present)
	from := sourceOf(s.order)
	var finding string
	switch {
	case isAbsent(err):
		finding = fmt.Sprintf("there was no %s at %s: check the name, and give a time between its creation and its deletion",
			from, human.Instant(s.At))
	case err != nil || hadRecords && isGone:
		return atSource(err)
	case hadRecords:
		finding = fmt.Sprintf("%s still has all that it had at %s: to undo a mistake, go back further", from, human.Instant(s.At))
	default:
		finding = fmt.Sprintf("%s had no records at %s: to undo a mistake, go back further", from, human.Instant(s.At))
	}
	wrong := &WrongTime{}
	if at, _ := past.LastDeletion(ctx, from.Basin, from.Stream); at != 0 { // The advice is right without it too.
		finding += fmt.Sprintf(". A stream of this name was deleted at %s", human.Instant(timeOf(at)))
		wrong.Better = timeOf(at - 1)
	}
	if hadRecords || isGone {
		s.tooLate = true
		s.OnWarning(finding)
		return nil
	}
	wrong.error = errors.New(finding)
	return wrong
}

func timeOf(at core.Ms) time.Time { return time.UnixMilli(int64(at)) }

// survey reports whether any stream of the source has records, and whether the present lacks one of those
// streams or records.
func (s *session) survey(ctx context.Context, source, present *client.Client) (hadRecords, isGone bool, _ error) {
	from := sourceOf(s.order)
	streams := source.Streams(ctx, from.Basin, s.order.Prefix)
	if from.Stream != "" {
		info, err := describe(ctx, source, from)
		if err != nil {
			return false, false, err
		}
		streams = only(info)
	} else if _, err := present.BasinConfig(ctx, from.Basin); err != nil {
		isGone = true
	}
	for was, err := range streams {
		if err != nil {
			return false, false, err
		}
		name := Name{from.Basin, was.Name}
		if !s.selects(name) {
			continue
		}
		first, has, err := firstRecord(ctx, source, name)
		if err != nil { // It may need another key. The copy says so.
			return true, true, nil
		}
		hadRecords, isGone = hadRecords || has, isGone || !stillHas(ctx, present, s.sent(name), was.CreatedAt, first, has)
		if hadRecords && isGone {
			break
		}
	}
	return hadRecords, isGone, nil
}

// stillHas reports whether a name is known to have the same stream as before, with its first record if it had one.
func stillHas(ctx context.Context, present *client.Client, name Name, created time.Time, first uint64, hadRecords bool) bool {
	is, err := describe(ctx, present, name)
	if err != nil || !is.CreatedAt.Equal(created) {
		return false
	}
	if !hadRecords {
		return true
	}
	now, has, _ := firstRecord(ctx, present, name) // After an error it has none.
	return has && now <= first
}

func firstRecord(ctx context.Context, server *client.Client, name Name) (seqNum uint64, has bool, _ error) {
	for r, err := range server.Stream(name.Basin, name.Stream).Read(ctx, client.From(0), client.Count(1)) {
		return r.SeqNum, err == nil, err
	}
	return 0, false, nil
}
