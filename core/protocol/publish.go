package protocol

import (
	"errors"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// Fault says why a publish ended Broken.
type Fault uint8

const (
	NoFault       Fault = iota
	SourceGone          // source Source stands in none of its replicas
	SourceDamaged       // bytes of a source are not what their checksum says, in no replica; Source is -1 where it is not known which
	Contradiction       // rows, footers and intent do not agree
	MidRow              // an output that ends inside a row stands at the key
	NothingLives        // no chunk outlives the watermark: there is nothing to publish
	OutputDamaged       // what stands at the key is damaged, or not the output; a source may be the cause
	KeyTaken            // a rewrite of only some of the objects that the output merges has its key
)

var faultNames = [...]string{
	"none", "source-gone", "source-damaged", "contradiction", "mid-row", "nothing-lives", "output-damaged", "key-taken",
}

func (f Fault) String() string {
	if int(f) < len(faultNames) {
		return faultNames[f]
	}
	return "fault?"
}

// Publish makes one output durable under an intent: steps 1 to 4 of the rewrite commit
// protocol. Its caller passes the same output at every step.
//
// Done: Durable is what stands at the key, whether this attempt wrote it or another. Again:
// an answer was missing, the right was lost, or others were faster. Broken: Fault says why.
//
// A publish deletes nothing, and resolves no intent: the intent watches the object and every
// upload until the orphan duty takes it away, or the caller does (Resolve).
type Publish struct {
	Durable plan.DurableObject
	Owned   bool // the intent is this attempt's alone, and all that was sent had a definite answer: Resolve may be called after the commit
	Fault   Fault
	Source  int // SourceGone, SourceDamaged: index into the output's sources

	request
	step         publishStep
	resume       publishStep  // the step to go on with once the right is confirmed
	announceStep announceStep // while the step is publishAnnounce
	verdict      core.Verdict // with which the publish ends, once its upload is aborted; Working: none yet
	intent       format.Intent
	confirmed    core.Ms // when the request was sent that last showed the intent standing
	tries        uint8   // of the announce
	shared       bool    // another attempt may work under the intent too
	unsure       bool    // a mutation of the store had no definite answer
	reads        core.Group[footerRead]
	footers      core.Results[sourceFooter]
	layout       plan.Layout
	assembly     plan.Assembly
	upload       string // id of this attempt's upload; "": none that has to be aborted
	parts        core.Group[partSend]
	tags         core.Results[string] // of the parts
	standing     format.Tail          // of the object that stands at the key
	readBack     readBack
	sched        core.Version // the intent's schedule row
}

// request is a call, and when it was sent.
type request struct {
	call   core.Call
	sentAt core.Ms
	late   uint8 // how often its write came too late
}

type publishStep uint8

const (
	publishReadSources publishStep = iota
	publishAnnounce
	publishConfirmRight
	publishCreateObject
	publishBeginUpload
	publishSendParts
	publishCompleteUpload
	publishReadStanding
	publishReadStandingFooter
	publishAbortUpload
	publishDone
	publishReadBack
	publishFindSchedule
	publishCondemnOutput
)

// Step publishes the output.
func (p *Publish) Step(t core.Turn, e *core.Env, o *plan.Output) core.Verdict {
	for {
		switch core.AtStep(&t, p.step) {
		case publishReadSources: // 2. Before the announce: no right ages meanwhile, and what cannot be made leaves no intent.
			if !p.readSources(t, e, o) {
				return core.Working
			}
			p.step = p.layOut(e, o)
		case publishAnnounce: // 1. Announce the output, before anything exists.
			v := p.announce(t, e, o)
			if v == core.Working {
				return v
			}
			p.step = p.afterAnnounce(v)
		case publishConfirmRight: // The right must be fresh when a mutation is sent under it.
			v := p.confirmRight(t, e, &p.request)
			if v == core.Working {
				return v
			}
			if p.step = p.resume; v != core.Done {
				p.step = p.leave(v)
			}
		case publishCreateObject: // 4. Publish create-once: one request.
			r, answered := p.call.AwaitFunc(t, func() core.Op {
				return core.Create(p.Durable.Obj, p.assembly.Parts[0].Pieces, e.Dials.NotAfter(p.confirmed))
			})
			if !answered {
				return core.Working
			}
			if cameTooLate(t, &e.Dials, r.Outcome, e.Dials.NotAfter(p.confirmed)) && p.repeatsLate() {
				p.step = p.confirmThen(publishCreateObject)
				continue
			}
			p.step = p.created(t, e, o, r.Outcome)
		case publishBeginUpload: // 3. Assemble the output: begin its upload …
			r, answered := p.call.AwaitFunc(t, func() core.Op { return core.CreateUpload(p.Durable.Obj, e.Dials.NotAfter(p.confirmed)) })
			if !answered {
				return core.Working
			}
			p.step = p.uploadBegun(r)
		case publishSendParts: // 3. … and send its parts, some abreast.
			if !p.parts.Run(t, len(p.assembly.Parts), e.Dials.PartWidth, func(i int, m *partSend, t core.Turn) bool {
				return m.run(t, e, p, i)
			}) {
				return core.Working
			}
			p.parts = core.Group[partSend]{}
			if p.verdict != core.Working {
				p.step = p.leave(p.verdict)
				continue
			}
			p.step = p.confirmThen(publishCompleteUpload)
		case publishCompleteUpload: // 4. Publish create-once: complete the upload.
			r, answered := p.call.AwaitFunc(t, func() core.Op {
				return core.Complete(p.Durable.Obj, p.upload, p.tags.All(), e.Dials.NotAfter(p.confirmed))
			})
			if !answered {
				return core.Working
			}
			p.step = p.completed(t, e, o, r.Outcome)
		case publishReadStanding: // 4. Whose object is it? Its own trailer and footer say.
			r, answered := p.call.AwaitFunc(t, func() core.Op {
				return core.ReadTail(p.Durable.Obj, max(format.TailRead, p.layout.Window.Len+format.TrailerSize))
			})
			if !answered {
				return core.Working
			}
			p.step = p.takeStanding(t, o, r)
		case publishReadStandingFooter: // The footer is longer than what was read.
			r, answered := p.call.Await(t, core.ReadRange(p.Durable.Obj, p.standing.Window.Off, p.standing.Window.Len))
			if !answered {
				return core.Working
			}
			p.step = p.takeFooter(t, o, r)
		case publishAbortUpload: // Nobody will complete the upload any more.
			r, answered := p.call.Await(t, core.Abort(p.Durable.Obj, p.upload))
			if !answered {
				return core.Working
			}
			p.unsure, p.upload = p.unsure || r.Outcome != core.OK, ""
			if p.step = publishReadStanding; p.verdict != core.Working {
				p.step = p.leave(p.verdict)
			}
		case publishReadBack: // Before the commit, which lets the sources go.
			v := p.readBack.Step(t, e, &p.Durable)
			if v == core.Working {
				return v
			}
			p.step = p.afterReadBack(v)
		case publishFindSchedule: // Without the row, the orphan duty is at work on the intent already.
			r, answered := p.call.AwaitFunc(t, func() core.Op { return core.Get(p.schedule(e)) })
			if !answered {
				return core.Working
			}
			if p.sched, p.step = r.Row(p.schedule(e)).Version, publishCondemnOutput; r.Outcome != core.OK {
				p.step = p.fail(OutputDamaged, -1)
			}
		case publishCondemnOutput: // If this fails, the next attempt meets the same object, and tries again.
			if _, answered := p.call.AwaitFunc(t, func() core.Op { return p.condemn(t.Now, e) }); !answered {
				return core.Working
			}
			p.step = p.fail(OutputDamaged, -1)
		case publishDone:
			return p.verdict
		}
	}
}

// layOut plans the output's bytes, once every footer is read.
func (p *Publish) layOut(e *core.Env, o *plan.Output) publishStep {
	reads := make([]plan.SourceRead, len(o.Sources))
	fault, source, noCopy := NoFault, 0, o.NoCopy
	for i := range reads {
		switch f := p.footers.At(i); {
		case f.unsure && f.read.Footer == "":
			return p.leave(core.Again)
		case f.read.Footer == "" && f.fault == SourceDamaged && i >= o.Replaces():
			// The spans say where a slot's chunks are, and their checksums whether they are intact.
			f.read.Footer = o.FooterOfSpans(i)
			reads[i], noCopy = f.read, true
		case f.read.Footer == "" && fault == NoFault:
			fault, source = f.fault, i
		default:
			reads[i] = f.read
		}
	}
	if fault != NoFault {
		return p.fail(fault, source)
	}
	layout, err := plan.LayOut(o, o.Home, reads)
	switch {
	case errors.Is(err, plan.ErrEmpty):
		return p.fail(NothingLives, -1)
	case err != nil:
		return p.fail(Contradiction, -1)
	}
	for i := range layout.Body { // The store would copy a damaged replica, where the process passes over it.
		if s := &layout.Body[i]; noCopy || len(s.Also) > 0 {
			s.Copyable = false
		}
	}
	p.assembly = plan.Assemble(&e.Dials, layout.Body)
	layout.Body = nil
	p.layout = layout
	return publishAnnounce
}

// afterAnnounce goes on to the first mutation of the store, if the right is held.
func (p *Publish) afterAnnounce(v core.Verdict) publishStep {
	p.announceStep = 0
	switch {
	case v == core.Broken:
		return p.fail(Contradiction, -1)
	case v != core.Done:
		return p.leave(v)
	case p.assembly.Single:
		return p.confirmThen(publishCreateObject)
	}
	return p.confirmThen(publishBeginUpload)
}

// confirmThen confirms the right before a step.
func (p *Publish) confirmThen(step publishStep) publishStep {
	p.resume = step
	return publishConfirmRight
}

// created is the step after a Create.
func (p *Publish) created(t core.Turn, e *core.Env, o *plan.Output, outcome core.Outcome) publishStep {
	switch outcome {
	case core.OK:
		t.Note(core.NotePublishPut, 1)
		return p.finishWithOwnObject(o)
	case core.Exists:
		return p.loseRace(t)
	case core.Unknown: // It may have landed, or land later: what stands decides, never a second blind try.
		p.unsure = true
		return publishReadStanding
	case core.Damaged, core.OutOfRange:
		return p.fail(SourceDamaged, -1)
	}
	return p.leave(core.Again) // Absent: a source went after its footer was read, and its footer will say so next time.
}

// uploadBegun is the step after the begin of an upload.
func (p *Publish) uploadBegun(r *core.Reply) publishStep {
	p.unsure = p.unsure || !r.Outcome.Definite()
	if r.Outcome != core.OK || r.Val == "" {
		return p.leave(core.Again)
	}
	p.upload = r.Val
	p.tags.Make(len(p.assembly.Parts))
	return publishSendParts
}

// completed is the step after a Complete.
func (p *Publish) completed(t core.Turn, e *core.Env, o *plan.Output, outcome core.Outcome) publishStep {
	switch outcome {
	case core.OK:
		t.Note(core.NotePublishMultipart, 1)
		p.upload = ""
		return p.finishWithOwnObject(o)
	case core.Exists: // The parts are of no use to anybody.
		p.loseRace(t)
		return publishAbortUpload
	case core.Absent: // Completed by a request whose answer was lost, or aborted: what stands decides.
		p.upload, p.unsure = "", true
		return publishReadStanding
	case core.Unknown:
		p.unsure = true
		return publishReadStanding
	}
	return p.leave(core.Again)
}

// loseRace goes on to the object of whoever was quicker.
func (p *Publish) loseRace(t core.Turn) publishStep {
	t.Note(core.NotePublishLostRace, 1)
	p.shared = true
	return publishReadStanding
}

// finishWithOwnObject ends a publish whose object the store has acknowledged.
func (p *Publish) finishWithOwnObject(o *plan.Output) publishStep {
	p.Durable.Footer, p.Durable.Window, p.Durable.Size = p.layout.Footer, p.layout.Window, p.layout.Size
	p.Durable.Rows, p.Durable.LiveFrom = len(o.Rows), p.layout.LiveFrom()
	return p.finish(p.sentUnchecked()...)
}

// fail ends the publish for good.
func (p *Publish) fail(fault Fault, source int) publishStep {
	p.Fault, p.Source = fault, source
	return p.leave(core.Broken)
}

// leave ends the publish with a verdict, once its upload is aborted. Only the result is kept.
func (p *Publish) leave(v core.Verdict) publishStep {
	if p.verdict = v; p.upload != "" {
		return publishAbortUpload
	}
	*p = Publish{
		verdict: v, Durable: p.Durable, Fault: p.Fault, Source: p.Source,
		Owned: v == core.Done && !p.shared && !p.unsure,
	}
	return publishDone
}
