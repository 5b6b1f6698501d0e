package gate

import (
	"context"
	"strings"

	"nova/core"
	"nova/prod/driver"
)

// ForStar returns the gate for the drivers that answer clients. They take an absent stream, basin or token for
// deleted, and a star then refuses a batch that is already in a slot. If the prefix was emptied instead, a
// restore brings all that back. So they see such an absence only after the cluster's row was found.
func (g *Gate) ForStar() driver.Interceptor { return starGate{g} }

type starGate struct{ *Gate }

func (g starGate) Perform(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	reply := g.Gate.Perform(ctx, op, send)
	if showsAbsence(&op, &reply) && g.readCluster(ctx, g.driver).Rev == 0 {
		return unknown
	}
	return reply
}

func (g starGate) Passes(op *core.Op, reply *core.Reply) bool {
	return !showsAbsence(op, reply) && g.Gate.Passes(op, reply)
}

func (g starGate) Hold(ctx context.Context, op *core.Op, reply core.Reply) core.Reply {
	if showsAbsence(op, &reply) && g.readCluster(ctx, g.driver).Rev == 0 {
		return unknown
	}
	return g.Gate.Hold(ctx, op, reply)
}

func showsAbsence(op *core.Op, reply *core.Reply) bool {
	emptyPage := op.Kind == core.KScan && reply.Outcome == core.OK && len(reply.Rows) == 0
	switch kind, _, _ := strings.Cut(op.Key, "/"); kind {
	case "stream", "basin", "token":
		return emptyPage || reply.Outcome == core.Absent
	case "name": // Whoever finds no name reads its basin next.
		return emptyPage
	}
	return false
}
