package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/tier"
)

// createExpired makes a stream whose only record has expired.
func (l *lab) createExpired(id uint64, maxAge core.Ms) {
	l.create(id, maxAge)
	l.PutRow(keys.Writer(id), format.Writer{Star: "s", Epoch: 1, End: 1, Newest: l.Now - maxAge}.Encode())
	l.PutRow(keys.Trim(id), format.EncodeNumber(1))
	l.want[id] = record(id, 0)
	l.armRetention(id)
}

// startRetention starts the drain, which runs for ever.
func (l *lab) startRetention() {
	var d Drain[Retention]
	l.startProcess(func(t core.Turn, e *core.Env) bool {
		d.Step(t, e, keys.Retention, runRetention)
		return false
	})
}

func TestIdleEmptyStreamsWriteSeldom(t *testing.T) {
	tier.Computing(t)
	const streams, seconds = 10_000, 6 * 3600
	const most = seconds * 6 / 10 // The audit log adds up to 0.2 writes a second.
	l := newLab(t)
	l.Dials.PollEvery, l.Unchecked = 60_000, true
	l.mintChain("s", 1, core.Standard)
	policies := []core.Ms{1000, 60_000, testAge, 5 * testAge, 6 * testAge}
	for i := range streams {
		l.createExpired(uint64(i+1), policies[i%len(policies)])
		l.Now++
	}
	l.startRetention()
	l.RunFor(2 * l.Dials.RequestLife)
	before := l.Writes
	for end := l.Now + seconds*1000; l.Now < end && l.Writes-before < most; {
		l.RunFor(60_000)
	}
	if n := l.Writes - before; n == 0 || n >= most {
		t.Errorf("%d streams have caused %d writes within %d s", streams, n, seconds)
	}
}

// A trim has left a part of a span row, which waits for its age cap.
func TestAnIdleTrimmedStreamWritesSeldom(t *testing.T) {
	l := newLab(t)
	l.Dials.PollEvery = 60_000
	l.create(1, 0)
	l.mintChain("s", 1, core.Standard)
	l.addBatch("s", 1, false, []append1{{1, 1}}, []append1{{1, 1}})
	l.PutRow(keys.Trim(1), format.EncodeNumber(1))
	l.Edit(plan.ArmTrim(&l.Dials, 1, l.Now))
	l.startRetention()
	before := l.Writes
	l.RunFor(l.Dials.AgeCap[core.Standard])
	if n, markers := l.Writes-before, l.Keys("due/retention"); n < 4 || n > 16 || len(markers) != 1 {
		t.Errorf("%d writes until the age cap, and the markers %v", n, markers)
	}
	for range 50 { // Further trims share that marker.
		l.Edit(plan.ArmTrim(&l.Dials, 1, l.Now))
		l.RunFor(2 * l.Dials.TrimBucket)
	}
	if markers := l.Keys("due/retention"); len(markers) != 1 {
		t.Errorf("after further trims the markers are %v", markers)
	}
}

// Records are absorbed, and their wake marker is run, before each effect of the pass that would put
// the stream's marker to sleep, and after it.
func TestRecordsAfterAPauseExpireInTime(t *testing.T) {
	for effects, over := 0, false; !over; effects++ {
		l := newLab(t)
		l.mintChain("s", 1, core.Standard)
		l.createExpired(1, 1000)
		l.Now += testAge
		stream, _, _ := l.stream(1)
		before, _ := format.DecodeWriter(l.Row(keys.Writer(1)).Val)
		pass := l.retention()
		for i := 0; i < effects && !pass.Done; i++ {
			pass.Answer(0)
		}
		over = pass.Done
		l.addBatch("s", 1, false, []append1{{1, 2}})
		wake := plan.ArmWake(&l.Dials, 1, &stream, &before, l.Now)[0]
		l.Edit(wake)
		l.Now += 1000
		key, _ := keys.ParseDue(wake.Version.Key)
		due, waking := Due{Due: key, Row: l.Row(wake.Version.Key)}, Retention{}
		l.startProcess(func(t core.Turn, e *core.Env) bool { return waking.Step(t, e, &due) != core.Working }).RunUntilWait()
		pass.RunUntilWait()
		l.Now += 2000
		l.retention().RunUntilWait()
		if markers := l.Keys("due/retention"); l.mark(1) != 3 || len(markers) != 1 {
			t.Errorf("after %d effects: watermark %d, markers %v", effects, l.mark(1), markers)
		}
	}
}

func TestMarkersThatRipenOneByOneSharePasses(t *testing.T) {
	tier.Long(t)
	l := newLab(t)
	for i := range 600 {
		l.armMarker(keys.Retention, i+1, l.Now+core.Ms(100*i))
	}
	passes := 0
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if strings.HasPrefix(op.Key, "auditor/") {
			passes++
		}
		return core.OK, false
	}
	l.startRetention()
	l.RunFor(60_000 + l.Dials.PollEvery)
	if left := l.Keys("due/"); passes > 16 || len(left) > 0 {
		t.Errorf("%d passes in a minute have left %d markers", passes, len(left))
	}
}

func TestATeardownTakesTheRetentionMarkerAlong(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.createExpired(1, 1000)
	l.Now += testAge
	l.create(2, 100*testAge)
	l.catalog(2, l.settled(2, []int{1}))
	l.armRetention(2)
	l.retention().RunUntilWait()
	l.remove(1)
	l.remove(2)
	l.settleDown()
	if left := l.Keys("due/"); len(left) > 0 {
		t.Errorf("left %v", left)
	}
}

// The marker is dated by the first ref, which a rewrite has since merged with a later one.
func TestATeardownFindsTheRetentionMarkerOfARewrittenStream(t *testing.T) {
	l := newLab(t)
	l.Dials.Shards, l.Dials.ScanPage = 1, 2
	const maxAge, deleted = 100 * testAge, 4
	var want []string
	for id := uint64(1); id <= deleted+1; id++ {
		l.create(id, maxAge)
		l.catalog(id, l.settled(id, []int{1, 1, 1}, l.Now-30, l.Now-20, l.Now-10))
		marker := keys.DueRetention(0, l.Now-20+maxAge, id)
		l.PutRow(marker, format.RetentionMarker{}.Encode())
		if id != deleted {
			want = append(want, marker)
		}
	}
	l.remove(deleted)
	l.settleDown()
	if left := l.Keys("due/"); !slices.Equal(left, want) {
		t.Errorf("left %v, want %v", left, want)
	}
}
