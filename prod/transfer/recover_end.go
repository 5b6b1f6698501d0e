package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
)

// endEarlierHolds ends the holds that a success has made useless: those of its source that have its time or its
// target. Any other may be somebody's only way back to its time, and is only named.
func (s *session) endEarlierHolds(ctx context.Context, buckets *cluster.Buckets) {
	all, err := restore.Holds(ctx, buckets)
	for _, h := range all {
		own, asTyped := sameSource(h.Recovery, s.order), h.Provisional && sameSource(h.Recovery, s.within(s.Prefix))
		switch {
		case (own || asTyped) && h.At == s.order.At, own && targetOf(h.Recovery) == targetOf(s.order) && !s.tooLate:
			err = errors.Join(err, restore.EndHold(ctx, buckets, h))
			if !h.Provisional && targetOf(h.Recovery) != targetOf(s.order) {
				s.warnIfLeftClosed(ctx, h.Recovery)
			}
		case own:
			s.OnWarning(fmt.Sprintf("the unfinished recovery into %s delays all deletion until %s: %s says how to resume it",
				targetOf(h.Recovery), human.Instant(timeOf(h.Until)), s.Config.Spell.Command("nova status")))
		}
	}
	if err != nil {
		s.OnWarning("a hold may stay, and delay all deletion, until " + s.Config.Spell.Command("nova status") +
			" no longer shows it: " + err.Error())
	}
}

// warnIfLeftClosed warns of the target of an earlier order, unless that is known to be open or absent.
func (s *session) warnIfLeftClosed(ctx context.Context, o restore.Recovery) {
	whole := targetOf(o)
	server, err := s.connect("")
	if err == nil && o.Stream != "" && s.checkScope(o) == nil {
		o.Prefix, o.Stream, o.ToStream = s.implied, s.sent(sourceOf(o)).Stream, s.sent(whole).Stream
		config, err := server.Stream(o.ToBasin, o.ToStream).Config(ctx)
		if isAbsent(err) || err == nil && !isUnfinished(config) {
			return
		}
	}
	s.OnWarning(fmt.Sprintf("an earlier run may have left %s unfinished, and closed to clients. "+
		"Its command with --abort deletes that copy, and leaves this one", whole))
}

// ErrNothingToAbort is wrapped by the error of an Abort that finds no hold, and nothing closed.
var ErrNothingToAbort = errors.New("there is no such unfinished recovery")

// Abort gives up the unfinished recoveries of From: only those at At and into To, unless these are zero. It deletes
// their closed streams, opens their basins, and ends their holds. Streams that are whole stay. Done is told of each step.
// If From is To and At is zero, it gives up all recoveries into To: a closed stream does not tell its source.
func (r *Recovery) Abort(ctx context.Context, done func(text string)) error {
	buckets, err := restore.OpenBuckets(ctx, r.Config, r.Cluster)
	if err != nil {
		return unchanged(err)
	}
	defer buckets.Close()
	s, err := r.begin(ctx, buckets.Identity().Cluster)
	if err != nil {
		return unchanged(err)
	}
	holds, err := restore.Holds(ctx, buckets)
	if err != nil {
		return unchanged(err)
	}
	anySource := r.From == r.To && s.order.At == 0
	holds = slices.DeleteFunc(holds, func(h restore.Held) bool {
		if anySource && !h.Provisional && targetOf(h.Recovery) == targetOf(s.order) {
			return !strings.HasPrefix(h.Prefix, s.order.Prefix) || s.checkScope(h.Recovery) != nil
		}
		return !sameSource(h.Recovery, s.order) || s.order.At != 0 && h.At != s.order.At ||
			r.To != Name{} && targetOf(h.Recovery) != targetOf(s.order)
	})
	nothing := fmt.Errorf("%s: %w: %s lists those that there are",
		sourceOf(s.order), ErrNothingToAbort, s.Config.Spell.Command("nova status"))
	report := func(text string) {
		nothing = nil
		done(text)
	}
	for _, h := range holds {
		if err := s.removeResult(ctx, h.Recovery, report); err != nil {
			return err
		}
		if err := restore.EndHold(ctx, buckets, h); err != nil {
			return err
		}
		report(fmt.Sprintf("ended the hold on %s as of %s", sourceOf(h.Recovery), human.Instant(timeOf(h.At))))
	}
	if anySource || r.To != (Name{}) && s.order.At != 0 { // Its hold may have ended.
		err = s.removeResult(ctx, s.order, report)
	}
	return cmp.Or(err, nothing)
}

// ofNoRecovery is a key that every closed stream and basin refuses.
const ofNoRecovery = "of no recovery"

// removeResult deletes the streams that an order keeps closed, and opens its basin. Only a refusal by the
// server shows that no client has written to a stream.
func (s *session) removeResult(ctx context.Context, o restore.Recovery, done func(string)) error {
	own, errOwn := s.connect(s.keyOf(o))
	other, errOther := s.connect(ofNoRecovery)
	if err := cmp.Or(errOwn, errOther, s.checkScope(o)); err != nil {
		return err
	}
	for info, err := range s.results(ctx, own, o) {
		var deleted bool
		if err == nil {
			deleted, err = deleteIfClosed(ctx, own.Stream(o.ToBasin, info.Name), other.Stream(o.ToBasin, info.Name))
		}
		if deleted {
			done("deleted the unfinished " + Name{o.ToBasin, info.Name}.String())
		} else if err != nil && !isAbsent(err) {
			return atTarget(err)
		}
	}
	if o.ToStream != "" {
		return nil
	}
	if err := openBasin(ctx, other, o.ToBasin); isAbsent(err) {
		return nil
	} else if !isClosed(err) {
		return err
	}
	err := openBasin(ctx, own, o.ToBasin)
	if err == nil {
		done("opened " + targetOf(o).String() + " to other clients")
	}
	return unlessClosed(err)
}

// results lists the streams into which an order may have written. That of a single stream has only its name.
func (s *session) results(ctx context.Context, server *client.Client, o restore.Recovery) iter.Seq2[s2.StreamInfo, error] {
	if o.ToStream != "" {
		return only(s2.StreamInfo{Name: s.sent(targetOf(o)).Stream})
	}
	return server.Streams(ctx, o.ToBasin, strings.TrimPrefix(o.Prefix, s.implied))
}

// deleteIfClosed deletes a stream that only one of two recoveries may use.
func deleteIfClosed(ctx context.Context, own, other *client.Stream) (deleted bool, _ error) {
	if closed, err := isClosedFor(ctx, own, other); !closed {
		return false, err
	}
	err := own.Delete(ctx)
	return err == nil, err
}

// isClosedFor reports whether only the first of two recoveries may use a stream.
func isClosedFor(ctx context.Context, own, other *client.Stream) (bool, error) {
	if config, err := own.Config(ctx); err != nil || !isUnfinished(config) {
		return false, err
	}
	if _, err := own.Tail(ctx); err != nil {
		return false, unlessClosed(err)
	}
	if _, err := other.Tail(ctx); !isClosed(err) {
		return false, err
	}
	return true, nil
}

// openBasin opens a basin that the client's recovery has created. A token that may not do so has not closed it.
func openBasin(ctx context.Context, server *client.Client, name string) error {
	if _, err := server.ConfigureBasin(ctx, name, s2.BasinPatch{}); !s2.HasCode(err, s2.CodePermissionDenied) {
		return atTarget(err)
	}
	return nil
}

// isClosed reports whether a request that creates nothing has met the result of another recovery.
func isClosed(err error) bool { return s2.HasCode(err, s2.CodeExists) }

func unlessClosed(err error) error {
	if isClosed(err) {
		return nil
	}
	return err
}

func isAbsent(err error) bool {
	return s2.HasCode(err, s2.CodeStreamNotFound) || s2.HasCode(err, s2.CodeBasinNotFound) || s2.HasCode(err, s2.CodeBasinDeletionPending)
}
