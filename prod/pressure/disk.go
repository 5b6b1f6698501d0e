package pressure

import (
	"log/slog"

	"nova/core"
	"nova/prod/meta"
)

// sampleDisk measures the disk of a metastore in this process. It returns whether the log now calls it full.
func (g *Gauge) sampleDisk(wasFull bool, log *slog.Logger) (isFull bool) {
	if g.MeasureDisk == nil {
		return false
	}
	disk := g.MeasureDisk()
	g.mu.Lock()
	g.disk = disk
	g.mu.Unlock()
	// The gap between the two thresholds keeps a server at its limit from filling the log.
	switch refusal := disk.Admit(); {
	case !wasFull && refusal != nil:
		log.Warn(refusal.Error())
		return true
	case wasFull && disk.Room() >= disk.ReserveBytes/2:
		log.Info("the metastore's disk has room again", "disk", disk.String())
		return false
	}
	return wasFull
}

// MetastoreDisk returns the last sample of MeasureDisk.
func (g *Gauge) MetastoreDisk() meta.Disk {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.disk
}

// admitToDisks is the disks' part of Admit. New tokens may take half of the metastore's reserve, since readers need
// them. Work that frees space may take all of it.
func (g *Gauge) admitToDisks(percent int64) error {
	addsRecords := percent <= core.RefuseAppends
	if addsRecords && g.Disk != nil {
		if err := g.Disk(); err != nil {
			return err
		}
	}
	disk := g.MetastoreDisk()
	refusesTokens := percent <= core.SlowRewrites && disk.FreeBytes < disk.ReserveBytes/2
	if addsRecords || refusesTokens {
		return disk.Admit()
	}
	return nil
}
