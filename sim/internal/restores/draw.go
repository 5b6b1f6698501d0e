package restores

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
)

// MakeRequest draws a request. Each is data, so that a record can repeat it.
func (c *scene) MakeRequest(*sim.Sim) {
	if r := c.draw(); r != nil {
		r.Serial = c.serial + 1
		c.RepeatRequest(c.Sim, r)
	}
}

func (c *scene) draw() *sim.Request {
	tape := c.Tape()
	if c.judge != nil && c.nextDisaster == 0 {
		c.nextDisaster = c.Count.Effects + 1 + int64(tape.Choose(6000>>tape.Choose(3)))
	}
	if c.judge != nil && c.Count.Effects >= c.nextDisaster {
		return c.drawDisaster()
	}
	// Clients go on asking the old processes for as long as those run.
	f := c.fleet()
	if f.number > 0 && (c.judge == nil || tape.Chance(1, 4)) {
		f = c.fleets[f.number-1]
	}
	if len(f.stars) == 0 || len(c.MovableEffects()) > 12 { // or they would leave no time for backups
		return nil
	}
	servers := slices.Concat(f.stars, f.auditors)
	if a := servers[tape.Choose(len(servers))]; c.Running(a) == nil && a.MayRestart() {
		return &sim.Request{Kind: sim.AskReopen.String(), Star: a.Name()}
	}
	star := f.stars[tape.Choose(len(f.stars))]
	if c.Running(star) == nil {
		return nil
	}
	r := &sim.Request{Star: star.Name()}
	r.Kind = c.drawWork(f, r).String()
	return r
}

// drawWork fills in a client's request, and returns its kind.
func (c *scene) drawWork(f *fleet, r *sim.Request) sim.RequestKind {
	tape := c.Tape()
	age := func() core.Ms { return core.Ms(tape.Choose(3)/2) * core.Ms(2000+tape.Choose(2000)) }
	live := slices.DeleteFunc(slices.Clone(c.streams), func(s *stream) bool { return s.acknowledged })
	n := tape.Choose(100)
	if len(live) == 0 || n < 5 {
		r.Spec = serve.Spec{Bucket: "b", Name: fmt.Sprint("s", tape.Choose(4)), MaxAge: age()}
		return sim.AskCreate
	}
	s := live[tape.Choose(len(live))]
	r.Stream = s.maker
	leader := f.leaders[s.id]
	switch {
	case f.old != nil && c.hardship() == onlyTailsFromOld:
		return sim.AskTail
	case n < 7:
		return sim.AskDelete
	case n < 10:
		r.Spec.MaxAge = age()
		return sim.AskPolicy
	case n < 13:
		r.SeqNum = uint64(tape.Choose(int(s.end) + 1))
		return sim.AskTrim
	case n < 14 && len(c.basins) > 0:
		r.Key = c.basins[len(c.basins)-1].key
		return sim.AskDeleteBasin
	case n < 15:
		r.Key = keys.Basin(fmt.Sprint("basin-", c.serial))
		return sim.AskCreate
	case n < 17:
		return sim.AskClose
	case n < 22 || leader == nil || !leader.Alive():
		if row, _ := c.World.Meta.Lookup(keys.Writer(s.id)); c.Dials.UsesNotices() && tape.Chance(1, 4) {
			writer, _ := format.DecodeWriter(row.Val) // An absent row has no epoch to take over.
			r.SeqNum = writer.Epoch
		}
		return sim.AskOpen
	}
	if r.Star = leader.Actor.Name(); n < 30 {
		return sim.AskTail
	}
	chunk := sim.RequestChunk{Stream: s.maker, Count: uint32(1 + tape.Choose(3)), Len: int64(8 + tape.Choose(120))}
	if tape.Chance(1, 16) {
		chunk.Terms.Orders = []serve.Order{{Trim: uint64(tape.Choose(int(s.end) + 1))}}
	}
	r.Chunks = []sim.RequestChunk{chunk}
	return sim.AskAppend
}
