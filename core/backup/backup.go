package backup

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// Every row's key is in [FirstKey, EndKey).
const (
	FirstKey = "\x00"
	EndKey   = "\xff"
)

// backupTries is how often one step of a backup may fail.
const backupTries = 4

// partBytes is the size at which a part takes no more rows, however large Dials.PartMin and the rows
// of a page are. With its last row, a part stays far below format.MaxSealed. Each part takes a PUT
// every five minutes, and a busy server has gigabytes of rows.
const partBytes = 16 << 20

// fullPart is the size from which a part needs no further page. It shrinks with the simulator's Dials.PartMin.
func fullPart(d *core.Dials) int64 {
	if d.PartMin < core.SpecDials().PartMin {
		return d.PartMin
	}
	return partBytes
}

// pageRows is the limit of a scan over all rows.
func pageRows(d *core.Dials) int { return 32 * d.ScanPage }

// deadline is when no store admits a backup's manifest any more.
func deadline(d *core.Dials, b keys.Backup) core.Ms { return b.Began + 4*d.JobDeadline }

// Backup writes the rows of one revision to every standard store that takes all of them. It holds
// one part in memory.
//
// Done: Name is whole. Again: Why says what failed. Broken: the metastore is not the cluster's any more.
type Backup struct {
	ClusterID string // whose row the metastore must have; "": any cluster's
	// Known is the layout of an earlier manifest. Its stores stay first in the new one, because the
	// first is the home of settled objects, and a command may have been given only some.
	Known core.Stores

	// A restore sets these. Its metastore has no cluster's row yet, and holds the restored rows only
	// for as long as its claim is unchanged.
	Cluster string
	Claim   core.Version

	step      backupStep
	resume    backupStep
	failed    backupStep   // the furthest step that has failed, and not succeeded since
	guard     core.Version // the cluster's row, or Claim
	stamps    bool         // not in a restore, nor in a metastore that is out of space
	tries     uint8
	calls     fanout.Calls
	flush     Flush
	confirmed core.Ms      // when the stores were last asked for a later generation
	stores    []core.Store // that have taken everything so far; immutable
	from      string       // where the scan goes on; "": it has ended
	pages     [][]core.Row // of the next part; immutable
	bytes     int64        // of pages
	part      string       // the sealed part that is being written
	mayExist  bool         // a store has the manifest, or may still get it

	confirmations core.Group[confirmation]
	passed        core.Results[bool] // by index into stores
	finding       Finding

	Name     keys.Backup
	Manifest format.Manifest
	Why      string
}

const whyOvertaken = "the metastore compacted the revision before it was read: it must keep its history longer"

type backupStep uint8

const (
	backupBegin backupStep = iota
	backupReadCluster
	backupFindStores
	backupTakeRevision
	backupFlushLog
	backupReadRows
	backupWritePart
	backupConfirmGeneration
	backupWriteManifest
	backupRest
	backupDone
)

// Step takes the backup.
func (b *Backup) Step(t core.Turn, e *core.Env) core.Verdict {
	for {
		next, v := b.step, core.Done
		switch core.AtStep(&t, b.step) {
		case backupBegin:
			b.Name = keys.Backup{Generation: e.Generation, Began: t.Now, Writer: format.CRC([]byte(e.Attempt(t)))}
			b.guard, b.Manifest = b.Claim, format.Manifest{Cluster: b.Cluster, Stores: extend(b.Known, e.Stores)}
			b.stores, b.from, next = e.Stores.ByClass[core.Standard], FirstKey, backupReadCluster
		case backupReadCluster: // Before the confirmation, which rules out that a restore wrote the row.
			if next, b.stamps = backupFindStores, b.Cluster == ""; b.stamps {
				v = b.readCluster(t)
			}
		case backupFindStores:
			next, v = backupTakeRevision, b.confirm(t, e)
		case backupTakeRevision:
			if next, v = backupFlushLog, b.takeRevision(t); b.Cluster != "" { // A restore has nothing to log.
				next = backupReadRows
			}
		case backupFlushLog:
			answering := *e // The revision may be compacted while another store hangs.
			answering.Stores.ByClass[core.Standard] = b.stores
			if !b.flush.Step(t, &answering, b.confirmed) {
				return core.Working
			}
			if next = backupReadRows; !b.flush.Logged {
				b.Why, v = "the change log cannot be written", core.Again
			}
			b.flush = Flush{}
		case backupReadRows:
			next, v = b.readRows(t, e)
		case backupWritePart:
			next, v = b.writePart(t, e)
		case backupConfirmGeneration: // Otherwise an old auditor raises its floor after a restore has chosen a backup.
			next, v = backupWriteManifest, b.confirm(t, e)
			b.Manifest.Took = max(t.Now-b.Name.Began, 0)
		case backupWriteManifest:
			key, notAfter := b.Name.Manifest(), min(expiry(&e.Dials, b.confirmed, t.Now), deadline(&e.Dials, b.Name))
			next, v = backupDone, b.write(t, key, format.Seal(key, b.Manifest.Encode()), notAfter)
		case backupRest:
			if _, v = b.calls.One(t, func() core.Op { return core.Wait(t.Now + e.Dials.BackoffFirst) }); v != core.Done {
				return v
			}
			b.step = b.resume
			continue
		case backupDone:
			b.Why = ""
			return core.Done
		}
		switch {
		case v == core.Done && b.step < b.failed:
			b.step = next
		case v == core.Done:
			b.step, b.failed, b.tries = next, backupBegin, 0
		case v == core.Again && b.tries+1 < backupTries:
			b.step, b.resume, b.failed, b.tries = backupRest, retryFrom(b.step), max(b.failed, b.step), b.tries+1
		default:
			return v
		}
	}
}

// extend returns a layout with the stores of another one that it lacks.
func extend(layout, other core.Stores) core.Stores {
	for class, stores := range other.ByClass {
		for _, store := range stores {
			if !slices.Contains(layout.ByClass[class], store) {
				layout.ByClass[class] = append(slices.Clip(layout.ByClass[class]), store)
			}
		}
	}
	return layout
}

// retryFrom returns the step with which a failed one is tried again. A compare needs a new read, and
// a write that expires with the confirmation needs a new one.
func retryFrom(failed backupStep) backupStep {
	switch {
	case failed <= backupFlushLog:
		return backupReadCluster
	case failed == backupWriteManifest:
		return backupConfirmGeneration
	}
	return failed
}

// readCluster reads the row that the backup's transaction compares. Two backups of an emptied
// metastore would replace the two that can restore it.
func (b *Backup) readCluster(t core.Turn) core.Verdict {
	reply, v := b.calls.One(t, func() core.Op { return core.Get(keys.ClusterKey) })
	if b.Why = "the metastore is unavailable"; v != core.Done {
		return v
	}
	if m, err := format.DecodeMembership(reply.Val); err != nil || b.ClusterID != "" && m.ID != b.ClusterID {
		b.Why, b.tries = "the metastore has no intact row of the cluster, and needs a restore", backupTries
		return core.Again
	}
	b.guard, b.Manifest.Cluster = reply.Row(keys.ClusterKey).Version, reply.Val
	return core.Done
}

// takeRevision stamps if it can: a metastore that is set back behind the backup then lacks a stamp.
func (b *Backup) takeRevision(t core.Turn) core.Verdict {
	for {
		writes := core.ReadRevision().Txn
		if b.stamps {
			writes = stamp()
		}
		reply, v := b.calls.One(t, func() core.Op { return core.Txn(append(writes, core.If(b.guard))...) })
		switch b.Why = "the metastore takes no writes"; {
		case v == core.Done:
			b.Name.Rev = reply.Rev
		case v == core.Again && reply.Outcome == core.NoSpace && b.stamps: // The floor must rise all the same.
			b.stamps = false
			continue
		}
		return v
	}
}

// confirm asks the stores whether the metastore is still the cluster's.
func (b *Backup) confirm(t core.Turn, e *core.Env) core.Verdict {
	if b.confirmations.Idle() {
		b.confirmed = t.Now
		b.passed.Make(len(b.stores))
	}
	if !b.confirmations.Run(t, len(b.stores), len(b.stores), func(i int, c *confirmation, t core.Turn) bool {
		v := c.run(t, e, b.stores[i], 0)
		b.finding = max(b.finding, c.finding)
		b.passed.Set(i, v == core.Done)
		return v != core.Working
	}) {
		return core.Working
	}
	b.confirmations = core.Group[confirmation]{}
	switch {
	case b.finding != Sound:
		b.Why = b.finding.String()
		return core.Broken
	case max(b.confirmed, b.Name.Began) > t.Now+e.Dials.Skew: // A backup that is dated ahead would end the window.
		b.Why = "the clock went back"
		return core.Again
	}
	return b.keepStores(func(i int) bool { return *b.passed.At(i) }, "no standard store answers")
}

// keepStores goes on without the stores that have failed, unless all have.
func (b *Backup) keepStores(answered func(int) bool, why string) core.Verdict {
	kept := storesThat(answered, b.stores)
	if kept == nil {
		b.Why = why
		return core.Again
	}
	b.stores = kept
	return core.Done
}

func (b *Backup) write(t core.Turn, key, object string, notAfter core.Ms) core.Verdict {
	replies, answered := b.calls.Run(t, len(b.stores), func(i int) core.Op { return create(b.stores[i], key, object, notAfter) })
	if !answered {
		return core.Working
	}
	if b.step == backupWriteManifest && slices.ContainsFunc(replies, func(r core.Reply) bool { return r.Outcome != core.Refused }) {
		b.mayExist = true
	}
	return b.keepStores(func(i int) bool { return stored(&replies[i]) }, "no standard store takes "+key)
}

// readRows adds one page to the next part, and seals the part once it is full or the last.
func (b *Backup) readRows(t core.Turn, e *core.Env) (backupStep, core.Verdict) {
	page, v := b.calls.One(t, func() core.Op { return core.ScanAt(b.from, EndKey, pageRows(&e.Dials), b.Name.Rev) })
	if v != core.Done {
		if b.Why = "the metastore is unavailable"; v == core.Again && page.Outcome == core.Refused {
			b.Why = whyOvertaken
		}
		return 0, v
	}
	rows := make([]core.Row, 0, len(page.Rows))
	b.from = nextKey(page, b.from)
	for _, row := range page.Rows {
		if b.bytes >= e.Dials.LimitBytes(partBytes) {
			b.from = row.Key
			break
		}
		if Kept(row.Key) {
			rows, b.bytes = append(rows, row), b.bytes+int64(len(row.Key)+len(row.Val))
		}
	}
	b.pages = append(slices.Clip(b.pages), rows)
	if b.from != "" && b.bytes < fullPart(&e.Dials) {
		return backupReadRows, core.Done
	}
	rows = slices.Concat(b.pages...)
	b.part = format.Seal(b.Name.Part(b.Manifest.Parts), format.EncodeRows(rows))
	b.Manifest.Rows += int64(len(rows))
	b.Manifest.Bytes += int64(len(b.part))
	b.pages, b.bytes = nil, 0
	return backupWritePart, core.Done
}

// nextKey is where a scan that began at from goes on after a page; "": it has ended.
func nextKey(page *core.Reply, from string) string {
	switch {
	case !page.More:
		return ""
	case page.Val != "":
		return page.Val
	case len(page.Rows) > 0:
		return page.Rows[len(page.Rows)-1].Key + "\x00"
	}
	return from
}

// writePart writes a part. After the last one, a backup that could not stamp announces itself. Its manifest
// may land after a rollback, and would hide the changes that have got its revisions meanwhile.
func (b *Backup) writePart(t core.Turn, e *core.Env) (backupStep, core.Verdict) {
	if b.part != "" {
		if v := b.write(t, b.Name.Part(b.Manifest.Parts), b.part, e.Dials.NotAfter(t.Now)); v != core.Done {
			return 0, v
		}
		b.part = ""
		b.Manifest.Parts++
	}
	switch {
	case b.from != "":
		return backupReadRows, core.Done
	case b.stamps || b.Cluster != "":
		return backupConfirmGeneration, core.Done
	}
	key := announcement(b.Name).Key()
	return backupConfirmGeneration, b.write(t, key, format.Seal(key, ""), e.Dials.NotAfter(t.Now))
}

// announcement shows a Check the revision of a backup before its manifest does. It is a hold that has
// always ended, so it keeps no backup, and shows in no status.
func announcement(b keys.Backup) keys.Hold { return keys.Hold{Backup: b} }
