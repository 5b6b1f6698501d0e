package explore

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
)

func tokenAgain() *SmallWorld {
	sweep := func(m *serve.SweepTokens, t core.Turn, _ *core.Env) bool { return m.Step(t) != core.Working }
	issuer := withViolation(newActor("client", (*tokenIssuer).step), func(m *tokenIssuer) string { return m.violation })
	issuer.NoRestart = true
	b := newBuilder("token-again", "two processes delete an expired token, while a client issues its id again", newActor("one", sweep), newActor("two", sweep), issuer)
	b.createStream(1, 0)
	b.putSettledObject(1, 1)
	b.putRow(keys.Token("t"), format.Token{ExpiresAt: 1}.Encode())
	return b.finish(FaultBudget{Cuts: 1, Lost: 1, Late: 1}, streamRows, writerRecords, settledObjects)
}

// tokenIssuer issues a token that never expires, and checks that it stays.
type tokenIssuer struct {
	call      core.Call
	issued    bool
	violation string
}

func (m *tokenIssuer) step(t core.Turn, _ *core.Env) bool {
	key := keys.Token("t")
	if !m.issued {
		r, answered := m.call.Await(t, core.Txn(core.Put(key, format.Token{}.Encode())))
		if m.issued = answered && r.Outcome == core.OK; !m.issued {
			return answered
		}
	}
	r, answered := m.call.Await(t, core.Get(key))
	if answered && r.Outcome == core.Absent {
		m.violation = "a valid token was deleted with the expired one of its id"
	}
	return answered
}
