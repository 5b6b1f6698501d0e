package checks

import (
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/world"
)

// A rewrite may condemn the intent of its output before the orphan grace is over, if the object at
// the key is damaged, or is not the one that it has planned. Two attempts plan different footers only
// if one gives up records that the other can read.

// outputs follows the footers that rewrites plan.
type outputs struct {
	literals map[string]map[int32]string // by upload and part: its share of the footer and the trailer
	planned  map[place]string            // the footer and the trailer that a rewrite sent last
	differs  map[shown]bool              // the process has read another footer than it planned
}

func newOutputs() outputs {
	return outputs{map[string]map[int32]string{}, map[place]string{}, map[shown]bool{}}
}

func literalsOf(op *core.Op) (bytes string) {
	for i := range op.Body {
		bytes += op.Body[i].Bytes
	}
	return bytes
}

func (o *outputs) sent(e *sim.Effect) {
	switch op := &e.Op; {
	case !strings.HasPrefix(op.Key, "data/"):
	case op.Kind == core.KCreate:
		o.planned[place{e.Proc, e.Path}] = literalsOf(op)
	case op.Kind == core.KUploadPart:
		if o.literals[op.Upload()] == nil {
			o.literals[op.Upload()] = map[int32]string{}
		}
		o.literals[op.Upload()][op.Num] = literalsOf(op)
	case op.Kind == core.KComplete:
		parts, end := o.literals[op.Upload()], ""
		for _, n := range slices.Sorted(maps.Keys(parts)) {
			end += parts[n]
		}
		o.planned[place{e.Proc, e.Path}] = end
	}
}

// replied compares the object whose tail a rewrite has read with its plan.
func (o *outputs) replied(e *sim.Effect, r *core.Reply, stood map[string]*world.Object) {
	if e.Op.Kind != core.KReadTail || r.Outcome != core.OK {
		return
	}
	end, standing := o.planned[place{e.Proc, e.Path}], stood[e.Op.Key]
	if len(end) < format.TrailerSize || standing == nil {
		return
	}
	planned, err := format.DecodeFooter(end[:len(end)-format.TrailerSize])
	o.differs[shown{e.Proc, e.Op.Obj()}] = err == nil && !agree(planned.Chunks(), FooterOf(standing).Chunks())
}

// agree reports whether two footers share records, and say the same of those. One may begin earlier,
// for its writer read an older watermark, and either may end later.
func agree(planned, standing []format.Chunk) (shared bool) {
	for _, a := range planned {
		for _, b := range standing {
			if a.First < b.End() && b.First < a.End() {
				if a.Off, b.Off, shared = 0, 0, true; a != b {
					return false
				}
			}
		}
	}
	return shared
}

// refused reports whether a change is a rewrite's early condemnation of an intent, and excused.
func (o *outputs) refused(s *sim.Sim, e *sim.Effect, c *world.Change) bool {
	if !c.New || !strings.HasPrefix(c.Key, "due/orphan/") || e.Proc.Role(e.Path) == keys.Orphan.String() {
		return false
	}
	due, _ := keys.ParseDue(c.Key) // Package law reports what does not parse or decode.
	intent, _ := format.DecodeIntent(c.Val)
	if !intent.Condemned || e.SentByClock >= intent.Birth+s.Dials.OrphanGrace {
		return false
	}
	output, _ := keys.ParseSettled(due.Object)
	harmedSource := func(r *sim.FaultRecord) bool {
		source, notSettled := keys.ParseSettled(r.Keys[0])
		return strings.HasPrefix(r.Keys[0], keys.SlotsPrefix) || notSettled == nil && source.Stream == output.Stream
	}
	return e.Proc.Excuses(sim.RefusedOutput, 0, func(key string) bool { return key == due.Object }) ||
		o.differs[shown{e.Proc, core.Obj{Store: intent.Store, Key: due.Object}}] && s.Excuses(sim.OtherOutput, harmedSource)
}
