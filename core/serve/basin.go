package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// ClearBasin finishes the deletion of a basin: it deletes the basin's streams, and then its row. It
// leaves a basin alone that is not marked as deleted. Several processes may run it at the same time.
//
// A marked basin gets no new stream, because Create compares the basin's row. Every transaction of
// ClearBasin compares the row too: another process may have finished the work, and a new basin may
// have the name by now.
//
// The reason Damaged means that some row does not decode. The basin stays marked then.
//
// Serving processes look once a minute for unfinished deletions (prod/streams/basins.go).
type ClearBasin struct {
	verb
	step    basinStep
	basin   core.Version
	next    string   // the first name that is not scanned yet
	more    bool     // names follow the page
	streams []uint64 // of the page; immutable
	deletes core.Group[Delete]
	reasons core.Results[Reason] // by stream
	damaged bool
}

type basinStep uint8

const (
	basinReadMark basinStep = iota
	basinScanNames
	basinDeleteStreams
	basinDeleteRow
	basinDone
)

// Step clears the named basin.
func (c *ClearBasin) Step(t core.Turn, e *core.Env, name string) core.Verdict {
	for {
		switch core.AtStep(&t, c.step) {
		case basinReadMark:
			basin, reason, v := lookup(&c.call, t, keys.Basin(name), format.DecodeBasin)
			if reason != None || basin.Val.DeletedAt == 0 {
				return c.end(reason, v)
			}
			c.next, _ = keys.BucketNamesRange(name)
			c.basin, c.step = basin.Version, basinScanNames
		case basinScanNames:
			reply, answered := c.call.AwaitFunc(t, func() core.Op {
				_, end := keys.BucketNamesRange(name)
				return core.Scan(c.next, end, e.Dials.ScanPage)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome != core.OK:
				return core.Again
			}
			c.takeNames(reply)
			c.step = basinDeleteStreams
		case basinDeleteStreams:
			if !c.deleteStreams(t, e) {
				return core.Working
			}
			c.damaged = c.damaged || slices.Contains(c.reasons.All(), Damaged)
			switch {
			case slices.Contains(c.reasons.All(), Undecided):
				return core.Again
			case c.more:
				c.step = basinScanNames
			case c.damaged:
				return c.end(Damaged, core.Done)
			default:
				c.step = basinDeleteRow
			}
		case basinDeleteRow:
			retry, v := c.commit(t, func() core.Op { return core.Txn(core.If(c.basin), core.Del(c.basin.Key)) })
			if !retry {
				return c.end(None, v)
			}
			c.step = basinReadMark
		case basinDone:
			return core.Done
		}
	}
}

// takeNames lists the streams of a page of names.
func (c *ClearBasin) takeNames(page *core.Reply) {
	c.streams, c.more = nil, page.More
	for _, row := range page.Rows {
		c.next = row.Key + "\x00"
		if name, err := format.DecodeName(row.Val); err == nil {
			c.streams = append(c.streams, name.ID)
		} else {
			c.damaged = true
		}
	}
	c.reasons.Make(len(c.streams))
}

// deleteStreams deletes the streams of the page, and reports whether every deletion has ended.
func (c *ClearBasin) deleteStreams(t core.Turn, e *core.Env) bool {
	if !c.deletes.Run(t, len(c.streams), e.Dials.DrainWidth, func(i int, d *Delete, t core.Turn) bool {
		d.basin = c.basin
		switch d.Step(t, e, c.streams[i]) {
		case core.Working:
			return false
		case core.Done:
			c.reasons.Set(i, d.Reason)
		default:
			c.reasons.Set(i, Undecided)
		}
		return true
	}) {
		return false
	}
	c.deletes = core.Group[Delete]{}
	return true
}

// end gives the answer if the verdict is Done. If not, there is none yet.
func (c *ClearBasin) end(r Reason, v core.Verdict) core.Verdict {
	if v == core.Done {
		*c = ClearBasin{step: basinDone, verb: verb{Reason: r}}
	}
	return v
}
