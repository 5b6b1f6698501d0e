package duty

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// spanFinder finds the refs that name some slots of the era's chain. No footer says which streams
// these slots held, so every ref of the cluster is read. That takes long: the era's lease is renewed.
// Invariant: the search ends Done only if every ref was decoded.
//
//  1. Read the highest stream id.
//  2. Read the refs of a range of streams, page by page, and then those of the next range.
type spanFinder struct {
	task
	step        spanFinderStep
	lastStream  uint64 // the highest stream id of the cluster
	firstStream uint64 // refs of the streams [firstStream, rangeEnd) are read now
	emptyRanges uint8  // in a row; each doubles the next, for a restore leaves a wide gap in the ids
	afterRef    string // the key of the last ref of these streams that was read; "": none

	refs []plan.RefRow // the result of next; immutable
}

// spanFinderStep has the names by which stored records aim at its crash points.
type spanFinderStep uint8

const (
	writeOffReadCounters spanFinderStep = iota
	writeOffReadRefs
)

// A page has at most finderRefs refs, of finderStreams streams. The streams are limited too,
// because etcd counts all rows of a range, whatever the limit.
const (
	finderStreams  = 64
	finderRefs     = 256
	maxEmptyRanges = 16
)

// next finds the next few refs. Done without any is the end, and so is Broken, if why is set by then.
func (f *spanFinder) next(t core.Turn, e *core.Env, era *SettleRewrite, slots slotSet) core.Verdict {
	f.refs = nil
	for len(slots) > 0 && len(f.refs) == 0 && f.firstStream <= f.lastStream {
		switch core.AtStep(&t, f.step) {
		case writeOffReadCounters: // Later streams never have a ref to these slots.
			counters, v := f.scan(t, func() core.Op {
				from, end := keys.StreamCountersRange()
				return core.Scan(from, end, keys.StreamCounters)
			})
			if v != core.Done {
				return v
			}
			for _, row := range counters.Rows {
				last, err := format.DecodeNumber(row.Val)
				if err != nil {
					f.why = fmt.Sprintf("row %s does not decode: %v: restore it", row.Key, err)
					return core.Broken
				}
				f.lastStream = max(f.lastStream, last)
			}
			f.step = writeOffReadRefs
		case writeOffReadRefs:
			if !f.call.Sent() {
				if v := era.renewLease(t, e); v != core.Done {
					return v
				}
			}
			page, v := f.scan(t, func() core.Op {
				from := max(keys.Ref(f.firstStream, 0), f.afterRef+"\x00")
				return core.Scan(from, keys.Ref(f.rangeEnd(&e.Dials), 0), e.Dials.Limit(finderRefs))
			})
			if v != core.Done {
				return v
			}
			f.takePage(&e.Dials, page, era, slots)
		}
	}
	if len(f.refs) == 0 && f.why != "" {
		return core.Broken
	}
	return core.Done
}

func (f *spanFinder) rangeEnd(d *core.Dials) uint64 {
	return f.firstStream + uint64(d.Limit(finderStreams))<<f.emptyRanges
}

// takePage keeps the refs of a page that name one of the slots, and moves on.
func (f *spanFinder) takePage(d *core.Dials, page *core.Reply, era *SettleRewrite, slots slotSet) {
	for _, row := range page.Rows {
		f.afterRef = row.Key
		switch ref, err := plan.DecodeRefRow(row); {
		case err != nil:
			f.why = err.Error()
		case namesChain(&ref.Ref, era.chain.Star, era.chain.Epoch) && slots.namedBy(&ref.Ref):
			f.refs = append(f.refs, ref)
		}
	}
	if page.More {
		return
	}
	f.firstStream = f.rangeEnd(d)
	f.emptyRanges = min(f.emptyRanges+1, maxEmptyRanges)
	if f.afterRef != "" {
		f.emptyRanges, f.afterRef = 0, ""
	}
}
