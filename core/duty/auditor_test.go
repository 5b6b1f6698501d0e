package duty

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

func (l *lab) auditor(qs QueueSet) *labProc {
	return l.startProcess((&Auditor{Queues: qs}).Step)
}

// runProcessesUntil lets processes run until a time: everything that is pending first, then
// the clock moves to the first wait.
func (l *lab) runProcessesUntil(until core.Ms, ps ...*labProc) {
	l.T.Helper()
	for l.Now < until {
		next := until
		for _, p := range ps {
			p.RunUntilWait()
			for i := range p.Pending {
				next = min(next, p.Pending[i].Op.Until)
			}
		}
		l.Now = max(l.Now, next)
		for _, p := range ps {
			for i := 0; i < len(p.Pending); i++ {
				if p.Pending[i].Op.Kind == core.KWait && p.Pending[i].Op.Until <= l.Now {
					p.Deliver(i, core.Reply{})
					i = -1
				}
			}
		}
	}
}

// The whole life: eras, trims, teardown, reaps and orphans under two auditors that
// share the shards; then nothing writes any more.
//
// Spec D1: Eight duties, each draining one due queue
// Spec L8.
func TestAuditorsToTheFixedPoint(t *testing.T) {
	tier.Long(t)
	l := rewriteWorld(t)
	l.Dials.PollEvery = 30_000
	l.create(9, 0)
	l.addBatch("s", 1, true, []append1{{9, 2}, {1, 1}})
	ps := []*labProc{l.auditor(0), l.auditor(0)}
	begin := l.Now
	l.runProcessesUntil(begin+600_000, ps...)
	if n := len(l.Keys("auditor/")); n != 2 {
		t.Errorf("%d auditors are registered", n)
	}
	l.remove(9)
	l.runProcessesUntil(begin+12*3_600_000, ps...)
	if left := l.rowsOfStream(9); len(left) != 0 {
		t.Errorf("left of the deleted stream: %v", left)
	}
	l.settledCheck("end")
	wrote := l.Writes
	l.runProcessesUntil(l.Now+3_600_000, ps...)
	if l.Writes != wrote {
		t.Errorf("%d writes at the fixed point", l.Writes-wrote)
	}
}

// A queue that an auditor does not run is left alone.
func TestAuditorRunsItsQueuesOnly(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	p := l.auditor(Only(keys.TrimCheck, keys.Reap))
	l.runProcessesUntil(l.Now+3_600_000, p)
	if n := len(l.Keys("due/denorm")); n != 3 {
		t.Errorf("%d of 3 batch markers stand", n)
	}
}

// Spec SR9, D1.
func TestAnAuditorDrainsEveryQueueOfItsOwnShards(t *testing.T) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		for _, id := range []string{"a", "b"} {
			l := newLab(t)
			l.PutRow(keys.Auditor("a"), format.EncodeNumber(0))
			l.PutRow(keys.Auditor("b"), format.EncodeNumber(0))
			l.armMarker(q, 1, l.Now-1)
			p := l.Start(id, (&Auditor{}).Step)
			p.RunUntilWait()
			if ran := p.Notes[core.NoteDutyRun] > 0; ran != holds([]string{"a", "b"}, id, 0) {
				t.Errorf("auditor %s ran the marker: %v", id, ran)
			}
		}
	})
}

// An auditor whose session is lost registers again; one that cannot register
// works all the same.
func TestAuditorRegisters(t *testing.T) {
	l := newLab(t)
	p := l.auditor(Only(keys.TrimCheck))
	p.RunUntilWait()
	p.LoseSession()
	l.runProcessesUntil(l.Now+2*l.Dials.SessionTTL, p)
	if n := len(l.Keys("auditor/")); n != 1 {
		t.Errorf("%d registrations", n)
	}
	l, a, b := trimWorld(t)
	l.complete(a)
	l.complete(b)
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		return core.NoSpace, op.Kind == core.KTxn && op.Txn[len(op.Txn)-1].Verb == core.VPutLeased
	}
	l.runProcessesUntil(l.Now+3_600_000, l.auditor(0))
	if l.slots() != 0 {
		t.Errorf("%d slots are left", l.slots())
	}
}

// R36: in the express stores stand only live chain slots, whatever runs, and each
// of them for at most its class's age cap, the two graces of its trim and what the
// duties take.
//
// Spec R36: A bucket of only the express class holds no settled objects. An absorbed slot goes within
// about its age cap and two read graces, or later if its batch is damaged or the backups do not know
// yet that it is dead
func TestExpressHoldsOnlyLiveSlots(t *testing.T) {
	tier.Long(t)
	l := rewriteWorld(t)
	l.Dials.PollEvery = 30_000
	born := map[core.Obj]core.Ms{}
	settled := 0
	l.deny = func(*core.Op) (core.Outcome, bool) {
		trim, err := format.DecodeChainTrim(l.Row(keys.ChainTrim("s", 1)).Val)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range l.Objects("") {
			if o.Store == "std" {
				settled++
				continue
			}
			_, _, slot, err := keys.ParseSlot(o.Key)
			if err != nil {
				t.Fatalf("%v is no chain slot", o)
			}
			if _, ok := born[o]; !ok {
				born[o] = l.Now
			}
			if slot < trim.Trimmed {
				t.Fatalf("%v stands below the trimmed cursor %d", o, trim.Trimmed)
			}
			if most := l.Dials.AgeCap[core.Express] + 2*(l.Dials.ReadGrace+l.Dials.ReapBucket) + 10*l.Dials.PollEvery; l.Now-born[o] > most {
				t.Fatalf("%v has stood for %d ms: the age cap is %d", o, l.Now-born[o], l.Dials.AgeCap[core.Express])
			}
		}
		return core.OK, false
	}
	ps := []*labProc{l.auditor(0), l.auditor(0)}
	for i := range 6 { // the stream goes on, with batches that cross and batches that do not
		l.addBatch("s", 1, i%2 == 0, []append1{{1, 2}, {2, 1}}, []append1{{3, 1}})
		l.runProcessesUntil(l.Now+20*60_000, ps...)
	}
	l.runProcessesUntil(l.Now+4*3_600_000, ps...)
	if len(born) < 12 || settled == 0 || l.slots() != 0 {
		t.Errorf("%d express objects were seen, %d slots are left, settled objects were seen %d times", len(born), l.slots(), settled)
	}
	l.deny = nil
	l.settledCheck("end")
}

// When no marker is due, the duties send the stores only the late sweep's listings. An object that no
// row names is not looked for.
//
// Spec ND5: No duty scans the settled objects on a schedule. Every six hours an auditor lists single
// keys of the chains, and checks the keys of intents that the orphan duty has resolved (C14), to find
// late writes. The scrub, which is no duty and deletes nothing, lists the settled objects once a week
// Spec C14, C34.
func TestIdleAuditorsOnlyListChains(t *testing.T) {
	tier.Computing(t)
	l := rewriteWorld(t)
	l.Dials.PollEvery, l.Dials.DamageEvery = 60_000, 60_000
	l.Dials.LateSweep = l.Dials.InProduction().LateSweep
	ps := []*labProc{l.auditor(0), l.auditor(0)}
	l.runProcessesUntil(l.Now+12*3_600_000, ps...)
	l.settledCheck("settled")
	stray := core.Obj{Store: "std", Key: keys.Settled{Bucket: "b", Stream: 77, Epoch: 1, HasInc: true}.Key()}
	l.PutObject(stray, "no row names it")
	passes, listings := 0, map[core.Store]int{}
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.Kind == core.KList && op.Key == "chain/" && op.Num == 1 {
			listings[op.Store]++
		} else if op.IsStore() || op.Kind == core.KStage {
			t.Fatalf("it sends %s", op)
		}
		if op.Kind == core.KScan {
			passes++
			switch folder, _, _ := strings.Cut(op.Key, "/"); folder {
			case "due", "sched", "auditor", "damage", "late":
			default:
				t.Fatalf("it scans what is no queue: %s", op)
			}
		}
		return core.OK, false
	}
	wrote := l.Writes
	l.runProcessesUntil(l.Now+2*24*3_600_000, ps...)
	if listings["std"] != 8 {
		t.Errorf("the listings of two days are %v, want one every six hours", listings)
	}
	if l.Writes != wrote || passes < 1000 || l.Object(stray) == "" {
		t.Errorf("%d writes in %d scans of two quiet days; the stray object stands: %v", l.Writes-wrote, passes, l.Object(stray) != "")
	}
}
