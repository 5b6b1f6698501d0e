package star

import (
	"context"
	"fmt"
	"math"
	"sync"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/prod/cluster"
	"nova/prod/star/records"
)

// TailWithoutLeader is Star.Tail by reads alone. It costs requests to the stores.
func (s *Session) TailWithoutLeader(ctx context.Context, id uint64) (_ serve.Tail, unabsorbed []serve.Extent, err error) {
	end, err := s.findEnd(ctx, id)
	return end.Tail, end.Extents, err
}

// UnabsorbedSlots returns the footers of the committed slots that are not absorbed, in the chain that has a stream's
// newest records. Like TailWithoutLeader it writes nothing.
func (s *Session) UnabsorbedSlots(ctx context.Context, id uint64) ([]format.Footer, error) {
	end, err := s.findEnd(ctx, id)
	return end.Footers.Footers, err
}

func (s *Session) findEnd(ctx context.Context, id uint64) (serve.FindEnd, error) {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return serve.FindEnd{}, err
	}
	defer done()
	var m serve.FindEnd
	verdict, known := core.Working, s.footers.get()
	// The journal has no record of it, because the known footers are an input of many megabytes.
	err = s.host.Driver.Run(ctx, transcript.Root(&m, func(t core.Turn) bool {
		verdict = m.Step(t, &s.host.Env, id, known)
		return verdict != core.Working
	}))
	switch {
	case err != nil:
		return serve.FindEnd{}, fmt.Errorf("find the end of stream %d: %w", id, err)
	case verdict != core.Done:
		return serve.FindEnd{}, fmt.Errorf("find the end of stream %d: %s", id, s.Cluster.WhoIsAway())
	}
	s.footers.add(m.Footers)
	return m, records.ReasonError(m.Reason)
}

// knownFooters spares findEnd the slots that it has read before.
type knownFooters struct {
	mu    sync.Mutex
	known serve.KnownFooters
}

// footerBytes bounds knownFooters.
const footerBytes = 32 << 20

func (k *knownFooters) get() serve.KnownFooters {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.known
}

func (k *knownFooters) add(c serve.ChainFooters) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known = k.known.With(c, footerBytes)
}

// ReadExtents is ReadRecent for the extents that TailWithoutLeader has just returned.
func (s *Session) ReadExtents(ctx context.Context, extents []serve.Extent, from, end uint64, f func(*records.Record) error) (next uint64, err error) {
	for len(extents) > 0 && extents[0].End() <= from {
		extents = extents[1:]
	}
	if len(extents) == 0 || extents[0].First > from {
		return from, nil
	}
	plan := serve.ReadPlan{Extents: extents, Until: cluster.WallClock() + s.Cluster.Dials.PlanTTL}
	return s.reader.Follow(ctx, plan, from, end, math.MaxUint64, f)
}
