package guard

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// The mutants of faults/planted test the rules. These tests are about what hosts rely on.

// rig sends the effects of one teardown drain by hand.
type rig struct {
	*testing.T
	*Guard
	now core.Ms
}

func newEnv() *core.Env {
	return &core.Env{Dials: core.SpecDials(), Process: "a", Generation: 1, Stores: core.Stores{ByClass: [core.Classes][]core.Store{{"home"}, {"home"}}}}
}

func newRig(t *testing.T, o Options) *rig { return &rig{t, New(newEnv(), o), 1_000_000} }

var (
	drain = core.Path{}.Then(core.Branch(keys.Teardown))
	lane  = drain.Then(0)
)

func rowOf(key string, rev int64, val string) core.Row {
	return core.Row{Version: core.Version{Key: key, Rev: rev}, Val: val}
}

func teardownOf(id uint64) core.Row {
	return rowOf(keys.DueTeardown(0, 5, id, false), 7, format.TeardownMarker{}.Encode())
}

func (r *rig) read(at core.Path, op core.Op, reply core.Reply) {
	if o := r.Sent(r.now, at, &op); o != nil {
		r.Fatal(o)
	}
	r.Replied(at, &reply)
}

// begin begins the job of a stream's marker, which reads the descriptor.
func (r *rig) begin(id uint64, descriptor core.Reply) {
	r.read(drain, core.Wait(r.now), core.Reply{})
	r.read(drain, core.Scan("due/teardown/", "due/teardown0", 16), core.Reply{Rows: []core.Row{teardownOf(id), teardownOf(id + 1)}})
	r.read(lane, core.Get(keys.Stream(id)), descriptor)
}

// write sends a transaction, which is applied unless the guard objects.
func (r *rig) write(writes ...core.Write) *Objection {
	op, reply := core.Txn(writes...), core.Reply{Rev: 100}
	o := r.Sent(r.now, lane, &op)
	if o != nil {
		reply = o.Answer()
	}
	r.Replied(lane, &reply)
	return o
}

var (
	tombstone = core.Reply{Rev: 3, Val: format.Stream{Bucket: "b", Name: "n", Deleted: true}.Encode()}
	absent    = core.Reply{Outcome: core.Absent}
)

// resolve is a job that resolves its marker at once, which is right only if the stream is absent.
func (r *rig) resolve(id uint64, descriptor core.Reply) *Objection {
	r.begin(id, descriptor)
	return r.write(core.If(teardownOf(id).Version), core.Del(teardownOf(id).Key))
}

func TestTheSecondObjectionLastsUntilTheJobSucceeds(t *testing.T) {
	r := newRig(t, Options{})
	if o := r.resolve(1, tombstone); o.Times != 1 || o.Lasting || o.Evidence != nil || r.Lasting() != nil {
		t.Errorf("the first objection: %+v", o)
	}
	if o := r.write(core.Del(teardownOf(1).Key)); o.Times != 0 || r.Lasting() != nil {
		t.Errorf("another objection to the same attempt: %+v", o)
	}
	if o := r.resolve(3, tombstone); o.Lasting {
		t.Errorf("an objection to another marker: %+v", o)
	}
	before := r.Changes()
	o := r.resolve(1, tombstone)
	if !o.Lasting || o.Rule != Discharged || o.Job != "teardown of "+keys.Stream(1) || len(r.Lasting()) != 1 || r.Changes() == before {
		t.Errorf("the second objection: %+v", o)
	}
	if x := o.Evidence; len(x) != 2 || x[0].Op.Key != teardownOf(1).Key || x[1].Reply.Val != tombstone.Val {
		t.Errorf("the evidence is not the job's marker and its descriptor: %+v", x)
	}
	before = r.Changes()
	if o := r.resolve(1, absent); o != nil || r.Lasting() != nil || r.Changes() == before {
		t.Errorf("after a job that succeeds: %v, and lasting %v", o, r.Lasting())
	}
}

func TestAnObjectionEndsIfItsMarkerDoesNotComeBack(t *testing.T) {
	r := newRig(t, Options{})
	r.resolve(1, tombstone)
	r.now += r.env.Dials.BackoffMax
	r.Restart()
	r.resolve(1, tombstone)
	for _, want := range []int{1, 1, 1, 0} {
		r.now += r.env.Dials.BackoffMax
		r.read(drain, core.Scan("due/teardown/", "due/teardown0", 16), core.Reply{})
		for range 2 {
			r.read(drain, core.Wait(r.now), core.Reply{})
		}
		if len(r.Lasting()) != want {
			t.Fatalf("at %d: %v", r.now, r.Lasting())
		}
	}
}

func TestAnObjectionOutlastsALongPass(t *testing.T) {
	r := newRig(t, Options{})
	r.resolve(1, tombstone)
	r.now += 100 * r.env.Dials.BackoffMax
	r.read(lane, core.Get(keys.Stream(2)), absent)
	if o := r.resolve(1, tombstone); !o.Lasting {
		t.Errorf("%+v", o)
	}
}

func TestManyJobsShareTheRoomForEvidence(t *testing.T) {
	r := newRig(t, Options{Reports: true})
	r.begin(1, tombstone)
	page := core.Reply{Rows: []core.Row{rowOf("other", 1, strings.Repeat("x", 32<<10))}}
	scan, kept := core.Scan("other", "other0", 1), 0
	for turn := range 64 {
		for n := range 256 {
			at := drain.Then(core.Branch(n))
			if turn > 0 {
				r.Replied(at, &page)
			}
			r.Sent(r.now, at, &scan)
		}
	}
	for _, j := range r.jobs {
		kept += j.log.bytes
	}
	if kept < 16<<20 || kept > 32<<20 {
		t.Errorf("256 jobs keep %d bytes", kept)
	}
}

func TestObjectionsAreBounded(t *testing.T) {
	r := newRig(t, Options{})
	for range 2 {
		for id := range uint64(2 * maxStanding) {
			if r.resolve(id+1, tombstone) == nil {
				t.Fatal("no objection")
			}
		}
	}
	if n := len(r.Lasting()); n != maxStanding {
		t.Errorf("%d lasting objections", n)
	}
}

func TestAReportedObjectionLastsAtOnce(t *testing.T) {
	if o := newRig(t, Options{Reports: true}).resolve(1, tombstone); !o.Lasting || len(o.Evidence) != 2 {
		t.Errorf("%+v", o)
	}
}

func TestAStaleTransactionIsWithheldQuietly(t *testing.T) {
	r := newRig(t, Options{})
	r.begin(1, tombstone)
	op := core.Txn(core.If(core.Version{Key: keys.Stream(1), Rev: tombstone.Rev - 1}), core.Del(keys.Stream(1)))
	if o := r.Sent(r.now, lane, &op); o == nil || !o.Stale || o.Answer().Outcome != core.Conflict || o.Times != 0 {
		t.Fatalf("%+v", o)
	}
	// A host that only reports sends it, and learns that the guard was wrong about the compare.
	if o := r.Replied(lane, &core.Reply{Rev: 100}); o == nil || o.Stale || o.Times != 1 {
		t.Errorf("after it was applied: %+v", o)
	}
}

func TestWhatTheGuardDoesNotKnowIsRefused(t *testing.T) {
	slot := core.Obj{Store: "home", Key: keys.Slot("star", 1, 0)}
	for _, op := range []core.Op{
		core.Txn(core.Put(keys.Basin("b"), "")),
		core.Txn(core.Del(keys.ClusterKey)),
		core.Txn(core.DelRange("due/", "due0")),
		core.Txn(core.DelRange("lease/", "ref0")),
		core.Txn(core.DelRange(keys.RefsRange())),
		core.Txn(core.PutLeased(keys.Stream(1), tombstone.Val)),
		core.Txn(core.Del(keys.Trim(2))),
		core.Txn(core.Del(keys.Park(keys.Reap, "due/reap/x"))),
		core.Delete(core.Obj{Store: "home", Key: keys.GenerationObject(1)}),
		core.Delete(core.Obj{Store: "home", Key: "data/foreign"}),
		core.Delete(slot),
		core.Create(slot, core.LiteralBody("x"), 1),
	} {
		r := newRig(t, Options{})
		r.begin(1, tombstone)
		if o := r.Sent(r.now, lane, &op); o == nil || o.Stale {
			t.Errorf("%s: %+v", op, o)
		}
	}
}

func TestAPanicIsAnObjection(t *testing.T) {
	r := newRig(t, Options{})
	r.env.Dials.Shards = 0 // Finding the shard of a chain divides by it.
	at := core.Path{}.Then(core.Branch(keys.TrimCheck)).Then(0)
	r.read(at, core.Scan("due/denorm/", "due/denorm0", 1), core.Reply{})
	harmless, release := core.Txn(core.Del(keys.EmptyHint(1))), core.Txn(core.Del(keys.ChainLease("star", 1)))
	if o := r.Sent(r.now, at, &harmless); o == nil || !strings.Contains(o.Why, "the guard has failed") {
		t.Errorf("%+v", o)
	}
	if o := r.Sent(r.now, at.Then(1), &release); o != nil {
		t.Errorf("the job cannot release its lease: %s", o)
	}
}

func TestJobsThatBeganBeforeTheGuardAreNotJudged(t *testing.T) {
	r := newRig(t, Options{Midway: true})
	if o := r.write(core.If(teardownOf(1).Version), core.Del(teardownOf(1).Key)); o != nil {
		t.Error(o)
	}
	if r.resolve(1, tombstone) == nil {
		t.Error("the next job is not judged either")
	}
}

func TestEvidenceHasNoRecords(t *testing.T) {
	const records = "a user's secret"
	tail, window := format.EncodeTail(format.SlotObject, int64(len(records)), []format.Chunk{{Stream: 1, Count: 1, Len: int64(len(records))}})
	r := newRig(t, Options{Reports: true})
	r.begin(1, tombstone)
	slot := core.Obj{Store: "home", Key: keys.Slot("star", 1, 0)}
	for _, object := range []string{records + tail, records + tail[:len(tail)-1]} {
		r.read(lane, core.ReadTail(slot, format.TailRead), core.Reply{Val: object, Size: int64(len(object))})
	}
	r.read(lane, core.ReadRange(slot, 0, window.Len), core.Reply{Val: (records + tail)[:window.Len]})
	evidence := r.write(core.Del(keys.ClusterKey)).Evidence
	if len(evidence) != 5 || evidence[2].Reply.Val != tail {
		t.Fatalf("%+v", evidence)
	}
	for _, x := range evidence {
		if strings.Contains(x.Reply.Val, "secret") {
			t.Errorf("%s has kept %q", x.Op, x.Reply.Val)
		}
	}
}
