package weeks

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plan"
	"nova/sim"
	"nova/sim/world"
)

// Counts is what a load has cost.
type Counts struct {
	Streams  int64            // that were created
	Etcd     map[string]int64 // effects, by duty or process
	Puts     int64
	Gets     int64
	Rewrites int64 // settled objects that were written

	// RewritesASecond is the most of them in one second.
	RewritesASecond int64

	// Bytes of records.
	Appended  int64
	Rewritten int64
	// Bytes of objects.
	SlotsWritten int64
	SlotsFetched int64 // small ranges, and runs of other chunks
	OtherFetched int64 // footers, tail objects, and outputs that are read back

	// The peaks in each quarter of the time.
	Rows, Objects [4]int
	EtcdBytes     int64   // at the peak, without history
	Late          core.Ms // the longest that an expired or deleted record was in the bucket
}

// meter counts in place of a run's invariants.
type meter struct {
	sim.Lawless
	Counts
	load       *Load
	deletedAt  map[uint64]core.Ms
	rewritesAt map[core.Ms]int64 // by second

	// The fetch cache, in which a new slot replaces the oldest.
	cached      map[string]int64 // where the small range begins
	cacheOrder  []*world.Object
	cachedBytes int64
}

func newMeter(load *Load) *meter {
	return &meter{
		Counts: Counts{Etcd: map[string]int64{}}, load: load,
		deletedAt: map[uint64]core.Ms{}, rewritesAt: map[core.Ms]int64{}, cached: map[string]int64{},
	}
}

func home(s *sim.Sim) *world.Bucket { return s.World.Bucket(s.Stores.Home(core.Standard)) }

func isSlot(key string) bool { return strings.HasPrefix(key, keys.SlotsPrefix) }

func (m *meter) EffectSent(s *sim.Sim, e *sim.Effect) {
	switch op := &e.Op; {
	case op.IsMeta():
		m.Etcd[e.Proc.Role(e.Path)]++
	case op.Kind == core.KStage:
		m.stage(s, op.Key)
	case !op.IsStore() || op.Kind == core.KDelete:
	case op.Kind == core.KCopyPart:
		m.Puts++
	case op.Mutates():
		m.Puts++
		m.readSources(s, op.Body)
	default:
		m.Gets++
		m.OtherFetched += op.Len
	}
}

// readSources reads a body as the host does. Pieces that touch are one request, but small ones
// share the fetch of their slot's small range.
func (m *meter) readSources(s *sim.Sim, body []core.Piece) {
	for len(body) > 0 {
		first, n := &body[0], 1
		bytes, longest := first.Len, first.Len
		for ; n < len(body) && body[n].From == first.From && body[n].Off == first.Off+bytes; n++ {
			bytes, longest = bytes+body[n].Len, max(longest, body[n].Len)
		}
		body = body[n:]
		switch {
		case first.Kind != core.Range:
		case !isSlot(first.From.Key):
			m.Gets, m.OtherFetched = m.Gets+1, m.OtherFetched+bytes
		case longest >= plan.LargeChunk(&s.Dials) || first.Off < m.stage(s, first.From.Key):
			m.Gets, m.SlotsFetched = m.Gets+1, m.SlotsFetched+bytes
		}
	}
}

// stage fetches a slot's small range unless the cache has it, and returns where the range begins.
func (m *meter) stage(s *sim.Sim, key string) int64 {
	if start, ok := m.cached[key]; ok {
		return start
	}
	slot := home(s).Lookup(key)
	start := plan.SmallRangeStart(&s.Dials, footerOf(s, slot))
	m.Gets++
	m.SlotsFetched += slot.Size() - start
	m.cached[key], m.cacheOrder = start, append(m.cacheOrder, slot)
	m.cachedBytes += slot.Size() - start
	for m.cachedBytes > m.load.Cache {
		oldest := m.cacheOrder[0]
		m.cachedBytes, m.cacheOrder = m.cachedBytes-oldest.Size()+m.cached[oldest.Key], m.cacheOrder[1:]
		delete(m.cached, oldest.Key)
	}
	return start
}

func (m *meter) WorldChanged(s *sim.Sim, _ *core.Op, changes []world.Change) {
	for i := range changes {
		switch c := &changes[i]; {
		case c.Kind == world.ObjectDel:
			m.noteLateness(s, c.Object)
		case c.Kind != world.ObjectPut:
		case isSlot(c.Key):
			m.SlotsWritten += c.Object.Size()
		default:
			m.Rewrites++
			m.rewritesAt[s.Now()/1000]++
			m.RewritesASecond = max(m.RewritesASecond, m.rewritesAt[s.Now()/1000])
			m.Rewritten += int64(footerOf(s, c.Object).Len()) * m.load.RecordBytes
		}
	}
	quarter := 4 * (s.Now() - s.Began()) / m.load.For
	m.Rows[quarter] = max(m.Rows[quarter], s.World.Meta.Len())
	m.Objects[quarter] = max(m.Objects[quarter], home(s).Len())
}

func footerOf(s *sim.Sim, o *world.Object) format.Footer {
	tail, _ := format.ParseTail(o.Tail(format.TrailerSize), o.Size())
	footer, err := format.DecodeFooter(o.Body.Read(tail.Window.Off, tail.Window.Len))
	if err != nil {
		s.BreakLaw(law.Bytes, "%s: %v", o.Key, err)
	}
	return footer
}

// noteLateness notes for how long an object has held dead records.
func (m *meter) noteLateness(s *sim.Sim, o *world.Object) {
	footer := footerOf(s, o)
	for i := range footer.Len() {
		chunk := footer.Chunk(i)
		if at, deleted := m.deletedAt[chunk.Stream]; deleted {
			m.Late = max(m.Late, s.Now()-at)
		}
		if maxAge := m.load.Spec.MaxAge; maxAge > 0 {
			m.Late = max(m.Late, s.Now()-chunk.Oldest-maxAge)
		}
	}
}

func (m *meter) finish(s *sim.Sim) *Counts {
	for i := range home(s).Len() {
		m.noteLateness(s, home(s).Object(i))
	}
	return &m.Counts
}
