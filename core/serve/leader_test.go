package serve

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// createLed creates streams for the first epoch of star s1.
func (w *world) createLed(n int) (ids []uint64) {
	specs := make([]Spec, n)
	for i := range specs {
		specs[i] = Spec{Bucket: "b", Name: fmt.Sprint("led", i), DeleteOnEmpty: 1000, Leader: Leader{"s1", 1}}
	}
	var m CreateMany
	p := w.Start("creator", func(t core.Turn, e *core.Env) bool { return m.Step(t, e, specs, 0) })
	w.Until("the streams are created", p.Over)
	for _, created := range m.Results.All() {
		ids = append(ids, created.ID)
	}
	return ids
}

func TestCreatesAndClaimsShareOneLoggedTransaction(t *testing.T) {
	w, c, p, _, _ := leading(t, 1)
	logged := 0
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		if txn, stamped := backup.Amend(op.Txn); stamped {
			logged++
			if err := core.CheckTxn(txn); err != nil {
				t.Error(err)
			}
		}
		return machinetest.NoFault
	}
	for _, id := range w.createLed(MaxLedCreates) {
		c.mustOpen(p, id)
	}
	if logged != 1 {
		t.Errorf("%d transactions wait for the change log", logged)
	}
}

func TestAStreamCreatedForAnEndedChainIsClaimedAgain(t *testing.T) {
	w, c, p, star, _ := leading(t, 1)
	p.Queue = append(p.Queue, Request{Verb: VerbRenew}.Encode())
	w.Until("the star has rolled", func() bool { return star.chain.Epoch == 2 && star.step == starRun })
	id := w.createLed(1)[0]
	c.mustOpen(p, id)
	if writer, _ := format.DecodeWriter(w.Row(keys.Writer(id)).Val); writer.Epoch != 2 {
		t.Errorf("the writer record is %+v", writer)
	}
}

func TestAFirstClaimVoidsTheStarsOwnDeletion(t *testing.T) {
	w, c, p, _, _ := leading(t, 1)
	id := w.createLed(1)[0]
	var deletion []core.Write
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		if _, stamped := backup.Amend(op.Txn); stamped && deletion == nil {
			deletion = op.Txn
			return machinetest.Dropped
		}
		return machinetest.NoFault
	}
	w.Now += 2000 + w.Dials.Skew
	w.PutRow(keys.EmptyHint(id), format.EncodeNumber(1))
	p.Queue = append(p.Queue, Request{Verb: VerbExpire}.Encode())
	w.Until("the deletion is sent", func() bool { return deletion != nil })
	c.mustOpen(p, id)
	if late := w.Land(core.Txn(deletion...)); late.Outcome != core.Conflict {
		t.Errorf("the deletion lands after the open: %s", late.Outcome)
	}
}

func TestAStreamIsNotReleasedWhileItIsClaimed(t *testing.T) {
	w, c, p, star, _ := leading(t, 1)
	id := w.create("empty")
	open := c.open(p, id)
	w.Until("the claim has begun", func() bool { return star.claims.claiming(id) })
	if star.release(id, 0) {
		t.Error("the stream is released for deletion during its claim")
	}
	c.await(p, open)
	if !star.release(id, 0) {
		t.Error("the empty stream is not released after its claim")
	}
}
