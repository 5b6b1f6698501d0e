package admin

import (
	"slices"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
)

// Unparking is which parked markers an operator wants to be tried again.
type Unparking struct {
	Key      string // of one marker, as due/… or as park/…; "": of all
	OneQueue bool   // only the markers of Queue
	Queue    keys.Queue
}

// wants reports whether a row of park/ is meant.
func (o *Unparking) wants(key string) bool {
	q, marker, err := keys.ParsePark(key)
	switch {
	case o.Key != "":
		return key == o.Key || err == nil && marker == o.Key
	case o.OneQueue:
		return err == nil && q == o.Queue
	}
	return true
}

// Stuck is a parked row that could not be put back, and why.
type Stuck struct {
	Key string // of park/
	Why string
}

// maxStuck is how many stuck rows a report names.
const maxStuck = 64

// unparkTries bounds how often one marker is looked at again because a write was lost or the
// marker's rows have changed.
const unparkTries = 6

// Unpark gives parked markers back to their duties, once the cause is gone
// (G8). Each goes back in one transaction, which compares the parked row and what stands at the
// marker's key. A marker that fails again is parked again.
//
// Done: every row that was meant is through; those that stay are in Stuck. Again: of a row
// nothing definite is known, or a page could not be read. Then run it again: what was put back
// is not meant any more.
type Unpark struct {
	step   unparkStep
	pages                      // of the parked rows
	meant  []core.Row          // of the page; immutable
	lanes  core.Group[putBack] // the rows that are on their way back
	unsure bool                // of something nothing definite is known

	PutBack int64   // markers that are ripe again
	Moot    int64   // parked rows that went because nothing depended on them
	Stays   int64   // parked rows that stay
	Stuck   []Stuck // the first of them; immutable
}

type unparkStep uint8

const (
	unparkReadPage unparkStep = iota
	unparkPutBack
	unparkDone
)

// Step puts back what is meant. The order must not change.
func (u *Unpark) Step(t core.Turn, e *core.Env, o *Unparking) core.Verdict {
	for {
		switch core.AtStep(&t, u.step) {
		case unparkReadPage:
			from, end := keys.ParkRange()
			v := u.read(t, e, from, end)
			if v == core.Working {
				return v
			}
			for _, row := range u.rows {
				if o.wants(row.Key) {
					u.meant = append(u.meant, row)
				}
			}
			if u.step = unparkPutBack; v != core.Done {
				u.unsure, u.step = true, unparkDone
			}
		case unparkPutBack:
			if !u.lanes.Run(t, len(u.meant), e.Dials.DrainWidth, func(i int, m *putBack, t core.Turn) bool {
				return m.run(t, e, u.meant[i], u)
			}) {
				return core.Working
			}
			u.lanes, u.meant, u.step = core.Group[putBack]{}, nil, unparkDone
			if u.turn() {
				u.step = unparkReadPage
			}
		case unparkDone:
			if u.unsure {
				return core.Again
			}
			return core.Done
		}
	}
}

// keep reports a row that stays parked.
func (u *Unpark) keep(key, why string) {
	if u.Stays++; u.Stays <= maxStuck {
		u.Stuck = append(slices.Clip(u.Stuck), Stuck{key, why})
	}
}

// putBack is one parked row on its way back.
type putBack struct {
	step   putBackStep
	call   core.Call
	tries  uint8
	parked core.Row // as it was read last
	marker core.Row // what stands at the marker's key
	moot   bool     // nothing depends on the marker: the parked row just goes
	wrote  bool     // the answer to a write was lost
}

type putBackStep uint8

const (
	putBackReadMarker putBackStep = iota
	putBackWriteMarker
	putBackReadParked
)

// run reports whether the row is through, or given up.
func (m *putBack) run(t core.Turn, e *core.Env, row core.Row, u *Unpark) bool {
	if m.parked.Key == "" {
		m.parked = row
	}
	for {
		switch core.AtStep(&t, m.step) {
		case putBackReadMarker:
			_, key, err := keys.ParsePark(m.parked.Key)
			if err != nil {
				u.keep(m.parked.Key, err.Error())
				return true
			}
			r, answered := m.call.Await(t, core.Get(key))
			if !answered {
				return false
			}
			if _, definite := r.Found(); !definite {
				if m.givesUp(u, r.Outcome) {
					return true
				}
				m.step = putBackReadParked
				continue
			}
			m.marker, m.step = r.Row(key), putBackWriteMarker
		case putBackWriteMarker:
			var writes []core.Write
			if !m.call.Sent() {
				var err error
				if writes, m.moot, err = duty.PutBack(t.Now, e, m.parked, m.marker); err != nil {
					u.keep(m.parked.Key, err.Error())
					return true
				}
			}
			r, answered := m.call.Await(t, core.Txn(writes...))
			switch {
			case !answered:
				return false
			case r.Outcome == core.OK && m.moot:
				u.Moot++
				return true
			case r.Outcome == core.OK:
				u.PutBack++
				return true
			case m.givesUp(u, r.Outcome):
				return true
			}
			m.wrote, m.step = m.wrote || !r.Outcome.Definite() && !m.moot, putBackReadParked
		case putBackReadParked: // Did the write land, or was somebody else first?
			r, answered := m.call.Await(t, core.Get(row.Key))
			switch {
			case !answered:
				return false
			case r.Outcome == core.Absent && m.wrote:
				u.PutBack++
				return true
			case r.Outcome == core.Absent: // The marker is not parked any more.
				u.Moot++
				return true
			case r.Outcome == core.OK:
				m.parked, m.step = r.Row(row.Key), putBackReadMarker
			case m.givesUp(u, r.Outcome):
				return true
			}
		}
	}
}

// givesUp reports whether the row is given up after an operation that did not go through.
func (m *putBack) givesUp(u *Unpark, o core.Outcome) bool {
	m.tries++
	switch {
	case o == core.Refused || o == core.NoSpace && m.tries > 1: // The first NoSpace is read back.
		u.keep(m.parked.Key, "the metastore refused to put it back: "+o.String())
	case m.tries == unparkTries:
		u.unsure = true
		u.keep(m.parked.Key, "nothing definite came back: "+o.String())
	default:
		return false
	}
	return true
}
