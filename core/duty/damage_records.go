package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// Suspect names the span or catalog entry that a RecordCheck looks at.
type Suspect struct {
	Stream uint64
	Record uint64 // any record of it
	// Known means that a row of damage/records has Record in its key. Only the records that the row
	// names are checked, unless their loss is accepted.
	Known bool
	// Object, if set, is the only object of interest. If the ref names another, nothing is checked.
	Object string
	// ReadOnly means that the finding is not recorded.
	ReadOnly bool
}

// RecordCheck looks whether the records of one span or catalog entry have an intact copy, and makes
// their row of damage/records say so. Whoever meets a missing or damaged object runs one: a reader,
// a rewrite, a probe, a scrub (decision 0160).
//
// Done: Found is the finding. Again: an answer was not definite, or a row has changed. Broken: a row
// does not decode.
type RecordCheck struct {
	task
	step      recordCheckStep
	stream    row[format.Stream]
	watermark uint64
	ref       plan.RefRow
	row       core.Row // of damage/records; Rev 0: there is none
	inspect   protocol.Inspect

	Place    plan.Place            // without replicas: the record is not live
	Found    format.DamagedRecords // without ranges: nothing is damaged
	Recorded bool                  // a row says what was found; before format 3 none can
}

type recordCheckStep uint8

const (
	recordCheckReadStream recordCheckStep = iota
	recordCheckReadWatermark
	recordCheckFindPlace
	recordCheckReadRow
	recordCheckInspect
	recordCheckPutRow
	recordCheckDropRow
)

// Step checks the suspect.
func (c *RecordCheck) Step(t core.Turn, e *core.Env, s Suspect) core.Verdict {
	for {
		switch core.AtStep(&t, c.step) {
		case recordCheckReadStream:
			stream, v := lookup(&c.task, t, keys.Stream(s.Stream), format.DecodeStream)
			if v != core.Done {
				return v
			}
			if c.stream, c.step = stream, recordCheckReadWatermark; stream.Rev == 0 || stream.Val.Deleted {
				c.step = recordCheckReadRow
			}
		case recordCheckReadWatermark:
			watermark, v := lookup(&c.task, t, keys.Trim(s.Stream), format.DecodeNumber)
			if v != core.Done {
				return v
			}
			c.watermark, c.step = watermark.Val, recordCheckFindPlace
		case recordCheckFindPlace:
			page, v := c.scan(t, func() core.Op {
				from, end := keys.RefRange(s.Stream, s.Record)
				return core.Scan(from, end, 1)
			})
			if v != core.Done {
				return v
			}
			if len(page.Rows) > 0 && !c.findPlace(e, page.Rows[0], s) {
				return core.Broken
			}
			if s.Object != "" && c.Place.Replicas != nil && !c.names(s.Object) {
				return core.Done
			}
			c.step = recordCheckReadRow
		case recordCheckReadRow:
			key := keys.DamagedRecords(s.Stream, s.Record)
			if c.Place.Replicas != nil {
				key = keys.DamagedRecords(s.Stream, c.Place.First)
			}
			reply, answered := c.call.Await(t, core.Get(key))
			if !answered {
				return core.Working
			}
			if _, definite := reply.Found(); !definite {
				return core.Again
			}
			if c.row, c.step = reply.Row(key), recordCheckInspect; c.Place.Replicas == nil {
				c.step = recordCheckDropRow
			}
		case recordCheckInspect:
			was, among := c.recorded(), protocol.AllRecords()
			if n := len(was.Ranges); s.Known && n > 0 && !was.Accepted {
				among = format.Records{First: was.Ranges[0].First, End: was.Ranges[n-1].End}
			}
			if v := c.inspect.Step(t, &c.Place, among); v != core.Done {
				return v
			}
			if c.inspect.Bad == nil {
				c.step = recordCheckDropRow
				continue
			}
			c.takeFinding(t.Now, &was)
			t.NoteOf(core.NoteMissing, 1, c.Found.Object)
			if c.Recorded = c.Found.Encode() == c.row.Val; c.Recorded || s.ReadOnly {
				return core.Done
			}
			c.step = recordCheckPutRow
		case recordCheckPutRow: // If the ref has changed, the object may be gone by right.
			rev, v := c.commit(t, func() core.Op {
				return core.Txn(core.If(c.stream.Version), core.If(c.ref.Version), core.If(c.row.Version), core.Put(c.row.Key, c.Found.Encode()))
			})
			if c.Recorded = v == core.Done; c.Recorded {
				c.row.Rev = rev
			}
			return v
		case recordCheckDropRow:
			if c.row.Rev == 0 || s.ReadOnly {
				return core.Done
			}
			return c.do(t, func() core.Op { return c.dropRow(t.Now, e) })
		}
	}
}

// findPlace looks for the suspect in a ref, and reports whether the ref decodes.
func (c *RecordCheck) findPlace(e *core.Env, r core.Row, s Suspect) (ok bool) {
	if c.ref, ok = c.decodeRef(r); !ok {
		return false
	}
	for _, p := range plan.Places(&e.Stores, c.stream.Val.Bucket, s.Stream, &c.ref.Ref, c.watermark) {
		if p.First == s.Record || !s.Known && p.First < s.Record && s.Record < p.End {
			c.Place = p
		}
	}
	return true
}

// recorded is what the row says of the place's object. A row that does not decode says nothing.
func (c *RecordCheck) recorded() format.DamagedRecords {
	was, _ := format.DecodeDamagedRecords(c.row.Val)
	if was.Object != c.Place.Replicas[0].Key {
		return format.DamagedRecords{}
	}
	return was
}

// takeFinding sets Found. An acceptance holds only while no further record is damaged, and such a record
// begins the hold of the sources anew.
func (c *RecordCheck) takeFinding(now core.Ms, was *format.DamagedRecords) {
	c.Found = format.DamagedRecords{Object: c.Place.Replicas[0].Key, Ranges: c.inspect.Bad, Absent: c.inspect.Absent, Since: now}
	if was.Ranges != nil {
		c.Found.Since = was.Since
	}
	grows := slices.ContainsFunc(c.Found.Ranges, func(r format.Records) bool { return !was.Covers(r.First, r.End) })
	c.Found.Accepted = was.Accepted && !grows
	if !grows {
		c.Found.Hold = was.Hold
	}
}

// dropRow deletes the row. A settled object that is back gets a reap-check, for those that ran
// meanwhile could not tell how much of it is dead.
func (c *RecordCheck) dropRow(now core.Ms, e *core.Env) core.Op {
	writes := []core.Write{core.If(c.row.Version), core.Del(c.row.Key)}
	if p := &c.Place; p.Replicas != nil && !p.InSlot() {
		writes = append(writes, plan.ArmReap(&e.Dials, p.Replicas[0].Key, &c.ref.Entries[c.entry()], now))
	}
	return core.Txn(writes...)
}

// entry is the index of the place in its catalog row.
func (c *RecordCheck) entry() int {
	return slices.IndexFunc(c.ref.Entries, func(x format.Entry) bool { return x.First == c.Place.First })
}

// names reports whether a ref was found to name live records in an object.
func (c *RecordCheck) names(object string) bool {
	return c.Place.Replicas != nil && c.Place.Replicas[0].Key == object
}
