package serve

import "nova/core"

// Fetch moves the bytes of a plan's extents into the process's sinks: extent i into sink
// base+i. The replicas are tried in order, and the bytes are checked against the checksum.
type Fetch struct {
	extents core.Group[extentFetch]
	reasons core.Results[Reason] // by extent: why its bytes are not there
	done    bool

	Failed int    // the first extent that is not in its sink
	Reason Reason // why not: Lost, Missing, Damaged, Expired or Undecided; None: every extent is in its sink
	// Degraded is 1 + the index of an extent that one replica lacked and another had; 0: there is none.
	Degraded int
}

// Step fetches the extents of a plan that may be used until a time, and reports whether
// the fetch has ended.
func (f *Fetch) Step(t core.Turn, e *core.Env, extents []Extent, until core.Ms, base int) bool {
	if f.done {
		return true
	}
	if f.reasons.Len() != len(extents) {
		f.reasons.Make(len(extents))
	}
	if !f.extents.Run(t, len(extents), e.Dials.FootersAbreast, func(i int, m *extentFetch, t core.Turn) bool {
		reason, done := m.step(t, &extents[i], until, base+i)
		if done {
			f.reasons.Set(i, reason)
		}
		if done && reason == None && m.replica > 0 && !m.unsure {
			f.Degraded = max(f.Degraded, i+1)
		}
		return done
	}) {
		return false
	}
	for i, reason := range f.reasons.All() {
		if reason != None {
			*f = Fetch{done: true, Failed: i, Reason: reason, Degraded: f.Degraded}
			return true
		}
	}
	*f = Fetch{done: true, Degraded: f.Degraded}
	return true
}

// extentFetch fetches one extent.
type extentFetch struct {
	call    core.Call
	replica uint8
	unsure  bool // a replica gave no definite answer
	damaged bool // a replica holds other bytes
}

// fetchStep is the only step of an extentFetch.
type fetchStep uint8

const fetchExtent fetchStep = 0

// step fetches an extent into a sink. Once it has ended, the reason says why the bytes are
// not there.
func (m *extentFetch) step(t core.Turn, x *Extent, until core.Ms, sink int) (reason Reason, done bool) {
	core.AtStep(&t, fetchExtent)
	if x.Lost {
		t.Note(core.NoteLost, int64(x.Count))
		return Lost, true
	}
	for ; int(m.replica) < len(x.At); m.replica++ {
		if !m.call.Sent() && t.Now > until {
			return Expired, true
		}
		reply, answered := m.call.Await(t, core.Fetch(x.At[m.replica], x.Off, x.Len, x.CRC, sink))
		if !answered {
			return None, false
		}
		switch reply.Outcome {
		case core.OK:
			return None, true
		case core.Absent:
		case core.Damaged, core.OutOfRange: // A fence, or torn bytes: the next replica has them.
			m.damaged = true
		default:
			m.unsure = m.unsure || !reply.Retired()
		}
	}
	switch {
	case m.unsure:
		return Undecided, true
	case m.damaged:
		return Damaged, true
	}
	return Missing, true
}
