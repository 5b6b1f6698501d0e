package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/restore"
	"nova/prod/star"
)

// eachStream calls f for each stream of the past that is recovered.
func (s *session) eachStream(ctx context.Context, past *restore.Past, f func(star.Info) error) error {
	if s.order.Stream == "" {
		return past.Session.Streams(ctx, s.order.Basin, func(in star.Info) error {
			if !s.covers(Name{in.Stream.Bucket, in.Stream.Name}) {
				return nil
			}
			return f(in)
		})
	}
	id, err := past.Session.Lookup(ctx, s.order.Basin, s.order.Stream)
	if err != nil {
		return err
	}
	in, err := past.Session.Info(ctx, id)
	if err != nil {
		return err
	}
	return f(in)
}

// resultOf returns the name that the server is sent for the result of a stream.
func (s *session) resultOf(in *star.Info) Name {
	return s.sent(Name{s.order.ToBasin, cmp.Or(s.order.ToStream, in.Stream.Name)})
}

// ErrNoRoom is wrapped by the refusal of a recovery that would fill the server's disk.
var ErrNoRoom = errors.New("the server's disk has too little room")

// ErrNoQuota is wrapped by the refusal of a recovery that would exceed its tenant's limit on stored bytes.
var ErrNoQuota = errors.New("the token's tenant would exceed its limit stored-bytes, and could no longer append")

// checkRoom refuses a recovery that would stop all appends, or those of its tenant. On the disk, each record
// is written to a slot and rewritten, and the hold keeps both.
func (s *session) checkRoom(ctx context.Context, past *restore.Past, target *client.Client) error {
	room, quota := s.server.Room, s.server.Quota
	if room == nil && quota == nil {
		return nil
	}
	fits := func(need int64, free *int64) bool { return free == nil || need <= max(*free, 0) }
	var size, plainSize int64
	for _, asksTarget := range []bool{false, true} { // What an earlier run has copied needs no room.
		size, plainSize = 0, 0
		err := s.eachStream(ctx, past, func(in star.Info) error {
			if to := s.resultOf(&in); asksTarget {
				tail, _ := target.Stream(to.Basin, to.Stream).Tail(ctx) // Without an answer all records count.
				in.First = max(in.First, tail.SeqNum)
			}
			stored, plain, err := past.Size(ctx, in.ID, in.First)
			size, plainSize = size+stored, plainSize+plain
			return err
		})
		if err != nil || (fits(2*size, room) && fits(plainSize, quota)) {
			return err
		}
	}
	if !fits(plainSize, quota) {
		return fmt.Errorf("%w: the copy needs %d MiB more than it has left. Make room, have the limit raised, "+
			"or have an operator recover into a name outside the tenant's scope", ErrNoQuota, (plainSize-*quota)>>20+1)
	}
	return fmt.Errorf("%w: the recovery needs %d MiB above the reserve, which is twice its records. Add %d MiB, by enlarging the disk "+
		"or removing other files from it. Deleting streams frees nothing until the recovery has ended",
		ErrNoRoom, (2*size)>>20+1, (2*size-*room)>>20+1)
}

// Policy is a retention and a delete-on-empty that some streams had, and that their results lack.
type Policy struct {
	AgeSecs, EmptySecs uint64
	Streams            int
	First              Name // of the results, as the token names it
}

// notePolicies sets Recovery.Policies.
func (s *session) notePolicies(ctx context.Context, past *restore.Past, target *client.Client) error {
	s.Policies = nil
	return s.eachStream(ctx, past, func(in star.Info) error {
		age, empty := uint64(in.Stream.MaxAge+999)/1000, uint64(in.Stream.DeleteOnEmpty+999)/1000
		if s.order.Stream != "" {
			s.warnOfShorterAge(ctx, target, age)
		}
		if age == 0 && empty == 0 {
			return nil
		}
		to := s.resultOf(&in)
		if _, isNew := s.copier.opened.Load(to); !isNew {
			return nil
		}
		if i := slices.IndexFunc(s.Policies, func(p Policy) bool { return p.AgeSecs == age && p.EmptySecs == empty }); i >= 0 {
			s.Policies[i].Streams++
		} else {
			s.Policies = append(s.Policies, Policy{age, empty, 1, to})
		}
		return nil
	})
}

// warnOfShorterAge warns if the original goes on dropping records sooner than it did.
func (s *session) warnOfShorterAge(ctx context.Context, present *client.Client, secs uint64) {
	name := s.sent(sourceOf(s.order))
	is, err := present.Stream(name.Basin, name.Stream).Config(ctx)
	if err == nil && s.elsewhere == "" && is.RetentionPolicy != nil && outlasts(secs, is.RetentionPolicy.AgeSecs) {
		s.OnWarning(fmt.Sprintf("%s itself still drops its records after %s: at that time it had --max-age %s",
			name, human.Seconds(is.RetentionPolicy.AgeSecs), human.Seconds(secs)))
	}
}
