package driver

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/keys"
)

// passThrough is an Interceptor that changes nothing.
type passThrough struct{}

func (passThrough) Perform(_ context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	return send(op)
}
func (passThrough) Passes(*core.Op, *core.Reply) bool                           { return true }
func (passThrough) Hold(_ context.Context, _ *core.Op, r core.Reply) core.Reply { return r }

func TestReadsAfterASlotDoNotQueueBehindOthers(t *testing.T) {
	for _, interceptor := range []Interceptor{nil, passThrough{}} {
		for _, key := range []string{keys.Notices, keys.ChainPrefix("star", 1) + keys.PartHead} {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, func(o *Options) { o.Widths.Gets, o.Interceptor = 1, interceptor })
				release := make(chan struct{})
				defer close(release)
				f.meta.before = func(string) core.Outcome { <-release; return core.OK }
				for _, k := range []string{"in flight", "queued", key} {
					go f.Do(t.Context(), core.Get(k))
					synctest.Wait()
				}
				if got, want := slices.Concat(f.meta.gets...), []string{"in flight", key}; !slices.Equal(got, want) {
					t.Errorf("with interceptor %T the metastore was asked for %q, want %q", interceptor, got, want)
				}
			})
		}
	}
}

func TestABatchReadsEachKeyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, func(o *Options) { o.Widths.Gets = 1 })
		f.Do(t.Context(), core.Txn(core.Put("a", "a"), core.Put("b", "b")))
		release := make(chan struct{})
		f.meta.before = func(string) core.Outcome { <-release; return core.OK }
		for _, key := range []string{"a", "b", "a", "b"} { // The first is sent alone.
			go func() {
				if reply := f.Do(t.Context(), core.Get(key)); reply.Val != key {
					t.Errorf("row %s is read as %q", key, reply.Val)
				}
			}()
			synctest.Wait()
		}
		close(release)
		synctest.Wait()
		if got, want := slices.Concat(f.meta.gets...), []string{"a", "a", "b"}; !slices.Equal(got, want) {
			t.Errorf("the metastore was asked for %q, want %q", got, want)
		}
	})
}
