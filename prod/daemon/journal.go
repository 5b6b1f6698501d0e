package daemon

import (
	"context"

	"nova/core"
	"nova/core/transcript"
	"nova/prod/driver"
)

// runMachine runs a root machine on a host, before the cluster's journal if it has one.
// state is a pointer to the machine, step what steps it, and b says which it is: b
// with the host's environment must boot the very same one, for that is what a
// replay of the journal does.
func (c *Cluster) runMachine(ctx context.Context, h *Host, b transcript.Begin, state any, step func(core.Turn) bool) error {
	return c.runGuarded(ctx, h, b, transcript.Root(state, step), nil)
}

// runGuarded is runMachine under a guard; nil is none.
func (c *Cluster) runGuarded(ctx context.Context, h *Host, b transcript.Begin, m transcript.Machine, g driver.Guard) error {
	ctx, cancel := c.forMachine(ctx)
	defer cancel()
	var witness driver.Witness
	if c.Journal != nil {
		b.Env = h.env
		witness = c.Journal.Begin(b, m.State())
	}
	return h.driver.RunGuarded(ctx, m, witness, g)
}
