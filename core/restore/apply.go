package restore

import (
	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plan"
)

// round orders the changes of a page. A tombstone frees a name that a descriptor may take, and a
// watermark waits until its stream's records are absorbed.
type round uint8

const (
	roundSettings round = iota
	roundTombstones
	roundDescriptors
	roundWatermarks
)

func roundOf(c *backup.Change) round {
	r, _, _ := parseChange(c)
	return r
}

func parseChange(c *backup.Change) (r round, id uint64, stream format.Stream) {
	if id, err := keys.ParseTrim(c.Key); err == nil {
		return roundWatermarks, id, stream
	}
	id, err := keys.ParseStream(c.Key)
	if err == nil {
		stream, err = format.DecodeStream(c.Val)
	}
	switch {
	case err != nil:
		return roundSettings, 0, stream
	case stream.Deleted:
		return roundTombstones, id, stream
	}
	return roundDescriptors, id, stream
}

// appliedAtOnce bounds the changes of a batch.
const appliedAtOnce = 1024

// nextBatch returns the first changes that can be applied side by side: they are of one round, and no two
// of their streams have one name.
func nextBatch(d *core.Dials, changes []backup.Change) []backup.Change {
	changes = changes[:min(len(changes), d.Limit(appliedAtOnce))]
	first, names := roundOf(&changes[0]), map[[2]string]bool{}
	for i := range changes {
		kind, _, stream := parseChange(&changes[i])
		name := [2]string{stream.Bucket, stream.Name}
		if kind != first || kind == roundDescriptors && names[name] {
			return changes[:i]
		}
		names[name] = true
	}
	return changes
}

// apply writes a batch of changes, each in one transaction with the rows that its verb wrote beside it.
// Applied again, it writes nothing new.
type apply struct {
	step  applyStep
	calls fanout.Calls
	read  []string       // the keys that the step reads; immutable
	plans []changePlan   // by change; immutable
	txns  [][]core.Write // immutable
}

// changePlan is what one change writes.
type changePlan struct {
	writes []core.Write // immutable
	holder uint64       // another stream that has the name
}

type applyStep uint8

const (
	applyReadRows applyStep = iota
	applyReadHolder
	applyWriteRows
)

func (a *apply) run(t core.Turn, e *core.Env, claim core.Version, batch []backup.Change, report *Report) core.Verdict {
	for {
		switch core.AtStep(&t, a.step) {
		case applyReadRows:
			for i := 0; a.calls.Idle() && i < len(batch); i++ {
				a.read = append(a.read, rowsOf(&batch[i])...)
			}
			rows, v := a.calls.All(t, len(a.read), func(i int) core.Op { return core.Get(a.read[i]) })
			if v != core.Done {
				return v
			}
			a.plans, a.read = make([]changePlan, len(batch)), nil
			for i := range batch {
				if rows = a.plans[i].make(&e.Dials, &batch[i], rows, t.Now, report); a.plans[i].holder != 0 {
					a.read = append(a.read, keys.Stream(a.plans[i].holder))
				}
			}
			a.step = applyReadHolder
		case applyReadHolder: // The log lacks a tombstone: the name was free when the later stream took it.
			holders, v := a.calls.All(t, len(a.read), func(i int) core.Op { return core.Get(a.read[i]) })
			if v != core.Done {
				return v
			}
			for _, p := range a.plans {
				if p.holder != 0 {
					p.dropHolder(&e.Dials, holders[0].Val, t.Now, report)
					holders = holders[1:]
				}
				a.txns = appendWhole(a.txns, p.writes)
			}
			a.step = applyWriteRows
		case applyWriteRows:
			return writeAll(t, &a.calls, claim, a.txns)
		}
	}
}

// rowsOf returns the keys of the rows that decide what a change writes.
func rowsOf(c *backup.Change) []string {
	switch kind, id, stream := parseChange(c); {
	case c.Deleted || kind == roundSettings:
		return nil
	case kind == roundWatermarks:
		return []string{keys.Stream(id), keys.Writer(id), keys.Trim(id)}
	case stream.MaxAge > 0:
		return []string{keys.Stream(id), keys.Name(stream.Bucket, stream.Name), keys.Writer(id)}
	default:
		return []string{keys.Stream(id), keys.Name(stream.Bucket, stream.Name)}
	}
}

// make plans a change by the first of the rows, which are those of rowsOf. It returns the others.
func (p *changePlan) make(d *core.Dials, c *backup.Change, all []core.Reply, now core.Ms, report *Report) []core.Reply {
	var rows [3]core.Reply
	n := copy(rows[:len(rowsOf(c))], all)
	switch kind, id, stream := parseChange(c); {
	case c.Deleted:
		p.writes = []core.Write{core.Del(c.Key)}
	case kind == roundSettings:
		p.writes = []core.Write{core.Put(c.Key, c.Val)}
	case kind == roundWatermarks:
		p.writes = raiseWatermark(d, id, c.Val, rows[0].Val, rows[1].Val, rows[2].Val, now)
	case rows[0].Val != c.Val:
		report.compare(c.Row, rows[0].Val)
		p.writes = p.putDescriptor(d, id, &stream, rows[0].Val, rows[1].Row(keys.Name(stream.Bucket, stream.Name)), rows[2].Val, now)
	}
	return all[n:]
}

// putDescriptor returns the writes for a descriptor or tombstone.
func (p *changePlan) putDescriptor(d *core.Dials, id uint64, stream *format.Stream, before string, name core.Row, writer string, now core.Ms) []core.Write {
	// An absent row decodes to the zero value.
	old, _ := format.DecodeStream(before)
	named, _ := format.DecodeName(name.Val)
	record, _ := format.DecodeWriter(writer)
	switch {
	case old.Deleted:
		return nil
	case stream.Deleted && named.ID == id:
		return append(plan.PutTombstone(d, id, *stream, now), core.Del(name.Key))
	case stream.Deleted:
		return plan.PutTombstone(d, id, *stream, now)
	case named.ID != id:
		p.holder = named.ID
	}
	writes := []core.Write{core.Put(keys.Stream(id), stream.Encode()), core.Put(name.Key, format.Name{ID: id, Birth: stream.Birth, Cipher: stream.Cipher}.Encode())}
	if stream.MaxAge > 0 && stream.Policy != old.Policy && record.End > 0 { // Without refs, the first absorb arms retention.
		writes = append(writes, plan.ArmRetention(d, id, stream, now))
	}
	return append(writes, plan.ArmEmpty(d, id, stream, now)...)
}

// dropHolder deletes the stream that has the name which a change takes. The log has the changes in their order, so the
// holder is the earlier stream. Their births cannot tell that: they come from clocks, and a create may land late.
func (p *changePlan) dropHolder(d *core.Dials, holder string, now core.Ms, report *Report) {
	stream, err := format.DecodeStream(holder)
	if err != nil {
		return
	}
	report.logLacks("the deletion of " + streamName(p.holder, stream.Bucket, stream.Name) + ": a later stream has its name, so it is deleted")
	stream.Deleted, stream.DeletedAt = true, now
	p.writes = append(plan.PutTombstone(d, p.holder, stream, now), p.writes...)
}

// raiseWatermark returns the writes for a trim that no slot records.
func raiseWatermark(d *core.Dials, id uint64, logged, descriptor, writer, current string, now core.Ms) []core.Write {
	// A row that is absent or damaged decodes to 0.
	to, _ := format.DecodeNumber(logged)
	from, _ := format.DecodeNumber(current)
	record, _ := format.DecodeWriter(writer)
	to = min(to, record.End) // After a loss it must not hide the next appends.
	if stream, err := format.DecodeStream(descriptor); err != nil || stream.Deleted || to <= from {
		return nil
	}
	return []core.Write{core.Put(keys.Trim(id), format.EncodeNumber(to)), plan.ArmTrim(d, id, now)}
}
