package law

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Ticks judges the clocks of a world at rest: the markers that a live stream or epoch
// always has. A clock is written again and again, but not faster than its period. One
// transaction deletes the old marker when it is ripe, and puts one new marker, a whole
// period later.
type Ticks struct {
	dials *core.Dials
	rest  rest
	ages  map[uint64]core.Ms // age policies, by stream
	due   map[string]core.Ms // when each clock is ripe, by rest.clock
}

// NewTicks begins with the clocks that stand in a snapshot.
func NewTicks(s *Snapshot, d *core.Dials) *Ticks {
	c := &Ticks{dials: d, rest: readRest(s), ages: map[uint64]core.Ms{}, due: map[string]core.Ms{}}
	for i := range s.Rows {
		key := s.Rows[i].Key
		if id, err := keys.ParseStream(key); err == nil {
			if x, err := format.DecodeStream(s.Rows[i].Val); err == nil {
				c.ages[id] = x.MaxAge
			}
		}
		if name := c.rest.clock(key); name != "" {
			marker, _ := keys.ParseDue(key)
			c.due[name] = marker.At
		}
	}
	return c
}

// period is the shortest time from one date of a clock to the next.
func (c *Ticks) period(d *keys.Due) core.Ms {
	if d.Queue == keys.Retention {
		return c.dials.RetentionWait(c.ages[d.Stream])
	}
	return c.dials.LiveHeadProbe
}

// Changed judges the rows that one transaction wrote at a true time. All of them must be
// clocks, each replaced at its date.
func (c *Ticks) Changed(cs []Change, now core.Ms) (bad []Breach) {
	refuse := func(key, format string, args ...any) {
		bad = append(bad, Breach{8, key, fmt.Sprintf(format, args...)})
	}
	went := map[string]bool{}
	for i := range cs {
		key := cs[i].Row.Key
		name := c.rest.clock(key)
		marker, _ := keys.ParseDue(key)
		if cs[i].Kind != RowGone || name == "" {
			continue
		}
		switch due, ok := c.due[name]; {
		case !ok || marker.At != due:
			refuse(key, "a clock went that did not exist")
		case due > now+c.dials.Skew:
			refuse(key, "a clock was taken %d ms before its date", due-now)
		}
		went[name] = true
	}
	for i := range cs {
		key := cs[i].Row.Key
		name := c.rest.clock(key)
		marker, _ := keys.ParseDue(key)
		switch {
		case name == "":
			refuse(key, "everything has drained, and yet it was written")
		case cs[i].Kind == RowGone:
		case cs[i].Kind != RowPut:
			refuse(key, "everything has drained, and yet it was written")
		case !went[name]:
			refuse(key, "a clock was put, and none went for it")
		default:
			if was, p := c.due[name], c.period(&marker); marker.At < was+p {
				refuse(key, "a clock was due at %d, and is due again %d ms later; its period is %d ms", was, marker.At-was, p)
			}
			c.due[name] = marker.At
			delete(went, name)
		}
	}
	for name := range went {
		refuse(name, "a clock went, and none was put for it")
	}
	return sorted(bad)
}

// Clocks says how far the clocks of all processes that have ever run differ. Processes
// that are gone count: rows with their times still stand.
type Clocks struct {
	any         bool
	least, most core.Ms // ahead of the true time
}

// AddProcess adds a process whose clock is ahead of the true time. A clock that is off by more
// than the skew is wrong, and does not count: law 4 makes no allowance for it.
func (c *Clocks) AddProcess(ahead core.Ms, d *core.Dials) {
	switch {
	case max(ahead, -ahead) > d.Skew:
	case !c.any:
		*c = Clocks{true, ahead, ahead}
	default:
		c.least, c.most = min(c.least, ahead), max(c.most, ahead)
	}
}

// Least is how far the slowest clock is ahead of the true time; below 0 if behind.
func (c *Clocks) Least() core.Ms { return c.least }

// Spread is how far the slowest and the fastest clock differ.
func (c *Clocks) Spread() core.Ms { return c.most - c.least }
