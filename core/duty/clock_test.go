package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

const tenYears = core.Ms(10 * 365 * 86_400_000)

// runWithClockAhead runs a process whose clock, now ten years ahead, is set right just before the
// first operation that back picks, and wrong and right again before those that the
// others pick in their turn. While it is wrong its host lets nothing out that changes
// anything.
func (l *lab) runWithClockAhead(p *labProc, back func(op *core.Op) bool, others ...func(op *core.Op) bool) (all bool) {
	turns, wrong := append([]func(*core.Op) bool{back}, others...), true
	for !p.Done {
		i := nextEffect(p, pickFirst)
		if i < 0 {
			break
		}
		op, sentWrong := &p.Pending[i].Op, wrong
		if len(turns) > 0 && turns[0](op) {
			if turns, wrong = turns[1:], !wrong; wrong {
				l.Now += tenYears
			} else {
				l.Now -= tenYears
			}
		}
		if sentWrong && op.Mutates() {
			p.Deliver(i, core.Reply{Outcome: core.Refused})
			continue
		}
		p.Answer(i)
	}
	return len(turns) == 0
}

// TestAReapThatAWrongClockBegan: a confirmed marker that a clock ten years ahead took for
// ripe deletes nothing once the clock is right, and comes back no sooner than its date.
//
// Spec F11: What was decided by a clock is decided again in the step that sends what follows from
// it: a clock that was wrong as a pass began, and is right again, sends nothing too early
// Spec C7.
func TestAReapThatAWrongClockBegan(t *testing.T) {
	l, e, obj := worldWithReapCheck(t, false)
	for _, k := range l.Keys("due/reap/") {
		l.DeleteRow(k)
	}
	ripe := l.Dials.GraceEnd(l.Now)
	key := keys.DueReap(keys.ShardOfObject(obj.Key, l.Dials.Shards), ripe, obj.Key)
	l.PutRow(key, format.ReapMarker{Class: e.Class, Footer: e.Footer, Confirmed: true}.Encode())
	l.Now += tenYears
	if !l.runWithClockAhead(reapPass(l), func(op *core.Op) bool { return op.Kind == core.KReadRange }) {
		t.Fatal("the clock was never set right")
	}
	ms, dues := l.markers()
	if !l.HasObject(obj) || len(ms) != 1 || !ms[0].Confirmed || dues[0].At != ripe {
		t.Fatalf("the object stands: %v; the markers are %+v at %v, want one at %d", l.HasObject(obj), ms, dues, ripe)
	}
	l.Now = ripe
	drainReap(l)
	if l.HasObject(obj) {
		t.Error("its grace is over, and it stands")
	}
}

// TestATrimThatAWrongClockBegan: the same of slots, of which some deletes were refused
// while the clock was wrong, and others would be sent once it is right.
//
// Spec C7, F11.
func TestATrimThatAWrongClockBegan(t *testing.T) {
	l, a, b := trimWorld(t)
	l.Dials.DeleteBatch = 1
	l.complete(a)
	l.complete(b)
	rewritten := l.Now
	l.PutRow(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 4, RewrittenAt: rewritten}.Encode())
	all := l.slots()
	l.Now += tenYears
	if !l.runWithClockAhead(l.startProcess(startPass(keys.TrimCheck, runTrimCheck)), func(op *core.Op) bool { return op.Kind == core.KDelete }) {
		t.Fatal("the clock was never set right")
	}
	if l.slots() != all {
		t.Fatalf("%d of %d slots stand %d ms after they were seen to be rewritten", l.slots(), all, l.Now-rewritten)
	}
	l.drainTrim(1 << 60)
	if l.slots() != 0 || l.Now < rewritten+l.Dials.ReadGrace {
		t.Errorf("%d slots after %d ms", l.slots(), l.Now-rewritten)
	}
}

// TestADrainDoesNotSleepForTenYears: a pass that began by a clock ten years ahead ends
// in a wait of the right one's, and what is dated far ahead is looked for again.
func TestADrainDoesNotSleepForTenYears(t *testing.T) {
	l := newLab(t)
	l.Now += tenYears
	var d Drain[toy]
	p := l.startProcess(func(t core.Turn, e *core.Env) bool {
		d.Step(t, e, keys.Reap, toyRun(allDone))
		return false
	})
	scans := 0
	l.runWithClockAhead(p, func(op *core.Op) bool {
		if op.Kind == core.KScan {
			scans++
		}
		return scans == 2 // the first asks who is alive
	})
	if len(p.Pending) != 1 || p.Pending[0].Op.Kind != core.KWait || p.Pending[0].Op.Until > l.Now+l.Dials.PollEvery {
		t.Fatalf("at %d it waits for %v", l.Now, p.Pending)
	}
	d.looked = l.Now + tenYears // it looked by a wrong clock
	l.endFirstWait(p)
	p.RunUntilWait()
	if d.looked > l.Now {
		t.Error("it will not look for what is dated far ahead for ten years")
	}
}

// TestAJudgementThatAWrongClockBegan: the second look at a condemned intent deletes
// nothing, aborts nothing and relieves nobody once the clock is right.
//
// Spec C7, F11.
func TestAJudgementThatAWrongClockBegan(t *testing.T) {
	for what, back := range map[string]core.Kind{"tail": core.KReadTail, "listing": core.KListUploads} {
		l := transit(t)
		_, p := l.move()
		p.RunPast(core.KComplete)
		l.Now += l.Dials.OrphanGrace + 1
		orphanPass(l).RunUntilWait()
		looked := l.Now
		l.Now += tenYears
		if !l.runWithClockAhead(orphanPass(l), func(op *core.Op) bool { return op.Kind == back }) {
			t.Fatal("the clock was never set right")
		}
		if l.settledObjects() != 1 || len(l.Keys("due/orphan/")) != 1 {
			t.Errorf("%s: %d objects, intents %v", what, l.settledObjects(), l.Keys("due/orphan/"))
		}
		l.Now = looked + l.Dials.ReadGrace
		orphanPass(l).RunUntilWait()
		if l.settledObjects() != 0 {
			t.Errorf("%s: its grace is over, and it stands", what)
		}
	}
	for uploads := range 2 {
		l := transit(t)
		_, p := l.move()
		p.RunPast(core.KCopyPart)
		l.Now += l.Dials.OrphanGrace + 1
		orphanPass(l).RunUntilWait()
		if _, o := l.onlyIntent(); uploads > 0 {
			l.Must(core.CreateUpload(core.Obj{Store: "std", Key: o.Key()}, l.Now))
		}
		l.Now += tenYears
		l.runWithClockAhead(orphanPass(l), func(op *core.Op) bool { return op.Kind == core.KReadTail })
		if len(l.Keys("due/orphan/")) != 1 || len(l.Uploads()) != uploads {
			t.Errorf("intents %v, and %d of %d uploads", l.Keys("due/orphan/"), len(l.Uploads()), uploads)
		}
	}
}

// TestAFinalWalkThatAWrongClockBegan: the tombstone stays until the stream has been
// quiet for as long as it must.
//
// Spec C7, F11.
func TestAFinalWalkThatAWrongClockBegan(t *testing.T) {
	l, markers := teardownWorld(t)
	l.remove(1)
	for _, k := range markers {
		l.resolve(k)
	}
	l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
	from, _ := keys.RipeMarkersRange(keys.Teardown, keys.ShardOfStream(1, l.Dials.Shards), 0)
	final := l.Keys(from)
	if len(final) != 1 {
		t.Fatalf("the final walk is armed as %v", final)
	}
	quiet := l.Now + l.Dials.Quiesce
	l.Now += tenYears
	if !l.runWithClockAhead(l.startProcess(startPass(keys.Teardown, runTeardown)), func(op *core.Op) bool { return op.Kind == core.KGet && op.Key == keys.Stream(1) }) {
		t.Fatal("the clock was never set right")
	}
	if !l.HasRow(keys.Stream(1)) {
		t.Fatalf("the tombstone is gone %d ms too early", quiet-l.Now)
	}
	l.drainTeardown(1 << 60)
	if left := l.rowsOfStream(1); len(left) != 0 || l.Now < quiet {
		t.Errorf("after all, at %d of %d: %v", l.Now, quiet, left)
	}
}

// TestAPurgeThatAWrongClockBegan: the fences of a chain stay for as long as a request
// that was sent before its cut may land, though the settler that has just swept it
// reads its clock ten years ahead for a moment.
//
// Spec C7, F11.
func TestAPurgeThatAWrongClockBegan(t *testing.T) {
	l := settleWorld(t)
	l.Dials.FootersAbreast = 1
	l.Now += tenYears
	standing := 0
	once := func(*core.Op) bool { return true }
	swept := func(op *core.Op) bool {
		standing = len(l.Objects(""))
		return op.Kind == core.KGet && op.Key == keys.ChainHead("s", 1) && l.head().State == format.ChainSwept
	}
	if !l.runWithClockAhead(settlePass(l), once, swept, func(op *core.Op) bool { return op.Kind == core.KDelete }) {
		t.Fatal("the clock was not set right, wrong and right again")
	}
	if h := l.head(); h.State != format.ChainSwept || len(l.Objects("")) != standing {
		t.Fatalf("%d ms after it was swept the chain is %v, and %d of %d objects stand", l.Now-h.SweptAt, h.State, len(l.Objects("")), standing)
	}
	l.drainSettle()
	settledWell(l, "in the end")
}

// TestARetentionThatAWrongClockBegan: no record goes that is old by the wrong clock
// only, and a pass that ran early does not date the next.
//
// Spec C7, F11.
func TestARetentionThatAWrongClockBegan(t *testing.T) {
	for what, l := range map[string]*lab{"rows": retentionWorld(t), "none": newLab(t)} {
		if what == "none" {
			l.create(1, testAge)
		}
		due := keys.DueRetention(keys.ShardOfStream(1, l.Dials.Shards), l.Now+testAge/2, 1)
		l.PutRow(due, format.RetentionMarker{}.Encode())
		l.Now += tenYears
		if !l.runWithClockAhead(l.retention(), func(op *core.Op) bool { return op.Kind == core.KGet && op.Key == keys.Trim(1) }) {
			t.Fatalf("%s: the clock was never set right", what)
		}
		if ks := l.Keys("due/retention"); l.mark(1) != 0 || len(ks) != 1 || ks[0] < due {
			t.Errorf("%s: the watermark is %d, the markers are %v, want none before %s", what, l.mark(1), ks, due)
		}
	}
}

// Spec C7, F11.
func TestADeleteOnEmptyThatAWrongClockBegan(t *testing.T) {
	l := newLab(t)
	l.create(1, 0)
	l.PutRow(keys.Stream(1), format.Stream{Bucket: "b", Name: "n1", Birth: l.Now, DeleteOnEmpty: testAge}.Encode())
	l.PutRow(keys.Writer(1), format.Writer{Star: "decommissioned", Epoch: 1}.Encode())
	marker := plan.EmptyMarker(&l.Dials, 1, l.Now+testAge)
	l.PutRow(marker.Version.Key, marker.Val)
	isDeleted := func() bool { return len(l.Keys("due/teardown/")) > 0 }
	l.Now += tenYears
	if !l.runWithClockAhead(l.retention(), func(op *core.Op) bool { return op.Key == keys.ChainHead("decommissioned", 1) }) {
		t.Fatal("the clock was never set right")
	}
	if isDeleted() {
		t.Fatal("the stream is deleted before its minimum age")
	}
	l.Now += 2 * testAge
	l.retention().RunUntilWait()
	if !isDeleted() {
		t.Error("the stream is not deleted after its minimum age")
	}
}

// TestAReapWhoseAnswerCameByAWrongClock: where there is no space for the confirmed marker,
// the grace counts from when it was sent. The clock is hours behind for the instant at
// which the answer arrives.
//
// Spec F13: A grace that is not written down counts from when its marker was sent, not from the
// answer
func TestAReapWhoseAnswerCameByAWrongClock(t *testing.T) {
	l, _, obj := worldWithReapCheck(t, false)
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		for i := range op.Txn {
			if op.Txn[i].Verb == core.VPut {
				return core.NoSpace, true
			}
		}
		return core.OK, false
	}
	seen, asked := l.Now, false
	p := reapPass(l)
	for !p.Done {
		i := nextEffect(p, pickFirst)
		if i < 0 {
			break
		}
		r := p.Perform(p.Pending[i].Op)
		if r.Outcome != core.NoSpace {
			p.Deliver(i, r)
			continue
		}
		l.Now -= 6 * 3_600_000
		p.Deliver(i, r)
		l.Now += 6 * 3_600_000
		for k := range p.Pending {
			if op := &p.Pending[k].Op; op.Kind == core.KWait {
				asked = true
				if op.Until < seen+l.Dials.ReadGrace {
					t.Errorf("it waits until %d; it was seen at %d, and the read grace is %d", op.Until, seen, l.Dials.ReadGrace)
				}
			}
		}
	}
	if !asked {
		t.Fatal("it never waited")
	}
	l.Now = seen + l.Dials.ReadGrace - 1
	p.RunUntilWait()
	if !l.HasObject(obj) {
		t.Errorf("the object went %d ms after it was seen to be dead, and the read grace is %d", l.Now-seen, l.Dials.ReadGrace)
	}
}
