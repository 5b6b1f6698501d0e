package sim

import "nova/core"

// orderlyChoices draw the requests and the faults of a run, but not its order: see Config.Orderly.
type orderlyChoices struct {
	*tapeChoices
	lastMoved *Proc
	owed      int // requests that wait until nothing can move
}

// DoNext moves the next effect. If there is none, time passes, and clients then make their requests.
func (d *orderlyChoices) DoNext() bool {
	d.RunTimers()
	if d.breach != nil {
		return false
	}
	asks := d.faulty && d.clients != nil
	if asks && d.tape.Chance(d.clientPercent, 100) {
		d.owed++
	}
	if e := d.NextInOrder(d.lastMoved, nil); e != nil {
		d.lastMoved = e.Proc
		d.MoveEffect(e)
		return true
	}
	timer, isSet := d.NextTimer()
	if !asks || !isSet || d.owed == 0 || timer <= d.now {
		d.PassTimeTo(timer)
		return isSet
	}
	d.PassTimeTo(min(timer, d.now+core.Ms(d.tape.Between(1, 400/d.clientPercent))))
	if c, aims := d.clients.(RequestAimer); aims {
		c.MakeAimedRequest(d.Sim)
	}
	for n := d.tape.Between(1, min(d.owed, 4)); n > 0 && d.breach == nil; n-- {
		d.owed--
		d.clients.MakeRequest(d.Sim)
	}
	return true
}

func (d *orderlyChoices) EndWaitEarly(*Effect, int) core.Ms { return -1 }
func (d *orderlyChoices) AdmittedEarly(*Effect) bool        { return false }
func (d *orderlyChoices) RepliesAtOnce(*Effect) bool        { return true }

// NextInOrder returns the effect that moves next by default, or nil: the oldest of the process that has moved
// last, or else the oldest. It passes over those that wait, unless that function is nil.
func (s *Sim) NextInOrder(last *Proc, waits func(*Effect) bool) (next *Effect) {
	for _, e := range s.movable {
		switch {
		case waits != nil && waits(e):
		case next == nil, e.Proc == last && next.Proc != last:
			next = e
		case (e.Proc == last) == (next.Proc == last) && e.Serial < next.Serial:
			next = e
		}
	}
	return next
}
