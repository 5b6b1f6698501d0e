package serve

import (
	"slices"

	"nova/core"
)

const (
	maxOpenings = 4   // opens that run abreast; each may have a chain to settle
	maxWaiting  = 256 // opens that wait
)

// opens is the requests to lead a stream.
type opens struct {
	waiting []Request // in order; immutable
	running [maxOpenings]opening
}

// opening is one open that runs.
type opening struct {
	request Request // Verb 0: none runs
	open    Open
}

func (o *opening) runs() bool { return o.request.Verb != 0 }

func (o *opens) add(r Request) { o.waiting = append(slices.Clip(o.waiting), r) }

// opening reports whether a stream is being opened.
func (o *opens) opening(stream uint64) bool {
	for i := range o.running {
		if o.running[i].runs() && o.running[i].request.Stream == stream {
			return true
		}
	}
	return false
}

func (o *opens) idle() bool {
	for i := range o.running {
		if o.running[i].runs() {
			return false
		}
	}
	return true
}

// settling is the epochs that the opens other than one are settling. Opens of many streams
// that one dead star led all wait for its chain: one of them settles the chain.
func (o *opens) settling(but int) (epochs settling) {
	for i := range o.running {
		if i != but {
			epochs[i] = o.running[i].open.settles()
		}
	}
	return epochs
}

// runOpens steps the opens, and reports progress. During a roll those that run go on,
// and no new one begins.
func (s *Star) runOpens(t core.Turn, e *core.Env) (moved bool) {
	if s.right.leaseless && s.opens.idle() {
		s.evictIdle(t.Now, e)
		return s.runClaims(t, e)
	}
	takesLeases := !s.right.leaseless && s.right.passed > 0
	for i := range s.opens.running {
		o := &s.opens.running[i]
		if !o.runs() && !s.rolling && takesLeases {
			moved = s.nextOpen(o) || moved
		}
		if !o.runs() {
			continue
		}
		o.open.others = s.opens.settling(i)
		if o.open.Step(t.Branch(branchOpens+core.Branch(i)), e, s.Name, s.chain.Epoch, o.request.Stream, core.Version{}) == core.Working {
			continue
		}
		moved = true
		if o.open.Reason != None {
			s.outbox.refuse(o.request, o.open.Reason)
			s.right.want = s.right.want || o.open.Reason == Undecided // Leases may have ended.
		} else {
			stream := o.open.opened(o.request.Stream)
			s.streams.set(stream)
			s.outbox.add(Answer{Outcome: Opened, ID: o.request.ID, Tail: stream.tail})
		}
		*o = opening{}
	}
	return moved
}

// nextOpen begins the first open that waits for a stream which is not being opened. It
// answers the requests before it that need no open.
func (s *Star) nextOpen(o *opening) (moved bool) {
	for k := 0; k < len(s.opens.waiting) && !o.runs(); {
		r := s.opens.waiting[k]
		led := s.streams.find(r.Stream)
		switch {
		case s.closing:
			s.outbox.refuse(r, Closing)
		case led != nil:
			s.outbox.add(Answer{Outcome: Opened, ID: r.ID, Tail: Tail{Next: led.next, Timestamp: led.timestamp}})
		case s.opens.opening(r.Stream):
			k++
			continue
		default:
			o.request = r
		}
		moved = true
		s.opens.waiting = append(s.opens.waiting[:k:k], s.opens.waiting[k+1:]...)
	}
	return moved
}

// refuseOpens answers every open that waits.
func (s *Star) refuseOpens(reason Reason) {
	for _, r := range s.opens.waiting {
		s.outbox.refuse(r, reason)
	}
	for _, c := range s.claims.waiting.All() {
		s.refuseClaim(&c, reason)
	}
	s.opens.waiting, s.claims = nil, claims{}
}
