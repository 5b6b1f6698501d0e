package exec

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
)

// Each of eight rewrites uploads for another time, and then sends two transactions in turn.
func TestRewritesCommitTogetherAfterSmallUploads(t *testing.T) {
	const rewrites, large = 8, 1 << 20
	for _, c := range []struct {
		name        string
		bytes       int
		slowest     time.Duration
		least, most int // requests
	}{
		{"small uploads", large - 1, uploadDelay, 2, 2},
		{"a slow one does not hold up the others", large - 1, time.Second, 4, 4},
		{"nobody waits for large ones", large, uploadDelay, rewrites, 2 * rewrites},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				meta := &strictMeta{written: map[string]int{}}
				f := newFixture(t, func(o *Options) {
					o.Meta, o.Rewrites = meta, func(core.Path) bool { return true }
				})
				text, takes := random(c.bytes), map[string]time.Duration{"0": c.slowest}
				for i := 1; i < rewrites; i++ {
					takes[fmt.Sprint(i)] = time.Duration(i) * uploadDelay / rewrites
				}
				f.a.objects["slot"] = []byte(text)
				f.a.before = func(op core.Op) (core.Outcome, error) { time.Sleep(takes[op.Key]); return core.OK, nil }
				body := []core.Piece{piece(core.Obj{Store: "a", Key: "slot"}, text, 0, c.bytes)}
				var calls core.Group[core.Call]
				var steps [rewrites]int
				err := f.Run(t.Context(), StepFunc(func(t core.Turn) bool {
					return calls.Run(t, rewrites, rewrites, func(i int, call *core.Call, t core.Turn) bool {
						key := fmt.Sprint(i)
						ops := []core.Op{core.Create(core.Obj{Store: "a", Key: key}, body, soonEnough()), core.Txn(core.Put(key, "a")), core.Txn(core.Put(key, "b"))}
						for ; steps[i] < len(ops); steps[i]++ {
							if _, answered := call.Await(t, ops[steps[i]]); !answered {
								return false
							}
						}
						return true
					})
				}))
				if err != nil || len(meta.written) != rewrites || meta.txns < c.least || meta.txns > c.most {
					t.Errorf("%d rows are written by %d requests (%v), want %d to %d", len(meta.written), meta.txns, err, c.least, c.most)
				}
			})
		})
	}
}

func TestScansOfRewritesAreJoinedUnlessTheyYield(t *testing.T) {
	for pause, want := range map[time.Duration]int{0: 1, time.Second: 0} {
		synctest.Test(t, func(t *testing.T) {
			meta := &strictMeta{fakeMeta: &fakeMeta{}}
			f := newFixture(t, func(o *Options) {
				o.Meta, o.Rewrites, o.Pause = meta, func(core.Path) bool { return true }, func() time.Duration { return pause }
			})
			began := time.Now()
			var calls core.Group[core.Call]
			err := f.Run(t.Context(), StepFunc(func(t core.Turn) bool {
				return calls.Run(t, 8, 8, func(_ int, c *core.Call, t core.Turn) bool {
					_, answered := c.Await(t, core.Scan("a", "b", 1))
					return answered
				})
			}))
			if took := time.Since(began); err != nil || meta.scans != want || took < pause/2 {
				t.Errorf("with a pause of %v: %d joined requests in %v (%v), want %d", pause, meta.scans, took, err, want)
			}
		})
	}
}

// Two eras may rewrite one stream at the same time, each from its own chain.
func TestIntentsOfOneStreamGetDifferentRevisions(t *testing.T) {
	announce := func(stream, epoch uint64) core.Op {
		key := keys.DueOrphan(0, keys.Settled{Bucket: "b", Stream: stream, Epoch: epoch}.Key())
		return core.Txn(core.IfMissing(key), core.Put(key, "intent"))
	}
	r := runJoined(t, &strictMeta{}, time.Hour, []core.Op{announce(1, 1), announce(1, 2), announce(2, 1), announce(2, 2)})
	if r[0].Rev == r[1].Rev || r[2].Rev == r[3].Rev || max(r[0].Rev, r[1].Rev, r[2].Rev, r[3].Rev) != 2 {
		t.Errorf("want two transactions, each with an intent of both streams: %v", r)
	}
}
