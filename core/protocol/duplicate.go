package protocol

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Duplicate judges a settled object from before a restore that no ref names. The restored refs name
// its sources again, and one of those may be lost. So the object may go only if each of its live
// chunks is intact in another settled object that a ref names.
//
// Done: the object may go. Again: its records are not rewritten yet, it is absent, or nothing
// definite came back.
// Broken: it may be the only copy, and Why says of what. A trim between two reads looks the same, so
// callers ask more than once.
type Duplicate struct {
	step   duplicateStep
	call   core.Call
	read   ReadSlot
	sums   Checksums
	chunks []format.Chunk // that are not found elsewhere yet; immutable
	entry  format.Entry   // that covers the first of them

	Why string
}

type duplicateStep uint8

const (
	duplicateReadObject duplicateStep = iota
	duplicateReadStream
	duplicateFindEntry
	duplicateReadOther
	duplicateReadWatermark
	duplicateCheckOther
)

// Step judges the object, whose key says what is in name.
func (d *Duplicate) Step(t core.Turn, e *core.Env, object core.Obj, name *keys.Settled) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case duplicateReadObject:
			v := d.readFooter(t, e, object)
			if v == core.Broken {
				d.Why = "its footer is damaged, and it may be the only copy of records"
			}
			if v != core.Done {
				return v
			}
			if d.read.Gone { // Its chunks are unknown, and it may be back before a delete arrives.
				t.Explain("the object has disappeared")
				return core.Again
			}
			d.chunks, d.step = d.read.Footer.Chunks(), duplicateReadStream
		case duplicateReadStream:
			stream, v := Lookup(&d.call, t, keys.Stream(name.Stream), format.DecodeStream)
			if v != core.Done {
				return min(v, core.Again)
			}
			if stream.Rev == 0 || stream.Val.Deleted {
				return core.Done
			}
			d.step = duplicateReadWatermark
		case duplicateReadWatermark:
			watermark, v := Lookup(&d.call, t, keys.Trim(name.Stream), format.DecodeNumber)
			if v != core.Done {
				return min(v, core.Again)
			}
			d.drop(func(c format.Chunk) bool { return c.End() <= watermark.Val })
			d.step = duplicateFindEntry
		case duplicateFindEntry:
			if len(d.chunks) == 0 {
				return core.Done
			}
			from, end := keys.RefRange(name.Stream, d.chunks[0].First)
			page, answered := d.call.Await(t, core.Scan(from, end, 1))
			if !answered {
				return core.Working
			}
			if v := d.takeEntry(t, page); v != core.Done {
				return v
			}
			d.step = duplicateReadOther
		case duplicateReadOther: // If it is gone or damaged, it may be replaced or put back.
			other := d.other(e, name)
			if v := d.readFooter(t, e, other); v != core.Done {
				return min(v, core.Again)
			}
			if d.read.Gone || other.Key == object.Key {
				t.Explain("it finds no other object with the same records")
				return core.Again
			}
			d.step = duplicateCheckOther
		case duplicateCheckOther:
			among := format.Records{First: d.chunks[0].First, End: d.chunks[len(d.chunks)-1].End()}
			if v := d.sums.Step(t, d.other(e, name), d.read.Footer, among, false); v != core.Done {
				return v
			}
			if d.sums.Absent {
				t.Explain("the other object with the same records has disappeared")
				return core.Again
			}
			has, first := map[format.Chunk]bool{}, d.chunks[0]
			for _, c := range d.read.Footer.Chunks() {
				has[withoutPlace(c)] = !slices.ContainsFunc(d.sums.Bad, func(r format.Records) bool { return r.First < c.End() && c.First < r.End })
			}
			if d.drop(func(c format.Chunk) bool { return has[withoutPlace(c)] }); !has[withoutPlace(first)] {
				return d.onlyCopy(&first)
			}
			d.step = duplicateFindEntry
		}
	}
}

// other is the object that the refs name for the first chunk.
func (d *Duplicate) other(e *core.Env, name *keys.Settled) core.Obj {
	return core.Obj{Store: e.Stores.Home(d.entry.Class), Key: plan.ObjectOf(name.Bucket, name.Stream, &d.entry).Key()}
}

func withoutPlace(c format.Chunk) format.Chunk {
	c.Off = 0
	return c
}

func (d *Duplicate) readFooter(t core.Turn, e *core.Env, object core.Obj) core.Verdict {
	d.read.Settled = true
	return d.read.Step(t, e, []core.Store{object.Store}, object.Key, format.FooterWindow{})
}

func (d *Duplicate) drop(safe func(format.Chunk) bool) {
	d.chunks, d.read, d.sums = slices.DeleteFunc(slices.Clone(d.chunks), safe), ReadSlot{}, Checksums{}
}

// takeEntry takes the catalog entry that covers the first chunk.
func (d *Duplicate) takeEntry(t core.Turn, page *core.Reply) core.Verdict {
	first := &d.chunks[0]
	if page.Outcome != core.OK {
		return core.Again
	}
	if len(page.Rows) == 0 { // The restore has absorbed every slot that was left.
		return d.onlyCopy(first)
	}
	ref, err := format.DecodeRef(page.Rows[0].Val)
	i := slices.IndexFunc(ref.Entries, func(e format.Entry) bool { return e.LiveFrom < first.End() && first.First < e.End() })
	switch {
	case err != nil || i < 0: // A slot has it, or it was trimmed just now.
		t.Explain("no ref names a settled object for its first record")
		return core.Again
	case ref.Entries[i].Lost:
		return d.onlyCopy(first)
	}
	d.entry = ref.Entries[i]
	return core.Done
}

func (d *Duplicate) onlyCopy(c *format.Chunk) core.Verdict {
	d.Why = fmt.Sprintf("it is the only copy of at least records %d to %d of %s: save it, then delete it yourself", c.First, c.End()-1, keys.Stream(c.Stream))
	return core.Broken
}
