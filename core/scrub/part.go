package scrub

import (
	"slices"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

const (
	// MostDamaged bounds the rows of damage/ that one pass of a part records. Readers and nova verify keep to it too.
	MostDamaged = 10_000
	// tries is how often a check fails while its stores answer, before its object counts as unreadable.
	tries = 8
)

// Scrub is one auditor's share of the scrub. Its host must perform core.ScanAt.
type Scrub struct {
	// ReadsAll says that the store is a directory: reads are free, and no provider checks the bytes.
	ReadsAll bool

	parts core.Group[part]
}

// Step never finishes.
func (s *Scrub) Step(t core.Turn, e *core.Env) bool {
	return s.parts.Run(t, keys.ScrubParts, keys.ScrubParts, func(i int, p *part, t core.Turn) bool {
		p.name, p.readsAll = keys.ScrubPart(i), s.ReadsAll
		p.run(t, e)
		return false
	})
}

// batch is what a walk hands to its part.
type batch struct {
	suspects  []object         // to be checked; immutable
	unwatched []format.Finding // immutable
	// These count once the suspects are checked.
	objects, bytes int64
	position       string
	last           bool // the pass is over
}

// part makes the passes of one part of the scrub, if this auditor has that part.
//
// It saves its row with a compare, so of two auditors that both run a part, one gives up. A crash loses the
// work since the last save, and the next pass repeats it from there.
type part struct {
	name     keys.ScrubPart
	readsAll bool

	step   partStep
	calls  fanout.Calls
	until  core.Ms // of the wait; 0: the process has just started
	looked core.Ms // when the auditors and the pauses were last read
	mine   bool
	work   work
}

// work is what an auditor knows of a part while it runs it.
type work struct {
	active   bool
	row      core.Row // as it was read or saved
	progress format.ScrubProgress
	saved    core.Ms
	urgent   bool    // the progress is saved at once
	began    core.Ms // of the step under way
	failures int     // in a row

	catalog catalogWalk
	strays  strayWalk
	slots   slotWalk
	backups backupWalk
	batch   batch
	pending bool // the batch does not count yet

	check     check
	unread    int // failed checks of the first suspect, after which its stores have answered
	watchers  watcherSearch
	doubted   []format.Finding // that are yet to be checked again; immutable
	rechecked core.Ms
}

type partStep uint8

const (
	partWait partStep = iota
	partReadAuditors
	partReadProgress
	partChoose
	partWalk
	partCheck
	partAskStores
	partRecheck
	partSave
)

func (p *part) run(t core.Turn, e *core.Env) {
	d, w := &e.Dials, &p.work
	if p.until == 0 { // A process in a crash loop does not scrub.
		p.until = t.Now + betweenLooks(d)
	}
	for {
		switch core.AtStep(&t, p.step) {
		case partWait:
			if _, v := p.calls.One(t, func() core.Op { return core.Wait(p.until) }); v == core.Working {
				return
			}
			p.step = partChoose
			if !w.active || hasPassed(p.looked, d.PollEvery, t.Now) {
				p.step = partReadAuditors
			}
		case partReadAuditors:
			page, v := p.calls.One(t, duty.ScanAuditors)
			if v == core.Working {
				return
			}
			p.takeAuditors(t.Now, e, page, v)
		case partReadProgress:
			reply, v := p.calls.One(t, func() core.Op { return core.Get(keys.Scrub(p.name)) })
			if v == core.Working {
				return
			}
			p.takeProgress(t.Now, d, reply, v)
		case partChoose:
			p.choose(t.Now, d)
		case partWalk:
			found, v := p.walk(t, e)
			if v == core.Working {
				return
			}
			p.takeBatch(t.Now, d, found, v)
		case partCheck:
			v := w.check.run(t, e, w.batch.suspects[0], w.progress.Damaged >= MostDamaged)
			if v == core.Working {
				return
			}
			p.takeCheck(t.Now, d, v)
		case partAskStores:
			allAnswer, done := p.askStores(t, &w.batch.suspects[0])
			if !done {
				return
			}
			p.takeFailure(t.Now, d, allAnswer)
		case partRecheck:
			holds, v := w.recheck(t, e)
			if v == core.Working {
				return
			}
			w.takeRecheck(t.Now, holds || v != core.Done)
			p.rest(t.Now, d)
		case partSave:
			reply, v := p.calls.One(t, func() core.Op {
				w.row.Val = w.progress.Encode()
				return core.Txn(core.If(w.row.Version), core.Put(w.row.Key, w.row.Val))
			})
			switch v {
			case core.Working:
				return
			case core.Done:
				w.row.Rev, w.saved, w.urgent, p.step = reply.Rev, t.Now, false, partWait
			default: // Another auditor may have the part. The row says where to go on.
				p.stop(t.Now + betweenLooks(d))
			}
		}
	}
}

func (p *part) waitUntil(at core.Ms) { p.until, p.step = at, partWait }

func (p *part) stop(until core.Ms) {
	p.work = work{}
	p.waitUntil(until)
}

// takeAuditors decides whether the part may work. The pause of any duty stops it.
func (p *part) takeAuditors(now core.Ms, e *core.Env, page *core.Reply, v core.Verdict) {
	if v != core.Done || slices.ContainsFunc(page.Rows, isPause) {
		p.waitUntil(now + betweenLooks(&e.Dials))
		return
	}
	p.looked, p.mine, p.step = now, hasPart(page.Rows, e.Process, p.name), partReadProgress
	if p.mine && p.work.active {
		p.step = partChoose
	}
}

func isPause(row core.Row) bool {
	_, err := keys.ParsePause(row.Key)
	return err == nil
}

// hasPart deals the parts out to the auditors in turn, by the order of their rows. One that is not registered
// counts itself in.
func hasPart(rows []core.Row, self string, name keys.ScrubPart) bool {
	own, before, all := keys.Auditor(self), 0, 1
	for _, row := range rows {
		if row.Key < own {
			before++
		}
		if row.Key != own {
			all++
		}
	}
	return int(name)%all == before
}

// takeProgress takes the part's row. One that does not decode is replaced by a new pass.
func (p *part) takeProgress(now core.Ms, d *core.Dials, reply *core.Reply, v core.Verdict) {
	progress, _ := format.DecodeScrubProgress(reply.Val)
	switch {
	case v != core.Done:
		p.stop(now + betweenLooks(d))
	case p.mine:
		p.work, p.step = work{active: true, row: reply.Row(keys.Scrub(p.name)), progress: progress, saved: now}, partChoose
	default:
		p.stop(nextLook(d, &progress, now))
	}
}

// nextLook is when an auditor that has nothing to do for a part looks at it again.
func nextLook(d *core.Dials, progress *format.ScrubProgress, now core.Ms) core.Ms {
	soon, next := now+betweenLooks(d), nextPass(d, progress, now)
	switch {
	case progress.Running() || next <= now:
		return soon
	case len(progress.Findings) > 0:
		return min(soon, next)
	}
	return next
}

func (p *part) choose(now core.Ms, d *core.Dials) {
	w, progress := &p.work, &p.work.progress
	w.began = now
	if len(w.doubted) == 0 && hasPassed(w.rechecked, betweenLooks(d), now) {
		w.doubted = progress.Findings
	}
	switch {
	case len(w.doubted) > 0:
		p.step = partRecheck
	case len(w.batch.suspects) > 0:
		p.step = partCheck
	case progress.Running():
		p.step = partWalk
	case now >= nextPass(d, progress, now):
		progress.Current, progress.Damaged, progress.Unlisted = format.ScrubPass{Began: now}, 0, 0
		p.until, p.step = now, partSave
	default:
		p.stop(nextLook(d, progress, now))
	}
}

// walk takes one step of the part's walk. The batch is nil until the walk has one.
func (p *part) walk(t core.Turn, e *core.Env) (*batch, core.Verdict) {
	w, from := &p.work, p.work.progress.Position
	switch p.name {
	case keys.ScrubRefs:
		return w.catalog.compare(t, e, from)
	case keys.ScrubBytes:
		return w.catalog.next(t, e, from)
	case keys.ScrubWatchers:
		return w.strays.next(t, e, from)
	case keys.ScrubSlots:
		return w.slots.next(t, e, from, p.readsAll)
	default:
		return w.backups.next(t, e)
	}
}

func (p *part) takeBatch(now core.Ms, d *core.Dials, found *batch, v core.Verdict) {
	w := &p.work
	if v != core.Done {
		p.backOff(now, d)
		return
	}
	w.failures = 0
	if found != nil {
		w.batch, w.pending = *found, true
		for _, f := range found.unwatched {
			w.report(d, f)
		}
	}
	if len(w.batch.suspects) > 0 {
		p.step = partCheck
		return
	}
	p.rest(now, d)
}

// takeCheck takes the result for the first suspect.
func (p *part) takeCheck(now core.Ms, d *core.Dials, v core.Verdict) {
	w := &p.work
	found := w.check.found
	w.check = check{}
	switch {
	case v != core.Done:
		p.step = partAskStores
		return
	case found == foundResized:
		w.report(d, w.batch.suspects[0].finding(format.Resized))
	case found == foundDamaged:
		w.progress.Damaged++
	}
	p.nextSuspect(now, d)
}

// takeFailure follows a failed check. The pass waits for an unavailable store, but not for one object.
func (p *part) takeFailure(now core.Ms, d *core.Dials, storesAnswer bool) {
	w := &p.work
	if storesAnswer {
		w.unread++
	}
	if w.unread < tries {
		p.backOff(now, d)
		return
	}
	w.report(d, w.batch.suspects[0].finding(format.Unreadable))
	p.nextSuspect(now, d)
}

func (p *part) nextSuspect(now core.Ms, d *core.Dials) {
	w := &p.work
	w.batch.suspects, w.failures, w.unread = w.batch.suspects[1:], 0, 0
	p.rest(now, d)
}

func (p *part) backOff(now core.Ms, d *core.Dials) {
	w := &p.work
	w.failures = min(w.failures+1, tries)
	p.waitUntil(now + min(d.PollEvery<<w.failures, betweenLooks(d)))
}

// rest ends a step of work, and saves the progress if it is time.
func (p *part) rest(now core.Ms, d *core.Dials) {
	w := &p.work
	age := now - w.progress.Current.Began
	if p.name == keys.ScrubBackups { // The backups are replaced within minutes.
		age = d.ScrubEvery
	}
	p.waitUntil(now + restAfter(d, now-w.began, age))
	if w.pending && len(w.batch.suspects) == 0 {
		p.advance(now, d)
	}
	isStale := hasPassed(w.saved, betweenLooks(d), now) && w.progress.Encode() != w.row.Val
	if w.urgent || isStale {
		p.step = partSave
	}
}

// advance counts a batch whose suspects are checked. On a bucket, the part that reads the bytes ends its pass
// with its budget, and the next pass goes on from there.
func (p *part) advance(now core.Ms, d *core.Dials) {
	w, pass := &p.work, &p.work.progress.Current
	pass.Objects, pass.Bytes = pass.Objects+w.batch.objects, pass.Bytes+w.batch.bytes
	w.progress.Position = w.batch.position
	if w.batch.last {
		w.progress.Position = ""
	}
	rotates := p.name == keys.ScrubBytes && !p.readsAll
	if !w.batch.last && (!rotates || !hasSpentBudget(d, *pass)) {
		w.batch, w.pending = batch{}, false
		return
	}
	pass.Ended = now
	w.progress.Last = *pass
	p.work = work{active: true, row: w.row, progress: w.progress, rechecked: w.rechecked, urgent: true}
}
