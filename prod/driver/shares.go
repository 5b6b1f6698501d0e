package driver

import (
	"context"

	"nova/core"
)

// shareKey is the key of a context's value: the gate that a scan passes before the driver's own.
type shareKey struct{}

// contextOf returns the context of an effect. In a driver that pauses, scans are scarce, so each
// first-level branch of the machine may queue only as many as run at once. Otherwise an auditor's
// reap-checks, which run far more abreast, take nearly all scans from the rewrites that free etcd.
func (r *machineRun) contextOf(e *core.Effect) context.Context {
	if e.Op.Kind == core.KWait && e.Path.Len() > 0 {
		return context.WithValue(r.ctx, nudgeKey{}, r.driver.nudgeOf(e.Path.Branch(0)))
	}
	if r.joined != nil && e.Op.IsMeta() && r.driver.options.Joins(e.Path) {
		return r.joined
	}
	if joined := r.joinedRewrite(e); joined != nil {
		return joined
	}
	if e.Op.Kind != core.KScan || r.driver.options.Pause == nil {
		return r.ctx
	}
	branch := e.Path.Branch(0)
	if r.shares == nil {
		r.shares = map[core.Branch]gate{}
	}
	if r.shares[branch] == nil {
		r.shares[branch] = make(gate, r.driver.options.Widths.Scans)
	}
	return context.WithValue(r.ctx, shareKey{}, r.shares[branch])
}
