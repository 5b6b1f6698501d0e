package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/faults"
)

func TestNoExcuseAppliesWithoutARecord(t *testing.T) {
	for x := range excuses {
		s := New(Config{})
		p := &Proc{Sim: s}
		for cause := Crash; cause <= LostMetastore; cause <<= 1 {
			if cause&excuseTable[x].causes == 0 {
				s.recordOfProcess(cause, p, Forever, "key")
			}
		}
		if s.Cite(x, nil) || s.Cite(x, s.records[0]) || s.Excuses(x, nil) || s.ExcusesKey(x, "key") || p.Excuses(x, 0, nil) || s.Count.Excused(x) != 0 {
			t.Errorf("%s applies without the record of one of its causes", x)
		}
		s.recordOfProcess(excuseTable[x].causes, p, Forever, "key")
		if s.ExcusesKey(x, "other") || (&Proc{Sim: s}).Excuses(x, 0, nil) || p.Excuses(x, p.Sightings(), nil) {
			t.Errorf("%s applies to another key, another process or a later time", x)
		}
		if !s.ExcusesKey(x, "key") || !p.Excuses(x, 0, nil) {
			t.Errorf("%s does not apply with its record", x)
		}
		var sum Count
		sum.Add(&s.Count)
		sum.Add(&s.report().Count)
		if want := "excuses: " + x.String() + "=2\n"; !strings.Contains(sum.String(), want) {
			t.Errorf("two runs that cite one record each lack %q:\n%s", want, &sum)
		}
	}
}

// Counts and options say what happened somewhere in a run, and not to whom.
func TestJudgesDoNotGuessAtFaults(t *testing.T) {
	guess := regexp.MustCompile(`Count\.Faults\[|RequestsOf\(sim\.Ask(Lose|Damage|Misdate|Retire|Disaster)|Options\.Stragglers|Pauses\(\) (>|==) 0`)
	for _, dir := range []string{"checks", "clients", "internal/oracle", "internal/restores"} {
		files, err := filepath.Glob(dir + "/*.go")
		if err != nil || files == nil {
			t.Fatalf("%s has no files: %v", dir, err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if found := guess.Find(source); found != nil && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s asks for %q: cite the fault's record instead (excuses.go)", file, found)
			}
		}
	}
}

// sender is an actor and its machine, which sends one operation.
type sender struct {
	namedActor
	op   core.Op
	call core.Call
}

func (m *sender) NewMachine(*Proc) core.Machine { return m }

func (m *sender) Step(t core.Turn) bool {
	_, answered := m.call.Await(t, m.op)
	return answered
}

func TestAFaultLeavesARecord(t *testing.T) {
	object := core.Obj{Store: "std-a", Key: "data/x"}
	read, write := core.ReadTail(object, 1), core.Create(object, core.LiteralBody("x"), Epoch+1000)
	row := core.Txn(core.Put("stream/1", "x"))
	for _, c := range []struct {
		kind  faults.Kind
		op    core.Op
		cause Cause
		key   string
	}{
		{faults.CutSilent, write, Crash, object.Key},
		{faults.LostReply, row, FailedRequest, "stream/1"},
		{faults.Dropped, read, FailedRequest, object.Key},
		{faults.Late, write, FailedRequest, object.Key},
		{faults.Refusal, write, FailedRequest, object.Key},
		{faults.KeyNotDeleted, core.Delete(object), FailedRequest, object.Key},
		{faults.DamagedTail, read, DamagedAnswer, object.Key},
		{faults.Slow, read, SlowRequest, object.Key},
		{faults.Pause, read, Pause, ""},
		{faults.LeaseLost, read, LostSession, ""},
		{faults.StoreDown, read, Outage, ""},
		{faults.MetaDown, row, Outage, ""},
		{faults.NoSpace, row, Outage, ""},
		{faults.DamagedRow, core.Get("stream/1"), DamagedRow, "stream/1"},
		{faults.None, read, HarmedObject, object.Key},
	} {
		s := New(Config{Tape: []uint32{}, Plan: &faults.Plan{}})
		s.Intervene(row)
		if c.cause == HarmedObject {
			s.World.Bucket(object.Store).Lose(object.Key)
		}
		p := s.StartProcess(&sender{namedActor: "hit", op: c.op})
		if c.kind != faults.None {
			s.applyFault(c.kind, p.inFlight[0])
		}
		for p.Alive() && s.Choices.DoNext() {
		}
		r := s.lastRecord(c.cause, nil)
		if r == nil || !slices.Equal(r.Seen, []*Proc{p}) || c.key != "" && !r.Touched(c.key) || r.Until < Epoch {
			t.Errorf("%s at %s leaves the record %+v", c.kind, &c.op, r)
		}
	}
}
