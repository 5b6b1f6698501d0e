package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/guard"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/checks"
)

// dropWork removes the markers of the run, so that an auditor has only those of the trial.
func (t *trial) dropWork(queue keys.Queue) {
	for _, prefix := range []string{"auditor/", "park/", "due/" + queue.String(), "sched/" + queue.String()} {
		t.dropRows(prefix)
	}
}

// audit runs an auditor of one queue for some polls, with two polls in a read grace.
func (t *trial) audit(queue keys.Queue, polls int) {
	d := &t.env.Dials
	d.PollEvery, d.DamageEvery, d.SessionTTL = d.ReadGrace/2, d.ReadGrace/2, 10*d.ReadGrace
	d.LateSweep, d.BackupEvery = 0, 0
	auditor := duty.Auditor{Queues: duty.Only(queue)}
	end := t.now + core.Ms(polls)*d.PollEvery
	t.duty = queue.String()
	g := guard.New(&t.env, guard.Options{})
	t.finish(func(turn core.Turn) bool {
		done := auditor.Step(turn, &t.env)
		t.sim.GuardTurn(g, turn.Exchange)
		return done || turn.Now > end
	})
}

func (t *trial) hasMarker(queue keys.Queue) bool {
	return t.rows("due/"+queue.String()) != nil || t.rows("park/") != nil
}

// meet holds that a duty which meets a harmed, live object keeps the object, and records the damage
// or keeps its marker. It finishes with one that is wholly trimmed.
func (t *trial) meet() {
	p, queue := t.place(), pick(t, []keys.Queue{keys.Reap, keys.GC, keys.GC, keys.Orphan})
	if p.InSlot() {
		return
	}
	t.dropWork(queue)
	t.arm(queue, &p)
	t.harm(p.Key, p.Stores, p.Chunks)
	trimmed := queue == keys.GC && t.oneIn(4)
	if trimmed {
		t.note("all its records are trimmed")
		t.put(keys.Trim(t.stream), format.EncodeNumber(p.End))
	}
	seen := !p.Readable(t.world)
	switch queue {
	case keys.GC:
		seen = !trimmed && t.damageOf(&p, "", false).Ranges != nil
	case keys.Orphan: // It leaves an absent object to whoever reads it.
		seen = seen && t.home().Served(p.Key) != nil
	default:
	}
	t.failAt = t.random.IntN(30)
	t.audit(queue, 4)
	recorded := t.row(keys.DamagedRecords(t.stream, p.First)).Rev != 0
	neglected := t.home().Lookup(p.Key) == nil || (seen && !recorded)
	if (neglected && !t.isReplaced(&p)) || (trimmed && t.hasMarker(queue)) {
		t.wrong(fmt.Sprintf("the %s duty has met %s; recorded: %t, marker: %t", queue, p.Key, recorded, t.hasMarker(queue)))
	}
}

// isReplaced reports whether another object now has every live record of a place intact. A GC rewrite
// may adopt the output of an attempt from before the harm, and the auditor may rebuild the object.
func (t *trial) isReplaced(p *checks.Place) bool {
	return slices.ContainsFunc(checks.PlacesOf(t.world, &t.env.Stores, t.stream), func(q checks.Place) bool {
		has := keptRecords([]checks.Place{q})
		lacks := slices.ContainsFunc(keptRecords([]checks.Place{*p}), func(r format.Records) bool { return !slices.Contains(has, r) })
		return q.Key != p.Key && !lacks && t.damageOf(&q, "", false).Ranges == nil
	})
}

// arm puts a ripe marker for a settled object.
func (t *trial) arm(queue keys.Queue, p *checks.Place) {
	shard := keys.ShardOfObject(p.Key, t.env.Dials.Shards)
	marker := format.ReapMarker{Footer: format.FooterWindow{Off: p.Footer.Off, Len: p.Footer.Len}}.Encode()
	switch queue {
	case keys.Reap:
		t.put(keys.DueReap(shard, t.now, p.Key), marker)
	case keys.GC:
		t.put(keys.DueGC(shard, 1, p.Key), marker)
	default:
		name, _ := keys.ParseSettled(p.Key)
		intent := format.Intent{Store: t.home().Name, Generation: 1, CreatedRev: name.Inc.CreatedRev, Condemned: true, Birth: 1, JudgedAt: 1}
		t.put(keys.DueOrphan(shard, p.Key), intent.Encode())
		t.put(keys.SchedOrphan(shard, 1, p.Key), "")
	}
}

// follow holds that an auditor follows every row of damage/records. It drops that of an object which
// is back, gives up exactly the damaged records that are accepted, and keeps the other rows.
func (t *trial) follow() {
	t.dropWork(keys.Reap)
	t.dropRows("due/orphan/")
	t.dropRows("source/") // So no object can be rebuilt.
	var stay []string
	var lost format.DamagedRecords
	touched := map[string]bool{}
	for range 4 {
		p := t.place()
		if touched[p.Key] {
			continue
		}
		touched[p.Key] = true
		t.harm(p.Key, p.Stores, p.Chunks)
		damage, key := t.damageOf(&p, "", false), keys.DamagedRecords(t.stream, p.First)
		if damage.Ranges == nil {
			continue
		}
		damage.Accepted = t.oneIn(2)
		t.note(fmt.Sprintf("%s is recorded", sim.Describe(damage)))
		t.put(key, damage.Encode())
		switch {
		case t.oneIn(4):
			t.note("it is back")
			for _, store := range p.Stores {
				t.world.Bucket(store).Restore(p.Key)
			}
		case damage.Accepted:
			lost.Ranges = append(lost.Ranges, damage.Ranges...)
		default:
			stay = append(stay, key)
		}
	}
	t.failAt = t.random.IntN(60)
	t.audit(keys.Reap, 5)

	rows := t.rows("damage/")
	if slices.Sort(stay); !slices.EqualFunc(rows, stay, func(r core.Row, key string) bool { return r.Key == key }) {
		t.wrong(fmt.Sprintf("an auditor leaves %d rows of damage, and not %v", len(rows), stay))
	}
	want := slices.DeleteFunc(keptRecords(t.places), func(r format.Records) bool { return lost.Covers(r.First, r.End) })
	got := keptRecords(checks.PlacesOf(t.world, &t.env.Stores, t.stream))
	reported := slices.ContainsFunc(t.notes, func(n core.Note) bool { return n.Kind == core.NoteLost })
	reported = reported || t.unheard && lost.Ranges != nil // Only a write that is known to have landed is counted.
	if !slices.Equal(got, want) || reported != (lost.Ranges != nil) {
		t.wrong(fmt.Sprintf("stream %d keeps the records %v, for %v; a loss is reported: %t", t.stream, sim.Describe(got), sim.Describe(want), reported))
	}
}

// keptRecords returns the records of each chunk that is not marked as lost.
func keptRecords(places []checks.Place) (kept []format.Records) {
	for _, p := range places {
		for _, c := range p.Chunks {
			if !c.Lost() {
				kept = append(kept, format.Records{First: c.First, End: c.End()})
			}
		}
	}
	return kept
}

// trim holds that a trim-check deletes the rewritten slots behind batches that wait for a lost slot,
// after a grace, and no slot that is owed.
func (t *trial) trim() {
	c := t.addChain()
	shard := keys.ShardOfChain(c.Star, c.Epoch, t.env.Dials.Shards)
	states := []string{"held"} // one batch for each slot
	for range 1 + t.random.IntN(5) {
		states = append(states, pick(t, []string{"rewritten", "rewritten", "rewritten", "held", "held", "owed"}))
	}
	if t.oneIn(6) {
		states[t.random.IntN(2)] = "undecodable"
	}
	states = append(states, "unabsorbed")
	t.note(fmt.Sprint("the slots are ", states))
	for i, state := range states {
		slot := uint64(i)
		t.addSlot(c, slot, c.Const.Stores...)
		marker := format.BatchMarker{Class: c.Const.Class, Slots: []format.BatchSlot{{Slot: slot}}}
		switch key := keys.DueDenorm(shard, c.Star, c.Epoch, slot); state {
		case "held":
			marker.Missing = t.now
			t.put(key, marker.Encode())
		case "owed":
			t.put(key, marker.Encode())
		case "undecodable":
			t.put(key, "?")
		}
	}
	t.dropWork(keys.TrimCheck)
	t.put(keys.ChainHead(c.Star, c.Epoch), format.ChainHead{State: format.ChainOpen, Checkpoint: uint64(len(states) - 1)}.Encode())
	t.put(keys.ChainTrim(c.Star, c.Epoch), format.ChainTrim{}.Encode())
	t.put(keys.DueTrimCheck(shard, t.now, c.Star, c.Epoch), format.TrimCheckMarker{}.Encode())
	t.put(keys.DueTrimCheck(shard, t.now+t.env.Dials.ReadGrace/2, c.Star, c.Epoch), format.TrimCheckMarker{}.Encode())
	graceEnd := t.now + t.env.Dials.ReadGrace
	t.before = func(op *core.Op) {
		if op.Kind == core.KDelete && strings.HasPrefix(op.Key, keys.SlotsPrefix) && t.now < graceEnd {
			t.wrong(op.Key + " is deleted within its read grace")
		}
	}
	t.failAt = t.random.IntN(60)
	t.audit(keys.TrimCheck, 12)

	passes := true
	for i, state := range states {
		key := keys.Slot(c.Star, c.Epoch, uint64(i))
		exists := slices.ContainsFunc(c.Const.Stores, func(s core.Store) bool { return t.world.Bucket(s).Lookup(key) != nil })
		passes = passes && state != "owed" && state != "undecodable"
		if exists == (passes && state == "rewritten") || state == "undecodable" && !t.hasMarker(keys.TrimCheck) {
			t.wrong(fmt.Sprintf("after the trim-check %s exists: %t; a marker is left: %t", key, exists, t.hasMarker(keys.TrimCheck)))
		}
	}
}
