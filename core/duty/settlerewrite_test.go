package duty

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

// rewriteWorld is an express chain with three batches and three streams.
func rewriteWorld(t *testing.T) *lab {
	l := newLab(t)
	l.mintChain("s", 1, core.Express)
	for id := range uint64(3) {
		l.create(id+1, 0)
	}
	l.addBatch("s", 1, false, []append1{{1, 2}, {2, 1}}, []append1{{1, 1}, {3, 1}})
	l.Now += 1000
	l.addBatch("s", 1, false, []append1{{1, 3}})
	l.Now += 1000
	l.addBatch("s", 1, false, []append1{{2, 2}, {1, 1}}, []append1{{3, 1}, {1, 2}})
	return l
}

// Spec R22: Before the duty's marker resolves, a source slot's chain has a trim-check one read
// grace out
// Spec TC1: A finished settle rewrite arms its chain's trim-check, due a read grace later
// Spec SR13: For any other stream, the refs say where its records in slots begin
// Spec SR17: A stream's rewrite also takes its adjoining records from other batches
// Spec SR23: When all streams of a batch are copied, a trim-check, due a read grace later, replaces
// its marker
// Spec SR25: The bytes that are copied out of slots, and the spans that are replaced, are counted in
// `nova.auditor.settle.bytes` and `nova.auditor.settle.spans`
// Spec R1, R6, R19, R20.
func TestSettleRewriteLife(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	p := l.settleRewrite()
	p.RunUntilWait()
	if n := p.Notes[core.NoteSettleOutput]; n != 3 {
		t.Errorf("%d outputs for 3 streams: the first marker moves everything", n)
	}
	if got := p.Notes[core.NoteMemberCovered]; got != 4 {
		t.Errorf("%d of 4 streams of the later markers were covered", got)
	}
	if ks := l.Keys("due/denorm"); len(ks) != 0 {
		t.Errorf("markers left: %v", ks)
	}
	if ks := l.Keys("due/trimcheck"); len(ks) != 1 {
		t.Errorf("trim-checks: %v", ks)
	}
	if ks := l.Keys("due/orphan"); len(ks) != 0 {
		t.Errorf("intents left: %v", ks)
	}
	if p.Notes[core.NoteSettleBytes] != 14*recordSize || p.Notes[core.NoteSettleSpans] != 9 {
		t.Errorf("counted %d bytes and %d spans", p.Notes[core.NoteSettleBytes], p.Notes[core.NoteSettleSpans])
	}
	l.settleDown()
	l.settledCheck("end")
}

// A linger-ripened marker settles only the windows that meet the trigger; the
// rest is residue until the age cap.
//
// Spec SR18: After the linger, only streams with at least 8 MiB in slots, or in many slots, are
// copied; at the age cap, all are
// Spec SR24: If only small streams were left out, the marker stays, loses its crossing flag, and is
// next due at its age cap. Streams beyond the limit of a plan get a further plan
func TestSettleRewriteLinger(t *testing.T) {
	l := newLab(t)
	l.Dials.SizeTrigger = 5 * recordSize
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.create(2, 0)
	m := l.addBatch("s", 1, true, []append1{{1, 3}, {2, 1}}, []append1{{1, 2}})
	born := l.Now
	l.Now += l.Dials.Linger[core.Standard]
	p := l.settleRewrite()
	p.RunUntilWait()
	if p.Notes[core.NoteSettleOutput] != 1 || p.Notes[core.NoteResidue] != 1 {
		t.Errorf("%d outputs, %d residue", p.Notes[core.NoteSettleOutput], p.Notes[core.NoteResidue])
	}
	b, err := format.DecodeBatchMarker(l.Row(m).Val)
	if err != nil || b.Crossing || b.Ready != born+l.Dials.AgeCap[core.Standard] {
		t.Errorf("re-stamped as %+v (%v)", b, err)
	}
	if ks := l.Keys("sched/denorm"); len(ks) != 1 {
		t.Errorf("schedule: %v", ks)
	}
	l.settleDown()
	l.settledCheck("end")
}

// A batch that a teardown's gate ripened is settled whole, small windows too.
func TestSettleRewriteOfARipenedMarker(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.create(2, 0)
	l.addBatch("s", 1, true, []append1{{1, 1}, {2, 1}})
	l.remove(1)
	begin := l.Now
	l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
	l.settleRewrite().RunUntilWait()
	if ks := l.Keys("due/denorm"); len(ks) != 0 {
		t.Errorf("left %v", ks)
	}
	l.settleDown()
	l.settledCheck("end")
	if len(l.rowsOfStream(1)) != 0 || l.Now-begin > 3*3_600_000 {
		t.Errorf("left %v after %d ms", l.rowsOfStream(1), l.Now-begin)
	}
}

// G14: a marker that the checkpoint does not cover is left alone, and nothing
// is written for it.
//
// Spec G14.
func TestSettleRewriteSkipsWhatIsNotBelowTheCheckpoint(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	h, _ := format.DecodeChainHead(l.Row(keys.ChainHead("s", 1)).Val)
	h.Checkpoint--
	l.PutRow(keys.ChainHead("s", 1), h.Encode())
	p := l.settleRewrite()
	p.RunUntilWait()
	if p.Notes[core.NoteEraNotBelow] != 1 || len(l.Keys("due/denorm")) != 1 {
		t.Errorf("not below %d, markers %v", p.Notes[core.NoteEraNotBelow], l.Keys("due/denorm"))
	}
	wrote := l.Writes
	l.settleRewrite().RunUntilWait()
	if l.Writes != wrote {
		t.Errorf("%d writes for a marker that is skipped", l.Writes-wrote)
	}
	h.Checkpoint++
	l.PutRow(keys.ChainHead("s", 1), h.Encode())
	l.settleDown()
	l.settledCheck("end")
}

// Spec SR8: A lease keeps two auditors from rewriting one chain at once. One that is not renewed for
// 44 minutes is taken over, and its holder commits nothing more
// Spec SR9: A marker whose chain is placed elsewhere or already running is skipped, left standing
func TestSettleRewriteSkipsALeasedChain(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	l.PutRow(keys.ChainLease("s", 1), "other/0.1/"+strconv.FormatInt(int64(l.Now), 36))
	wrote := l.Writes
	p := l.settleRewrite()
	p.RunUntilWait()
	if p.Notes[core.NoteEraSkipped] != 3 || l.Writes != wrote || len(l.Keys("due/denorm")) != 3 {
		t.Errorf("skipped %d, %d writes", p.Notes[core.NoteEraSkipped], l.Writes-wrote)
	}
}

// C37: the lease vanishes under a live era. Its next commit fails on the compare,
// and the next pass does what is left, once.
//
// Spec C37: The lease of a live process vanishes. Its next commit under that lease fails on the
// compare; nothing is committed twice.
// Spec SR8.
func TestSettleRewriteWithoutItsLease(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	p := l.settleRewrite()
	for !p.Done {
		i := nextEffect(p, pickFirst)
		if op := &p.Pending[i].Op; op.Kind == core.KCreate && l.Row(keys.ChainLease("s", 1)).Rev != 0 {
			l.DeleteRow(keys.ChainLease("s", 1))
		}
		p.Answer(i)
	}
	if p.Notes[core.NoteCommit] != 0 {
		t.Errorf("%d commits without the lease", p.Notes[core.NoteCommit])
	}
	l.settleDown()
	l.settledCheck("end")
}

// Cut at every effect, in every way; then everything runs to its end.
//
// Spec R28: The duty's own marker resolves last
// Spec R71: Crash between a settle rewrite's commit and arming the trim-check: the retry copies
// nothing, and arms it
// Spec R72: A job arms the next marker and resolves its own in one transaction, which takes effect only
// once, also after a crash or a lost reply
// Spec R78: Crash during a settle rewrite: the retry copies only the streams that were not finished
// Spec SR26: Completed members judge as covered on a re-run; outputs that were published and never
// referenced stay under their intents
func TestSettleRewriteCrashSweep(t *testing.T) {
	tier.Long(t)
	for name, make := range map[string]func() *lab{
		"first": func() *lab { l := rewriteWorld(t); l.Dials.MarkersPerEra = 3; return l },
		"tail-fill": func() *lab {
			l := newLab(t)
			l.mintChain("s", 1, core.Standard)
			l.create(1, 0)
			l.addBatch("s", 1, false, []append1{{1, 3}})
			l.ripe(core.Standard)
			l.settleRewrite().RunUntilWait()
			l.addBatch("s", 1, false, []append1{{1, 2}}, []append1{{1, 1}})
			l.Now += l.Dials.AgeCap[core.Standard] - l.Dials.AgeCap[core.Express]
			return l
		},
		"multipart": func() *lab {
			l := rewriteWorld(t)
			l.Dials.PartMin, l.Dials.PartMax = 3*recordSize, 5*recordSize
			return l
		},
	} {
		l := make()
		l.ripe(core.Express)
		n := sweepCuts(l, func(l *lab) *labProc { return l.settleRewrite() }, (*lab).settleDown, func(l *lab, at string) { l.settledCheck(at) })
		t.Logf("%s: %d cuts", name, n)
		if n < 50 {
			t.Errorf("%s: only %d cuts", name, n)
		}
	}
}

// Two auditors on one shard: their eras interleave as the seed has it.
//
// Spec SR8.
func TestTwoErasOfOneChain(t *testing.T) {
	for seed := range 40 {
		l := rewriteWorld(t)
		l.ripe(core.Express)
		ps := []*labProc{l.settleRewrite(), l.settleRewrite()}
		for r := seed + 1; !ps[0].Done || !ps[1].Done; r = (r*1103515245 + 12345) & math.MaxInt32 {
			p := ps[r>>8&1]
			if p.Done {
				p = ps[1-(r>>8&1)]
			}
			p.Answer(nextEffect(p, func(n int) int { return r >> 9 % n }))
		}
		l.settleDown()
		l.settledCheck("two auditors")
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// An era goes on with the next plan while it has time. After that the next job does.
//
// Spec SR28.
func TestSettleRewritePlanCap(t *testing.T) {
	for deadline, want := range map[core.Ms]int{600_000: 1, 0: 3} {
		l := threePlans(t)
		l.Dials.JobDeadline = deadline
		jobs := 0
		for ; len(l.Keys("due/denorm")) > 0 && jobs <= want; jobs++ {
			l.settleRewrite().RunUntilWait()
		}
		if jobs != want {
			t.Errorf("with a deadline of %d ms the batch took %d jobs, want %d", deadline, jobs, want)
		}
		l.settleDown()
		l.settledCheck("end")
	}
}

// threePlans has a ripe batch of six streams, for plans of two. The first stream has a slot of its own.
func threePlans(t *testing.T) *lab {
	l := newLab(t)
	l.Dials.MemberPlan = 2
	l.mintChain("s", 1, core.Standard)
	var appends []append1
	for id := uint64(1); id <= 6; id++ {
		l.create(id, 0)
		appends = append(appends, append1{id, 1})
	}
	l.addBatch("s", 1, false, appends[:1], appends[1:])
	l.ripe(core.Standard)
	return l
}

func TestAStreamThatCannotBeRewrittenHoldsUpNoLaterPlan(t *testing.T) {
	for name, harm := range map[string]func(l *lab){
		"a damaged ref": func(l *lab) { l.PutRow(l.Keys("ref/")[0], "garbage") },
		"a torn slot, and no time": func(l *lab) {
			l.Dials.JobDeadline = 0
			l.loseSlot(core.Standard, 0)
			l.PutObject(core.Obj{Store: "std", Key: keys.Slot("s", 1, 0)}, "garbage")
		},
	} {
		l := threePlans(t)
		harm(l)
		p := l.settleRewrite()
		p.RunUntilWait()
		if outputs, markers := p.Notes[core.NoteSettleOutput], l.Keys("due/denorm"); outputs != 5 || len(markers) != 1 {
			t.Errorf("%s: %d outputs and the markers %v, want 5 and one", name, outputs, markers)
		}
	}
}

// A stream that is rewritten already takes no place in the plan, however many rows its part
// of the batch has now: the place would be taken in every pass, and the other streams of the
// batch would never have their turn.
//
// Spec SR13, SR28.
func TestSettleRewritePlansNoStreamThatIsRewritten(t *testing.T) {
	l := newLab(t)
	l.Dials.MemberPlan, l.Dials.EntriesPerRow, l.Dials.JobDeadline = 1, 1, 0
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.create(2, 0)
	rows := 2*judgeRows + 1
	l.addBatch("s", 1, false, []append1{{1, rows}, {2, 1}})
	l.want[1] = ""
	for range rows { // Each record of stream 1 has an object and a row of its own.
		l.catalog(1, l.settled(1, []int{1}))
	}
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	if left := l.Keys("due/denorm/"); len(left) != 0 {
		t.Errorf("the markers %v stand", left)
	}
	l.settleDown()
	l.settledCheck("end")
}

// Spec SR6: One job, an era, begins with at most `--auditor-markers-per-era` consecutive due markers
// of a chain
func TestAnEraTakesSoManyMarkers(t *testing.T) {
	for most := 1; most <= 3; most++ {
		l := rewriteWorld(t)
		l.Dials.MarkersPerEra = most
		l.Now += l.Dials.AgeCap[core.Express] + 1 // All three are ripe.
		markers := l.Keys("due/denorm")
		var leftByEra [][]string
		l.startProcess(startPass(keys.Denorm, func(m *SettleRewrite, turn core.Turn, e *core.Env, due *Due) core.Verdict {
			v := m.Step(turn, e, due)
			if v != core.Working {
				leftByEra = append(leftByEra, l.Keys("due/denorm"))
			}
			return v
		})).RunUntilWait()
		if left := leftByEra[0]; !slices.Equal(left, markers[most:]) {
			t.Errorf("an era of %d leaves %v of %v", most, left, markers)
		}
	}

	l := rewriteWorld(t)
	l.Dials.MarkersPerEra = 3
	l.Now += l.Dials.AgeCap[core.Express] - 2000 // Only the first is ripe.
	l.settleRewrite().RunUntilWait()
	if left := l.Keys("due/denorm"); len(left) != 2 {
		t.Errorf("of two markers that are not due, %v are left", left)
	}

	dueAt := func(at core.Ms) core.Row {
		return core.Row{Val: format.BatchMarker{Slots: []format.BatchSlot{{}}, Ready: at}.Encode()}
	}
	if era := appendRipe(nil, []core.Row{dueAt(1), dueAt(3), dueAt(1)}, 2, 0); len(era) != 1 {
		t.Errorf("an era takes %d markers, and the second is not due", len(era))
	}
}

// Markers that ripen while the job runs are taken along; those that were ripe
// beyond MarkersPerEra are the next job's.
//
// Spec SR7: During the first half of the job deadline, the era also takes the chain's markers that
// ripen while it runs
func TestSettleRewriteExtends(t *testing.T) {
	half := newLab(t).Dials.JobDeadline / 2
	for _, c := range []struct {
		after core.Ms // the second marker ripens so long after the era began
		left  int
	}{{1000, 1}, {half + 1000, 2}} {
		l := rewriteWorld(t)
		l.Now += l.Dials.AgeCap[core.Express] - 2000 // only the first is ripe
		p := l.settleRewrite()
		for moved := false; !p.Done; {
			i := nextEffect(p, pickFirst)
			if !moved && p.Pending[i].Op.Kind == core.KCreate {
				l.Now, moved = l.Now+c.after, true
			}
			p.Answer(i)
		}
		if n := len(l.Keys("due/denorm")); n != c.left {
			t.Errorf("the second marker ripens after %d ms: %d markers are left, want %d", c.after, n, c.left)
		}
		l.settleDown()
		l.settledCheck("end")
	}
}

// An era that has read a chain's record takes no lease of it once a decommission
// has reaped it: no key would name a star that is gone.
func TestSettleRewriteTakesNoLeaseOfAReapedChain(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.addBatch("s", 1, false, []append1{{1, 2}})
	l.Now += l.Dials.AgeCap[core.Standard]
	reaped, leased := false, false
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		leased = leased || len(l.Keys("lease/")) > 0
		if op.Kind == core.KTxn && !reaped && strings.HasPrefix(op.Txn[0].Version.Key, keys.ChainLease("s", 1)) {
			reaped = true
			l.DeleteRow(keys.ChainConst("s", 1))
		}
		return 0, false
	}
	p := l.startProcess(startPass(keys.Denorm, (*SettleRewrite).Step))
	p.RunUntilWait()
	if !reaped || leased || len(l.Keys("due/denorm/")) != 1 {
		t.Errorf("reaped=%v, leased=%v", reaped, leased)
	}
}
