package overview

import (
	"context"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/daemon"
)

// goneStream is a deleted stream. It is being taken apart, or the diaries tell of it.
type goneStream struct {
	byClient  bool
	deletedAt core.Ms // 0: its rows are gone
	marker    string  // of its teardown, while it has rows
	at        core.Ms // when that marker is due, or when the last row went
}

// goneStreams returns the deleted streams that had one of some addresses, and since when the diaries tell.
func (o *Overview) goneStreams(ctx context.Context, means []string) (gone []goneStream, begins core.Ms, err error) {
	for shard := range o.Dials.Shards {
		from, end := keys.MarkersRange(keys.Teardown, shard)
		if _, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
			due, err := keys.ParseDue(r.Key)
			if err != nil {
				return nil
			}
			s, found, err := decoded(ctx, o, keys.Stream(due.Stream), format.DecodeStream)
			if err == nil && found && slices.Contains(means, s.Bucket+"/"+s.Name) {
				gone = append(gone, goneStream{daemon.DeletedByClient(&s), s.DeletedAt, r.Key, due.At})
			}
			return err
		}); err != nil {
			return nil, 0, err
		}
	}
	if gone != nil {
		return gone, 0, nil
	}
	all, begins, err := o.Deletions(ctx, 0)
	for i := range all {
		for _, name := range all[i].Streams {
			if slices.Contains(means, name) {
				return []goneStream{{byClient: slices.Contains(all[i].ByClient, name), at: all[i].At}}, begins, nil
			}
		}
	}
	return nil, begins, err
}

// whyGoneStream explains a stream that has no name any more.
func (o *Overview) whyGoneStream(ctx context.Context, what string) (Explanation, error) {
	e := Explanation{Kind: "stream, star or object", Name: what}
	var means []string
	for _, a := range addresses(what) {
		means = append(means, a[0]+"/"+a[1])
	}
	gone, begins, err := o.goneStreams(ctx, means)
	for _, s := range gone {
		if e.Kind = "stream"; s.marker != "" {
			e.is("deleted: its rows are being removed")
			e.tell(s.deletedAt, "it was deleted %s", deletedBy(s.byClient))
			e.tell(s.at, "the duty teardown goes on with it: marker %s", s.marker)
		} else {
			e.is("gone")
			e.tell(0, "it was deleted %s", deletedBy(s.byClient))
			e.tell(s.at, "nothing of it was left in the metastore: its objects went, or go, by the duty reap")
		}
	}
	if err == nil && gone == nil {
		e.State = "there is nothing of this name"
		e.tell(0, "give a basin, basin/stream, basin/stream@number, the key of an object, a star, or a marker as nova parked ls prints it")
		tellReach(&e, begins)
	}
	return e, err
}

// tellPredecessor mentions the earlier streams of a living one's name.
func (o *Overview) tellPredecessor(ctx context.Context, e *Explanation, address string) error {
	gone, _, err := o.goneStreams(ctx, []string{address})
	for _, s := range gone {
		deleted, at, when := core.Ms(0), "TIME", " with a time before that"
		if s.marker != "" {
			deleted, at, when = s.deletedAt, human.Instant(time.UnixMilli(int64(s.deletedAt-1))), ""
		}
		basin, stream, _ := strings.Cut(address, "/")
		e.tell(deleted, "an earlier stream of this name was deleted %s. Within the undo window, this brings it back%s: nova stream recover -b %s --at %s --to NEW %s",
			deletedBy(s.byClient), when, remedy.ShellWord(basin), at, remedy.Argument(stream))
	}
	return err
}
