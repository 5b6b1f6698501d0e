package replay

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/transcript"
)

// A read may show a part of a transaction whose answer is lost, or has not come yet. The world of the
// journal must have all of that transaction, or it breaks a law before anything moves.
func TestATransactionWithoutAnAnswerIsNotTorn(t *testing.T) {
	for rev, last := int64(2), recordStarAndAuditor(t).world.Meta.Rev(); rev <= last; rev++ {
		for _, lost := range []bool{true, false} {
			t.Run(fmt.Sprintf("revision %d, lost %t", rev, lost), func(t *testing.T) {
				s := newRecorder(t)
				var landedAt core.Ms
				var turns []uint64
				s.answerTxn = func(r core.Reply) (core.Reply, bool) {
					switch {
					case r.Rev != rev:
						return r, true
					case lost && landedAt == 0:
						landedAt = s.now
						return core.Reply{Outcome: core.Unknown}, true
					case landedAt == 0:
						landedAt = s.now
					}
					turns = append(turns, s.lastSerial)
					return r, lost || s.now >= landedAt+150
				}
				dir := s.runStarAndAuditor().dir()
				for _, from := range append(turns, s.lastSerial) {
					x, err := resumeAt([]string{dir}, ContinueOptions{From: from, Whole: true}, &Continuation{})
					if err == nil {
						err = x.build()
					}
					if err != nil {
						t.Fatal(err)
					}
					if want := &s.world.Meta; from == s.lastSerial && x.result.UnsureWrites == 0 && x.world.Meta.Len() != want.Len() {
						t.Errorf("%d rows at the end, want %d", x.world.Meta.Len(), want.Len())
					}
				}
			})
		}
	}
}

func TestWhatAReadProvesOfAKilledTransaction(t *testing.T) {
	old := core.Version{Key: "old", Rev: 1}
	txn := core.Txn(core.If(old), core.Del(old.Key), core.Put("new", "x"), core.Put("marker", "m"))
	type read struct {
		key   string
		reply core.Reply
	}
	gone, rewritten := read{"old", core.Reply{Outcome: core.Absent}}, read{"old", core.Reply{Rev: 3}}
	put := read{"new", core.Reply{Rev: 5, Val: "x"}}
	for name, c := range map[string]struct {
		reads  []read
		landed bool
	}{
		"nothing is read":                 {nil, false},
		"its put":                         {[]read{put}, true},
		"its delete":                      {[]read{gone}, true},
		"another value":                   {[]read{{"new", core.Reply{Rev: 5, Val: "y"}}}, false},
		"a put after a failed compare":    {[]read{rewritten, put}, false},
		"a delete after a failed compare": {[]read{rewritten, gone}, false},
	} {
		k, killed := newKnowledge(), &rootMachine{pending: map[core.Path]sentEffect{}}
		k.rowStands(core.Row{Version: old}, "", 1)
		killed.noteTurn(&transcript.Turn{Serial: 2, First: true, Out: []core.Effect{{Op: txn}}}, k)
		k.machineEnded(killed)
		for i, r := range c.reads {
			serial := uint64(10 + i)
			k.learn(&killed.begin, &sentEffect{core.Get(r.key), serial}, &r.reply, serial)
		}
		if landed := k.rows["marker"] != nil; landed != c.landed || landed == (k.unsureWrites == 1) {
			t.Errorf("%s: landed %t with %d unsure writes, want landed %t", name, landed, k.unsureWrites, c.landed)
		}
	}
}

// A read that was sent before a delete may be answered after it.
func TestALateReplyBringsNothingBack(t *testing.T) {
	k, b := newKnowledge(), &transcript.Begin{}
	o := core.Obj{Store: "std", Key: "data/x"}
	k.learn(b, &sentEffect{core.Delete(o), 2}, &core.Reply{}, 3)
	k.learn(b, &sentEffect{core.ReadTail(o, 1), 1}, &core.Reply{Val: "x", Size: 1}, 4)
	if k.objects[o].stands {
		t.Error("the deleted object exists")
	}
	k.learn(b, &sentEffect{core.Get("row"), 1}, &core.Reply{Rev: 1}, 2)
	k.learn(b, &sentEffect{core.Get("row"), 3}, &core.Reply{Rev: 1}, 5)
	k.learn(b, &sentEffect{core.Get("row"), 4}, &core.Reply{Outcome: core.Absent}, 6)
	if rows := k.standingRows(); len(rows) > 0 {
		t.Errorf("%+v exists", rows[0].row)
	}
}
