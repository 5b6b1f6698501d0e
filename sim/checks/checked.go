package checks

import (
	"cmp"
	"slices"
	"strings"

	"nova/core"
	"nova/sim"
)

// checkedBytes records which bytes of a settled object a process has compared with their checksums: while
// it sent them, or by reading them back.
type checkedBytes struct {
	parts  map[uploadPart]core.Op
	ranges map[shown][]byteRange
}

type uploadPart struct {
	upload string
	number int32
}

type byteRange struct{ off, end int64 }

func newCheckedBytes() checkedBytes {
	return checkedBytes{parts: map[uploadPart]core.Op{}, ranges: map[shown][]byteRange{}}
}

func (c *checkedBytes) replied(e *sim.Effect, r *core.Reply) {
	op := &e.Op
	if r.Outcome != core.OK || !strings.HasPrefix(op.Key, "data/") {
		return
	}
	at := shown{e.Proc, op.Obj()}
	switch op.Kind {
	case core.KUploadPart, core.KCopyPart:
		c.parts[uploadPart{op.Upload(), op.Num}] = *op
	case core.KCreate:
		c.addSent(at, op, 0)
	case core.KComplete:
		var off int64
		for i := range op.Parts {
			part := c.parts[uploadPart{op.Upload(), int32(i + 1)}]
			off = c.addSent(at, &part, off)
		}
	case core.KFetch:
		c.ranges[at] = append(c.ranges[at], byteRange{op.Off, op.Off + op.Len})
	default:
	}
}

// addSent records the checked pieces of a body that begins at an offset, and returns where it ends.
func (c *checkedBytes) addSent(at shown, op *core.Op, off int64) int64 {
	for _, piece := range op.Body {
		if op.Kind != core.KCopyPart && !piece.NoCRC {
			c.ranges[at] = append(c.ranges[at], byteRange{off, off + piece.Size()})
		}
		off += piece.Size()
	}
	return off
}

// firstUnchecked returns the offset of the first byte that the process has not checked.
func (c *checkedBytes) firstUnchecked(at shown) (off int64) {
	slices.SortFunc(c.ranges[at], func(a, b byteRange) int { return cmp.Compare(a.off, b.off) })
	for _, r := range c.ranges[at] {
		if r.off <= off {
			off = max(off, r.end)
		}
	}
	return off
}
