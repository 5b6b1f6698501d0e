package driver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/meta"
)

// strictMeta keeps the contract of transactions, fails the compares of the key "changed", and
// counts what it does.
type strictMeta struct {
	*fakeMeta
	full, loses bool

	counting    sync.Mutex
	txns, scans int
	written     map[string]int
}

func (m *strictMeta) Txn(_ context.Context, ws []core.Write) (core.Reply, error) {
	m.counting.Lock()
	defer m.counting.Unlock()
	m.txns++
	switch err := core.CheckTxn(ws); {
	case err != nil:
		panic(err)
	case m.full && slices.ContainsFunc(ws, isPut):
		return core.Reply{Outcome: core.NoSpace}, nil
	case slices.Contains(ws, core.IfMissing("changed")):
		return core.Reply{Outcome: core.Conflict}, nil
	}
	for _, w := range ws {
		m.written[w.Version.Key]++
	}
	if m.loses {
		return unknown, nil
	}
	return core.Reply{Rev: int64(m.txns)}, nil
}

func (m *strictMeta) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	m.counting.Lock()
	defer m.counting.Unlock()
	m.scans++
	return meta.ScanInTurn(ctx, m.fakeMeta, scans)
}

// runJoined sends operations at once, and drops their machine after a time.
func runJoined(t *testing.T, m *strictMeta, life time.Duration, ops []core.Op) []core.Reply {
	replies := slices.Repeat([]core.Reply{unknown}, len(ops))
	m.written = map[string]int{}
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, func(o *Options) { o.Meta, o.Joins = m, func(core.Path) bool { return true } })
		ctx, cancel := context.WithTimeout(t.Context(), life)
		defer cancel()
		var calls core.Group[core.Call]
		err := f.Run(ctx, StepFunc(func(t core.Turn) bool {
			return calls.Run(t, len(ops), len(ops), func(i int, c *core.Call, t core.Turn) bool {
				reply, answered := c.Await(t, ops[i])
				if answered {
					replies[i] = *reply
				}
				return answered
			})
		}))
		if dropped := life < joinDelay; dropped != (err != nil) {
			t.Errorf("the run ended with %v", err)
		}
	})
	return replies
}

// Spec C35.
func TestEachJoinedTransactionHasItsOwnOutcome(t *testing.T) {
	ops := []core.Op{core.Txn(core.IfMissing("changed"), core.Put("0", "v")), core.Txn(core.Del("1"))}
	for i := 2; i < 300; i++ {
		ops = append(ops, core.Txn(core.IfMissing("cluster"), core.Put(fmt.Sprint(i), "v"), core.Put("stamp", "")))
	}
	for name, c := range map[string]struct {
		meta   *strictMeta
		life   time.Duration
		want   [3]core.Outcome // of the stale one, the delete, and each of the others
		landed [3]int
	}{
		"healthy": {&strictMeta{}, time.Hour, [3]core.Outcome{core.Conflict, core.OK, core.OK}, [3]int{0, 1, 1}},
		"full":    {&strictMeta{full: true}, time.Hour, [3]core.Outcome{core.NoSpace, core.OK, core.NoSpace}, [3]int{0, 1, 0}},
		"lossy":   {&strictMeta{loses: true}, time.Hour, [3]core.Outcome{core.Conflict, core.Unknown, core.Unknown}, [3]int{0, 1, 1}},
		"dropped": {&strictMeta{}, joinDelay / 2, [3]core.Outcome{core.Unknown, core.Unknown, core.Unknown}, [3]int{}},
	} {
		for i, reply := range runJoined(t, c.meta, c.life, ops) {
			if landed := c.meta.written[fmt.Sprint(i)]; reply.Outcome != c.want[min(i, 2)] || landed != c.landed[min(i, 2)] {
				t.Fatalf("%s: transaction %d is answered %s, and has landed %d times", name, i, reply.Outcome, landed)
			}
		}
		if c.meta.txns > 20 {
			t.Errorf("%s: %d requests", name, c.meta.txns)
		}
	}
}

// slowedMeta delays each transaction that the joiner has not.
type slowedMeta struct{ *strictMeta }

const slowedBy = 100 * time.Millisecond

func (m slowedMeta) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	if !WasDelayed(ctx) {
		time.Sleep(slowedBy)
	}
	return m.strictMeta.Txn(ctx, ws)
}

func TestJoinedTransactionsAreDelayedOnceAndTogether(t *testing.T) {
	ops := []core.Op{core.Txn(core.IfMissing("changed"), core.Del("a")), core.Txn(core.Del("b"))}
	ops = append(ops, slices.Repeat([]core.Op{core.Txn(core.DelRange("c", "d"))}, 3*concurrentJoined)...)
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, func(o *Options) {
			o.Meta = slowedMeta{&strictMeta{written: map[string]int{}}}
			o.Joins = func(core.Path) bool { return true }
			o.JoinedDelay = func([]core.Write) time.Duration { return slowedBy }
		})
		began := time.Now()
		var calls core.Group[core.Call]
		err := f.Run(t.Context(), StepFunc(func(t core.Turn) bool {
			return calls.Run(t, len(ops), len(ops), func(i int, c *core.Call, t core.Turn) bool {
				_, answered := c.Await(t, ops[i])
				return answered
			})
		}))
		if took := time.Since(began); err != nil || took != slowedBy+joinDelay {
			t.Errorf("they took %v: %v", took, err)
		}
	})
}

func TestEachJoinedScanHasItsOwnRows(t *testing.T) {
	m := &strictMeta{fakeMeta: &fakeMeta{rows: map[string]core.Row{}}}
	var ops []core.Op
	for i := range 2 * joinedScans {
		key := fmt.Sprintf("%03d", i)
		m.rows[key] = core.Row{Val: key}
		ops = append(ops, core.Scan(key, "z", 1))
	}
	for i, reply := range runJoined(t, m, time.Hour, ops) {
		if len(reply.Rows) != 1 || reply.Rows[0].Val != ops[i].Key {
			t.Fatalf("%s: %v", ops[i], reply.Rows)
		}
	}
	if m.scans != 2 {
		t.Errorf("%d requests, want 2", m.scans)
	}
}

// applyInTurn returns the rows that transactions leave in an empty metastore, or "conflict".
func applyInTurn(txns ...core.Op) string {
	rows := map[string]string{}
	for _, txn := range txns {
		for _, w := range txn.Txn {
			if _, exists := rows[w.Version.Key]; w.Verb == core.VIf && exists != (w.Version.Rev != 0) {
				return "conflict"
			}
		}
		for _, w := range txn.Txn {
			if isPut(w) {
				rows[w.Version.Key] = w.Val
			} else if w.Verb != core.VIf {
				delete(rows, w.Version.Key)
			}
		}
	}
	return fmt.Sprint(rows)
}

func TestAUnionDoesWhatItsMembersDoInTurn(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	key := func() string { return fmt.Sprint(random.IntN(8)) }
	joined := 0
	for range 500 {
		all := make([]waitingOp, 6)
		for i := range all {
			k := key()
			writes := []core.Write{core.Put(k, ""), core.Put(k, key()), core.Del(k), core.DelRange(k, k+"z")}
			compare := core.If(core.Version{Key: key(), Rev: random.Int64N(8) / 7})
			all[i].op = new(core.Txn(compare, writes[random.IntN(len(writes))]))
		}
		for _, batch := range independent(all) {
			var members []core.Op
			for _, i := range random.Perm(len(batch)) {
				members = append(members, *batch[i].op)
			}
			union := unionOf(batch)
			if err := core.CheckTxn(union.Txn); err != nil || applyInTurn(union) != applyInTurn(members...) {
				t.Fatalf("%v are sent as %s: %v", members, union, err)
			}
			joined += len(batch) - 1
		}
	}
	if joined < 500 {
		t.Errorf("only %d transactions joined another", joined)
	}
}

func TestANudgeOfABranchWakesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		time.AfterFunc(time.Second, func() { f.NudgeBranch(1) })
		began := time.Now()
		var slept [2]time.Duration
		var waits core.Group[core.Call]
		err := f.Run(t.Context(), StepFunc(func(t core.Turn) bool {
			return waits.Run(t, 2, 2, func(i int, c *core.Call, t core.Turn) bool {
				_, answered := c.Await(t, core.Wait(t.Now+60_000))
				slept[i] = time.Since(began)
				return answered
			})
		}))
		if err != nil || slept != [2]time.Duration{time.Minute, time.Second} {
			t.Errorf("the branches slept %v: %v", slept, err)
		}
	})
}
