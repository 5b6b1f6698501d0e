package star

import (
	"context"
	"fmt"
	"sync"

	"nova/core"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/prod/budget"
	"nova/prod/cluster"
	"nova/prod/star/records"
)

// readConnections is how many requests the readers of a process have in flight to each store.
func readConnections(m *cluster.Memory) int { return int(min(max(m.Process/(2<<20), 256), 2048)) }

// fetchExtents gets the bytes of some extents.
func (s *Session) fetchExtents(ctx context.Context, extents []serve.Extent, until core.Ms) ([][]byte, error) {
	base := s.sinks.reserve(len(extents))
	var m serve.Fetch
	err := s.driveMachine(ctx, transcript.Begin{Role: transcript.Fetch, Extents: extents, Until: until, Sink: base}, &m, func(t core.Turn) bool {
		return m.Step(t, &s.host.Env, extents, until, base)
	})
	bytes := s.sinks.takeBytes(base, len(extents))
	if m.Degraded > 0 {
		s.suspectReplicas(extents[m.Degraded-1].At)
	}
	if budget.WasRefused(ctx) && err == nil && m.Reason == serve.Undecided {
		err = fmt.Errorf("no connection to a bucket: %w", budget.ErrBusy)
	}
	if err == nil && m.Reason != serve.None {
		x := &extents[m.Failed]
		err = &RecordsError{First: x.First, Last: x.End() - 1, Object: placeOf(x), Err: records.ReasonError(m.Reason)}
	}
	return bytes, err
}

// sinks takes the bytes that the driver fetches for reads; see driver.Sinks.
type sinks struct {
	mu   sync.Mutex
	next int
	got  map[int][]byte
}

// Put takes the bytes of one fetch.
func (s *sinks) Put(sink int, b []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.got[sink] = b
	return nil
}

// reserve is the first of n sinks that nobody else uses.
func (s *sinks) reserve(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next > 1<<30 { // operations carry 32 bits of it
		s.next = 0
	}
	base := s.next
	s.next += n
	return base
}

// takeBytes takes n sinks' bytes out.
func (s *sinks) takeBytes(base, n int) [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([][]byte, n)
	for i := range all {
		all[i] = s.got[base+i]
		delete(s.got, base+i)
	}
	return all
}

// placeOf is where an extent's bytes are, for messages.
func placeOf(x *serve.Extent) string {
	if len(x.At) == 0 {
		return ""
	}
	return string(x.At[0].Store) + "/" + x.At[0].Key
}
