package pebble

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/sim/world"
)

// serialModel is the simulator's metastore. Revisions leave the search few orders to try.
var serialModel = porcupine.Model{
	Init: func() any { return newModelWorld() },
	Step: func(state, input, output any) (bool, any) {
		w, op, got := state.(*world.World).Clone(), input.(core.Op), output.(core.Reply)
		want := w.Apply(&op, world.When{})
		if op.Kind == core.KScan {
			want.Rev = w.Meta.Rev()
		}
		return got.Outcome == want.Outcome && got.Rev == want.Rev && slices.Equal(got.Rows, want.Rows), w
	},
	Equal: func(a, b any) bool {
		x, y := &a.(*world.World).Meta, &b.(*world.World).Meta
		return x.Rev() == y.Rev() && slices.Equal(allRows(x), allRows(y))
	},
}

// randomOp compares with what its client has last read.
func randomOp(r *rand.Rand, read []core.Row) core.Op {
	key := string(rune('a' + r.IntN(4)))
	version := core.Version{Key: key}
	if len(read) > 0 {
		version = read[r.IntN(len(read))].Version
	}
	return []core.Op{
		core.Scan("a", "z", 9), core.Scan("a", "z", 9), core.Txn(core.Put(key, "")), core.Txn(core.If(version), core.Put(key, "compared")),
		core.Txn(core.IfMissing(key), core.Put(key, "new"), core.Put("e", key)), core.Txn(core.Del(key)), core.Txn(core.DelRange(key, "e")),
	}[r.IntN(7)]
}

func TestConcurrentCallsAreLinearizable(t *testing.T) {
	effort := chooser(tier.Selected("soak"))
	const clients, calls = 5, 30
	var shared int64 // transactions that did not get a commit of their own
	for round := uint64(0); round < uint64(effort(3, 300)) || (shared == 0 && round < 1000); round++ {
		p := newProcess(vfs.NewMem(), true, func(errorfs.Op) error {
			runtime.Gosched() // Further transactions arrive meanwhile.
			return nil
		})
		var clock atomic.Int64
		history := make([]porcupine.Operation, clients*calls)
		check(t, p.run(func(db *Database) error {
			var all sync.WaitGroup
			for client := range clients {
				all.Go(func() {
					var read []core.Row
					r := rand.New(rand.NewPCG(round, uint64(client)))
					for call := range calls {
						var reply core.Reply // The model accepts no failed call.
						op, began := randomOp(r, read), clock.Add(1)
						if op.Kind == core.KScan {
							reply, _ = db.Scan(t.Context(), op.Key, op.End, int(op.Num))
							read = reply.Rows
						} else {
							reply, _ = db.Txn(t.Context(), op.Txn)
						}
						history[client*calls+call] = porcupine.Operation{ClientId: client, Input: op, Call: began, Output: reply, Return: clock.Add(1)}
					}
				})
			}
			all.Wait()
			s, err := db.readState()
			shared += s.revision - 1 - int64(s.group)
			if page, _ := db.Scan(t.Context(), "", "", 9); max(s.size, 1) != sizeOfRows(page.Rows) {
				t.Errorf("round %d: the size is %d for %v", round, s.size, page.Rows)
			}
			return err
		}))
		if !porcupine.CheckOperations(serialModel, history) {
			t.Fatalf("round %d is not linearizable: %v", round, history)
		}
	}
	if t.Logf("%d transactions have shared a commit", shared); shared == 0 {
		t.Error("no group has had two transactions")
	}
}
