package streams

import (
	"context"
	"sync"
	"time"

	"nova/internal/retry"
)

// openers lets one request at a time open a stream, or poll for its leader. The others wait for its end. A star
// tries the opens of one stream in turn, and their polls would slow down the settlement that all are waiting for.
type openers struct {
	mu sync.Mutex
	of map[uint64]chan struct{} // by the stream's id; it is closed when that request has finished
}

// enter makes a request the stream's opener, or returns the end of another that is.
func (o *openers) enter(id uint64, own chan struct{}) (other <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if opener := o.of[id]; opener != nil && opener != own {
		return opener
	}
	if o.of == nil {
		o.of = map[uint64]chan struct{}{}
	}
	o.of[id] = own
	return nil
}

// leave follows each request that may have entered.
func (o *openers) leave(id uint64, own chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.of[id] == own {
		delete(o.of, id)
	}
	close(own)
}

// await pauses the opener, and lets any other request wait for it.
func (o *openers) await(ctx context.Context, id uint64, own chan struct{}, pause time.Duration) {
	other := o.enter(id, own)
	if other == nil {
		_ = retry.Sleep(ctx, pause) // The caller checks ctx.
		return
	}
	select {
	case <-other:
	case <-ctx.Done():
	}
}
