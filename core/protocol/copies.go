package protocol

import (
	"slices"

	"nova/core"
	"nova/core/plan"
)

// PickCopies finds an intact copy of each of some chunks. It checks the copies of a chunk in order,
// and each in one store after the other, until it finds the right bytes. It only reads.
//
// Done: the chunks that Picked lacks have no intact copy. Again: Picked may be incomplete, because
// a store gave no definite answer.
type PickCopies struct {
	next   int // the chunks before it are judged
	checks core.Group[copyCheck]
	found  core.Results[plan.ChunkCopy] // of the chunks that are being checked; without stores: none is intact
	unsure bool

	Picked []plan.ChunkCopy // in order, each with the one store in which it was checked; immutable
}

// copyCheck goes through the copies of one chunk.
type copyCheck struct {
	call        core.Call
	copy, store int
	unsure      bool
}

type pickStep uint8

const pickCheckCopies pickStep = 0

// Step checks the copies. Each group has those of one chunk: see plan.GroupCopies.
func (p *PickCopies) Step(t core.Turn, e *core.Env, groups [][]plan.ChunkCopy) core.Verdict {
	core.AtStep(&t, pickCheckCopies)
	for p.next < len(groups) {
		page := groups[p.next:min(len(groups), p.next+e.Dials.Limit(core.MaxGroup))]
		if p.found.Len() == 0 {
			p.found.Make(len(page))
		}
		if !p.checks.Run(t, len(page), e.Dials.FootersAbreast, func(i int, c *copyCheck, t core.Turn) bool {
			v := c.run(t, page[i], p.found.At(i))
			p.unsure = p.unsure || v == core.Again
			return v != core.Working
		}) {
			return core.Working
		}
		intact := slices.DeleteFunc(slices.Clone(p.found.All()), func(c plan.ChunkCopy) bool { return c.Stores == nil })
		*p = PickCopies{next: p.next + len(page), unsure: p.unsure, Picked: slices.Concat(p.Picked, intact)}
	}
	if p.unsure {
		return core.Again
	}
	return core.Done
}

func (c *copyCheck) run(t core.Turn, copies []plan.ChunkCopy, intact *plan.ChunkCopy) core.Verdict {
	for ; c.copy < len(copies); c.copy, c.store = c.copy+1, 0 {
		x := &copies[c.copy]
		for ; c.store < len(x.Stores); c.store++ {
			reply := &core.Reply{} // A chunk that is marked as lost has no bytes to check.
			if !x.Lost() {
				var answered bool
				reply, answered = c.call.Await(t, core.Check(core.Obj{Store: x.Stores[c.store], Key: x.Object}, x.Off, x.Len, x.CRC))
				if !answered {
					return core.Working
				}
			}
			if reply.Outcome == core.OK {
				*intact = plan.ChunkCopy{Chunk: x.Chunk, Object: x.Object, Stores: x.Stores[c.store : c.store+1]}
				return core.Done
			}
			c.unsure = c.unsure || (!IsBad(reply.Outcome) && !reply.Retired())
		}
	}
	if c.unsure {
		return core.Again
	}
	return core.Done
}
