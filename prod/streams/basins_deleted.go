package streams

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"nova/internal/sizes"
	"nova/prod/s2"
)

// basinMarks remembers which basins may be marked for deletion. Their streams go one by one, and those that
// are left must not acknowledge appends meanwhile.
//
// Invariant: a mark is cleared only by a read that was sent after the mark was set, and not while a deletion
// of this process may still land.
type basinMarks struct {
	count atomic.Uint64 // of the marks so far

	mu     sync.Mutex
	marked map[string]basinMark
	read   map[string]time.Time // when an append last had a basin's row read
}

type basinMark struct {
	count     uint64 // basinMarks.count when it was last set
	keptUntil time.Time
}

const rememberedBasins = 1 << 14

// due reports whether the caller must read a basin's row: every caller while the basin seems marked,
// since its name may be in use again, and otherwise one in knownFor.
func (m *basinMarks) due(name string) (due, marked bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, marked = m.marked[name]; marked || time.Since(m.read[name]) < knownFor {
		return marked, marked
	}
	if m.read == nil || len(m.read) >= sizes.Limit(rememberedBasins, 2) {
		m.read = map[string]time.Time{}
	}
	m.read[name] = time.Now()
	return true, false
}

func (m *basinMarks) mark(name string) { m.markFor(name, 0) }

// markFor sets a mark that no read clears for some time.
func (m *basinMarks) markFor(name string, atLeast time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.marked == nil {
		m.marked = map[string]basinMark{}
	}
	if len(m.marked) >= rememberedBasins {
		for victim := range m.marked { // Map order is random. Nearly all of them are long gone.
			delete(m.marked, victim)
			break
		}
	}
	keptFor := max(atLeast, time.Until(m.marked[name].keptUntil))
	m.marked[name] = basinMark{m.count.Add(1), time.Now().Add(keptFor)}
}

// note takes the result of a read of a basin's row, and the count from before that was sent.
func (m *basinMarks) note(b *basin, count uint64) {
	if b.row.DeletedAt != 0 {
		m.mark(b.name)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if mark := m.marked[b.name]; mark.count <= count && !time.Now().Before(mark.keptUntil) {
		delete(m.marked, b.name)
	}
}

// refuseIfDeleting notices at once a deletion that this process has tried or seen, and any other within knownFor.
// While the row cannot be read, appends go on only if the process knows of no deletion.
func (s *Service) refuseIfDeleting(ctx context.Context, name string) error {
	due, seemsMarked := s.marks.due(name)
	if !due {
		return nil
	}
	within := knownFor
	if seemsMarked { // Only an answer ends the refusals.
		within = s.openTimeout()
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	b, err := s.look(ctx, name)
	switch {
	case err != nil && seemsMarked:
		return s2.Errorf(s2.CodeHotServer, "the basin %s may be deleted, and its row cannot be read, so nothing was appended: try again: %v", name, err)
	case err == nil && b.row.DeletedAt != 0:
		return b.stands()
	}
	return nil
}
