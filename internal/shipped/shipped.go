// Package shipped holds the settings of a server without flags. The flags' defaults, the seeds that run
// production's dials, and the simulated weeks all take them from here, so change a default only here.
//
// Most dials belong to a process, and may differ between the servers of a cluster. Those of
// format.Agreement belong to the cluster, which stores them at its creation: a new default for one
// of them would keep existing clusters from starting. Thresholds that follow from the dials are in
// core/plan/thresholds.go.
package shipped

import (
	"time"

	"nova/core"
)

// Dials returns the specification's dials with production's departures. A host applies its flags to
// them, and then adds its periodic work by core.Dials.InProduction.
func Dials() core.Dials {
	d := core.SpecDials()
	// The leader serves what is not absorbed, so a star can give the metastore a fifth of the writes.
	d.AbsorbEvery, d.SettleBatch = 5000, 256
	// A part has one connection, so a single stream needs several in flight, and two fit an uplink's first window.
	d.PartMax, d.PartWidth = 16<<20, 16
	return d
}

// Running returns Dials with the periodic work of a host: backups, sweeps and the poll for damage.
func Running() core.Dials {
	d := Dials()
	return d.InProduction()
}

// TakeOverBackupEvery replaces Dials.BackupEvery with --take-over. It is short, so that the next
// server has fewer slots to absorb.
const TakeOverBackupEvery = time.Minute

// TakeOverWaitingRows is how many span rows may wait for a rewrite in a server with --take-over and so much memory.
// Each deployment loads every row while no server takes appends.
func TakeOverWaitingRows(memoryMiB int64) int64 { return 512 * memoryMiB }

// AppendLinger is how long a batch waits for others while a slot is being written.
const AppendLinger = 4 * time.Millisecond

// Rates for each bucket, a second. They are defaults of flags: in a library's configuration, zero is no limit.
const (
	ServeSlotPuts = 20   // of slots that are not full; nova star has no limit
	Deletes       = 1000 // keys
)

// Sizes, in bytes.
const (
	SlotBytes    = 4 << 20   // of records that fill a slot
	EtcdQuota    = 2 << 30   // etcd's own default
	PebbleQuota  = 32 << 30  // a quarter of it bounds the rows that wait for a rewrite
	FetchCache   = 256 << 20 // an auditor's memory for the slots that rewrites read
	StagingBytes = 2 << 30   // its file for those that do not fit there
	// MostStagingBytes is how far that file follows the free space of a directory that was given to the process.
	MostStagingBytes = 16 << 30
)

// StagingRings divides a staging file between the chunks of quiet and of busy streams.
func StagingRings(file int64) (quiet, busy int64) { return file - file/8, file / 8 }

// StagedBytes returns Dials.StagedBytes and Dials.BusyBytes for an auditor's fetch cache and staging file. The rest of
// each is for the slots that arrive while a chain is rewritten.
func StagedBytes(cache, file int64) (staged, busy int64) {
	quiet, busy := StagingRings(file / 8 * 7)
	if quiet < cache/2 {
		return cache / 2, 0
	}
	return quiet, busy
}
