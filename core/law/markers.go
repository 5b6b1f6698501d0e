package law

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// enterDue reads a marker, an intent, or a schedule row.
func (j *Judge) enterDue(f *fact, add bool) {
	d, err := keys.ParseDue(f.row.Key)
	if !f.check(err) {
		return
	}
	if add {
		j.evaluated(1)
		if want := j.shardOf(&d); d.Shard != want {
			f.refuse(1, "it is in a shard where no duty looks for it")
		}
	}
	j.enterMarker(f, &d, add, false)
}

// enterParked reads a parked marker. It watches whatever the marker watched.
func (j *Judge) enterParked(f *fact, add bool) {
	q, key, err := keys.ParsePark(f.row.Key)
	if !f.check(err) {
		return
	}
	d, err := keys.ParseDue(key)
	if !f.check(err) {
		return
	}
	if d.Queue != q {
		f.refuse(0, "parked under another queue's name")
	}
	_, err = format.DecodeParked(f.row.Val)
	f.check(err)
	j.enterMarker(f, &d, add, true)
}

func (j *Judge) shardOf(d *keys.Due) int {
	switch d.Queue {
	case keys.Settle, keys.TrimCheck, keys.Denorm:
		return keys.ShardOfChain(d.Star, d.Epoch, j.dials.Shards)
	case keys.Teardown, keys.Retention:
		return keys.ShardOfStream(d.Stream, j.dials.Shards)
	}
	return keys.ShardOfObject(d.Object, j.dials.Shards)
}

// enterMarker adds a marker to what it watches, or takes it back.
func (j *Judge) enterMarker(f *fact, d *keys.Due, add, parked bool) {
	change := 1
	if !add {
		change = -1
	}
	switch d.Queue {
	case keys.Teardown, keys.Retention:
		s := j.stream(d.Stream)
		j.markStream(s)
		if d.Queue == keys.Teardown {
			s.teardownMarkers += change
		}
		m := f.readMarker(d, parked)
		if add {
			s.markers = append(s.markers, m)
			j.markerWritten(s, &m)
		} else {
			s.markers = slices.DeleteFunc(s.markers, func(m streamMarker) bool { return m.fact == f })
		}
	case keys.Settle, keys.TrimCheck:
		c := j.chain(d.Star, d.Epoch)
		j.markChain(c)
		if d.Queue == keys.Settle {
			c.settleMarkers += change
		} else {
			c.trimChecks += change
		}
		f.checkValue(d, parked)
	case keys.Denorm:
		j.enterBatchRow(f, d, add, parked)
	default:
		j.enterObjectMarker(f, d, add, parked)
	}
}

// checkValue decodes the value of a marker whose fields no law needs.
func (f *fact) checkValue(d *keys.Due, parked bool) {
	if parked {
		return
	}
	var err error
	switch d.Queue {
	case keys.TrimCheck:
		_, err = format.DecodeTrimCheckMarker(f.row.Val)
	default:
		_, err = format.DecodeSettleMarker(f.row.Val)
	}
	f.check(err)
}

func (j *Judge) enterBatchRow(f *fact, d *keys.Due, add, parked bool) {
	c := j.chain(d.Star, d.Epoch)
	j.markChain(c)
	b := c.batch(d.Slot)
	c.untidy = c.untidy || !add
	switch {
	case parked:
		b.parked = addOrRemove(b.parked, f, add)
	case d.Sched:
		b.schedules = addOrRemove(b.schedules, f, add)
	default:
		j.enterBatchMarker(f, c, b, add)
	}
}

// enterBatchMarker adds a batch marker to the slots that it names, or takes it back.
func (j *Judge) enterBatchMarker(f *fact, c *chain, b *batch, add bool) {
	i := slices.IndexFunc(b.markers, func(x batchMarker) bool { return x.fact == f })
	change := -1
	var x batchMarker
	if add {
		v, err := format.DecodeBatchMarker(f.row.Val)
		x = batchMarker{f, v, !f.check(err)}
		j.judgeSize(f.row.Key, "slots", int64(len(v.Slots)), int64(j.dials.BatchSlots()))
		i, _ = slices.BinarySearchFunc(b.markers, f.row.Key, func(x batchMarker, key string) int { return strings.Compare(x.fact.row.Key, key) })
		b.markers = slices.Insert(b.markers, i, x)
		change = 1
	} else {
		x = b.markers[i]
		b.markers = slices.Delete(b.markers, i, i+1)
	}
	if x.damaged {
		c.damagedMarkers += change
		for _, s := range c.slots {
			j.markRefsOfSlot(s)
		}
		return
	}
	for k := range x.mark.Slots {
		s := c.slot(x.mark.Slots[k].Slot)
		if s.batchMarkers += change; s.batchMarkers == 0 || s.batchMarkers == 1 {
			j.markRefsOfSlot(s)
		}
	}
}

// addOrRemove adds a row to a list, or removes it.
func addOrRemove(fs []*fact, f *fact, add bool) []*fact {
	if add {
		return append(fs, f)
	}
	return slices.DeleteFunc(fs, func(g *fact) bool { return g == f })
}

// enterObjectMarker adds a marker that names an object (reap, GC, orphan) to the group
// of the object's key, or takes it back.
func (j *Judge) enterObjectMarker(f *fact, d *keys.Due, add, parked bool) {
	key, err := keys.ParseSettled(d.Object)
	if !f.check(err) {
		return
	}
	g := j.group(groupOf(key))
	j.markGroup(g)
	m := objectMarker{fact: f, key: key}
	switch {
	case d.Queue == keys.Orphan && !parked && !d.Sched:
		g.intents = slices.DeleteFunc(g.intents, func(x intent) bool { return x.fact == f })
		if add {
			g.intents = append(g.intents, j.readIntent(f, key))
		}
		return
	case d.Queue == keys.Orphan && d.Sched && !parked:
		g.schedules = slices.DeleteFunc(g.schedules, func(x objectMarker) bool { return x.fact == f })
		if add {
			g.schedules = append(g.schedules, m)
		}
		return
	case d.Queue == keys.Orphan:
		m.anyStore, m.parkedIntent = true, true
	case parked:
		m.anyStore = true
	default:
		v, err := format.DecodeReapMarker(f.row.Val)
		m.anyStore = !f.check(err)
		m.store = j.home(v.Class)
		if add && d.Queue == keys.GC {
			j.judgeGC(f, &key, m.store, v.Trimmed)
		}
	}
	if d.Queue != keys.Orphan && !key.HasInc {
		f.refuse(0, "it names no incarnation")
	}
	g.markers = slices.DeleteFunc(g.markers, func(x objectMarker) bool { return x.fact == f })
	if add {
		g.markers = append(g.markers, m)
	}
}

// readIntent reads an intent, condemned or not.
func (j *Judge) readIntent(f *fact, key keys.Settled) intent {
	v, err := format.DecodeIntent(f.row.Val)
	x := intent{objectMarker: objectMarker{fact: f, key: key, store: v.Store}, damaged: !f.check(err)}
	switch {
	case x.damaged:
	case v.Class != core.Standard || v.Store != j.home(core.Standard) && j.inUse(v.Store): // A former home is retired.
		f.refuse(6, "it announces an output elsewhere than in standard storage")
	case v.Condemned != key.HasInc:
		f.refuse(0, "its key and its value disagree on whether it is condemned")
	case v.Condemned:
		if (keys.Incarnation{Generation: v.Generation, CreatedRev: v.CreatedRev}) != key.Inc {
			f.refuse(0, "its key and its value disagree on the incarnation")
		}
	case v.Shared:
		x.inc = keys.Incarnation{Generation: v.Generation, CreatedRev: v.CreatedRev}
	default:
		x.inc = keys.Incarnation{Generation: v.Generation, CreatedRev: f.row.Rev}
		x.currentGeneration = v.Generation == 0
	}
	return x
}

// inUse reports whether a store serves a class.
func (j *Judge) inUse(s core.Store) bool {
	return slices.ContainsFunc(j.stores.ByClass[:], func(class []core.Store) bool { return slices.Contains(class, s) })
}

// home is the store of a class's settled objects, or "" if the class has no store.
func (j *Judge) home(c core.Class) core.Store {
	if int(c) >= len(j.stores.ByClass) || len(j.stores.ByClass[c]) == 0 {
		return ""
	}
	return j.stores.Home(c)
}
