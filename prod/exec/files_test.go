package exec

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

// withholding lets no reply through.
type withholding struct{ passThrough }

func (withholding) Passes(*core.Op, *core.Reply) bool { return false }

func (withholding) Perform(context.Context, core.Op, func(core.Op) core.Reply) core.Reply {
	return unknown
}

func TestOnlyAnIntactFileIsReadDirectly(t *testing.T) {
	const text = "the bytes of a slot"
	for _, c := range []struct {
		name, stored string
		change       func(*Options)
		busy         bool
		want         core.Outcome
		opens        int // by the usual way
	}{
		{name: "intact", stored: text, want: core.OK},
		{name: "damaged", stored: "the bites of a slot", want: core.Damaged, opens: 1},
		{name: "short", stored: text[:6], want: core.Damaged, opens: 1},
		{name: "absent", want: core.Absent, opens: 1},
		{name: "too many are being read", stored: text, busy: true, want: core.OK, opens: 1},
		{name: "withheld", stored: text, change: func(o *Options) { o.Interceptor = withholding{} }, want: core.Unknown},
		{name: "retired", stored: text, change: func(o *Options) { o.Retired = func(core.Store) bool { return true } }, want: core.RetiredReply(&core.Op{Kind: core.KFetch}).Outcome},
	} {
		t.Run(c.name, func(t *testing.T) {
			files, measured := newFakeStore(), make(chan core.Outcome, 2)
			f := newFixture(t, func(o *Options) {
				o.Files, o.Widths.Fetches = map[core.Store]ObjectStore{"a": files}, 1
				o.OnAnswer = func(_ core.Effect, r core.Reply, _ time.Duration) { measured <- r.Outcome }
				if c.change != nil {
					c.change(o)
				}
			})
			if c.stored != "" {
				files.objects["k"], f.a.objects["k"] = []byte(c.stored), []byte(c.stored)
			}
			if c.busy {
				f.stores["a"].fetches.tryEnter()
			}
			var call core.Call
			var got core.Outcome
			err := f.Run(t.Context(), StepFunc(func(t core.Turn) bool {
				r, answered := call.Await(t, core.Fetch(core.Obj{Store: "a", Key: "k"}, 4, 5, checksum([]byte("bytes")), 7))
				if answered {
					got = r.Outcome
				}
				return answered
			}))
			if err != nil || got != c.want || f.a.opened("k") != c.opens {
				t.Errorf("%s after %d ordinary reads (%v), want %s after %d", got, f.a.opened("k"), err, c.want, c.opens)
			}
			if sunk := string(f.sinks.by[7]); (sunk == "bytes") != (c.want == core.OK) {
				t.Errorf("the sink has %q", sunk)
			}
			if len(measured) != 1 || <-measured != c.want {
				t.Error("the fetch is not measured once, with its outcome")
			}
		})
	}
}

func TestColdFilesAreReadConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, width, latency = 64, 16, 2 * time.Millisecond
		f := newFixture(t, func(o *Options) { o.Files = o.Stores })
		f.a.objects[objA.Key] = []byte("bytes")
		f.a.before = func(core.Op) (core.Outcome, error) { time.Sleep(latency); return core.OK, nil }
		var calls core.Group[core.Call]
		began := time.Now()
		err := f.Run(t.Context(), StepFunc(func(t core.Turn) bool {
			return calls.Run(t, files, width, func(i int, c *core.Call, t core.Turn) bool {
				_, answered := c.Await(t, core.Fetch(objA, 0, 5, checksum([]byte("bytes")), i))
				return answered
			})
		}))
		if took := time.Since(began); err != nil || len(f.sinks.by) != files || took > (1+files/width)*latency {
			t.Errorf("%d files are read in %v: %v", len(f.sinks.by), took, err)
		}
	})
}
