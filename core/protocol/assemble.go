package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// readSources reads the footers of the output's sources, and reports whether every read has
// ended.
func (p *Publish) readSources(t core.Turn, e *core.Env, o *plan.Output) bool {
	if p.footers.Len() != len(o.Sources) {
		p.footers.Make(len(o.Sources))
	}
	if !p.reads.Run(t, len(o.Sources), e.Dials.FootersAbreast, func(i int, m *footerRead, t core.Turn) bool {
		return m.run(t, &o.Sources[i], p.footers.At(i))
	}) {
		return false
	}
	p.reads = core.Group[footerRead]{}
	return true
}

// footerRead reads the footer of one source, from the first replica that has it.
type footerRead struct {
	call    core.Call
	replica uint8
}

// sourceFooter is a source's footer, or why there is none.
type sourceFooter struct {
	read   plan.SourceRead
	unsure bool  // a replica gave no definite answer
	fault  Fault // the worst that a definite answer said
}

func (m *footerRead) run(t core.Turn, s *plan.Source, f *sourceFooter) bool {
	if s.KnownFooter != "" {
		f.read = plan.SourceRead{Footer: s.KnownFooter}
		return true
	}
	for ; int(m.replica) < len(s.Replicas); m.replica++ {
		r, answered := m.call.Await(t, core.ReadSourceFooter(s.Replicas[m.replica], s.Footer.Off, s.Footer.Len))
		if !answered {
			return false
		}
		if f.take(r, int(m.replica)) {
			return true
		}
	}
	return true
}

// take judges the answer of one replica, and reports whether it is the footer. A replica that
// has none says nothing about the next.
func (f *sourceFooter) take(r *core.Reply, replica int) bool {
	switch r.Outcome {
	case core.OK:
		footer, err := format.DecodeFooter(r.Val)
		if err == nil {
			f.read = plan.SourceRead{Footer: footer, Replica: replica}
			return true
		}
		f.fault = SourceDamaged
	case core.Damaged, core.OutOfRange:
		f.fault = SourceDamaged
	case core.Absent:
		if f.fault == NoFault {
			f.fault = SourceGone
		}
	default:
		f.unsure = true
	}
	return false
}

// partSend sends one part, under a right that is fresh. A part without a definite answer is sent
// again after a wait, because the store replaces a part that has the same number. If an earlier try lands
// last and changes the part's tag, the store refuses the completion, and the next attempt begins anew.
type partSend struct {
	request
	step     partStep
	notAfter core.Ms // of the part that was sent last
	unknowns uint8   // tries without a definite answer
}

const (
	// partTries is after how many tries without a definite answer a part fails, and with it the upload.
	partTries = 3
	// lateRepeats bounds how often one write is repeated because it came too late. With the default dials so
	// many repeats outlast the orphan grace, so the bound ends no write that could still be committed in time.
	lateRepeats = 64
)

type partStep uint8

const (
	partConfirmRight partStep = iota
	partSendBytes
	partWait
)

func (m *partSend) run(t core.Turn, e *core.Env, p *Publish, i int) bool {
	for {
		if !m.call.Sent() && p.verdict != core.Working {
			return true // Another part failed: nothing more is sent.
		}
		switch core.AtStep(&t, m.step) {
		case partConfirmRight:
			v := p.confirmRight(t, e, &m.request)
			if v == core.Working {
				return false
			}
			if m.step = partSendBytes; v != core.Done {
				p.failPart(v)
			}
		case partSendBytes:
			r, answered := m.call.AwaitFunc(t, func() core.Op {
				m.notAfter = e.Dials.NotAfter(p.confirmed)
				return p.part(i, m.notAfter)
			})
			if !answered {
				return false
			}
			if cameTooLate(t, &e.Dials, r.Outcome, m.notAfter) && m.repeatsLate() {
				m.step = partConfirmRight
				continue
			}
			if r.Outcome == core.Unknown {
				p.unsure = true // It may land after the upload has ended, so the intent must stay.
				m.unknowns++
				if m.unknowns < partTries {
					m.step = partWait
					continue
				}
			}
			p.partSent(i, r)
			return true
		case partWait:
			if _, answered := m.call.Await(t, core.Wait(t.Now+e.Dials.BackoffFirst)); !answered {
				return false
			}
			m.step = partConfirmRight
		}
	}
}

// cameTooLate reports whether bytes were refused because their right had ended when it was
// their turn. The process may move so many bytes a second, and others came first. Under a
// right that is confirmed again the bytes are sent again: an attempt that gave up would have
// wasted what its other parts took, and the next attempt would fare no better.
//
// The last second of a right is too late already: stores read the time to the second. A right
// that is not yet due for confirmation would send the same request at once, so its refusal stands.
func cameTooLate(t core.Turn, d *core.Dials, outcome core.Outcome, notAfter core.Ms) bool {
	return outcome == core.Refused && t.Now >= notAfter-1000 && d.MustConfirm(notAfter-d.Admission, t.Now)
}

// repeatsLate counts a write that came too late, and reports whether it is sent again. A store that is slow
// to refuse every write looks the same, and must not hold the job for ever.
func (r *request) repeatsLate() bool {
	r.late++
	return r.late <= lateRepeats
}

// part is the operation that sends part i (from 0).
func (p *Publish) part(i int, notAfter core.Ms) core.Op {
	part := &p.assembly.Parts[i]
	if part.Copy {
		return core.CopyPart(p.Durable.Obj, p.upload, i+1, part.Pieces[0], notAfter)
	}
	return core.UploadPart(p.Durable.Obj, p.upload, i+1, part.Pieces, notAfter)
}

// partSent takes the last answer to a part.
func (p *Publish) partSent(i int, r *core.Reply) {
	switch r.Outcome {
	case core.OK:
		p.tags.Set(i, r.Val)
	case core.Damaged, core.OutOfRange:
		p.Fault, p.Source = SourceDamaged, -1
		p.failPart(core.Broken)
	default: // The store fails, or the upload or a source is gone: the next attempt begins anew.
		p.failPart(core.Again)
	}
}

// failPart keeps the most definite verdict of the parts that failed.
func (p *Publish) failPart(v core.Verdict) { p.verdict = max(p.verdict, v) }
