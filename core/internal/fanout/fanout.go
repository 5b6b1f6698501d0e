// Package fanout sends several operations at once and collects their replies.
package fanout

import "nova/core"

// width bounds the operations in flight.
const width = 256

// Calls is a set of operations in flight. It is ready for the next set once Run has returned the
// replies.
type Calls struct {
	calls   core.Group[core.Call]
	replies core.Results[core.Reply]
}

// Run sends op(0) to op(n-1), and returns their replies in that order once all have come.
func (c *Calls) Run(t core.Turn, n int, op func(i int) core.Op) (replies []core.Reply, answered bool) {
	if c.replies.Len() != n {
		c.replies.Make(n)
	}
	if !c.calls.Run(t, n, width, func(i int, call *core.Call, t core.Turn) bool {
		reply, answered := call.AwaitFunc(t, func() core.Op { return op(i) })
		if answered {
			c.replies.Set(i, *reply)
		}
		return answered
	}) {
		return nil, false
	}
	replies = c.replies.All()
	*c = Calls{}
	return replies, true
}

// All is Run for operations that must all succeed: the verdict is Again unless each reply is OK.
// A row or object may also be Absent.
func (c *Calls) All(t core.Turn, n int, op func(i int) core.Op) ([]core.Reply, core.Verdict) {
	replies, answered := c.Run(t, n, op)
	if !answered {
		return nil, core.Working
	}
	for i := range replies {
		if _, definite := replies[i].Found(); !definite || replies[i].Outcome == core.Absent && op(i).Kind == core.KList {
			return replies, core.Again
		}
	}
	return replies, core.Done
}

// One is All for a single operation.
func (c *Calls) One(t core.Turn, op func() core.Op) (*core.Reply, core.Verdict) {
	replies, v := c.All(t, 1, func(int) core.Op { return op() })
	if v == core.Working {
		return nil, v
	}
	return &replies[0], v
}

// Idle reports whether nothing is in flight.
func (c *Calls) Idle() bool { return c.calls.Idle() }
