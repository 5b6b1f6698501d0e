package cluster

import (
	"context"
	"errors"
	"strings"

	"nova/core"
	"nova/internal/remedy"
	"nova/internal/retry"
	"nova/prod/gate"
)

// ErrRestoring says that a restore has not finished.
var ErrRestoring = remedy.RestoreAgain.After("wait for it, or").Errorf("the metastore holds an unfinished restore")

// MayAnswer reports whether the process may answer a request that has just come. One with a replaceable
// star waits for a confirmation, if the last is too old. Any other checks only its tails in that way.
func (c *Cluster) MayAnswer(ctx context.Context) bool {
	return c.Gate.MayAnswer(ctx)
}

// IsSuperseded reports whether the process has learned that a restore has begun a later generation.
func (c *Cluster) IsSuperseded() bool { return errors.Is(c.Gate.Err(), gate.ErrSuperseded) }

// openGate checks etcd against the buckets. Whoever only looks needs the gate for nothing more.
func (c *Cluster) openGate(ctx context.Context) (err error) {
	c.Gate, err = gate.Open(ctx, gate.Config{
		Env:       core.Env{Dials: c.Dials, Stores: c.Stores, Generation: c.Generation},
		ClusterID: c.identity.ID, Meta: c.Meta, Stores: c.Routes, Retired: c.IsRetired, Now: c.Now, Log: c.Log, Incidents: &c.Incidents,
		Running: c.Running.describe, Latency: c.Endpoint.Latency, NoncePrefix: c.move.noncePrefix,
	})
	if err == nil && c.readOnly {
		err = c.Gate.AwaitFirstCheck(ctx)
		c.Gate.Close()
		c.Gate = nil
	} else if err == nil {
		c.Checked, c.ForMachine = c.Gate.Database(), c.Gate.ForMachine
	}
	return err
}

// AwaitFirstCheck is for commands, which give up after a few writes that the gate has held back.
func (c *Cluster) AwaitFirstCheck(ctx context.Context) error {
	if c.Gate == nil {
		return nil
	}
	return c.Gate.AwaitFirstCheck(ctx)
}

// OnEachConnection calls do in the background once the metastore has passed the comparison with the buckets,
// and again after each reconnection, until Close. A call that fails is repeated.
func (c *Cluster) OnEachConnection(do func(context.Context) error) {
	c.background.Go(func() {
		for cause := gate.ErrReconnected; errors.Is(cause, gate.ErrReconnected); {
			connected, cancel := c.Gate.ForMachine(c.life)
			for connected.Err() == nil {
				if checked, err := c.Gate.Admit(connected); err == nil && do(checked) == nil {
					break
				}
				_ = retry.Sleep(connected, gate.CheckEvery(&c.Dials)) // The loop sees its end.
			}
			<-connected.Done()
			cause = context.Cause(connected)
			cancel()
		}
	})
}

// IsListed reports whether clients are told if a row is absent.
func IsListed(key string) bool {
	kind, _, _ := strings.Cut(key, "/")
	return kind == "name" || kind == "basin" || kind == "token"
}
