package host

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"nova/core"
	"nova/prod/meta/leases"
	"nova/sim/world"
)

// The model follows a machine's Pebble in step. It gets each transaction in Pebble's order, as that is acknowledged,
// so all other judges go on reading the model. Invariants:
//   - Pebble and the model give each transaction the same outcome and revision, and each read the same rows.
//   - No read shows a revision that is not acknowledged.
//   - After a crash Pebble has every acknowledged transaction, and then the first of the others, each whole.

// transaction is one in Pebble's queue. Without writes it is the end of its session's lease.
type transaction struct {
	by      *process
	session string
	ttl     core.Ms
	op      core.Op

	// The lock of the stores guards the rest.
	mayFail  bool // it may have been left out for a cause of its own
	answered bool
	reply    core.Reply
	err      error
	judged   chan struct{}
}

// letOthersRun returns when all other goroutines of the bubble are blocked.
func letOthersRun() { time.Sleep(time.Nanosecond) }

// commit has Pebble perform a transaction, and returns its answer once the model has it too. The call itself ends
// only with the process, so that its outcome is known.
func (f *openFiles) commit(ctx context.Context, t *transaction, call func(context.Context) (core.Reply, error)) (core.Reply, error) {
	if f.life.Err() != nil {
		return unknown, errProcessEnded
	}
	t.judged = make(chan struct{})
	f.submitting <- struct{}{}
	f.s.locked(func() {
		f.pending = append(f.pending, t)
		for _, w := range t.op.Txn {
			if w.Verb == core.VPutLeased {
				f.granted[w.Version.Key] = t.ttl
			}
		}
	})
	go func() {
		life, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(f.life, cancel)()
		reply, err := call(life)
		f.s.locked(func() {
			t.reply, t.err, t.answered = reply, err, true
			f.judgeAnswered()
		})
	}()
	letOthersRun()
	<-f.submitting
	select {
	case <-t.judged:
		return t.reply, t.err
	case <-f.life.Done():
		return unknown, errProcessEnded
	case <-ctx.Done():
		f.net.note(landedLate, t.by, keyOf(&t.op), 10*time.Millisecond)
		return unknown, ctx.Err()
	}
}

// doubtPending notes that the transactions in the queue may fail. The lock of the stores is held.
func (f *openFiles) doubtPending() {
	for _, t := range f.pending {
		t.mayFail = true
	}
}

// judgeAnswered gives the model the transactions that Pebble has answered. One with an error has changed nothing.
// The lock of the stores is held.
func (f *openFiles) judgeAnswered() {
	for f.life.Err() == nil && len(f.pending) > 0 && f.pending[0].answered {
		t := f.pending[0]
		f.pending = f.pending[1:]
		if t.err == nil {
			if want := f.applyToModel(t); want.Outcome != t.reply.Outcome || want.Rev != t.reply.Rev {
				f.s.say(fmt.Sprintf("%s: Pebble answers %v at revision %d, and the model %v at %d", t.op, t.reply.Outcome, t.reply.Rev, want.Outcome, want.Rev))
			}
		}
		close(t.judged)
	}
}

// apply performs a transaction on a model, by a function that lands its writes.
func (t *transaction) apply(w *world.World, land func(world.When) core.Reply) core.Reply {
	if t.op.Txn == nil {
		w.Revoke(t.session)
		return core.Reply{}
	}
	w.Meta.Grant(t.session, math.MaxInt64)
	return land(world.When{Admitted: now(), Session: t.session})
}

func (f *openFiles) applyToModel(t *transaction) core.Reply {
	defer f.s.Publish()
	return t.apply(f.s.at(f.address), func(at world.When) core.Reply { return f.ask(t.by, t.op, at) })
}

// ask lands an operation in the model. The lock of the stores is held.
func (f *openFiles) ask(p *process, op core.Op, at world.When) core.Reply {
	return endpoint{f.s, f.net, p, f.address}.Apply(f.address.connection, op, at)
}

func (f *openFiles) revision() int64 {
	_, newest, _ := f.rows.History(context.Background(), 0) // It is 0 once the store is closed.
	return newest
}

// judgeAt calls a judge under the lock of the stores, once the model has the revision that a read has shown.
func (f *openFiles) judgeAt(revision int64, judge func()) {
	var behind bool
	if f.s.locked(func() { behind = f.s.at(f.address).Meta.Rev() < revision }); behind {
		letOthersRun()
	}
	f.s.locked(func() {
		switch {
		case f.life.Err() != nil: // Nobody gets the answer.
		case f.s.at(f.address).Meta.Rev() < revision:
			f.s.say(fmt.Sprintf("Pebble shows revision %d, which it has not acknowledged", revision))
		default:
			judge()
		}
	})
}

func (f *openFiles) judgePage(p *process, scan core.Op, got core.Reply) {
	f.judgeAt(got.Rev, func() { f.compare(p, core.ScanAt(scan.Key, scan.End, int(max(scan.Num, 1)), got.Rev), got) })
}

func (f *openFiles) judgeRows(p *process, revision int64, keys []string, got []core.Reply) {
	f.judgeAt(revision, func() {
		for i, key := range keys {
			var page core.Reply
			if got[i].Outcome == core.OK {
				page.Rows = []core.Row{got[i].Row(key)}
			}
			f.compare(p, core.ScanAt(key, key+"\x00", 1, revision), page)
		}
	})
}

// compare leaves out a revision that is older than the model's history.
func (f *openFiles) compare(p *process, scan core.Op, got core.Reply) {
	want := f.ask(p, scan, world.When{})
	if want.Outcome == core.OK && (want.More != got.More || !slices.Equal(want.Rows, got.Rows)) {
		f.s.say(fmt.Sprintf("%s: Pebble gives %d rows, which are not the model's %d", scan, len(got.Rows), len(want.Rows)))
	}
}

// judgeOpening finds out which of the last process's unanswered transactions Pebble has kept, and gives them to the
// model. The opening has then ended the leases.
func (f *openFiles) judgeOpening(last *openFiles) {
	got := must(f.rows.Scan(context.Background(), "", "", math.MaxInt))
	f.s.locked(func() {
		model := f.s.at(f.address)
		kept, ok := f.survivors(&world.World{Meta: model.Meta}, last.pending, got)
		if !ok {
			f.s.say(fmt.Sprintf("Pebble opens at revision %d with %d rows. That does not follow from the acknowledged revision %d with %d rows, "+
				"and %d unanswered transactions", got.Rev, len(got.Rows), model.Meta.Rev(), model.Meta.Len(), len(last.pending)))
		}
		for _, t := range kept {
			f.applyToModel(t)
		}
		for _, row := range f.endLeases(f.s.at(f.address)) {
			f.endInheritedLease(row)
		}
		f.s.Publish()
	})
}

// survivors returns those of some transactions that lead from a model to the rows of an opening.
func (m *machine) survivors(model *world.World, pending []*transaction, got core.Reply) (kept []*transaction, ok bool) {
	opened := model.Clone()
	m.endLeases(opened)
	all := opened.Apply(new(core.Scan("", "\xff", math.MaxInt32)), world.When{})
	if opened.Meta.Rev() == got.Rev && slices.Equal(all.Rows, got.Rows) {
		return nil, true
	}
	if len(pending) == 0 || model.Meta.Rev() >= got.Rev {
		return nil, false
	}
	t, next := pending[0], model.Clone()
	t.apply(next, func(at world.When) core.Reply { return next.Apply(&t.op, at) })
	if kept, ok = m.survivors(next, pending[1:], got); ok {
		return slices.Insert(kept, 0, t), true
	}
	if (t.mayFail || t.err != nil) && next.Meta.Rev() > model.Meta.Rev() {
		return m.survivors(model, pending[1:], got)
	}
	return nil, false
}

// endLeases deletes the leased rows at one revision, except those that outlast a restart, which it returns.
func (m *machine) endLeases(w *world.World) (inherited []core.Row) {
	unleased, _ := w.Meta.At(w.Meta.Rev())
	var deletes []core.Write
	for i := range w.Meta.Len() {
		row := w.Meta.Row(i)
		switch _, hasNoLease := unleased.Lookup(row.Key); {
		case hasNoLease:
		case m.leftOf(row) > 0:
			inherited = append(inherited, row)
		default:
			deletes = append(deletes, core.Del(row.Key))
		}
	}
	if deletes != nil {
		w.Apply(new(core.Txn(deletes...)), world.When{})
	}
	return inherited
}

func (m *machine) leftOf(row core.Row) core.Ms { return leases.Left(row, m.granted[row.Key], now()) }

// endInheritedLease deletes a row just before Pebble's timer would, because the judges must know its place among the
// transactions.
func (f *openFiles) endInheritedLease(row core.Row) {
	t := &transaction{op: core.Txn(core.If(row.Version), core.Del(row.Key))}
	time.AfterFunc(time.Duration(f.leftOf(row))*time.Millisecond-100*time.Microsecond, func() {
		_, _ = f.commit(context.Background(), t, func(ctx context.Context) (core.Reply, error) { return f.rows.Txn(ctx, t.op.Txn) }) // It is judged.
	})
}
