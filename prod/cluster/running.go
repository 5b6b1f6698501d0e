package cluster

import (
	"context"
	"slices"
	"strings"
	"sync"
)

// Running is the stars and auditors of this process.
type Running struct {
	mu    sync.Mutex
	names []string
}

// Add enters a name until ctx ends.
func (r *Running) Add(ctx context.Context, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.names = append(r.names, name)
	context.AfterFunc(ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		i := slices.Index(r.names, name)
		r.names = slices.Delete(r.names, i, i+1)
	})
}

// describe returns "" if nothing runs.
func (r *Running) describe() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.names) == 0 {
		return ""
	}
	return strings.Join(r.names, " and ") + " (" + Operator() + ")"
}
