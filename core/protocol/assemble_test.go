package protocol

import (
	"math/rand/v2"
	"slices"
	"testing"

	"nova/core"
	"nova/internal/testkit/machinetest"
)

func isPart(op *core.Op) bool { return op.Kind == core.KUploadPart || op.Kind == core.KCopyPart }

// With 2 in 100 parts failing, large rewrites send at most 1.1 times their bytes.
func TestOnlyAFailedPartIsSentAgain(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	var sent, stored, failed int64
	for range 20 {
		r := newRig(t)
		r.Dials.OutputCap = 20_000
		end := r.putSpanRow(0, 0, slices.Repeat([]int64{400}, 30)...)
		r.Fault = func(_ *machinetest.Process, op *core.Op) machinetest.Fault {
			sent += core.BodySize(op.Body)
			if !isPart(op) || random.IntN(100) >= 2 {
				return machinetest.NoFault
			}
			failed++
			return [...]machinetest.Fault{machinetest.Dropped, machinetest.ReplyLost, machinetest.Delayed}[failed%3]
		}
		r.settle()
		r.LandDelayed()
		r.checkCatalog(end)
		for _, o := range r.Objects("data/") {
			stored += int64(len(r.Object(o)))
		}
	}
	t.Logf("%d parts failed, and %d bytes were sent for %d", failed, sent, stored)
	if failed < 5 || 10*sent > 11*stored {
		t.Error("want at least 5 failed parts, and at most 1.1 times the bytes")
	}
}

// However the tries of a part end, no upload is left, and the intent stays for a try that lands late.
func TestTheTriesOfAPart(t *testing.T) {
	for name, c := range map[string]struct {
		unknowns int                 // of the first part
		refuses  func(*core.Op) bool // or nil
		tries    int
		want     core.Verdict
	}{
		"the third succeeds":             {2, nil, 3, core.Done},
		"all fail":                       {9, nil, 3, core.Again},
		"another part fails for good":    {9, isPart, 1, core.Again},
		"a late one has changed the tag": {1, func(op *core.Op) bool { return op.Kind == core.KComplete }, 2, core.Again},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := scenes["multipart"](t)
			var tries []core.Ms
			r.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
				if isPart(op) && op.Num == 1 {
					tries = append(tries, r.Now)
					return core.Unknown, len(tries) <= c.unknowns
				}
				return core.Refused, c.refuses != nil && c.refuses(op)
			}
			a, _, v := r.rewrite("a", r.output())
			r.runActors(inOrder, a)
			if *v != c.want || len(tries) != c.tries {
				t.Errorf("%v after %d tries, want %v after %d", *v, len(tries), c.want, c.tries)
			}
			if len(tries) > 1 && tries[1]-tries[0] < r.Dials.BackoffFirst {
				t.Errorf("the tries at %v have no wait between them", tries)
			}
			if intents := r.Keys("due/orphan/"); len(intents) != 1 || len(r.Uploads()) > 0 {
				t.Errorf("%d intents and %d uploads are left, want 1 and 0", len(intents), len(r.Uploads()))
			}
		})
	}
}

// A write may be late for a whole orphan grace, as under a low byte budget. If it is always late, the rewrite
// ends with Again, which postpones its marker and never parks it.
func TestALateWriteIsRepeatedWithinABound(t *testing.T) {
	d := core.SpecDials()
	inOneGrace := int(d.OrphanGrace / (d.Admission - d.Confirm - 1000))
	for _, scene := range []string{"single", "multipart"} {
		for refusals, want := range map[int]core.Verdict{inOneGrace: core.Done, 100: core.Again} {
			r, _ := scenes[scene](t)
			r.Dials.PartWidth = 1
			tries := map[int32]int{} // by part
			r.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
				if len(op.Body) == 0 || tries[op.Num] == refusals {
					return core.OK, false
				}
				tries[op.Num]++
				r.Now = op.Until
				return core.Refused, true
			}
			a, _, v := r.rewrite("a", r.output())
			r.runActors(inOrder, a)
			if *v != want || len(r.Uploads()) > 0 {
				t.Errorf("%s, each write late %d times: %v with %d uploads left, want %v", scene, refusals, *v, len(r.Uploads()), want)
			}
		}
	}
}
