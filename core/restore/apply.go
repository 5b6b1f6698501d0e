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

// apply writes one change, with the rows that its verb wrote beside it. Applied again, it writes
// nothing new.
type apply struct {
	step   applyStep
	calls  fanout.Calls
	writes []core.Write // immutable
	holder uint64       // another stream that has the name
}

type applyStep uint8

const (
	applyReadRows applyStep = iota
	applyReadHolder
	applyWriteRows
)

func (a *apply) run(t core.Turn, e *core.Env, claim core.Version, c *backup.Change, report *Report) core.Verdict {
	kind, id, stream := parseChange(c)
	for {
		switch core.AtStep(&t, a.step) {
		case applyReadRows:
			read := []string{keys.Stream(id), keys.Name(stream.Bucket, stream.Name), keys.Writer(id), keys.Trim(id)}
			if kind == roundSettings {
				read = nil
			}
			rows, v := a.calls.All(t, len(read), func(i int) core.Op { return core.Get(read[i]) })
			if v != core.Done {
				return v
			}
			switch {
			case c.Deleted:
				a.writes = []core.Write{core.Del(c.Key)}
			case kind == roundSettings:
				a.writes = []core.Write{core.Put(c.Key, c.Val)}
			case kind == roundWatermarks:
				a.writes = raiseWatermark(&e.Dials, id, c.Val, rows[0].Val, rows[2].Val, rows[3].Val, t.Now)
			case rows[0].Val != c.Val:
				report.compare(c.Row, rows[0].Val)
				a.writes = a.putDescriptor(&e.Dials, id, &stream, rows[0].Val, rows[1].Row(read[1]), rows[2].Val, t.Now)
			}
			if a.step = applyWriteRows; a.holder != 0 {
				a.step = applyReadHolder
			}
		case applyReadHolder: // The log lacks a tombstone: the name was free when the later stream took it.
			reply, v := a.calls.One(t, func() core.Op { return core.Get(keys.Stream(a.holder)) })
			if v != core.Done {
				return v
			}
			if other, err := format.DecodeStream(reply.Val); err == nil {
				a.writes = append(a.dropEarlier(&e.Dials, id, stream, other, t.Now, report), a.writes[0])
			}
			a.step = applyWriteRows
		case applyWriteRows:
			if a.writes == nil {
				return core.Done
			}
			_, v := a.calls.One(t, func() core.Op { return core.Txn(append([]core.Write{core.If(claim)}, a.writes...)...) })
			return v
		}
	}
}

// putDescriptor returns the writes for a descriptor or tombstone. The first compares the name.
func (a *apply) putDescriptor(d *core.Dials, id uint64, stream *format.Stream, before string, name core.Row, writer string, now core.Ms) []core.Write {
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
		a.holder = named.ID
	}
	writes := []core.Write{core.If(name.Version), core.Put(keys.Stream(id), stream.Encode()), core.Put(name.Key, format.Name{ID: id, Birth: stream.Birth, Cipher: stream.Cipher}.Encode())}
	if stream.MaxAge > 0 && stream.Policy != old.Policy && record.End > 0 { // Without refs, the first absorb arms retention.
		writes = append(writes, plan.ArmRetention(d, id, stream, now))
	}
	return append(writes, plan.ArmEmpty(d, id, stream, now)...)
}

// dropEarlier returns the writes that leave a name to the later of two streams, without the compare.
func (a *apply) dropEarlier(d *core.Dials, id uint64, stream, other format.Stream, now core.Ms, report *Report) []core.Write {
	kept := a.writes[1:]
	if other.Birth <= stream.Birth {
		id, stream = a.holder, other
	} else {
		kept = nil
	}
	report.logLacks("the deletion of " + streamName(id, stream.Bucket, stream.Name) + ": a later stream has its name, so it is deleted")
	stream.Deleted, stream.DeletedAt = true, now
	return append(plan.PutTombstone(d, id, stream, now), kept...)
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
	return []core.Write{core.Put(keys.Trim(id), format.EncodeNumber(to)), plan.ArmTrim(d, id, to, now)}
}
