package driver

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
)

func oneOf[V any](t *rapid.T, label string, values ...V) V {
	return rapid.SampledFrom(values).Draw(t, label)
}

// timedCall is an effect as its machine has seen it. The times count from the machine's start.
type timedCall struct {
	core.Reply
	sent, answered time.Duration
}

// runLanes runs a machine on a new driver. Each lane sends its operations in turn, and so many run at a time.
func runLanes(t *rapid.T, o Options, width int, lanes [][]core.Op) [][]timedCall {
	o.Dials, o.Log = core.SpecDials(), slog.New(slog.DiscardHandler)
	var group core.Group[core.Call]
	calls, sent, began := make([][]timedCall, len(lanes)), make([]time.Duration, len(lanes)), time.Now()
	err := Run(t.Context(), StepFunc(func(t core.Turn) bool {
		return group.Run(t, len(lanes), width, func(i int, call *core.Call, t core.Turn) bool {
			for _, op := range lanes[i][len(calls[i]):] {
				reply, answered := call.AwaitFunc(t, func() core.Op { sent[i] = time.Since(began); return op })
				if !answered {
					return false
				}
				calls[i] = append(calls[i], timedCall{*reply, sent[i], time.Since(began)})
			}
			return true
		})
	}), o)
	if err != nil {
		t.Fatal(err)
	}
	return calls
}

// The steps of a drawn rewrite.
const (
	announceStep = iota
	uploadStep
	commitStep
	scanStep
)

// Rewrites share their requests to the metastore, and wait for each other only briefly, and only for small uploads.
func TestDrawnRewritesShareRequests(t *testing.T) {
	const large, brief, longest = 1 << 20, 3 * time.Millisecond, 43 * time.Millisecond
	source := make([]byte, large)
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			meta, store := &strictMeta{fakeMeta: &fakeMeta{}, written: map[string]int{}}, newFakeStore()
			lanes, takes := make([][]core.Op, oneOf(t, "rewrites", 4, 1, 2, 8)), map[string]time.Duration{}
			streams, pause := oneOf(t, "streams", 8, 2, 1), oneOf(t, "pause", 0, time.Second)
			store.objects[objA.Key] = source
			store.before = func(op core.Op) (core.Outcome, error) { time.Sleep(takes[op.Key]); return core.OK, nil }
			largeLane := oneOf(t, "the large upload", -1, -1, -1, 1, -1)
			for i := range lanes {
				to := core.Obj{Store: "a", Key: keys.Settled{Bucket: "b", Stream: uint64(1 + i%streams), Epoch: uint64(1 + i)}.Key()}
				intent, body := keys.DueOrphan(0, to.Key), []core.Piece{{Kind: core.Range, From: objA, Len: 5000, NoCRC: true}}
				if i == largeLane {
					body[0].Len = large
				}
				takes[to.Key] = oneOf[time.Duration](t, "ms of the upload", 10, 20, 1000, 35, 70) * time.Millisecond
				lanes[i] = []core.Op{
					announceStep: core.Txn(core.IfMissing(intent), core.Put(intent, "intent")), uploadStep: core.Create(to, body, soonEnough()),
					commitStep: core.Txn(core.Put(fmt.Sprint(i), "ref")), scanStep: core.Scan("a", "b", 1),
				}
			}
			calls := runLanes(t, Options{
				Meta: meta, Stores: map[core.Store]ObjectStore{"a": store},
				Rewrites: func(core.Path) bool { return true }, Pause: func() time.Duration { return pause },
			}, len(lanes), lanes)

			var smallEnded time.Duration
			for i, lane := range calls {
				if i != largeLane {
					smallEnded = max(smallEnded, lane[uploadStep].answered)
				}
			}
			commits := map[int64]bool{}
			for i, lane := range calls {
				announce, commit, scan := lane[announceStep], lane[commitStep], lane[scanStep]
				commits[commit.Rev] = true
				failed := slices.ContainsFunc(lane, func(c timedCall) bool { return c.Outcome != core.OK })
				if failed || announce.answered > brief || commit.answered > min(commit.sent+longest, max(commit.sent, smallEnded)+brief) {
					t.Errorf("rewrite %d fails or waits without need: %+v", i, lane)
				}
				if took := scan.answered - scan.sent; took < pause/2 || took > max(pause, brief) {
					t.Errorf("a scan that must yield for %v takes %v", pause, took)
				}
				for k, other := range calls[:i] {
					if k%streams == i%streams && announce.Rev == other[announceStep].Rev {
						t.Errorf("intents %d and %d of one stream share a revision", k, i)
					}
				}
			}
			inStep := largeLane < 0 && smallEnded < longest
			if meta.txns-len(commits) > (len(lanes)+streams-1)/streams || (inStep && len(commits) > 1) || (pause == 0 && meta.scans != len(commits)) {
				t.Errorf("%d transactions with %d commits, and %d joined scans, serve %+v", meta.txns, len(commits), meta.scans, calls)
			}
		})
	})
}
