package oracle

import (
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/world"
)

// checkLeadership holds that a stream leaves only a chain that is swept, and that each change of a
// descriptor and each Trim has a notice.
func (o *Oracle) checkLeadership(e *sim.Effect, c *world.Change) {
	if c.Kind != world.RowPut {
		return
	}
	switch {
	case strings.HasPrefix(c.Key, "trim/") && e.Proc.Role(e.Path) == "trim":
		if id, _ := keys.ParseTrim(c.Key); !writes(&e.Op, keys.Notices) || !writes(&e.Op, keys.Notice(id)) {
			o.sim.BreakLaw(law.Cursors, "%s is raised without a notice", c.Key)
		}
	case c.New:
	case strings.HasPrefix(c.Key, "stream/"):
		if id, _ := keys.ParseStream(c.Key); !descriptor(c.Was).Deleted && (!writes(&e.Op, keys.Notices) || !writes(&e.Op, keys.Notice(id))) {
			o.sim.BreakLaw(law.Cursors, "%s is changed without a notice", c.Key)
		}
	case strings.HasPrefix(c.Key, "writer/") && e.Proc.Role(e.Path) == "star":
		if was := writer(c.Was); was.Epoch != writer(c.Val).Epoch {
			if state := o.chainState(was); state != 0 && state < format.ChainSwept {
				o.sim.BreakLaw(law.Acked, "%s leaves epoch %d, which is not swept", c.Key, was.Epoch)
			}
		}
	}
}

// chainState is the state of the chain that a writer record names; 0: there is none.
func (o *Oracle) chainState(w format.Writer) format.ChainState {
	return decoded(o.row(keys.ChainHead(w.Star, w.Epoch)).Val, format.DecodeChainHead).State
}

// namesStar reports whether a writer record names the star that was asked.
func (q *request) namesStar(val string) bool { return writer(val).Star == q.proc.Actor.Name() }

// checkClaimed judges an open, and returns how many entries its answer must cover.
func (q *request) checkClaimed(first bool) (least int) {
	key := keys.Writer(q.Stream)
	if first && (!q.ever(key, q.namesStar) || !q.wasLive(q.Stream)) {
		q.wrong(law.Contract, "stream %d is opened without a claim, or does not live", q.Stream)
	}
	if val := q.row(key).Val; first || q.namesStar(val) && q.chainState(writer(val)) == format.ChainOpen && !q.hasRolled() {
		return q.told
	}
	return 0
}

// mayBeHeld reports whether the stream was on a chain of another process that was registered, and
// that the request did not ask to take over.
func (q *request) mayBeHeld() bool {
	return q.ever(keys.Writer(q.Stream), func(val string) bool {
		w := writer(val)
		return val != "" && w.Epoch != q.Epoch && q.ever(keys.Star(w.Star), func(val string) bool {
			return val != "" && decoded(val, format.DecodeStar).Process != q.proc.Name
		})
	})
}

// mustHaveClaim reports whether no other star has had the stream since it was opened.
// After a roll or an eviction the star claims it again, unless that fails.
func (q *request) mustHaveClaim(stream uint64, v *view) bool {
	since := v.lead.since
	return !q.claimFailed() && !since.ever(keys.Writer(stream), func(val string) bool { return !q.namesStar(val) })
}

// mayForgetSession reports whether a star may have dropped a stream from memory since a chunk.
func (q *request) mayForgetSession(c *chunk) bool {
	return q.sim.Now()-c.askedAt >= q.sim.Dials.StreamIdle || (c.request.claimFailed() && c.request.hasRolled()) ||
		q.proc.Excuses(sim.ForgottenSession, c.request.seen, nil)
}

// claimsBranch is the branch of a star in which it claims streams.
const claimsBranch = 6

// claimFailed reports whether an effect of a claim has failed since the request.
func (q *request) claimFailed() bool { return q.process(q.proc).claimFailedAt >= q.began }

func isOpen(v serve.Verb) bool { return v == serve.VerbOpen || v == serve.VerbTakeOver }
