package driver

import (
	"net"
	"slices"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// concurrentCopies bounds the slots that wait for the disk. Further ones get no local copy.
const concurrentCopies = 8

// copyLocally puts the small range of a slot that a store has taken into Options.LocalCopy. The acknowledgement does not
// wait for that.
func (d *Driver) copyLocally(op *core.Op, body net.Buffers) {
	file := d.options.LocalCopy()
	if file == nil || op.Kind != core.KCreate || body == nil || !d.copying.tryEnter() {
		return
	}
	d.background.Go(func() {
		defer d.copying.leave()
		tail, err := format.ParseTail(op.Body[len(op.Body)-1].Bytes, core.BodySize(op.Body))
		if err != nil || !tail.Whole {
			return
		}
		if start := plan.SmallRangeStart(&d.options.Dials, tail.Footer); start < tail.Window.Off {
			r := smallRange{op.Obj(), start, tail.Window.Off, bytesBetween(body, start, tail.Window.Off+tail.Window.Len)}
			file.addSpare(r, 2*time.Duration(slices.Max(d.options.Dials.Linger[:]))*time.Millisecond)
		}
	})
}

// bytesBetween copies the bytes [from, end) of a body.
func bytesBetween(body net.Buffers, from, end int64) []byte {
	b := make([]byte, 0, end-from)
	for _, part := range body {
		n := int64(len(part))
		b = append(b, part[min(max(from, 0), n):min(max(end, 0), n)]...)
		from, end = from-n, end-n
	}
	return b
}

// readLocally returns the bytes of a fetch, if Options.LocalCopy has them intact.
func (d *Driver) readLocally(op *core.Op) ([]byte, bool) {
	file := d.options.LocalCopy()
	b, ok := file.read(op.Obj(), unknownStream, op.Off, op.Len)
	if ok && checksum(b) != op.CRC {
		file.forget(op.Obj())
		return nil, false
	}
	return b, ok
}
