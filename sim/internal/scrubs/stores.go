package scrubs

import (
	"slices"
	"sort"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim/world"
)

// scratch is the bucket in which an object is put for one read.
const scratch = core.Store("scratch")

// isOwn reports whether the scrub has its own row under a key, in place of the run's.
func isOwn(key string) bool {
	return strings.HasPrefix(key, "scrub/") || strings.HasPrefix(key, "damage/") || strings.HasPrefix(key, "auditor/")
}

// answer performs an operation, or lets it fail.
func (all *Scrubs) answer(op *core.Op) core.Reply {
	if !all.calm && all.oneIn(400) {
		if op.Kind == core.KTxn && all.oneIn(2) {
			all.transact(op)
		}
		all.requestFailed(op)
		return core.Reply{Outcome: core.Unknown}
	}
	switch {
	case op.Kind == core.KTxn:
		return all.transact(op)
	case op.Mutates():
		all.wrong("changes a store: " + op.String())
		return core.Reply{Outcome: core.Refused}
	case op.IsStore():
		return all.readStore(op)
	case op.Kind == core.KScan && op.Off != 0:
		return all.scanAt(*op)
	case isOwn(op.Key):
		return all.own.Apply(op, world.When{})
	}
	rows := world.World{Meta: all.sim.World.Meta}
	return rows.Apply(op, world.When{})
}

// scanAt keeps only the revisions that a page has named, as the embedded metastore does.
func (all *Scrubs) scanAt(op core.Op) core.Reply {
	if rows := &all.sim.World.Meta; op.Off == core.NewestRevision {
		op.Off = rows.Rev()
		then, _ := rows.At(op.Off)
		all.snapshots[op.Off] = &world.World{Meta: then}
	}
	page := core.Reply{More: true, Val: op.Key} // A page may be empty although rows follow.
	switch kept := all.snapshots[op.Off]; {
	case kept == nil:
		all.wrong("reads at a revision that the metastore need not keep: " + op.String())
	case !all.oneIn(16):
		page = kept.Apply(&op, world.When{})
	}
	page.Rev = op.Off
	return page
}

// transact compares the run's rows, and writes the scrub's own.
func (all *Scrubs) transact(op *core.Op) core.Reply {
	rows := &all.sim.World.Meta
	if slices.Equal(op.Txn, core.ReadRevision().Txn) {
		return core.Reply{Rev: rows.Rev()}
	}
	var own []core.Write
	for _, w := range op.Txn {
		row, _ := rows.Lookup(w.Version.Key)
		switch {
		case isOwn(w.Version.Key):
			own = append(own, w)
		case w.Verb == core.VIf && row.Rev != w.Version.Rev:
			return core.Reply{Outcome: core.Conflict}
		case w.Verb != core.VIf && (w.Verb != core.VPut || !strings.HasPrefix(w.Version.Key, "due/reap/")): // An object that is back gets a reap-check.
			all.wrong("changes a row: " + w.String())
		}
	}
	reply := all.write(own...)
	for _, w := range own {
		if reply.Outcome == core.OK && w.Verb == core.VPut {
			all.judgeRow(w.Version.Key, w.Val)
		}
	}
	return reply
}

func (all *Scrubs) readStore(op *core.Op) core.Reply {
	b := all.sim.World.Bucket(op.Store)
	switch {
	case b.Retired:
		if op.Kind == core.KReadTail && strings.HasPrefix(op.Key, keys.SlotsPrefix) { // The check did not know that this replica was given up.
			all.justified[op.Key] = true
		}
		return core.RetiredReply(op)
	case b.Name == all.outage.store && all.now < all.outage.until:
		all.requestFailed(op)
		return core.Reply{Outcome: core.Unknown}
	case op.Kind == core.KList:
		if b.Lookup(op.Key) != nil && all.judge.MayLeak(law.Breach{Key: string(b.Name) + ":" + op.Key}) {
			all.justified[op.Key] = true
		}
		return all.list(b, op)
	}
	if h := all.harmOf(op.Obj()); h != nil && h.kind == unreadable {
		return core.Reply{Outcome: core.Unknown}
	}
	if b.IsHarmed(op.Key) {
		all.justified[op.Key] = true
	}
	o := all.served(b, op.Key)
	if o == nil {
		return core.Reply{Outcome: core.Absent}
	}
	all.own.PutObject(scratch, op.Key, o.Body, 0)
	defer all.own.Bucket(scratch).Remove(op.Key)
	read := *op
	read.Store = scratch
	return all.own.Apply(&read, world.When{})
}

// served returns what the scrub gets under a key, or nil.
func (all *Scrubs) served(b *world.Bucket, key string) *world.Object {
	if h := all.harmOf(core.Obj{Store: b.Name, Key: key}); h != nil && (h.kind == leaked || b.Lookup(key) != nil) {
		return h.served
	}
	return b.Served(key)
}

// list shows what is served. The run's own listings show lost objects too.
func (all *Scrubs) list(b *world.Bucket, op *core.Op) core.Reply {
	var items []core.Item
	add := func(key string) {
		if o := all.served(b, key); o != nil && strings.HasPrefix(key, op.Key) && key > op.End {
			items = append(items, core.Item{Key: key, Size: o.Size()})
		}
	}
	limit, first := int(op.Num), max(op.Key, op.End)
	i := sort.Search(b.Len(), func(i int) bool { return b.Object(i).Key >= first })
	for ; i < b.Len() && len(items) <= limit && b.Object(i).Key < keys.PrefixEnd(op.Key); i++ {
		add(b.Object(i).Key)
	}
	for _, h := range all.harmed {
		if h.kind == leaked {
			add(h.key)
		}
	}
	slices.SortFunc(items, func(a, b core.Item) int { return strings.Compare(a.Key, b.Key) })
	return core.Reply{Items: items[:min(len(items), limit)], More: len(items) > limit}
}
