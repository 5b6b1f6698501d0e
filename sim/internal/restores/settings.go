package restores

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
)

// ChangeSetting starts a client that puts the row of a new basin, or deletes that of a known one, as
// a host does with basins and tokens. The basins are marked as deleted, so that none has streams.
func (c *Cluster) ChangeSetting(name, key string) {
	s := &setter{name: name, cluster: c}
	s.op = core.Txn(core.IfMissing(key), core.Put(key, format.Basin{DeletedAt: c.Now()}.Encode()))
	s.answered = func() { c.basins = append(c.basins, &basin{key: key}) }
	if i := slices.IndexFunc(c.basins, func(b *basin) bool { return b.key == key }); i >= 0 {
		row, exists := c.World.Meta.Lookup(key)
		if !exists {
			return
		}
		c.basins[i].asked = true
		s.op, s.answered = core.Txn(core.If(row.Version), core.Del(key)), func() { c.basins[i].acknowledged = true }
	}
	c.StartProcess(s)
}

// DrawSetting draws the key for ChangeSetting.
func (c *Cluster) DrawSetting(serial uint64) string {
	if n := len(c.basins); n > 0 && c.Tape().Chance(1, 2) {
		return c.basins[n-1].key
	}
	return keys.Basin(fmt.Sprint("basin-", serial))
}

// setter is a client that sends one transaction.
type setter struct {
	cluster  *Cluster
	name     string
	op       core.Op
	call     core.Call
	answered func()
}

func (s *setter) Name() string                      { return s.name }
func (s *setter) MayRestart() bool                  { return false }
func (s *setter) NewMachine(*sim.Proc) core.Machine { return s }

func (s *setter) Step(t core.Turn) bool {
	reply, done := s.call.Await(t, s.op)
	if done && reply.Outcome == core.OK {
		s.answered()
		s.cluster.TryAcknowledged(sim.AskSetting)
	}
	return done
}
