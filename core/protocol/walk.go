package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Retire says which refs a Walk retires.
type Retire struct {
	Bucket string       // the stream's namespace: the keys of its objects carry it
	ID     uint64       // the stream
	Stream core.Version // its descriptor or tombstone, as it was read: every transaction compares it
	Below  uint64       // refs that end at or below this sequence number go
}

// Walk retires the refs of one stream that lie wholly below a point, page by page. Teardown
// and retention share it.
//
// A ref to settled objects goes in the transaction that arms the reap-checks of all of them.
// Retention needs this: if it armed them before, and then stood still, the reap-checks would
// find the refs standing and be done, and nobody would watch the objects once the refs go. A ref to
// slots just goes: the chain's trim-check deletes the slots once their batches are rewritten,
// and looks at no refs.
//
// Each transaction compares the refs as they were read. A GC rewrite may have put another
// object into a ref meanwhile: that object would lose its only ref, and have no reap-check.
//
// Done: no ref lies wholly below the point. Again: nothing definite came back, a race was
// lost, or the metastore is out of space and refs to settled objects had to stay. Broken: a
// ref does not decode; that ref and all behind it are untouched.
type Walk struct {
	step    walkStep
	call    core.Call
	from    uint64        // the page begins with the ref that holds this sequence number; 0: no ref had to stay
	refs    []plan.RefRow // of the page, wholly below the point; immutable
	broken  bool          // the ref after them does not decode
	noSpace bool          // puts are refused: only refs to slots can go

	Rest    plan.RefRow // Done: the first ref that stands; Rev 0: none
	Retired int         // refs
	Why     string      // Broken: what an operator has to look at
}

type walkStep uint8

const (
	walkReadRefs walkStep = iota
	walkRetireRefs
)

// walkWrites bounds the writes of one transaction. The largest ref fits with the reap-checks
// of all its objects; smaller ones share a transaction.
const walkWrites = core.MaxEntriesPerRow + 1

// Step retires the refs.
func (w *Walk) Step(t core.Turn, e *core.Env, of *Retire) core.Verdict {
	for {
		switch core.AtStep(&t, w.step) {
		case walkReadRefs: // From the front again: what was retired is gone.
			r, answered := w.call.AwaitFunc(t, func() core.Op {
				from, end := keys.RefRange(of.ID, w.from)
				return core.Scan(from, end, e.Dials.ScanPage)
			})
			if !answered {
				return core.Working
			}
			if r.Outcome != core.OK {
				return core.Again
			}
			w.takePage(r, of.Below)
			if len(w.refs) == 0 {
				return w.verdict(t)
			}
			w.step = walkRetireRefs
		case walkRetireRefs:
			n, writes := w.retire(of, t.Now, &e.Dials)
			if n == 0 { // The metastore is out of space, and the first ref names objects.
				w.step = w.skipStaying()
				continue
			}
			r, answered := w.call.Await(t, core.Txn(writes...))
			switch {
			case !answered:
				return core.Working
			case r.Outcome == core.NoSpace && !w.noSpace:
				w.noSpace = true
			case r.Outcome != core.OK:
				return core.Again
			default:
				w.Retired += n
				w.step = w.goOnWith(w.refs[n:])
			}
		}
	}
}

// takePage takes the refs of a page that lie wholly below the point.
func (w *Walk) takePage(page *core.Reply, below uint64) {
	w.refs, w.Rest, w.broken, w.Why = nil, plan.RefRow{}, false, ""
	for i := range page.Rows {
		ref, err := plan.DecodeRefRow(page.Rows[i])
		if err != nil {
			w.broken, w.Why = true, err.Error()+": restore it"
			return
		}
		if ref.End > below {
			w.Rest = ref
			return
		}
		w.refs = append(w.refs, ref)
	}
}

func (w *Walk) verdict(t core.Turn) core.Verdict {
	switch {
	case w.broken:
		return core.Broken
	case w.from > 0:
		t.Explain("some refs had to stay, because the metastore has no space for their markers")
		return core.Again
	}
	return core.Done
}

// retire is one transaction over the first n refs of the page: each goes, and the reap-checks
// of its objects are armed.
func (w *Walk) retire(of *Retire, now core.Ms, d *core.Dials) (n int, writes []core.Write) {
	ifs, thens := []core.Write{core.If(of.Stream)}, []core.Write(nil)
	for i := range w.refs {
		ref := &w.refs[i]
		if w.noSpace && ref.Kind != format.SpanRow {
			break
		}
		arms := armReaps(ref, of, now, d)
		if len(thens)+len(arms)+1 > walkWrites && n > 0 {
			break
		}
		ifs = append(ifs, core.If(ref.Version))
		thens = append(append(thens, arms...), core.Del(ref.Key))
		n++
	}
	return n, append(ifs, thens...)
}

// armReaps writes the reap-checks of the objects that a ref names.
func armReaps(ref *plan.RefRow, of *Retire, now core.Ms, d *core.Dials) (writes []core.Write) {
	for i := range ref.Entries {
		if e := &ref.Entries[i]; !e.Lost {
			writes = append(writes, plan.ArmReap(d, plan.ObjectOf(of.Bucket, of.ID, e).Key(), e, now))
		}
	}
	return writes
}

// skipStaying goes on behind the refs that cannot go without a put.
func (w *Walk) skipStaying() walkStep {
	refs := w.refs
	for len(refs) > 0 && refs[0].Kind != format.SpanRow {
		w.from, refs = refs[0].End, refs[1:]
	}
	return w.goOnWith(refs)
}

// goOnWith goes on with what is left of the page, or with the next page.
func (w *Walk) goOnWith(refs []plan.RefRow) walkStep {
	if w.refs = refs; len(refs) == 0 {
		return walkReadRefs
	}
	return walkRetireRefs
}
