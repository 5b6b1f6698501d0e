package protocol

import (
	"strings"

	"nova/core"
	"nova/core/keys"
)

// settleClaim lets one settler at a time work on a chain. The claim is a leased key, written
// once, and every write of the settler compares the claim. It goes with the settler's
// session, or by release.
type settleClaim struct {
	step    claimStep
	call    core.Call
	tries   uint8
	attempt string       // the value that this settler writes: after a lost reply, the value says whose claim stands
	sentAt  core.Ms      // when the call in flight was sent
	stale   core.Version // claimDropStale: a claim that its writer has forgotten
	resting bool         // before the next try to release

	mark      core.Version // the claim, while it is held; Rev 0: it is not
	confirmed core.Ms      // when the operation was sent that last showed the claim standing
}

type claimStep uint8

const (
	claimWriteKey claimStep = iota
	claimReadKey
	claimDropStale
	claimHeld
)

// claimTries bounds how often take reads the key.
const claimTries = 4

// take acquires the claim. Done: the claim is held. Again: another settler holds it, or
// the chain is no longer there, or nothing definite came back.
func (k *settleClaim) take(t core.Turn, e *core.Env, c *Chain, record core.Version) core.Verdict {
	key := keys.SettleClaim(c.Star, c.Epoch)
	for {
		switch core.AtStep(&t, k.step) {
		case claimWriteKey: // Each try writes the same value: whichever of them lands is this settler's.
			r, answered := k.call.AwaitFunc(t, func() core.Op {
				if k.attempt == "" {
					k.attempt = e.Attempt(t)
				}
				k.sentAt = t.Now
				return core.Txn(core.IfMissing(key), core.If(record), core.PutLeased(key, k.attempt))
			})
			switch {
			case !answered:
				return core.Working
			case r.Outcome == core.OK:
				return k.hold(t, core.Version{Key: key, Rev: r.Rev})
			case r.Outcome != core.Conflict && r.Outcome.Definite():
				return core.Again
			}
			k.step = claimReadKey
		case claimReadKey: // Whose claim stands?
			r, answered := k.call.AwaitFunc(t, func() core.Op { k.sentAt = t.Now; return core.Get(key) })
			if !answered {
				return core.Working
			}
			switch k.tries++; {
			case r.Outcome == core.OK && r.Val == k.attempt: // Also at the last try: a claim that is left behind blocks the chain.
				return k.hold(t, core.Version{Key: key, Rev: r.Rev})
			case k.tries > claimTries:
				t.Explain("it has tried too often to claim the chain")
				return core.Again
			case r.Outcome == core.Absent:
				k.step = claimWriteKey
			case r.Outcome != core.OK: // Nothing definite: read again.
			case forgotten(t, e, r.Val):
				k.stale, k.step = r.Row(key).Version, claimDropStale
				k.attempt = withTakeovers(e.Attempt(t), takeovers(r.Val)+1)
			default:
				t.NoteOf(core.NoteClaimLost, 1, key)
				t.Explain("another settler has claimed the chain")
				return core.Again
			}
		case claimDropStale:
			// A write whose reply was lost may land after its settler gave up. The lease of a
			// process that lives does not end, so nobody would settle the chain any more. A
			// settler that holds the claim after all loses its next compare, and comes again.
			r, answered := k.call.AwaitFunc(t, func() core.Op {
				k.sentAt = t.Now
				return core.Txn(core.If(k.stale), core.If(record), core.PutLeased(key, k.attempt))
			})
			switch {
			case !answered:
				return core.Working
			case r.Outcome == core.OK:
				return k.hold(t, core.Version{Key: key, Rev: r.Rev})
			}
			k.step = claimReadKey
		case claimHeld:
			return core.Done
		}
	}
}

// hold notes that the claim stands, as the operation that was sent last has shown.
func (k *settleClaim) hold(t core.Turn, mark core.Version) core.Verdict {
	t.Note(core.NoteClaimed, 1)
	*k = settleClaim{step: claimHeld, mark: mark, confirmed: k.sentAt}
	return core.Done
}

// confirm reads the claim again. Done: it still stands as it was written.
func (k *settleClaim) confirm(t core.Turn) core.Verdict {
	r, answered := k.call.AwaitFunc(t, func() core.Op { k.sentAt = t.Now; return core.Get(k.mark.Key) })
	switch {
	case !answered:
		return core.Working
	case r.Outcome == core.OK && r.Rev == k.mark.Rev:
		k.confirmed = k.sentAt
		return core.Done
	case r.Outcome == core.OK || r.Outcome == core.Absent: // The claim is lost for good: there is nothing to release.
		t.NoteOf(core.NoteClaimLost, 1, k.mark.Key)
		t.Explain("it has lost its claim on the chain")
		k.mark = core.Version{}
	}
	return core.Again
}

// release gives the claim back, and reports whether no claim is held any more. It tries
// until it has a definite answer: a claim that is left behind blocks the chain until it is
// taken over.
func (k *settleClaim) release(t core.Turn, e *core.Env) bool {
	for k.mark.Rev != 0 {
		if k.resting {
			if _, over := k.call.Await(t, core.Wait(t.Now+e.Dials.BackoffFirst)); !over {
				return false
			}
			k.resting = false
		}
		r, answered := k.call.Await(t, core.Txn(core.If(k.mark), core.Del(k.mark.Key)))
		if !answered {
			return false
		}
		if k.resting = true; r.Outcome == core.OK || r.Outcome == core.Conflict {
			k.mark = core.Version{}
		}
	}
	return true
}

// forgotten reports whether a claim is old enough to be taken over. Clients wait for the chain, so that is soon:
// after 30 seconds by default. The time doubles with each takeover, so that a slow settler finishes at last.
func forgotten(t core.Turn, e *core.Env, claim string) bool {
	born, ok := core.AttemptTime(claim)
	return ok && t.Now-born > (2*e.Dials.SessionTTL)<<takeovers(claim) || e.Abandoned(t, claim)
}

// A claim's value has one takeoverMark for each takeover. They precede the time, which every release finds at the end.
const (
	takeoverMark  = "+"
	mostTakeovers = 16
)

func withTakeovers(attempt string, n int) string {
	i := strings.LastIndexByte(attempt, '/')
	return attempt[:i] + strings.Repeat(takeoverMark, n) + attempt[i:]
}

func takeovers(claim string) int {
	untimed := claim[:max(strings.LastIndexByte(claim, '/'), 0)]
	return min(len(untimed)-len(strings.TrimRight(untimed, takeoverMark)), mostTakeovers)
}
