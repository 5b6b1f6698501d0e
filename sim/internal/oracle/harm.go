package oracle

import (
	"math"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/checks"
)

// A lost or damaged object excuses only the request or the job that has met it while it was harmed. A
// damaged answer excuses only its job, and requests of its process.

// noteHarm notes the damage that a reply shows to its job and its star.
func (o *Oracle) noteHarm(e *sim.Effect) {
	p := o.process(e.Proc)
	p.endExcuses(e, o.changes)
	if r := e.Met(sim.DamagedReply); r != nil {
		p.damage, p.damagedUntil = r, math.MaxUint64
	}
	if r := e.Met(sim.Damage); r != nil {
		o.job(e).damage = r
	}
}

// metDamage reports whether the process read a damaged row or footer during the call.
func (c *Call) metDamage() bool { return c.proc.Excuses(sim.RequestMetDamage, c.seen, nil) }

// wasPaused reports whether the process was paused during the call.
func (c *Call) wasPaused() bool { return c.proc.Excuses(sim.ReaderPaused, c.seen, nil) }

// metHarm reports whether the process has met a harmed object during the call, whose key has a prefix.
func (c *Call) metHarm(prefix string) bool {
	return c.proc.Excuses(sim.RequestMetHarm, c.seen, func(key string) bool { return strings.HasPrefix(key, prefix) })
}

// waitsForSlot is metHarm for a star, whose settlement may have begun before the call. A slot that it
// has met earlier counts until it is absorbed.
func (c *Call) waitsForSlot(prefix string) bool {
	return c.metHarm(prefix) || c.proc.Excuses(sim.RequestMetHarm, 0, func(key string) bool {
		star, epoch, slot, _ := keys.ParseSlot(key)
		return strings.HasPrefix(key, prefix) && c.ever(keys.ChainHead(star, epoch), func(val string) bool {
			return decoded(val, format.DecodeChainHead).Checkpoint <= slot
		})
	})
}

// waitsForStream is waitsForSlot for the chain that a stream is on, and for the star's own.
func (c *Call) waitsForStream(id uint64) bool {
	return c.waitsForSlot(keys.StarPrefix(c.proc.Actor.Name())) || c.ever(keys.Writer(id), func(val string) bool {
		w := writer(val)
		return c.waitsForSlot(keys.ChainPrefix(w.Star, w.Epoch))
	})
}

// isWrittenOff reports whether a record's entry is marked as lost. Such an entry has no footer, so a seek
// stops at its start, and it expires only as a whole.
func (st *stream) isWrittenOff(record uint64) bool {
	i := st.Index(record)
	return i < len(st.chunks) && st.chunks[i].writtenOff
}

// metHarmAt is metHarm for a settled object that holds a record of a stream. If the object is
// deleted by now, only its first record is known.
func (c *Call) metHarmAt(id, record uint64) bool {
	return c.proc.Excuses(sim.RequestMetHarm, c.seen, func(key string) bool {
		name, err := keys.ParseSettled(key)
		if err != nil || name.Stream != id || name.First > record {
			return false
		}
		object := c.object(core.Obj{Store: c.sim.Stores.Home(core.Standard), Key: key})
		if object == nil {
			return true
		}
		chunks := checks.FooterOf(object).Chunks()
		return record < chunks[len(chunks)-1].End()
	})
}
