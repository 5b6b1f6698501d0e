package clients

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/internal/oracle"
)

// StopRequests ends the requests of clients. Each star closes, or is cut and does not come back, or
// lives on. Auditors that are gone are replaced.
func (w *Workload) StopRequests(s *sim.Sim) {
	w.stopped = true
	for _, key := range w.temporary {
		restore(s, key)
	}
	if w.cluster.Serves() {
		w.endWork(s)
	}
}

// endWork does the work of StopRequests, as soon as the cluster serves. A hardship may end with
// one more restore, and then it does so again.
func (w *Workload) endWork(s *sim.Sim) {
	for i, a := range w.stars {
		p := s.Running(a)
		if p == nil {
			continue
		}
		if w.staysAlive(s, i) {
			a.stays = true
			s.Logf(p, "stays", "with nothing to do")
			continue
		}
		if !w.ended && s.Choices.CutAtEnd(a) { // A record has one answer for each star.
			s.CutProcess(p)
			continue
		}
		s.CountRequest(sim.AskClose)
		w.askStar(p, serve.Request{Verb: serve.VerbClose}, &request{})
	}
	for _, a := range w.auditors {
		if s.Running(a) == nil {
			s.StartProcess(a)
		}
	}
	w.finishDecommissions(s)
	switch {
	case !s.LosesMetastore():
		w.keepFull(s)
	case !w.ended:
		w.cluster.BeginLastHardship()
	}
	w.ended = true
}

// staysAlive reports whether a star lives on after the clients: in every third run some do, so
// that the world must come to rest beside a living star. The choice follows from the dials,
// because a record has them. A star that an operator takes out of use closes.
func (w *Workload) staysAlive(s *sim.Sim, i int) bool {
	d := &s.Dials
	h := uint64(d.AbsorbEvery+7*d.PollEvery+43*d.SessionTTL+131*d.LiveHeadProbe+257*d.OrphanGrace) * 0x9e3779b97f4a7c15 >> 32
	if h%3 != 0 || h>>8>>i&1 != 0 {
		return false
	}
	for _, o := range w.operators {
		if o.order.Star == w.stars[i].name {
			return false
		}
	}
	_, out := s.World.Meta.Lookup(keys.Decommission(w.stars[i].name))
	// A mistaken takeover that crashes may leave fences on an open chain. They go when the epoch ends.
	return !out && !s.Excuses(sim.TakeoverEndsStar, func(r *sim.FaultRecord) bool {
		return slices.ContainsFunc(r.Keys, func(key string) bool {
			row, _ := s.World.Meta.Lookup(key)
			head, _ := format.DecodeChainHead(row.Val)
			return strings.HasPrefix(key, keys.StarPrefix(w.stars[i].name)) && head.State == format.ChainOpen
		})
	})
}

// isLiveEpoch reports whether a living star can still append to an epoch.
func (w *Workload) isLiveEpoch(s *sim.Sim, star string, epoch uint64) bool {
	for _, a := range w.stars {
		if a.name == star && a.stays && s.Running(a) != nil {
			r, _ := s.World.Meta.Lookup(keys.Mint(star, a.class))
			n, err := format.DecodeNumber(r.Val)
			return err == nil && n == epoch
		}
	}
	return false
}

// isWaitOfAJob reports whether a job sleeps, or has long awaited a reply. A gate withholds replies for as long as its own
// check is slow, and the job then goes on with a marker that others have finished.
func isWaitOfAJob(e *sim.Effect) bool {
	isOverdue := e.Proc.Clock()-e.SentByClock > e.Proc.Env.Dials.RequestLife
	return e.Path.Len() > 1 && !e.OfGate() && (e.Op.Kind == core.KWait || isOverdue)
}

// UnfinishedWork returns what is left to do, or "".
func (w *Workload) UnfinishedWork(s *sim.Sim) string {
	if w.cluster != nil {
		if left := w.cluster.UnfinishedWork(); left != "" {
			return left
		}
	}
	restoreOrphans(s)
	w.deleteHeldCopies(s)
	if isAnythingParked(s) && (w.unparker == nil || s.Running(w.unparker) == nil) {
		w.unpark(s, "")
	}
	ripenSuperseded(s)
	if left := w.finishDamage(s); left != "" {
		return left
	}
	w.acceptRest(s)
	if left := w.fewReplicas(s); left != "" {
		return left
	}
	auditors := 0
	for _, p := range s.Processes() {
		audit, auditor := p.Actor.(*auditActor)
		if a, star := p.Actor.(*starActor); !auditor && (!star || !a.stays || !a.hasEpoch()) { // A star that stays may still be starting.
			return p.Name + " still runs"
		}
		if left := w.unansweredBy(p); left != "" {
			return left
		}
		if auditor && slices.ContainsFunc(p.InFlight(), isWaitOfAJob) {
			return "a duty of " + p.Name + " still waits"
		}
		if auditor && !audit.blind {
			auditors++
		}
	}
	// One whose session ended as the faults did, or whose clock was wrong then, has yet
	// to say that it is there.
	if n := registered(s); n < auditors {
		return fmt.Sprintf("%d of %d auditors are registered", n, auditors)
	}
	if n := len(rowsUnder(s, "late")); s.Dials.LateSweep > 0 && n > s.Dials.LateRows {
		return fmt.Sprintf("late/ has %d rows, and the bound is %d", n, s.Dials.LateRows)
	}
	// A cheap look first: the whole judgement reads every row.
	left := ""
	s.World.Meta.Range("due/", "due0", func(r core.Row) bool {
		d, err := keys.ParseDue(r.Key)
		isClock := err == nil && (d.Queue == keys.Retention || d.Queue == keys.Settle && w.isLiveEpoch(s, d.Star, d.Epoch))
		if isClock && d.At <= s.Now()+s.Dials.FarAhead+s.Dials.Skew { // A later one is yet to be dated again.
			return true
		}
		left = r.Key + " exists"
		return false
	})
	if left != "" {
		return left
	}
	bad := law.JudgeAtRest(checks.Snapshot(s.World), &s.Dials)
	if bad = slices.DeleteFunc(bad, func(b law.Breach) bool { return w.mayStay(s, b) }); len(bad) > 0 {
		w.removeLeaks(s, bad)
		return bad[0].String()
	}
	if left = w.unsettled(s); left == "" && w.cluster != nil {
		return w.cluster.Unpruned()
	}
	return left
}

// registered returns how many auditors are registered.
func registered(s *sim.Sim) (n int) {
	from, end := keys.AuditorsRange()
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		if _, err := keys.ParseAuditor(r.Key); err == nil { // not a pause
			n++
		}
		return true
	})
	return n
}

// unsettled names a chain that is not settled and trimmed, or a stream whose records are older
// than its policy. It returns "" if there is none.
func (w *Workload) unsettled(s *sim.Sim) string {
	m, left := &s.World.Meta, ""
	from, end := keys.ChainsRange()
	m.Range(from, end, func(r core.Row) bool {
		star, epoch, part, err := keys.ParseChain(r.Key)
		if err != nil || part != keys.PartHead {
			return err == nil
		}
		head, err := format.DecodeChainHead(r.Val)
		tr, _ := m.Lookup(keys.ChainTrim(star, epoch))
		trim, err2 := format.DecodeChainTrim(tr.Val)
		switch {
		case err != nil || err2 != nil:
			left = r.Key + " does not decode"
		case head.State == format.ChainOpen && w.isLiveEpoch(s, star, epoch):
			if trim.Trimmed != head.Checkpoint {
				left = fmt.Sprintf("%s: trimmed %d, rewritten %d, checkpoint %d", r.Key, trim.Trimmed, trim.Rewritten, head.Checkpoint)
			}
		case head.State != format.ChainSettled:
			left = fmt.Sprintf("%s is in state %d", r.Key, head.State)
		case trim.Trimmed != head.Cut:
			left = fmt.Sprintf("%s: trimmed %d, rewritten %d, cut %d", r.Key, trim.Trimmed, trim.Rewritten, head.Cut)
		}
		return left == ""
	})
	if left != "" {
		return left
	}
	from, end = keys.StreamsRange()
	m.Range(from, end, func(r core.Row) bool {
		id, err := keys.ParseStream(r.Key)
		st, err2 := format.DecodeStream(r.Val)
		if err != nil || err2 != nil || st.Deleted {
			left = r.Key + " still has a tombstone"
			return false
		}
		if st.DeleteOnEmpty > 0 && isEmpty(s, id) {
			left = r.Key + " is empty, and not deleted"
		}
		if st.MaxAge > 0 && st.MaxAge < oracle.LongestPolicy {
			a, b := keys.RefRange(id, 0)
			m.Range(a, b, func(r core.Row) bool { left = r.Key + " is older than its policy"; return false })
		}
		return left == ""
	})
	return left
}

// ReadEverything reads every stream back.
func (w *Workload) ReadEverything(s *sim.Sim) {
	w.scrubs.Finish()
	w.erasures.Finish()
	if w.cluster != nil {
		w.cluster.TryAtRest()
	}
	for _, st := range w.streams {
		if p := makePlan(s, st.id); p != nil && w.oracle != nil {
			w.oracle.CheckAbsorbed(st.id)
			for i := range p.parts {
				p.use(s, w.ledger, &p.parts[i])
			}
		}
	}
}
