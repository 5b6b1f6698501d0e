package guard

import (
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Exchange is an effect of a job, and its reply.
type Exchange struct {
	core.Effect
	Reply          core.Reply
	Sent, Answered uint64 // the order of all effects and replies
}

// MaxEvidence is about the most bytes that the evidence of an objection has.
const MaxEvidence = 2 << 20

// roomOfEach is the bytes that each of some jobs may keep. They share 32 MiB.
func roomOfEach(jobs int) int { return min(MaxEvidence, 32<<20/max(jobs, 1)) }

// exchanges is the evidence of a job as it arrived. It is kept only where an objection is expected.
type exchanges struct {
	all     []logged
	bytes   int
	footers map[core.Obj]bool // of slots, which every member of an era reads again
}

type logged struct {
	Exchange
	stream uint64 // 0: it is about no single stream
	bytes  int
}

func (x *exchanges) add(e *evidence, s *sent, r *core.Reply, serial uint64, room int) {
	op, reply := &s.Op, *r
	if !op.IsMeta() && !op.IsStore() || op.Kind == core.KReadRange && x.footers[op.Obj()] {
		return
	}
	switch {
	case reply.Outcome != core.OK:
	case op.Kind == core.KReadTail:
		reply.Val = withoutRecords(reply.Val, reply.Size)
	case op.Kind == core.KReadRange:
		reply.Val = format.BlankFooter(reply.Val)
		if _, err := format.DecodeFooter(reply.Val); err == nil && !isSettled(op.Key) {
			set(&x.footers, op.Obj(), true)
		}
	}
	entry := logged{Exchange{s.Effect, reply, s.serial, serial}, streamOfOp(op), sizeOf(op, &reply)}
	x.all, x.bytes = append(x.all, entry), x.bytes+entry.bytes
	if x.bytes <= room {
		return
	}
	// First the finished members of an era go. Then the writes of objects, which a simulated job can
	// repeat; then the oldest pages and transactions, and at last anything.
	x.shrink(room, func(l *logged) bool { return l.stream != 0 && e.stream(l.stream).detail == nil })
	x.shrink(room, func(l *logged) bool { return len(l.Op.Body) > 0 })
	x.shrink(room, func(l *logged) bool { return l.stream != 0 && l.Op.Kind != core.KGet })
	x.shrink(room, func(l *logged) bool { return l.Op.Kind != core.KGet })
	x.shrink(room, func(*logged) bool { return true })
}

// shrink drops the oldest exchanges that are spare, until a quarter of the room is free.
func (x *exchanges) shrink(room int, spare func(*logged) bool) {
	kept := x.all[:0]
	for i := range x.all {
		if l := &x.all[i]; x.bytes > room/4*3 && spare(l) {
			x.bytes -= l.bytes
			delete(x.footers, l.Op.Obj())
		} else {
			kept = append(kept, *l)
		}
	}
	clear(x.all[len(kept):])
	x.all = kept
}

// withMarkers returns the exchanges, after a read of each row of a drain's page that is of a job.
func (x *exchanges) withMarkers(page *markerRows, job string) (all []Exchange) {
	if page != nil {
		for _, key := range slices.Sorted(maps.Keys(page.rows)) {
			if m, err := keys.ParseDue(key); err == nil && jobName(m) == job {
				r := page.rows[key]
				all = append(all, Exchange{Effect: core.Effect{Op: core.Get(key)}, Reply: core.Reply{Rev: r.rev, Val: r.val}})
			}
		}
	}
	for i := range x.all {
		all = append(all, x.all[i].Exchange)
	}
	return all
}

// withoutRecords returns the footer and the trailer of an object's tail. Any other bytes that must
// stay for their length are zeros.
func withoutRecords(tail string, size int64) string {
	if t, err := format.ParseTail(tail, size); err == nil && t.Whole && t.Footer.Len() > 0 {
		return strings.Clone(tail[len(tail)-len(t.Footer)-format.TrailerSize:])
	}
	return format.BlankTail(tail, size)
}

// sizeOf is about the memory that an exchange holds.
func sizeOf(op *core.Op, r *core.Reply) int {
	const exchange, element = 400, 128
	n := exchange + len(op.Key) + len(r.Val) + element*len(r.Items)
	for i := range op.Txn {
		n += element + len(op.Txn[i].Val)
	}
	for i := range op.Body {
		n += element + len(op.Body[i].Bytes)
	}
	for i := range r.Rows {
		n += element + len(r.Rows[i].Val)
	}
	return n
}

// streamOfOp returns the stream of the first key of an operation that has one, or 0.
func streamOfOp(op *core.Op) uint64 {
	id := streamOf(op.Key)
	for i := 0; id == 0 && i < len(op.Txn); i++ {
		id = streamOf(op.Txn[i].Version.Key)
	}
	return id
}
