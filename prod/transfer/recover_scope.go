package transfer

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/restore"
	"nova/prod/s2"
)

// session is one run of a recovery, once its server has answered.
//
// Invariant: source and target are in one scope. Their names are made whole once, and the token's prefix is
// taken off a name only to send it to the server.
type session struct {
	*Recovery
	order     restore.Recovery // with whole names
	cluster   string           // the id of the buckets' cluster
	server    client.Cluster
	implied   string // the prefix that the server adds
	elsewhere string // see Run
	warnedAt  atomic.Int64
	tooLate   bool // the time may be after the mistake
}

// within returns the order with a prefix before its names.
func (r *Recovery) within(prefix string) restore.Recovery {
	o := restore.Recovery{Basin: r.From.Basin, ToBasin: r.To.Basin}
	if !r.At.IsZero() {
		o.At = core.Ms(max(r.At.UnixMilli(), 1))
	}
	if r.From.Stream == "" {
		o.Prefix = prefix
	} else {
		o.Stream = prefix + r.From.Stream
	}
	if r.To.Stream != "" {
		o.ToStream = prefix + r.To.Stream
	}
	return o
}

func sourceOf(o restore.Recovery) Name { return Name{o.Basin, o.Stream} }
func targetOf(o restore.Recovery) Name { return Name{o.ToBasin, o.ToStream} }

func sameSource(a, b restore.Recovery) bool {
	return sourceOf(a) == sourceOf(b) && a.Prefix == b.Prefix
}

// begin asks the server for its cluster and for the token's prefix.
func (r *Recovery) begin(ctx context.Context, read format.Cluster) (*session, error) {
	s := &session{Recovery: r, cluster: read.ID}
	server, err := r.Connect(client.AsRecovery(s2.AnyRecovery)) // A recovery also learns its quota.
	if err == nil {
		s.server, err = server.Cluster(ctx)
	}
	switch is, own := s.server, human.EscapeLine(read.String()); {
	case err != nil:
		return nil, err
	case is.ID == "" || is.Prefix == nil:
		return nil, fmt.Errorf("%w: it is no Nova of this release, and they hold %s", ErrOtherCluster, own)
	case is.ID != read.ID:
		s.elsewhere = fmt.Sprintf("cluster %q (id %s)", is.Name, human.Quote(is.ID))
		both := fmt.Errorf("%w: it serves %s, and they hold %s", ErrOtherCluster, s.elsewhere, own)
		if !r.AnyCluster {
			return nil, both
		}
		r.OnWarning(both.Error())
	}
	s.implied = *s.server.Prefix
	s.order = r.within(cmp.Or(r.Prefix, s.implied))
	return s, s.checkScope(s.order)
}

// checkScope refuses names that the token cannot reach.
func (s *session) checkScope(o restore.Recovery) error {
	source := cmp.Or(o.Stream, o.Prefix)
	for _, name := range []string{source, cmp.Or(o.ToStream, source)} {
		if !strings.HasPrefix(name, s.implied) || o.Stream != "" && name == s.implied {
			return fmt.Errorf("%s is outside the token's prefix %s: give that as --prefix, or use another token",
				human.Quote(name), human.Quote(s.implied))
		}
	}
	if o.ToStream != "" {
		return s2.CheckStreamName(o.ToStream)
	}
	return nil
}

// sent returns a whole name as the server must be sent it.
func (s *session) sent(n Name) Name { return Name{n.Basin, strings.TrimPrefix(n.Stream, s.implied)} }

// covers reports whether a stream is among those that are recovered.
func (s *session) covers(n Name) bool { return s.selects(n) && !s.copier.survivors[n] }

// findSurvivors notes the streams that a recovery of a basin into itself leaves alone, because they were not deleted.
// A later stream of the same name is no survivor: it keeps a deleted one from coming back, which is a failure.
func (s *session) findSurvivors(ctx context.Context, source, present *client.Client) error {
	s.copier.survivors = map[Name]bool{}
	o := &s.order
	if o.Stream != "" || o.Basin != o.ToBasin || s.elsewhere != "" {
		return nil
	}
	nextPresent, stop := iter.Pull2(present.Streams(ctx, o.Basin, strings.TrimPrefix(o.Prefix, s.implied)))
	defer stop()
	is, failed, more := nextPresent()
	for was, err := range source.Streams(ctx, o.Basin, o.Prefix) {
		if err != nil {
			return nil // checkTime and the copy meet it again, and explain it.
		}
		for more && failed == nil && s.implied+is.Name < was.Name {
			is, failed, more = nextPresent()
		}
		if !more || failed != nil {
			break
		}
		if s.implied+is.Name == was.Name && is.DeletedAt == nil && is.CreatedAt.Equal(was.CreatedAt) {
			s.copier.survivors[Name{o.Basin, was.Name}] = true
		}
	}
	if endsAll(ctx, failed) {
		return atTarget(failed)
	}
	return nil // The basin may be deleted. Without a list, the copy compares each stream that exists.
}

// selects reports whether the order names a stream.
func (s *session) selects(n Name) bool {
	o := &s.order
	return n == sourceOf(*o) || o.Stream == "" && n.Basin == o.Basin && strings.HasPrefix(n.Stream, o.Prefix) && n.Stream != s.implied
}

// keyOf returns the value of s2.RecoveryHeader. Recoveries with the same key append the same records.
func (s *session) keyOf(o restore.Recovery) string {
	if o.At == 0 {
		return s2.AnyRecovery
	}
	return url.QueryEscape(fmt.Sprintf("%s %d %s/%s", s.cluster, o.At, o.Basin, o.Stream))
}

// connect returns a client whose requests only the servers of one cluster take. It waits while they have no room.
func (s *session) connect(key string) (*client.Client, error) {
	return s.Connect(append(s.keyOptions(), client.InCluster(s.server.ID), client.AsRecovery(key), client.OnBackPressure(s.warnOfWait))...)
}

func (r *Recovery) keyOptions() []client.Option {
	if r.Key == nil {
		return nil
	}
	return []client.Option{client.EncryptionKey(*r.Key)}
}

// warnOfWait warns once a minute.
func (s *session) warnOfWait(answer error) {
	minute := time.Now().Unix() / 60
	if last := s.warnedAt.Swap(minute); last != minute {
		s.OnWarning("the recovery waits: " + human.EscapeLine(answer.Error()))
	}
}
