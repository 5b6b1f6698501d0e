package admin

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// move moves one object into the home.
type move struct {
	step    moveStep
	calls   fanout.Calls
	probe   protocol.Probe
	window  format.FooterWindow
	footer  format.Footer
	unread  []format.Chunk // of the copy, without those that have no bytes; immutable
	seen    uint64         // the refs of the records below it have been read
	damaged uint8          // answers so far; see core.DamagedReads
	noCopy  bool           // a dry run has found no copy in the home, and checks the source instead
}

type moveStep uint8

const (
	moveReadIntent moveStep = iota
	moveReadCondemned
	moveProbe
	moveReadTrailer
	moveReadFooter
	moveCreateCopy
	moveCheckTail
	moveCheckChunks
	moveReadRef
	moveReadRestores
	moveArmReap
	moveDeleteSource
	moveDone
)

// run reports whether the object is dealt with, and then enters it in the report.
func (m *move) run(t core.Turn, e *core.Env, from core.Obj, o *RepairOrder, report *RepairReport) bool {
	name, _ := keys.ParseSettled(from.Key) // takePage has parsed it.
	home := core.Obj{Store: e.Stores.Home(core.Standard), Key: from.Key}
	shard := keys.ShardOfObject(name.Derived().Key(), e.Dials.Shards)
	for {
		var r *core.Reply
		v, checked := core.Done, home
		if m.noCopy {
			checked = from
		}
		switch core.AtStep(&t, m.step) {
		case moveReadIntent:
			r, v = m.calls.One(t, func() core.Op { return core.Get(keys.DueOrphan(shard, name.Derived().Key())) })
		case moveReadCondemned: // In this order: a condemned intent moves here.
			r, v = m.calls.One(t, func() core.Op { return core.Get(keys.DueOrphan(shard, from.Key)) })
		case moveProbe: // Under an intent a dead object may yet be committed, so no reap-check may judge it.
			if !m.probe.Step(t, e, from, &name, format.FooterWindow{}) {
				return false
			}
			switch m.probe.Found {
			case plan.Stand, plan.GCWorthy, plan.Corrupted:
				r = &core.Reply{}
			case plan.Failed:
				r = &core.Reply{Outcome: core.Unknown}
			default:
				report.Watched++
				return true
			}
		case moveReadTrailer:
			r, v = m.calls.One(t, func() core.Op { return core.ReadTail(from, format.TrailerSize) })
		case moveReadFooter:
			r, v = m.calls.One(t, func() core.Op { return core.ReadRange(from, m.window.Off, m.window.Len) })
		case moveCreateCopy:
			r, v = m.calls.One(t, func() core.Op {
				if o.DryRun {
					return core.Stat(home)
				}
				return core.Create(home, m.body(from), e.Dials.NotAfter(t.Now))
			})
			m.noCopy = o.DryRun && v != core.Working && r.Outcome == core.Absent
		case moveCheckTail:
			r, v = m.calls.One(t, func() core.Op { return core.ReadTail(checked, int64(len(m.tail()))) })
		case moveCheckChunks:
			run, chunks := m.nextRun()
			r, v = m.calls.One(t, func() core.Op { return core.Check(checked, run.Off, run.Len, run.CRC) })
			if v != core.Working {
				m.unread = m.unread[chunks:]
			}
		case moveReadRef:
			if o.DryRun {
				return true
			}
			r, v = m.calls.One(t, func() core.Op { return m.scanRefs(&name, e.Dials.ScanPage) })
		case moveReadRestores:
			first, end := keys.RestoredRange()
			r, v = m.calls.One(t, func() core.Op { return core.Scan(first, end, 1) })
		case moveArmReap: // Its last ref may have gone while it was misplaced.
			r, v = m.calls.One(t, func() core.Op {
				return core.Txn(plan.ArmReap(&e.Dials, from.Key, &format.Entry{Class: core.Standard, Footer: m.window}, t.Now))
			})
		case moveDeleteSource:
			r, v = m.calls.One(t, func() core.Op { return core.Delete(from) })
		case moveDone:
			report.Moved++
			return true
		}
		if v == core.Working {
			return false
		}
		if why := m.judge(r); why != "" {
			final := why == requestFailed || m.step == moveCheckChunks // A check reads again by itself.
			if m.damaged++; final || m.damaged == core.DamagedReads {
				return report.leave(from, why)
			}
			m.step = moveReadTrailer
			continue
		}
		if m.step = m.next(r, &name, e.Generation); o.Keep && m.step == moveDeleteSource {
			m.step = moveDone
		}
	}
}

const requestFailed = "a request has failed: try again"

// judge takes the reply of a step, and says why the object must stay, if it must.
func (m *move) judge(r *core.Reply) (why string) {
	damaged := r.Outcome == core.Damaged || r.Outcome == core.OutOfRange
	var err error
	switch ok := r.Outcome == core.OK; {
	case ok && m.step == moveReadTrailer:
		var tail format.Tail
		tail, err = format.ParseTail(r.Val, r.Size)
		m.window = tail.Window
	case ok && m.step == moveReadFooter:
		m.footer, err = format.DecodeFooter(r.Val)
		m.unread = slices.DeleteFunc(m.footer.Chunks(), func(c format.Chunk) bool { return c.Len == 0 })
	case ok && m.step == moveCheckTail:
		damaged = r.Val != m.tail()
	case ok, damaged, m.step == moveCreateCopy, r.Outcome == core.Absent && m.step <= moveReadCondemned: // After a create, what stands decides.
	default:
		return requestFailed
	}
	switch {
	case err == nil && !damaged:
		return ""
	case m.step > moveCreateCopy && !m.noCopy:
		return "the primary bucket has other bytes under its key"
	}
	return "it is damaged"
}

// next is the step after one that has succeeded.
func (m *move) next(r *core.Reply, name *keys.Settled, generation uint32) moveStep {
	switch {
	case m.step <= moveReadCondemned && r.Outcome == core.OK:
		return moveProbe
	case m.step == moveReadCondemned:
		return moveReadTrailer
	case m.step == moveCheckTail || m.step == moveCheckChunks:
		if len(m.unread) > 0 {
			return moveCheckChunks
		}
		return moveReadRef
	case m.step == moveReadRef:
		return m.takeRefs(r, name)
	case m.step == moveReadRestores && len(r.Rows) > 0 && name.Inc.Generation < generation:
		return moveDeleteSource // It may be the only copy of records that no ref leads to: no reap-check may have it.
	}
	return m.step + 1
}

// scanRefs reads the next refs of the object's records. One ref covers all of an object that it names.
func (m *move) scanRefs(name *keys.Settled, page int) core.Op {
	if m.seen == 0 {
		page = 1
	}
	from, end := keys.RefRange(name.Stream, max(m.seen, name.First))
	return core.Scan(from, end, page)
}

// takeRefs is the step after a page of refs. An object gets no reap-check if all of it lives, since
// whoever changes that arms one; nor if any of its records is marked as lost, since it is their only copy.
func (m *move) takeRefs(page *core.Reply, name *keys.Settled) moveStep {
	if m.footer.Len() == 0 {
		return moveReadRestores
	}
	first, last := m.footer.Chunk(0), m.footer.Chunk(m.footer.Len()-1)
	isLoss := func(x format.Entry) bool { return x.Lost && x.First < last.End() && first.First < x.End() }
	for _, row := range page.Rows {
		ref, err := plan.DecodeRefRow(row)
		if err != nil { // The reap-check leaves an object alone whose ref is damaged.
			return moveReadRestores
		}
		if plan.ChunkLives(&ref.Ref, name, &first) || slices.ContainsFunc(ref.Entries, isLoss) {
			return moveDeleteSource
		}
		if m.seen = ref.End; m.seen >= last.End() {
			return moveReadRestores
		}
	}
	if page.More {
		return moveReadRef
	}
	return moveReadRestores
}

func (m *move) tail() string {
	return string(m.footer) + format.EncodeTrailer(format.SettledObject, m.window, m.footer)
}

// body is the object once more. The host checks each chunk as it passes.
func (m *move) body(from core.Obj) (body []core.Piece) {
	for _, c := range m.unread {
		body = append(body, core.Piece{Kind: core.Range, From: from, Off: c.Off, Len: c.Len, CRC: c.CRC})
	}
	return append(body, core.LiteralBody(m.tail())...)
}

// fetchBytes is how many bytes of a copy are checked at once, unless one chunk has more.
const fetchBytes = 8 << 20

// nextRun joins the unread chunks of the copy that are checked next, and counts them.
func (m *move) nextRun() (run format.Chunk, chunks int) {
	for run, chunks = m.unread[0], 1; chunks < len(m.unread); chunks++ {
		c := &m.unread[chunks]
		if c.Off != run.Off+run.Len || run.Len+c.Len > fetchBytes {
			break
		}
		run.CRC, run.Len = format.CombineCRC(run.CRC, c.CRC, c.Len), run.Len+c.Len
	}
	return run, chunks
}
