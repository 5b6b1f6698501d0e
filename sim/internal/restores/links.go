package restores

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/core/serve"
	"nova/sim/checks"
	"nova/sim/world"
)

// Log objects and slots name the objects before them, so that a restore misses a lost one. These rules hold that
// it does. The other trials hold that it misses none that is not lost.

// namesLog reports whether a restore has reported a log object.
func namesLog(report *restore.Report, key string) bool {
	return slices.ContainsFunc(report.Losses, func(loss string) bool { return strings.Contains(loss, key) })
}

// judgeLostChanges requires a report of a lost log object that alone had a change, unless the log ends with it.
// It does not look at the names: any later object must lead to the lost one.
func (c *Cluster) judgeLostChanges(e *evidence, report *restore.Report, when string) {
	generation, stamp, _ := keys.ParseLog(e.lost.Key) // followLosses has chosen a log object.
	if generation != e.newest.Generation || stamp > e.lastStamp || slices.Contains(c.undoneLogs, e.lost.Key) {
		return
	}
	changes := changesIn(e.lost)
	i := slices.IndexFunc(changes, func(x backup.Change) bool { return x.Rev > max(e.newest.Rev, e.logged[x.Key].Rev) })
	if i < 0 {
		return
	}
	c.Count.Restores.Holes++
	if !namesLog(report, e.lost.Key) {
		c.BreakLaw(law.Acked, "%s undoes a change of %s, and does not report that object: %q", when, changes[i].Key, report.Losses)
	}
}

// tryLostEnd restores a copy of the buckets whose log ends before an object. If the restore absorbs a slot that
// names that object or a later one, it must report the newest of those.
func (c *Cluster) tryLostEnd(w *world.World, from string) {
	generation, stamp, _ := keys.ParseLog(from) // followLosses has chosen a log object.
	first := keys.Log(generation, stamp, 0)
	for _, item := range listAll(w, keys.LogsPrefix) {
		for _, bucket := range w.Buckets() {
			if item.Key >= first {
				bucket.Remove(item.Key)
			}
		}
	}
	e := c.evidenceIn(w, &world.Object{})
	slots := slices.DeleteFunc(datedSlots(w), func(s datedSlot) bool { return checks.FooterOf(s.Object).Links().Log < first })
	if generation != e.newest.Generation || stamp <= e.newest.Rev || len(slots) == 0 {
		return
	}
	when := "a restore without the log from " + first + " on"
	report, v := c.restoreAlone(w, &restore.Order{AcceptLoss: true, Quick: true})
	if v != core.Done {
		c.BreakLaw(law.Acked, "%s fails while %s: %s", when, report.Phase, report.Why)
		return
	}
	var named string
	for _, s := range slots {
		e.star, e.epoch, e.slot, _ = keys.ParseSlot(s.Key) // datedSlots has parsed it.
		row, _ := w.Meta.Lookup(keys.ChainHead(e.star, e.epoch))
		head, _ := format.DecodeChainHead(row.Val) // A chain without rows has no slot below its cut.
		if e.slot < head.Cut && !e.isAbsorbed() {
			named = max(named, checks.FooterOf(s.Object).Links().Log)
		}
	}
	if named == "" {
		return
	}
	c.Count.Restores.LostEnds++
	if !namesLog(&report, named) {
		c.BreakLaw(law.Acked, "%s absorbs a slot that names %s, and does not report that object: %q", when, named, report.Losses)
	}
}

// logKnowledge is what the process of a star knew of the log as it took each append.
type logKnowledge struct {
	counted int64            // the newest stamp of an object with a change that a flush of the process has logged
	byBlob  map[uint64]int64 // counted, as the blob was first taken
}

// stampOfChanges returns the stamp of the log object that an operation writes, or 0 unless that has a change.
func stampOfChanges(op *core.Op) int64 {
	_, stamp, err := keys.ParseLog(op.Key)
	if op.Kind != core.KCreate || err != nil {
		return 0
	}
	if changesIn(&world.Object{Key: op.Key, Body: world.Literal(op.Body[0].Bytes)}) == nil {
		return 0
	}
	return stamp
}

// noteRequest takes the reply to any operation of the machine.
func (k *logKnowledge) noteRequest(op *core.Op, reply *core.Reply) {
	if op.Kind != core.KTake || op.Key != serve.Queue {
		return
	}
	request, _ := serve.DecodeRequest(reply.Val) // A malformed one has no chunks.
	for _, chunk := range request.Chunks {
		if k.byBlob == nil {
			k.byBlob = map[uint64]int64{}
		}
		if _, taken := k.byBlob[chunk.Blob]; !taken {
			k.byBlob[chunk.Blob] = k.counted
		}
	}
}

// judgeLinks holds that a slot names a log object at least as new as any that its process had logged before the append.
func (g *gate) judgeLinks(op *core.Op) {
	if op.Kind != core.KCreate || len(op.Body) < 2 || op.Body[0].Kind != core.Blob {
		return
	}
	tail, err := format.ParseTail(op.Body[len(op.Body)-1].Bytes, core.BodySize(op.Body))
	_, named, _ := keys.ParseLog(tail.Footer.Links().Log) // Without a name, the stamp is 0.
	if known := g.knowledge.byBlob[op.Body[0].Blob]; err == nil && named < known {
		g.cluster.BreakLaw(law.Acked, "%s names the log up to the stamp %d, and %s had logged a change at %d", op.Key, named, g.proc.Name, known)
	}
}
