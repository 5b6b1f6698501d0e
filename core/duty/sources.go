package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// A source is a settled object or some slots that a rewrite has copied records from. Until it is deleted,
// a row of source/ describes it (decision 0161). Before a duty deletes a source, it has
// the rewrite's output checked (outputCheck), and makes sure that no rebuild needs the source (findHold).

// source is a decoded row of source/.
type source struct {
	format.Source
	name keys.Source
}

// overlaps reports whether the source has some of the damaged records.
func (s *source) overlaps(damage *format.DamagedRecords) bool {
	return slices.ContainsFunc(damage.Ranges, func(r format.Records) bool { return s.name.First < r.End && r.First < s.End })
}

// keyRange is the keys [from, end).
type keyRange struct{ from, end string }

func rangeOf(from, end string) keyRange { return keyRange{from, end} }

// pager reads a range of rows page by page.
type pager struct {
	task
	after string // the next page begins with this key; "": with the range
	ended bool   // the last page was read
}

// mostRows is how many rows a transaction can replace by two writes each.
const mostRows = core.TxnOps / 2

// next reads the next page.
func (p *pager) next(t core.Turn, e *core.Env, r keyRange) ([]core.Row, core.Verdict) {
	page, v := p.scan(t, func() core.Op { return core.Scan(max(r.from, p.after), r.end, min(e.Dials.ScanPage, mostRows)) })
	if v != core.Done {
		return nil, v
	}
	p.ended = !page.More || len(page.Rows) == 0
	if !p.ended {
		p.after = page.Rows[len(page.Rows)-1].Key + "\x00"
	}
	return page.Rows, core.Done
}

// sourceScan reads the sources of some records. Those of a catalog entry all begin within the entry.
type sourceScan struct {
	pages pager
	found []source // immutable
}

func (s *sourceScan) read(t core.Turn, e *core.Env, stream uint64, of format.Records) core.Verdict {
	for !s.pages.ended {
		rows, v := s.pages.next(t, e, rangeOf(keys.SourcesRange(stream, of.First, of.End)))
		if v != core.Done {
			return v
		}
		for _, row := range rows {
			name, badKey := keys.ParseSource(row.Key)
			if val, badValue := format.DecodeSource(row.Val); badKey == nil && badValue == nil { // nova verify reports the others.
				s.found = append(slices.Clip(s.found), source{val, name})
			}
		}
	}
	return core.Done
}

// outputCheck checks a new settled object with one read. If the bytes are wrong, it records the damage.
//
// Done: the object is intact, or no longer needed, or a row of damage/records names it.
type outputCheck struct {
	task
	step     outputCheckStep
	replaced bool // a later rewrite has replaced the object, and no duty has deleted it
	damage   RecordCheck
}

type outputCheckStep uint8

const (
	outputCheckReadObject outputCheckStep = iota
	outputCheckReadSource
	outputCheckRecordDamage
)

// Step checks the object of a row of unchecked/.
func (c *outputCheck) Step(t core.Turn, e *core.Env, row core.Row) core.Verdict {
	check, badValue := format.DecodeUnchecked(row.Val)
	name, badKey := keys.ParseSettled(check.Object)
	if badValue != nil || badKey != nil {
		return core.Done // The row names nothing that could be checked.
	}
	for {
		switch core.AtStep(&t, c.step) {
		case outputCheckReadObject:
			object := core.Obj{Store: e.Stores.Home(core.Standard), Key: check.Object}
			reply, answered := c.call.Await(t, core.Check(object, check.Off, check.Len, check.CRC))
			switch {
			case !answered:
				return core.Working
			case reply.Outcome == core.OK:
				return core.Done
			case !protocol.IsBad(reply.Outcome):
				return core.Again
			}
			c.step = outputCheckReadSource
		case outputCheckReadSource: // What has harmed a replaced object may have harmed its successor too.
			source, v := c.readSource(t, name)
			if v != core.Done {
				return v
			}
			c.replaced, c.step = source.Rev != 0, outputCheckRecordDamage
		case outputCheckRecordDamage:
			suspect := Suspect{Stream: name.Stream, Record: check.Last}
			if !c.replaced {
				suspect.Object = check.Object
			}
			v := c.damage.Step(t, e, suspect)
			c.why = c.damage.why
			return v
		}
	}
}

// readSource reads the row that a settled object has if a rewrite has replaced it.
func (d *task) readSource(t core.Turn, object keys.Settled) (row[format.Source], core.Verdict) {
	return lookup(d, t, keys.SourceOf(object).Key(), func(val string) (format.Source, error) {
		source, _ := format.DecodeSource(val) // A damaged row must not keep its object for ever.
		return source, nil
	})
}

// findHold finds out whether a row of damage/ holds some sources, so that they must not be deleted yet.
type findHold struct {
	step    holdStep
	ranges  int // that are read to their end
	pages   pager
	rows    []core.Row // what is left of the page; immutable
	sources sourceScan

	Held bool
}

type holdStep uint8

const (
	holdReadDamage holdStep = iota
	holdReadSources
)

// Step goes through ranges of damage/, in the order of their keys: a rebuild moves its row from
// damage/records to damage/repaired. Goes reports whether the caller is about to delete a source.
func (h *findHold) Step(t core.Turn, e *core.Env, ranges []keyRange, goes func(*source) bool) core.Verdict {
	for !h.Held {
		switch core.AtStep(&t, h.step) {
		case holdReadDamage:
			if h.pages.ended {
				h.ranges, h.pages = h.ranges+1, pager{}
			}
			if h.ranges == len(ranges) {
				return core.Done
			}
			rows, v := h.pages.next(t, e, ranges[h.ranges])
			if v != core.Done {
				return v
			}
			h.rows, h.step = rows, holdReadSources
		case holdReadSources:
			if len(h.rows) == 0 {
				h.rows, h.step = nil, holdReadDamage
				continue
			}
			stream, first, badKey := keys.ParseHolding(h.rows[0].Key)
			damage, badValue := format.DecodeDamagedRecords(h.rows[0].Val)
			if badKey == nil && badValue == nil && damage.Holds() {
				if v := h.sources.read(t, e, stream, format.Records{First: first, End: damage.End()}); v != core.Done {
					return v
				}
				h.Held = slices.ContainsFunc(h.sources.found, func(s source) bool { return s.overlaps(&damage) && goes(&s) })
			}
			h.rows, h.sources = h.rows[1:], sourceScan{}
		}
	}
	return core.Done
}
