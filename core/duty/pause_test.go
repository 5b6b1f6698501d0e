package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

// While the row stands that pauses a queue, nothing of the queue is begun. Afterwards all of it
// is done. The pause of another queue says nothing.
func TestAPausedQueueBeginsNothing(t *testing.T) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		l := newLab(t)
		for i := range 3 {
			l.armMarker(q, i, l.Now-1000)
		}
		l.PutRow(keys.Pause(q), format.Pause{}.Encode())
		p := l.startProcess(drainForever(q, toyRun(allDone)))
		for range 5 {
			p.RunUntilWait()
			l.endFirstWait(p)
		}
		if n := p.Notes[core.NoteDutyRun]; n != 0 {
			t.Errorf("%d markers were begun during the pause", n)
		}
		l.DeleteRow(keys.Pause(q))
		l.PutRow(keys.Pause((q+1)%keys.Queue(keys.Queues)), format.Pause{}.Encode())
		for range 2 {
			p.RunUntilWait()
			l.endFirstWait(p)
		}
		if n := p.Notes[core.NoteDutyRun]; n != 3 {
			t.Errorf("%d markers of 3 were begun after the pause", n)
		}
	})
}

// A pass with a great backlog hears of a pause that begins meanwhile within a poll: no further
// marker is begun, not even of the page that is at work.
func TestALongPassHearsOfAPause(t *testing.T) {
	tier.Long(t)
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		l := newLab(t)
		e := &core.Env{Dials: l.Dials}
		most := width(e, q) + 2 // in flight as the pause is heard of
		for i := range 5 * most {
			l.armMarker(q, i, l.Now-1000)
		}
		runs := 0
		p := l.startProcess(drainForever(q, toyRun(func(*Due) core.Verdict {
			if runs++; runs == 1 {
				l.PutRow(keys.Pause(q), format.Pause{}.Encode())
				l.Now += l.Dials.PollEvery
			}
			return core.Done
		})))
		p.RunUntilWait()
		if runs == 0 || runs > 2*most {
			t.Errorf("%d markers of %d were begun, and %d run at the same time", runs, 5*most, width(e, q))
		}
	})
}
