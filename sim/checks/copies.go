package checks

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// FooterOf returns the footer of an object. One that does not decode has no chunks.
func FooterOf(object *world.Object) format.Footer {
	tail, err := format.ParseTail(object.Tail(format.TrailerSize), object.Size())
	if err != nil {
		return format.EncodeFooter(nil)
	}
	return format.Footer(object.Body.Read(tail.Window.Off, tail.Window.Len))
}

// LiveChunks returns the chunks of a settled object whose records nobody has removed.
func LiveChunks(m *world.Meta, object *world.Object) []format.Chunk {
	name, err := keys.ParseSettled(object.Key)
	live, watermark := StreamState(m, name.Stream)
	if err != nil || !live {
		return nil
	}
	return slices.DeleteFunc(FooterOf(object).Chunks(), func(c format.Chunk) bool { return c.End() <= watermark })
}

// PlaceOf says where the refs have a chunk: in the slot with a key, in a settled object, or nowhere.
func PlaceOf(m *world.Meta, c *format.Chunk) (slot string, settled bool) {
	from, end := keys.RefRange(c.Stream, c.First)
	m.Range(from, end, func(r core.Row) bool {
		ref, _ := format.DecodeRef(r.Val)
		if i := slices.IndexFunc(ref.Spans, func(s format.Span) bool { return s.Chunk.First == c.First }); i >= 0 {
			slot = keys.Slot(ref.Star, ref.Epoch, ref.Spans[i].Slot)
		}
		settled = slices.ContainsFunc(ref.Entries, func(e format.Entry) bool { return !e.Lost && e.First <= c.First && c.End() <= e.End() })
		return false
	})
	return slot, settled
}

// WhyOnlyCopy names live records that a settled object has and that the refs do not lead to, or "".
func WhyOnlyCopy(w *world.World, object *world.Object) string {
	for _, c := range LiveChunks(&w.Meta, object) {
		slot, settled := PlaceOf(&w.Meta, &c)
		if !settled && !slices.ContainsFunc(w.Buckets(), func(b *world.Bucket) bool { return b.Served(slot) != nil }) {
			return fmt.Sprintf("records [%d, %d) of stream %d", c.First, c.End(), c.Stream)
		}
	}
	return ""
}

// judgeOnlyCopy holds that no object from before a restore goes that is the only copy of live records.
func judgeOnlyCopy(s *sim.Sim, c *world.Change) {
	e := s.LandingEffect()
	if c.Kind != world.ObjectDel || e == nil || e.Proc.Env.Generation == 1 || e.Proc.IsOld() {
		return
	}
	name, err := keys.ParseSettled(c.Key)
	if err != nil || name.Inc.Generation == e.Proc.Env.Generation || e.Proc.Role(e.Path) == keys.Reap.String() {
		return
	}
	s.Count.LawChecks[law.Acked]++
	if why := WhyOnlyCopy(s.World, c.Object); why != "" {
		s.BreakLaw(law.Acked, "%s deletes %s, the only copy of %s", e.Proc.Name, c.Key, why)
	}
}
