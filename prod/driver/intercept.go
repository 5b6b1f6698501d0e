package driver

import (
	"context"

	"nova/core"
)

// StepFunc makes a function a root machine.
type StepFunc func(core.Turn) bool

// Step calls the function.
func (f StepFunc) Step(t core.Turn) bool { return f(t) }

// Interceptor stands between the machines of a driver and its requests. While it waits, an
// operation takes up none of the driver's Widths.
type Interceptor interface {
	// Perform answers any operation but a KGet and those on a Queue that need not wait. It may call
	// send several times, or not at all.
	Perform(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply
	// Passes reports, without blocking, whether the reply to a KGet may be delivered as it is. It is
	// also asked of reads that the driver can answer at once. Perform gets only those that do not pass.
	Passes(op *core.Op, reply *core.Reply) bool
	// Hold returns what to deliver instead of a reply that has not passed.
	Hold(ctx context.Context, op *core.Op, reply core.Reply) core.Reply
}

// interceptGet returns an answer that first takes the reply to a KGet through the Interceptor.
func (d *Driver) interceptGet(ctx context.Context, op core.Op, answer func(core.Reply)) func(core.Reply) {
	interceptor := d.options.Interceptor
	return func(reply core.Reply) {
		if interceptor.Passes(&op, &reply) {
			answer(reply)
			return
		}
		d.background.Go(func() { answer(interceptor.Hold(ctx, &op, reply)) })
	}
}

// passes reports whether the driver may answer a read of a store at once.
func (d *Driver) passes(op core.Op, reply core.Reply) bool {
	return d.options.Interceptor == nil || d.options.Interceptor.Passes(&op, &reply)
}

// intercept has the Interceptor perform any operation but a KGet.
func (d *Driver) intercept(ctx context.Context, op core.Op) core.Reply {
	return d.options.Interceptor.Perform(ctx, op, func(op core.Op) core.Reply { return d.send(ctx, op) })
}

// send performs any operation but a KGet.
func (d *Driver) send(ctx context.Context, op core.Op) core.Reply {
	if op.Kind != core.KDelete {
		return d.perform(ctx, &op)
	}
	s, ok := d.stores[op.Store]
	if !ok {
		return d.refuseMissingStore(&op)
	}
	done := make(chan core.Reply, 1)
	s.deletes.add(keyRequest{ctx: ctx, key: op.Key, answer: func(r core.Reply) { done <- r }})
	select {
	case r := <-done:
		return r
	case <-ctx.Done():
		return unknown
	}
}
