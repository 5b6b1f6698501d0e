package protocol

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Probe judges one settled object: it reads the footer, and then looks for the ref of each
// chunk. One lookup judges all chunks that its ref covers. A probe only reads.
//
// What a probe reads is no snapshot, and need not be. One catalog entry comes to name a
// settled object when the object's commit lands, and never again. So a chunk that was seen
// dead stays dead, unless the object's intent still stands: whoever probes such an object
// condemns its intent first.
type Probe struct {
	Found  plan.Finding
	Live   int64               // bytes of live chunks
	Dead   int64               // bytes of dead chunks
	Spans  int                 // live chunks
	Window format.FooterWindow // of the footer
	// Unreadable, with Corrupted, means that an entry with live records names the object and its footer is damaged.
	Unreadable bool

	step    probeStep
	call    core.Call
	footer  format.Footer
	streams []uint64 // of the footer, ascending
	lookups core.Group[core.Call]
	judged  core.Results[judgement] // by stream, then by chunk
	deleted []bool                  // by stream
	next    int                     // the first chunk that is not judged
}

// judgement is what a lookup says of one stream or of one chunk.
type judgement uint8

const (
	judgedUnknown judgement = iota
	judgedLive
	judgedDead
	judgedDamaged
)

type probeStep uint8

const (
	probeReadWindow probeStep = iota
	probeReadTail
	probeReadFooter
	probeReadStreams
	probeFindRefs
	probeFindEntry
	probeDone
)

// Step judges the object, whose key says what is in name. Window is where the footer lies; if
// its length is 0, the object's tail says where. Step reports whether the probe is finished.
func (p *Probe) Step(t core.Turn, e *core.Env, object core.Obj, name *keys.Settled, window format.FooterWindow) bool {
	for {
		switch core.AtStep(&t, p.step) {
		case probeReadWindow: // 1. One ranged read of the footer, by the window that the marker carries …
			if window.Len == 0 {
				p.step = probeReadTail
				continue
			}
			r, answered := p.call.Await(t, core.ReadRange(object, window.Off, window.Len))
			if !answered {
				return false
			}
			p.Window = window
			p.step = p.takeFooter(t, r)
		case probeReadTail: // … or by the object's tail.
			r, answered := p.call.Await(t, core.ReadTail(object, format.TailRead))
			if !answered {
				return false
			}
			p.step = p.takeTail(t, r)
		case probeReadFooter: // The footer is longer than the tail that was read.
			r, answered := p.call.Await(t, core.ReadRange(object, p.Window.Off, p.Window.Len))
			if !answered {
				return false
			}
			p.step = p.takeFooter(t, r)
		case probeReadStreams: // 2. The chunks of a deleted stream are dead without a lookup.
			if !p.lookups.Run(t, len(p.streams), e.Dials.ProbeWidth, func(i int, c *core.Call, t core.Turn) bool {
				r, answered := c.Await(t, core.Get(keys.Stream(p.streams[i])))
				if answered {
					p.judged.Set(i, judgeStream(r))
				}
				return answered
			}) {
				return false
			}
			p.lookups = core.Group[core.Call]{}
			p.step = p.takeStreams(t)
		case probeFindRefs: // 3. The refs of all other chunks.
			if !p.findRefs(t, e, name) {
				return false
			}
			p.step = p.end(t, p.countChunks(e))
		case probeFindEntry: // No footer: nobody's object, unless a ref says otherwise.
			r, answered := p.call.AwaitFunc(t, func() core.Op {
				from, end := keys.RefRange(name.Stream, name.First)
				return core.Scan(from, end, 1)
			})
			if !answered {
				return false
			}
			found, named := judgeTorn(r, name)
			p.step = p.end(t, found)
			p.Unreadable = named
		case probeDone:
			return true
		}
	}
}

// takeTail takes the footer from the object's last bytes.
func (p *Probe) takeTail(t core.Turn, r *core.Reply) probeStep {
	if r.Outcome != core.OK {
		return p.takeFooter(t, r)
	}
	tail, err := format.ParseTail(r.Val, r.Size)
	if err != nil || tail.Kind != format.SettledObject {
		return probeFindEntry
	}
	if p.Window = tail.Window; tail.Whole {
		return p.listStreams(t, tail.Footer)
	}
	return probeReadFooter
}

// takeFooter takes the answer to a read of the footer. If that is definitely no footer, only
// the refs can say whether the object is damaged or never became visible.
func (p *Probe) takeFooter(t core.Turn, r *core.Reply) probeStep {
	switch r.Outcome {
	case core.OK:
		if footer, err := format.DecodeFooter(r.Val); err == nil {
			return p.listStreams(t, footer)
		}
	case core.Absent:
		return p.end(t, plan.Gone)
	case core.OutOfRange, core.Damaged:
	default:
		if r.Retired() { // Only an intent can name such a store, and no ref leads there.
			return p.end(t, plan.Gone)
		}
		return p.end(t, plan.Failed)
	}
	return probeFindEntry
}

// listStreams takes the footer, and lists the streams that it names.
func (p *Probe) listStreams(t core.Turn, footer format.Footer) probeStep {
	if footer.Len() > core.MaxGroup {
		return p.end(t, plan.Corrupted)
	}
	streams := make([]uint64, 0, 1)
	for i := range footer.Len() {
		if s := footer.Chunk(i).Stream; len(streams) == 0 || streams[len(streams)-1] != s {
			streams = append(streams, s)
		}
	}
	slices.Sort(streams)
	p.footer, p.streams = footer, slices.Compact(streams)
	p.judged.Make(len(p.streams))
	return probeReadStreams
}

func judgeStream(r *core.Reply) judgement {
	present, definite := r.Found()
	switch {
	case !definite:
		return judgedUnknown
	case !present:
		return judgedDead
	}
	stream, err := format.DecodeStream(r.Val)
	switch {
	case err != nil:
		return judgedDamaged
	case stream.Deleted:
		return judgedDead
	}
	return judgedLive
}

// takeStreams goes on to the chunks, if every stream is judged.
func (p *Probe) takeStreams(t core.Turn) probeStep {
	p.deleted = make([]bool, len(p.streams))
	for i, judged := range p.judged.All() {
		switch judged {
		case judgedUnknown:
			return p.end(t, plan.Failed)
		case judgedDamaged:
			return p.end(t, plan.Corrupted)
		}
		p.deleted[i] = judged == judgedDead
	}
	p.judged.Make(p.footer.Len())
	return probeFindRefs
}

// findRefs judges the chunks in order, and reports whether it has finished. The first lookup
// reads one ref, which covers all of an object that was ever visible. The records of an orphan
// may be in many span rows: further lookups read pages.
func (p *Probe) findRefs(t core.Turn, e *core.Env, name *keys.Settled) bool {
	for p.next < p.footer.Len() {
		chunk := p.footer.Chunk(p.next)
		if k, _ := slices.BinarySearch(p.streams, chunk.Stream); p.deleted[k] {
			p.judged.Set(p.next, judgedDead)
			p.next++
			continue
		}
		r, answered := p.call.AwaitFunc(t, func() core.Op {
			from, end := keys.RefRange(chunk.Stream, chunk.First)
			return core.Scan(from, end, min(p.next+1, e.Dials.ScanPage))
		})
		if !answered {
			return false
		}
		if r.Outcome != core.OK || !p.judgePage(r, name, &chunk) {
			break
		}
	}
	return true
}

// judgePage judges the chunks that a page of refs decides. The page begins at the chunk first.
// It reports false if a ref is damaged.
func (p *Probe) judgePage(page *core.Reply, name *keys.Settled, first *format.Chunk) bool {
	rows, from := page.Rows, first.First
	var ref plan.RefRow // the first that ends above from; zero: none
	for ; p.next < p.footer.Len(); p.next++ {
		c := p.footer.Chunk(p.next)
		if c.Stream != first.Stream || c.First < from {
			break
		}
		for from = c.First; ref.End <= from && len(rows) > 0; rows = rows[1:] {
			var err error
			if ref, err = plan.DecodeRefRow(rows[0]); err != nil {
				p.judged.Set(p.next, judgedDamaged)
				return false
			}
		}
		switch {
		case ref.End <= from && page.More:
			return true
		case plan.ChunkLives(&ref.Ref, name, &c):
			p.judged.Set(p.next, judgedLive)
		default:
			p.judged.Set(p.next, judgedDead)
		}
	}
	return true
}

// countChunks is the finding once every chunk was looked up. One lookup without a definite
// answer is enough for no finding.
func (p *Probe) countChunks(e *core.Env) plan.Finding {
	for i, judged := range p.judged.All() {
		c := p.footer.Chunk(i)
		switch judged {
		case judgedLive:
			p.Live, p.Spans = p.Live+c.Len, p.Spans+1
		case judgedDead:
			p.Dead += c.Len
		}
	}
	switch all := p.judged.All(); {
	case slices.Contains(all, judgedDamaged):
		return plan.Corrupted
	case slices.Contains(all, judgedUnknown):
		return plan.Failed
	}
	return plan.JudgeCounts(&e.Dials, p.Spans, p.Live, p.Dead)
}

// judgeTorn judges an object without a footer by its name alone. An entry without live records
// does not count as naming it: every chunk would be dead, whatever the footer says.
func judgeTorn(refs *core.Reply, name *keys.Settled) (found plan.Finding, named bool) {
	switch entry, v := entryOf(refs, name); {
	case v == core.Again:
		return plan.Failed, false
	case v == core.Broken:
		return plan.Corrupted, false
	case entry != nil && entry.LiveFrom < entry.End():
		return plan.Corrupted, true
	}
	return plan.Torn, false
}

// end keeps the finding and drops the rest.
func (p *Probe) end(t core.Turn, found plan.Finding) probeStep {
	t.Note(found.Note(), 1)
	*p = Probe{Found: found, Live: p.Live, Dead: p.Dead, Spans: p.Spans, Window: p.Window}
	return probeDone
}
