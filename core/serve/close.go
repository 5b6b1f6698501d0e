package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// close ends the star. Everything is absorbed.
func (s *Star) close(t core.Turn, e *core.Env) starStep {
	switch core.AtStep(&t, s.step) {
	case starDeregister: // 1. Announce the chain and go, in one transaction: a settlement that still finds the star alive would be put off.
		reply, answered := s.call.AwaitFunc(t, func() core.Op {
			c := &s.chain
			shard := keys.ShardOfChain(c.Star, c.Epoch, e.Dials.Shards)
			return core.Txn(core.If(s.registration), core.Del(s.registration.Key),
				core.Put(keys.DueSettle(shard, t.Now, c.Star, c.Epoch), format.SettleMarker{}.Encode()))
		})
		switch {
		case !answered:
			return starDeregister
		case reply.Outcome == core.OK:
			t.Note(core.NoteChainClosed, 1)
			return starAnswerClose
		case retriable(reply.Outcome):
			return starReadDeregistration
		}
		return s.restThen(starDeregister)
	case starReadDeregistration: // Has the star gone? The marker of the mint stands either way.
		reply, answered := s.call.Await(t, core.Get(s.registration.Key))
		if !answered {
			return starReadDeregistration
		}
		_, definite := reply.Found()
		switch {
		case !definite:
			return s.restThen(starReadDeregistration)
		case reply.Row(s.registration.Key).Version == s.registration: // The metastore may be out of space.
			return s.restThen(starDeregister)
		}
	case starAnswerClose: // 2. Answer.
		s.refuseOpens(Closing)
		s.refuseTails(Closing)
		s.outbox.add(Answer{Outcome: Closed, ID: s.closeID})
		return starDone
	}
	return starAnswerClose
}
