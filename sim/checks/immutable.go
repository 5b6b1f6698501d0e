package checks

import (
	"strings"

	"nova/core/format"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// immutable judges law 6: a key has one content for ever. An object may go and come back under
// its key, late or in another store, but only with the same bytes, because a reader with a
// cached footer uses it for whatever stands under the key.
//
// Fences are the exception: a fence may replace a slot that does not count. It holds nothing,
// and no ref names it.
type immutable struct{ stood map[string]*world.Object }

func (im *immutable) changed(s *sim.Sim, c *world.Change) {
	if c.Kind != world.ObjectPut || strings.HasPrefix(c.Key, "chain/") && IsFence(c.Object) {
		return
	}
	s.Count.LawChecks[law.Immutable]++
	was := im.stood[c.Key]
	switch {
	case was == nil:
		if im.stood == nil {
			im.stood = map[string]*world.Object{}
		}
		im.stood[c.Key] = c.Object
	case was.Body.Equal(&c.Object.Body):
	case strings.HasPrefix(c.Key, "data/") && s.LandingEffect() != nil && s.Cite(sim.StragglerReturns, s.LandingEffect().Met(sim.Straggler)):
		// Another attempt's object had this key, and was deleted a read grace after its last reader.
	default:
		s.BreakLaw(law.Immutable, "%s/%s has %d bytes that are not the %d bytes which existed under that key since %d", c.Store, c.Key, c.Object.Size(), was.Size(), was.Born)
	}
}

// IsFence reports whether an object is a fence.
func IsFence(o *world.Object) bool {
	t, err := format.ParseTail(o.Tail(format.TrailerSize), o.Size())
	return err == nil && t.Kind == format.FenceObject
}
