package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// Delete deletes a stream. In one transaction the descriptor becomes the tombstone, the
// address is free, and a teardown is due.
//
// The reason Deleted also stands for an attempt of this verb whose answer was lost.
type Delete struct {
	verb
	step   deleteStep
	stream row[format.Stream]
	name   row[format.Name] // whose the stream's address is
	basin  core.Version     // set by ClearBasin: the marked row on which the deletion rests
}

type deleteStep uint8

const (
	deleteReadStream deleteStep = iota
	deleteReadName
	deleteWriteTombstone
	deleteDone
)

// Step deletes stream id.
func (d *Delete) Step(t core.Turn, e *core.Env, id uint64) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case deleteReadStream:
			stream, reason, v := readStream(&d.call, t, id)
			if reason != None {
				return d.end(reason, v)
			}
			d.stream, d.step = stream, deleteReadName
		case deleteReadName:
			name, reason, v := lookup(&d.call, t, keys.Name(d.stream.Val.Bucket, d.stream.Val.Name), nameOrNobody)
			if reason != None {
				return d.end(reason, v)
			}
			d.name, d.step = name, deleteWriteTombstone
		case deleteWriteTombstone:
			retry, v := d.commit(t, func() core.Op {
				writes := protocol.Tombstone(&e.Dials, id, d.stream, d.name, t.Now)
				if d.basin.Key != "" {
					writes = append(writes, core.If(d.basin))
				}
				writes = append(writes, plan.Notice(id)...)
				return core.Txn(writes...)
			})
			if !retry {
				return d.end(None, v)
			}
			d.step = deleteReadStream
		case deleteDone:
			return core.Done
		}
	}
}

// nameOrNobody decodes whose an address is. A damaged row stops nobody from deleting a stream.
func nameOrNobody(val string) (format.Name, error) {
	name, err := format.DecodeName(val)
	if err != nil {
		return format.Name{}, nil
	}
	return name, nil
}

// end gives the answer if the verdict is Done. If not, there is none yet.
func (d *Delete) end(r Reason, v core.Verdict) core.Verdict {
	if v == core.Done {
		*d = Delete{step: deleteDone, verb: verb{Reason: r}}
	}
	return v
}
