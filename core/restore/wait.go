package restore

import "nova/core"

// waitPieces is into how many pieces a wait is split.
const waitPieces = 24

// wait lets time pass on a clock that may step. No piece counts for more than its length, so a step
// of any size saves at most one piece, and the wait has one to spare.
type wait struct {
	call  core.Call
	piece core.Ms
	left  core.Ms
	began core.Ms // the piece in flight
}

func waitFor(span core.Ms) wait {
	piece := max(span/waitPieces, 1)
	return wait{piece: piece, left: span + piece}
}

func (w *wait) run(t core.Turn, report *Report) core.Verdict {
	for w.left > 0 {
		if !w.call.Sent() {
			w.began, report.WaitUntil = t.Now, t.Now+w.left
		}
		if _, over := w.call.Await(t, core.Wait(w.began+w.piece)); !over {
			return core.Working
		}
		w.left -= min(max(t.Now-w.began, 0), w.piece)
	}
	return core.Done
}

// stopwatch measures the time that passes while a machine works, on a clock that may step. As in a wait,
// the time between two turns counts for at most one piece.
type stopwatch struct {
	piece   core.Ms
	last    core.Ms
	elapsed core.Ms
}

func (s *stopwatch) tick(now core.Ms) {
	s.elapsed, s.last = s.elapsed+min(max(now-s.last, 0), s.piece), now
}

func (s *stopwatch) atLeast() core.Ms { return max(s.elapsed-s.piece, 0) }
