package sim

import (
	"fmt"
	"hash/crc32"

	"nova/core"
	"nova/sim/world"
)

// RestoreCount counts what happened in runs that lose their metastore.
type RestoreCount struct {
	Runs             int64 // with Config.Restores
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
const restoreEffects = 12000

// enableRestores sets the dials of a run with Config.Restores.
func (s *Sim) enableRestores() {
	if !s.LosesMetastore() {
		s.Dials.BackupEvery = [...]core.Ms{400, 1600}[s.ByDials("backups", 2)]
	}
	if s.Effects == 0 {
		s.Effects = restoreEffects
	}
}

// DrawBackups makes two runs in three keep backups, unless their dials were given. Half of those
// have production's interval, and the others may lose their metastore. A scene that calls it must
// set NewGate before it starts any actor.
func (s *Sim) DrawBackups() {
	d := &s.Dials
	if s.given.Dials != nil || s.NoBackups || d.KeepsBackups() {
		return
	}
	d.BackupEvery = [...]core.Ms{400, 1600, 0, 0, d.ReadGrace / 2, d.ReadGrace / 2}[s.ByDials("backups", 6)]
	if d.KeepsBackups() && !d.UsesNotices() && s.ByDials("notices", 4) > 0 { // Production has both.
		d.StreamIdle, d.SlotsAhead = 3000, 8
	}
}

// LosesMetastore reports whether the run is one that may lose its metastore.
func (s *Sim) LosesMetastore() bool {
	return s.Dials.KeepsBackups() && s.Dials.BackupEvery != s.Dials.ReadGrace/2
}

// ByDials makes a choice below n that follows from the dials. A record has those, and so repeats it.
func (s *Sim) ByDials(what string, n int) int {
	d, h := &s.Dials, uint64(0)
	for _, x := range [...]int64{int64(d.AbsorbEvery), int64(d.PollEvery), int64(d.SessionTTL), int64(d.LiveHeadProbe),
		int64(d.OrphanGrace), d.SizeTrigger, d.WarmSet, d.GCMinDead, int64(crc32.ChecksumIEEE([]byte(what)))} {
		h = (h ^ h>>29 ^ uint64(x)) * 0x9e3779b97f4a7c15
	}
	return int(h >> 32 % uint64(n))
}

// Survivor is an actor whose processes may outlive the cluster's metastore.
type Survivor interface {
	// OldMetastore returns the world with the metastore that the processes still use, or nil while
	// that is the cluster's. Nothing judges it, and its sessions never end.
	OldMetastore() *world.World
}

// IsOld reports whether the process uses a metastore that the cluster has lost.
func (p *Proc) IsOld() bool { return p.oldMetastore() != nil }

func (p *Proc) oldMetastore() *world.World {
	if p.gate != nil {
		return p.gate.OldMetastore()
	}
	if a, ok := p.Actor.(Survivor); ok {
		return a.OldMetastore()
	}
	return nil
}
