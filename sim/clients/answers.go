package clients

import (
	"fmt"
	"strings"

	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
)

// takeAnswer takes a star's answer to a request.
func (w *Workload) takeAnswer(s *sim.Sim, p *sim.Proc, val string) {
	ans, err := serve.DecodeAnswer(val)
	a := w.requests[ans.ID]
	if err != nil || a == nil || a.star != p {
		s.BreakLaw(law.Contract, "%s gives an answer to nothing that it was asked: %q, %v", p.Name, val, err)
		return
	}
	delete(w.requests, ans.ID)
	w.unanswered[p]--
	if w.oracleOf(p) != nil {
		if w.oracle.Answered(p, &ans); s.FoundBreach() != nil {
			return
		}
	}
	switch ans.Outcome {
	case serve.Opened:
		w.noteOpened(a)
	case serve.Acked:
		for i, k := range ans.Acks {
			if k.Reason == serve.None {
				w.noteAcked(s, a.chunks[i], k.First)
			} else if k.Reason == serve.NotOpen || k.Reason == serve.Held {
				w.forgetLeader(p, a.chunks[i].Stream)
			}
		}
	case serve.Failed:
		if a.stream != nil && ans.Reason == serve.Deleted {
			a.stream.deleted = true
		}
	}
	if w.cluster != nil {
		w.noteAnswer(s, a, &ans)
	}
	s.Logf(p, "answer", "to request %d: %s", ans.ID, (*loggedAnswer)(&ans))
}

// loggedAnswer is an answer in words. They are made only if somebody reads the log.
type loggedAnswer serve.Answer

func (a *loggedAnswer) String() string {
	switch a.Outcome {
	case serve.Opened:
		return fmt.Sprintf("opened, and the next record is %d", a.Tail.Next)
	case serve.Tailed:
		return fmt.Sprintf("the next record is %d", a.Tail.Next)
	case serve.Closed:
		return "closed"
	case serve.Acked:
		chunks := make([]string, len(a.Acks))
		for i, k := range a.Acks {
			chunks[i] = fmt.Sprintf("acknowledged from record %d", k.First)
			if k.Reason != serve.None {
				chunks[i] = "refused: " + k.Reason.String()
			}
		}
		return strings.Join(chunks, "; ")
	default:
		return "failed: " + a.Reason.String()
	}
}

// noteOpened notes that a star leads a stream.
func (w *Workload) noteOpened(a *request) {
	if a.stream.leader != a.star && (!a.star.IsOld() || !w.cluster.Serves()) {
		a.stream.former, a.stream.leader = a.stream.leader, a.star
		w.noteTakeover(a.stream)
	}
}

// noteAcked notes and judges that a chunk was acknowledged.
func (w *Workload) noteAcked(s *sim.Sim, c *checks.Chunk, first uint64) {
	if why := w.ledger.Ack(c, first); why != "" {
		s.BreakLaw(law.Acked, "%s", why)
		return
	}
	if st := w.byID[c.Stream]; st != nil && st.overtaken {
		st.overtaken = false
		w.next = append(w.next, func(s *sim.Sim) { w.askFormer(s, st) })
	}
	if h, ok := s.Laws.(hearer); ok {
		h.Acked(s, c)
	}
}

// forgetLeader notes that a process does not lead a stream, or not any more.
func (w *Workload) forgetLeader(p *sim.Proc, id uint64) {
	if st := w.byID[id]; st != nil && st.leader == p {
		st.leader = nil
	}
}

// forgetStar notes that a star's process has ended: it leads no stream any more. Some clients
// then delete a stream that it led.
func (w *Workload) forgetStar(p *sim.Proc, cut bool) {
	if left := w.unansweredBy(p); !cut && left != "" {
		p.Sim.BreakLaw(law.Contract, "%s, and ends", left)
	}
	if cut && !w.stopped && w.mishapEvery > 0 && w.cluster.Serves() { // Now its last slots are in no ref.
		w.next = append([]func(*sim.Sim){w.harmObject}, w.next...)
	}
	for _, st := range w.streams {
		if st.leader != p {
			continue
		}
		if st.leader = nil; !cut {
			continue
		}
		if d := w.deletionAfterCut(p, st); d != nil {
			w.deleteLater(p.Sim, st, d)
		}
	}
}

// deleteLater deletes a stream a little later. So what its dead star has left, and nobody has
// absorbed yet, meets the teardown.
func (w *Workload) deleteLater(s *sim.Sim, st *streamState, d *sim.Request) {
	s.CallAfter(d.FollowUpAfter, func() {
		if w.stopped || s.FoundBreach() != nil || st.deleted {
			return
		}
		s.CountRequest(sim.AskDelete)
		st.deleted = true
		w.repeatSerial(d)
		w.startVerb(s, &verb{kind: sim.AskDelete, stream: st.id, causedBy: d})
	})
}

// unansweredBy names a request that a star has yet to answer, or returns "".
func (w *Workload) unansweredBy(p *sim.Proc) string {
	if w.oracleOf(p) != nil {
		if id, ok := w.oracle.Unanswered(p); ok {
			return fmt.Sprintf("%s has not answered request %d", p.Name, id)
		}
	}
	return ""
}
