package sim

import (
	"fmt"

	"nova/core"
	"nova/sim/world"
)

// RestoreCount counts what happened in runs with Config.Restores.
type RestoreCount struct {
	Runs             int64
	Restored         int64 // metastores
	WithOldProcesses int64 // of those: the old processes went on
	Trials           int64 // restores of a copy of the buckets
	Accepted         int64 // snapshots that passed the check
	Refused          int64 // snapshots that did not
}

func (c *RestoreCount) add(o *RestoreCount) {
	*c = RestoreCount{c.Runs + o.Runs, c.Restored + o.Restored, c.WithOldProcesses + o.WithOldProcesses,
		c.Trials + o.Trials, c.Accepted + o.Accepted, c.Refused + o.Refused}
}

func (c RestoreCount) String() string {
	return fmt.Sprintf("%d restores, %d beside old processes; %d trial restores; %d snapshots accepted, %d refused",
		c.Restored, c.WithOldProcesses, c.Trials, c.Accepted, c.Refused)
}

// restoreEffects is how long the faults of a run with restores last: deletes wait for two backups.
const restoreEffects = 7000

// enableBackups sets the dials of a run with restores.
func (s *Sim) enableBackups() {
	if s.Dials.BackupEvery == 0 {
		s.Dials.BackupEvery = [...]core.Ms{400, 1600}[s.Seed%2]
	}
	if s.Effects == 0 {
		s.Effects = restoreEffects
	}
}

// Survivor is an actor whose processes may outlive the cluster's metastore.
type Survivor interface {
	// OldMetastore returns the world with the metastore that the processes still use, or nil while
	// that is the cluster's. Nothing judges it, and its sessions never end.
	OldMetastore() *world.World
}

func (p *Proc) oldMetastore() *world.World {
	if a, ok := p.Actor.(Survivor); ok {
		return a.OldMetastore()
	}
	return nil
}
