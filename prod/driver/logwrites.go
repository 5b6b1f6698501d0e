package driver

import (
	"context"
	"slices"
	"sync"

	"nova/core"
	"nova/internal/sizes"
)

// rememberedLogs is how many objects of the change log a store remembers: more than a process
// writes at once.
const rememberedLogs = 16

// logWrites spares a store the second create of an object of the change log. Flushes that overlap
// often read the same changes, and Exists is success for them.
type logWrites struct {
	mu     sync.Mutex
	recent []*logWrite // oldest first
}

type logWrite struct {
	key    string
	done   chan struct{}
	stored bool // once done is closed
}

// once calls create, unless an earlier call for the key stores the object.
func (l *logWrites) once(ctx context.Context, key string, create func() (core.Reply, error)) (core.Reply, error) {
	for {
		w, own := l.find(key)
		if own {
			reply, err := create()
			l.end(w, reply.Outcome == core.OK || reply.Outcome == core.Exists)
			return reply, err
		}
		select {
		case <-w.done:
			if w.stored {
				return core.Reply{Outcome: core.Exists}, nil
			}
		case <-ctx.Done():
			return unknown, ctx.Err()
		}
	}
}

// find returns the write of a key, and reports whether it is new.
func (l *logWrites) find(key string) (_ *logWrite, own bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.recent, func(w *logWrite) bool { return w.key == key }); i >= 0 {
		return l.recent[i], false
	}
	w := &logWrite{key: key, done: make(chan struct{})}
	l.recent = append(l.recent[max(0, len(l.recent)-sizes.Limit(rememberedLogs, 2)+1):], w)
	return w, true
}

func (l *logWrites) end(w *logWrite, stored bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.stored = stored; !stored {
		l.recent = slices.DeleteFunc(l.recent, func(other *logWrite) bool { return other == w })
	}
	close(w.done)
}
