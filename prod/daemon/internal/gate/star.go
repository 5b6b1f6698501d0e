package gate

import (
	"context"
	"strings"

	"nova/core"
	"nova/prod/exec"
)

// ForStar returns the gate for a star's driver. A star takes a stream without a descriptor for deleted,
// and refuses a batch that is already in a slot. If the prefix was emptied instead, a restore brings that
// batch back. So the star sees that absence only after the cluster's row was found.
func (g *Gate) ForStar() exec.Interceptor { return starGate{g} }

type starGate struct{ *Gate }

func (g starGate) Passes(op *core.Op, reply *core.Reply) bool {
	return !lacksDescriptor(op, reply) && g.Gate.Passes(op, reply)
}

func (g starGate) Hold(ctx context.Context, op *core.Op, reply core.Reply) core.Reply {
	if lacksDescriptor(op, &reply) && g.readCluster(ctx, g.driver).Rev == 0 {
		return unknown
	}
	return g.Gate.Hold(ctx, op, reply)
}

func lacksDescriptor(op *core.Op, reply *core.Reply) bool {
	return reply.Outcome == core.Absent && strings.HasPrefix(op.Key, "stream/")
}
