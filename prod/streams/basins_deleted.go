package streams

import (
	"context"
	"sync"
	"time"

	"nova/internal/sizes"
)

// basinMarks remembers which basins are being deleted. Their streams go one by one, and those that
// are left must not acknowledge appends meanwhile.
type basinMarks struct {
	mu     sync.Mutex
	basins map[string]basinMark
}

type basinMark struct {
	marked bool
	read   time.Time
}

const rememberedBasins = 1 << 14

// due reports whether the caller must read a basin's row: every caller while the basin seems marked,
// since its name may be in use again, and otherwise one in knownFor.
func (m *basinMarks) due(name string) (due, marked bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.basins[name]
	if last.marked || time.Since(last.read) < knownFor {
		return last.marked, last.marked
	}
	m.setLocked(name, false)
	return true, false
}

func (m *basinMarks) set(name string, marked bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setLocked(name, marked)
}

func (m *basinMarks) setLocked(name string, marked bool) {
	if m.basins == nil || len(m.basins) >= sizes.Limit(rememberedBasins, 2) {
		m.basins = map[string]basinMark{}
	}
	m.basins[name] = basinMark{marked, time.Now()}
}

// refuseIfDeleting notices a deletion through this process at once, and any other within knownFor.
func (s *Service) refuseIfDeleting(ctx context.Context, name string) error {
	due, seemedMarked := s.marks.due(name)
	if !due {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, knownFor)
	defer cancel()
	b, err := s.look(ctx, name)
	switch {
	case err != nil: // The append reports a failing metastore.
	case b.row.DeletedAt != 0:
		s.marks.set(name, true)
		return b.stands()
	case seemedMarked:
		s.marks.set(name, false)
	}
	return nil
}
