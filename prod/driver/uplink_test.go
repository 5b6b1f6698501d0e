package driver

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

// sharedLink is a store whose uploads share a link equally.
type sharedLink struct {
	ObjectStore
	perSecond int64

	mu                 sync.Mutex
	sent, flying, most int64
}

func (l *sharedLink) Do(ctx context.Context, _ core.Op, body *Body) (core.Reply, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flying++
	l.most = max(l.most, l.flying)
	defer func() { l.flying-- }()
	for left := body.N; left > 0; {
		l.mu.Unlock()
		time.Sleep(time.Second / 10)
		l.mu.Lock()
		if ctx.Err() != nil {
			return unknown, ctx.Err()
		}
		share := min(left, l.perSecond/10/l.flying)
		left, l.sent = left-share, l.sent+share
	}
	return core.Reply{}, nil
}

const rewriteBytes = 16 << 20

// rewrite uploads some objects at once, each until it is stored, and returns how many bytes were sent for each of theirs.
func (l *sharedLink) rewrite(t *testing.T, d *Driver, objects int) float64 {
	l.sent = 0
	body := []core.Piece{{Kind: core.Range, From: core.Obj{Store: "s", Key: "data/source"}, Len: rewriteBytes}}
	var all sync.WaitGroup
	for i := range objects {
		all.Go(func() {
			for range 10 {
				create := core.Create(core.Obj{Store: "s", Key: fmt.Sprint("data/", i)}, body, d.options.Dials.NotAfter(d.options.Now()))
				if d.Do(t.Context(), create).Outcome == core.OK {
					return
				}
			}
			t.Error("an object is never stored")
		})
	}
	all.Wait()
	return float64(l.sent) / float64(objects*rewriteBytes)
}

func TestRewritesAdaptToTheirLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &sharedLink{perSecond: 1 << 20}
		d := driverOver(t, link, nil)
		if ratio := link.rewrite(t, d, 6); ratio != 1 {
			t.Errorf("a slow link carries %.2f times the bytes", ratio)
		}
		link.perSecond = 100 << 20
		if ratio := link.rewrite(t, d, 32); ratio != 1 || link.most < 8 {
			t.Errorf("a fast link carries %.2f times the bytes, and at most %d uploads", ratio, link.most)
		}
		link.perSecond = 1 << 20
		if ratio := link.rewrite(t, d, 6); ratio > 2 {
			t.Errorf("a link that has become slow carries %.2f times the bytes", ratio)
		}
	})
}
