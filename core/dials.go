package core

import (
	"cmp"
	"fmt"
)

// Dials are the numbers that shape the duties: flags of the daemon, and constants of
// the specification. A process sets them once, at its start; the simulator and the demo
// use shorter times. Times are in milliseconds, sizes in bytes.
type Dials struct {
	// Readers.
	ReadGrace  Ms // --auditor-read-grace: an object stands at least this long after its last ref has gone; also the undo window
	PlanTTL    Ms // a reader may use a read plan for this long; at most half of ReadGrace
	FooterLife Ms // a reader may use a cached footer for this long; less than half of ReadGrace

	// Rights: how late a request may land.
	RequestLife Ms // from the last confirmation of a right until nothing sent under it can land, skew included
	Admission   Ms // a mutation's NotAfter is the confirmation of its right plus Admission; the store refuses it later
	Service     Ms // a request that the store has admitted lands or fails within this time, stragglers aside (LateSweep)
	Skew        Ms // the clocks of two processes may differ by this much

	OrphanGrace Ms // --auditor-orphan-grace

	// Settle rewrite.
	Linger        [Classes]Ms // --denorm-linger, --express-denorm-linger
	AgeCap        [Classes]Ms // --denorm-age-cap, --express-denorm-age-cap
	SizeTrigger   int64       // a stream with this many bytes in slots is rewritten after the linger
	OutputCap     int64       // --denorm-output-cap-mib
	OutputChunks  int         // chunks of one output, at most: a probe looks up each of them
	MarkersPerEra int         // --auditor-markers-per-era
	MemberWidth   int         // --auditor-member-parallel
	MemberPlan    int         // streams that are rewritten for one batch marker in one go, at most
	WarmSet       int64       // bytes that are staged for one batch marker, at most
	JobDeadline   Ms          // an era takes on new markers for half of this time

	// Publish.
	PartMin   int64 // bytes of a part, at least; the last part may be shorter
	PartMax   int64 // bytes of a part, at most
	PartCount int   // parts of one upload, at most
	PartWidth int   // parts of one upload in flight

	// Probe and reap.
	ProbeWidth  int   // ref lookups in flight
	GCMinDead   int64 // an object is worth a GC rewrite with at least this many dead bytes …
	GCDeadPart  int64 // … and at least its size divided by this
	ReapBucket  Ms    // the end of a read grace is rounded up to a multiple of this
	DeleteBatch int   // keys of one multi-delete, at most

	// Teardown, settlement, retention.
	GateRetry      Ms  // a teardown that waits for a rewrite, and a batch that waits for missing slots, look again after this time
	Quiesce        Ms  // from the first walk of a teardown to the final one
	TeardownGroup  int // markers of one page
	TeardownWidth  int // teardowns in flight
	LiveHeadProbe  Ms  // how often a settle marker asks whether the star still lives
	SettleBatch    int // slots that a settlement absorbs under one checkpoint
	StreamsPerTxn  int // streams whose rows one absorb transaction writes, at most
	SpansPerRow    int // spans of one row, at most
	EntriesPerRow  int // entries of one catalog row, at most
	FootersAbreast int // footers that are read at the same time

	// The serving side.
	Pipeline    int // slots of one chain in flight; each chain keeps the value that it was minted with
	AbsorbEvery Ms  // a star absorbs committed slots at least this often
	Confirm     Ms  // a right is confirmed again when its confirmation is this old; less than Admission
	SessionTTL  Ms

	// Queues.
	Shards       int
	DrainWidth   int // markers of one queue's shard that are worked on at the same time
	ScanPage     int // rows of one scan
	PollEvery    Ms  // a drain looks for ripe markers at least this often
	BackoffFirst Ms  // a marker waits this long after its first failure, then twice as long each time …
	BackoffMax   Ms  // … but not longer than this
	ParkAfter    int // definite failures before a marker is parked
	FarAhead     Ms  // a marker that is due later than this was dated by a wrong clock

	// Extensions of the specification (docs/internals/findings.md). Zero turns off only what a host sets, never a fix.
	StagedBytes   int64 `json:",omitzero"` // slots that rewrites may count on finding in the fetch cache; an auditor's host sets it, and only then are markers ripened early
	SpreadSlots   int   `json:",omitzero"` // a stream with records in this many slots is rewritten after the linger
	DenseStreams  int   `json:",omitzero"` // after a batch of this many streams, an era takes every ripe marker that follows; a crossing in one leaves its quiet streams alone
	TailFillFloor int64 `json:",omitzero"` // a tail-fill that copies more merges objects by their size
	LateSweep     Ms    `json:",omitzero"` // how often an auditor looks for writes that landed after RequestLife; hosts set it
	LateRows      int   `json:",omitzero"` // keys of settled objects that stay watched for such writes
	TrimBucket    Ms    `json:",omitzero"` // a trim brings the retention duty at the next multiple of this
	StreamIdle    Ms    `json:",omitzero"` // a star may drop a stream from memory that was not used for this long
	SlotsAhead    int   `json:",omitzero"` // slots that a settlement reads at the same time, at most
	BackupEvery   Ms    `json:",omitzero"` // how often the metastore is backed up; a host that keeps the change log sets it, and only then do deletes wait for the floor
	MinReplicas   int   `json:",omitzero"` // a star acknowledges no slot that is in fewer stores, and refuses appends while its chain has fewer
	DamageEvery   Ms    `json:",omitzero"` // how often an auditor reads the rows of damage/; hosts set it
	AbsorbRate    int   `json:",omitzero"` // streams a second whose rows a star writes; one that has more absorbs less often, in long batches
	AbsorbAtMost  Ms    `json:",omitzero"` // from the beginning of one absorb to that of the next
	BacklogSlots  int   `json:",omitzero"` // slots that wait for the absorb, and slots of a long batch, at most
	BacklogBytes  int64 `json:",omitzero"` // the same for their small chunks, see plan.SlotWeight
	ManySlots     int   `json:",omitzero"` // a rewrite that reads small chunks of this many slots first tries without their footers
	KeepDropped   Ms    `json:",omitzero"` // intact slots above a cut stay this long after the chain was swept; hosts set it
	KeptStreams   int   `json:",omitzero"` // a star drops no idle stream while it has no more than these
	ErasureDelay  Ms    `json:",omitzero"` // --erasure-delay: how long a deletion may wait for a shared round of rewrites; zero: the age cap
	GCEvery       Ms    `json:",omitzero"` // a stream's trimmed chunks get a GC rewrite once in this time, however small they are
	ScrubEvery    Ms    `json:",omitzero"` // how often each part of the scrub begins a pass; hosts set it
	BusyBytes     int64 `json:",omitzero"` // further room in the fetch cache, only for the chunks of busy streams; 0: they share StagedBytes
	LocalSpread   int   `json:",omitzero"` // further slots over which a stream may be spread, because readers find a local copy of them; an auditor's host sets it
	// A new dial goes last: journals hold the dials by position.
}

// MaxEntriesPerRow is the highest Dials.EntriesPerRow: the transaction that deletes a row
// also arms a reap-check for each object that the row names.
const MaxEntriesPerRow = TxnOps - 16

const (
	second = Ms(1000)
	minute = 60 * second
	hour   = 60 * minute
	mib    = int64(1) << 20
)

// SpecDials returns the specification's values. The daemon's defaults begin with them.
func SpecDials() Dials {
	return Dials{
		ReadGrace: 10 * minute, PlanTTL: 5 * minute, FooterLife: 4 * minute,
		RequestLife: 4 * minute, Admission: 2 * minute, Service: minute, Skew: 30 * second,
		OrphanGrace: hour,
		Linger:      [Classes]Ms{5 * minute, 5 * minute}, AgeCap: [Classes]Ms{24 * hour, hour},
		SizeTrigger: 8 * mib, OutputCap: 256 * mib, OutputChunks: 1 << 14,
		MarkersPerEra: 1, MemberWidth: 8, MemberPlan: 2048, WarmSet: 2048 * mib, JobDeadline: 10 * minute,
		PartMin: 5 * mib, PartMax: 64 * mib, PartCount: 10_000, PartWidth: 4,
		ProbeWidth: 128, GCMinDead: 64 * mib, GCDeadPart: 2, ReapBucket: 30 * second, DeleteBatch: 1000,
		GateRetry: 5 * minute, Quiesce: 3 * minute, TeardownGroup: 16, TeardownWidth: 8,
		LiveHeadProbe: 5 * minute, SettleBatch: 32, StreamsPerTxn: 40, SpansPerRow: 64, EntriesPerRow: 64, FootersAbreast: 16,
		Pipeline: 4, AbsorbEvery: second, Confirm: 30 * second, SessionTTL: 15 * second,
		Shards: 16, DrainWidth: 16, ScanPage: specScanPage, PollEvery: 5 * second,
		BackoffFirst: second, BackoffMax: 10 * minute, ParkAfter: 3, FarAhead: 400 * 24 * hour,
		SpreadSlots: 512, DenseStreams: 16, TailFillFloor: 4 << 10, TrimBucket: 5 * minute,
		StreamIdle: 10 * minute, KeptStreams: 1 << 20, SlotsAhead: 128,
		AbsorbRate: 500, AbsorbAtMost: 45 * second, BacklogSlots: 4096, BacklogBytes: 128 * mib, ManySlots: 32,
		GCEvery: 24 * hour,
	}
}

// DefaultBackupEvery is production's Dials.BackupEvery, unless a flag sets it.
const DefaultBackupEvery = 5 * minute

// InProduction returns the dials with the periodic work that every host of production runs: backups,
// the sweep for stragglers, the poll for damage, and the scrub. Slots that a cut drops are kept for a day.
func (d *Dials) InProduction() Dials {
	p := *d
	if !p.KeepsBackups() {
		p.BackupEvery = DefaultBackupEvery
	}
	p.LateSweep, p.LateRows = min(36*d.ReadGrace, 6*hour), 8192
	p.DamageEvery, p.KeepDropped = d.PollEvery, cmp.Or(d.KeepDropped, 24*hour)
	p.ScrubEvery = cmp.Or(d.ScrubEvery, 6*24*hour) // With a day to spare, a pass ends every week.
	return p
}

// Check refuses dials that break a contract, and names the contract.
func (d *Dials) Check() error {
	switch {
	case d.PlanTTL*2 > d.ReadGrace:
		return fmt.Errorf("read-plan TTL is %d ms and read grace %d ms: the TTL must be at most half of the grace, or a reader meets deleted objects", d.PlanTTL, d.ReadGrace)
	case d.FooterLife*2 >= d.ReadGrace:
		return fmt.Errorf("cached-footer lifetime is %d ms and read grace %d ms: the grace must exceed twice the lifetime", d.FooterLife, d.ReadGrace)
	case d.PlanTTL+d.FooterLife+d.Skew > d.ReadGrace:
		return fmt.Errorf("a footer that is fetched as a plan of %d ms runs out, and used for %d ms more, is used up to %d ms after its object may have died: that and the skew of %d ms exceed the read grace of %d ms", d.PlanTTL, d.FooterLife, d.PlanTTL+d.FooterLife, d.Skew, d.ReadGrace)
	case d.RequestLife*2 >= d.ReadGrace:
		return fmt.Errorf("request lifetime is %d ms and read grace %d ms: the lifetime must be under half of the grace", d.RequestLife, d.ReadGrace)
	case d.Admission+d.Service+2*d.Skew > d.RequestLife:
		return fmt.Errorf("admission %d ms + service %d ms + twice the skew %d ms exceed the request lifetime of %d ms", d.Admission, d.Service, d.Skew, d.RequestLife)
	case d.Confirm >= d.Admission:
		return fmt.Errorf("rights are confirmed every %d ms, but admit requests for %d ms only", d.Confirm, d.Admission)
	case d.OrphanGrace <= d.RequestLife:
		return fmt.Errorf("orphan grace is %d ms and must exceed the request lifetime of %d ms", d.OrphanGrace, d.RequestLife)
	case d.PartMin < 1 || d.PartMax < 2*d.PartMin:
		return fmt.Errorf("parts of %d to %d bytes: the most must be twice the least, or not every length can be cut into parts", d.PartMin, d.PartMax)
	case d.OutputCap < d.PartMin || d.OutputCap > int64(d.PartCount)*d.PartMax:
		return fmt.Errorf("output cap of %d bytes does not fit between one part (%d) and %d parts of %d", d.OutputCap, d.PartMin, d.PartCount, d.PartMax)
	case d.OutputChunks < 1 || d.OutputChunks > MaxGroup:
		return fmt.Errorf("%d chunks an output: 1 to %d, or no probe could look them up", d.OutputChunks, MaxGroup)
	case d.StreamsPerTxn*3+4 > TxnOps:
		return fmt.Errorf("%d streams an absorb transaction exceed %d compares", d.StreamsPerTxn, TxnOps)
	case d.EntriesPerRow < 1 || d.EntriesPerRow > MaxEntriesPerRow:
		return fmt.Errorf("%d entries a catalog row: 1 to %d, so that a row and what it names are killed and armed in one transaction", d.EntriesPerRow, MaxEntriesPerRow)
	case d.Shards < 1 || d.Shards > 1<<12:
		return fmt.Errorf("%d shards: 1 to 4096", d.Shards)
	case d.Pipeline < 1 || d.Pipeline > 64:
		return fmt.Errorf("pipeline of %d slots: 1 to 64", d.Pipeline)
	case d.StagedBytes < 0 || d.BusyBytes < 0 || d.LocalSpread < 0:
		return fmt.Errorf("StagedBytes is %d, BusyBytes %d and LocalSpread %d: give 0 or more", d.StagedBytes, d.BusyBytes, d.LocalSpread)
	case min(d.SpreadSlots, d.DenseStreams, d.AbsorbRate, d.ManySlots) < 1 || d.TailFillFloor < 1 || d.TrimBucket < 1:
		return fmt.Errorf("one of SpreadSlots, DenseStreams, AbsorbRate, ManySlots, TailFillFloor and TrimBucket is below 1: give 1 or more")
	case d.StreamIdle < 1 || d.SlotsAhead < 1 || d.SlotsAhead > 1024:
		return fmt.Errorf("streams are idle after %d ms, and %d slots are read ahead: give 1 or more, and at most 1024 slots", d.StreamIdle, d.SlotsAhead)
	case d.GCEvery < 1:
		return fmt.Errorf("GCEvery is %d ms: give 1 or more", d.GCEvery)
	case d.ErasureDelay < 0:
		return fmt.Errorf("ErasureDelay is %d ms: give 0 for the default, or more", d.ErasureDelay)
	case d.AbsorbAtMost < 1 || d.BacklogBytes < 1 || d.BacklogSlots < 2 || d.BacklogSlots > maxBacklogSlots:
		return fmt.Errorf("a star absorbs after %d ms at most, and keeps %d slots and %d bytes until then: each is above zero, and the slots are 2 to %d", d.AbsorbAtMost, d.BacklogSlots, d.BacklogBytes, maxBacklogSlots)
	case d.MarkersPerEra < 1 || d.MemberWidth < 1 || d.DrainWidth < 1 || d.ScanPage < 1 || d.SettleBatch < 1 || d.DeleteBatch < 1 || d.DeleteBatch > 1000:
		return fmt.Errorf("a width, page or batch is out of bounds: each is at least 1, a delete batch at most 1000")
	}
	return nil
}

// maxBacklogSlots keeps a batch marker far below the size of a transaction.
const maxBacklogSlots = 1 << 14

// BatchSlots is how many slots a batch has at most.
func (d *Dials) BatchSlots() int { return max(d.SettleBatch, d.BacklogSlots) }

// specScanPage is production's Dials.ScanPage.
const specScanPage = 64

// Limit returns a size limit that has no dial of its own: most, with production's pages. With
// shorter pages it is two of them, so that a simulated run reaches it.
func (d *Dials) Limit(most int) int {
	if d.ScanPage >= specScanPage {
		return most
	}
	return min(most, 2*d.ScanPage)
}

// LimitBytes is Limit for a number of bytes.
func (d *Dials) LimitBytes(most int64) int64 {
	if d.ScanPage >= specScanPage {
		return most
	}
	return min(most, d.PartMin*int64(d.Limit(specScanPage)))
}

// KeepsBackups reports whether a host keeps the change log and answers FloorQueue. Every host of
// production does.
func (d *Dials) KeepsBackups() bool { return d.BackupEvery > 0 }

// NotAfter is the NotAfter of requests that are sent under a right, by the time of the
// right's last confirmation.
func (d *Dials) NotAfter(confirmed Ms) Ms { return confirmed + d.Admission }

// MustConfirm reports whether a right must be confirmed again before the next mutation is sent
// under it.
func (d *Dials) MustConfirm(confirmed, now Ms) bool {
	return now-confirmed >= d.Confirm || now < confirmed
}

// RetentionWait is how long a stream's retention marker waits for records to become so old. A
// marker that is due much later would look dated by a wrong clock: so it comes back in between.
func (d *Dials) RetentionWait(maxAge Ms) Ms { return min(maxAge, d.FarAhead-4*d.Skew) }

// GraceEnd is one read grace from now, rounded up to a multiple of ReapBucket. So several
// jobs that arm a reap-check for one object mostly write the same marker.
func (d *Dials) GraceEnd(now Ms) Ms {
	t := now + d.ReadGrace
	return (t + d.ReapBucket - 1) / d.ReapBucket * d.ReapBucket
}
