package driver

import (
	"context"
	"fmt"
	"sync"

	"nova/core"
)

// queueDepth is how many requests wait in a queue before Push blocks.
const queueDepth = 1024

// Queue connects clients in the process with a machine. Push hands a request in, and
// the machine takes it (KTake). The machine gives an answer (KGive), and Answer hands it
// out. The values say which answer belongs to which request. The methods may be called
// from many goroutines.
type Queue struct {
	name string
	in   chan string

	mu    sync.Mutex
	out   []string
	ready chan struct{} // holds a token while out is not empty
}

// QueueNamed returns the queue of a name. The first call, from either side, makes it.
func (d *Driver) QueueNamed(name string) *Queue {
	d.mu.Lock()
	defer d.mu.Unlock()
	q, ok := d.queues[name]
	if !ok {
		q = &Queue{name: name, in: make(chan string, queueDepth), ready: make(chan struct{}, 1)}
		d.queues[name] = q
	}
	return q
}

// Push hands a request to the machine. It blocks while the queue is full, until
// ctx ends.
func (q *Queue) Push(ctx context.Context, val string) error {
	select {
	case q.in <- val:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("push a request into queue %s, which holds %d: %w", q.name, len(q.in), context.Cause(ctx))
	}
}

// TryPush pushes without waiting, and reports whether there was room.
func (q *Queue) TryPush(val string) bool {
	select {
	case q.in <- val:
		return true
	default:
		return false
	}
}

// Answer returns the machine's next answer, and blocks until there is one, or ctx ends. An answer
// that waits already is returned even then.
func (q *Queue) Answer(ctx context.Context) (string, error) {
	select {
	case <-q.ready:
	case <-ctx.Done():
		select {
		case <-q.ready:
		default:
			return "", fmt.Errorf("await an answer from queue %s: %w", q.name, context.Cause(ctx))
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	val := q.out[0]
	if q.out = q.out[1:]; len(q.out) > 0 {
		q.ready <- struct{}{}
	} else {
		q.out = nil
	}
	return val, nil
}

// tryQueueOp performs a KGive, or a KTake for which a request waits, and reports whether op was one.
func (d *Driver) tryQueueOp(op *core.Op) (reply core.Reply, ok bool) {
	if op.Kind == core.KGive {
		d.QueueNamed(op.Key).giveAnswer(op.Val)
		return reply, true
	}
	if op.Kind == core.KTake {
		select {
		case reply.Val, ok = <-d.QueueNamed(op.Key).in:
		default:
		}
	}
	return reply, ok
}

// takeRequest performs KTake: it blocks until there is a request.
func (q *Queue) takeRequest(ctx context.Context) core.Reply {
	select {
	case val := <-q.in:
		return core.Reply{Val: val}
	case <-ctx.Done():
		return unknown
	}
}

// giveAnswer performs KGive. It never blocks: otherwise a client that went away would stop
// the machine.
func (q *Queue) giveAnswer(val string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.out = append(q.out, val); len(q.out) == 1 {
		q.ready <- struct{}{}
	}
}
