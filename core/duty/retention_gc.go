package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// dailyGC is the retention duty's work for a marker M of plan.ArmDailyGC. A trim leaves dead chunks in at most one
// object that stays, the stream's first. dailyGC arms the GC rewrite of that object, however small they are.
//
//   - dailyReadStream, dailyReadRef, dailyReadFooter only read, so a crash leaves M.
//   - dailyResolve: { M@, ref@ ; −M, +due/gc }, or { M@ ; −M } if no chunk is dead. If the footer is missing or
//     damaged, the marker of a trim follows. That drops the entry if the watermark has passed it, and otherwise
//     brings M back a day later, because the object may be back by then.
type dailyGC struct {
	task
	step       dailyStep
	stream     row[format.Stream]
	ref        core.Version // the stream's first
	entry      format.Entry // the first of ref
	dead       int64        // bytes in the entry's object
	unreadable bool         // its footer is
}

type dailyStep uint8

const (
	dailyReadStream dailyStep = iota
	dailyReadRef
	dailyReadFooter
	dailyResolve
)

func (d *dailyGC) run(t core.Turn, e *core.Env, due *Due, id uint64) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case dailyReadStream:
			stream, v := lookup(&d.task, t, keys.Stream(id), format.DecodeStream)
			if v != core.Done {
				return v
			}
			d.stream, d.step = stream, dailyReadRef
			if stream.Rev == 0 || stream.Val.Deleted {
				d.step = dailyResolve
			}
		case dailyReadRef:
			page, v := d.scan(t, func() core.Op {
				from, end := keys.RefRange(id, 0)
				return core.Scan(from, end, 1)
			})
			if v != core.Done {
				return v
			}
			if !d.takeRef(page.Rows) {
				return core.Broken
			}
		case dailyReadFooter:
			reply, answered := d.call.AwaitFunc(t, func() core.Op {
				return core.ReadRange(core.Obj{Store: e.Stores.Home(d.entry.Class), Key: d.object(id)}, d.entry.Footer.Off, d.entry.Footer.Len)
			})
			if !answered {
				return core.Working
			}
			switch reply.Outcome {
			case core.OK:
				footer, err := format.DecodeFooter(reply.Val)
				d.dead, d.unreadable = plan.DeadBytes(footer, &d.entry), err != nil
			case core.Absent, core.Damaged, core.OutOfRange:
				d.unreadable = true
			default:
				return core.Again
			}
			d.step = dailyResolve
		case dailyResolve:
			return d.do(t, func() core.Op { return due.Resolve(d.successor(t.Now, e, id)...) })
		}
	}
}

// takeRef chooses the next step by the stream's first ref, if it has any. It reports whether that decodes.
func (d *dailyGC) takeRef(refs []core.Row) bool {
	d.step = dailyResolve
	if len(refs) == 0 {
		return true
	}
	ref, ok := d.decodeRef(refs[0])
	if entry, partlyDead := plan.PartlyDeadEntry(&ref.Ref); partlyDead {
		d.ref, d.entry, d.step = ref.Version, entry, dailyReadFooter
	}
	return ok
}

func (d *dailyGC) object(id uint64) string {
	return plan.ObjectOf(d.stream.Val.Bucket, id, &d.entry).Key()
}

// successor returns the marker that follows M, if any.
func (d *dailyGC) successor(now core.Ms, e *core.Env, id uint64) []core.Write {
	switch {
	case d.unreadable:
		return []core.Write{plan.ArmTrim(&e.Dials, id, now)}
	case d.dead > 0:
		object := d.object(id)
		marker := format.ReapMarker{Class: d.entry.Class, Footer: d.entry.Footer, Trimmed: true, Dead: d.dead}
		return []core.Write{core.If(d.ref), core.Put(keys.DueGC(keys.ShardOfObject(object, e.Dials.Shards), d.dead, object), marker.Encode())}
	}
	return nil
}
