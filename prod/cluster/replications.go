package cluster

import (
	"slices"
	"sync"
)

// Replication is the chain of a star.
type Replication interface {
	Replicas() (star string, count ReplicaCount, hasChain bool)
}

// ReplicaCount is how many stores in use a chain has, and how many it should have.
type ReplicaCount struct{ Have, Configured int }

// Replications are those of the stars that run in a process.
type Replications struct {
	mu   sync.Mutex
	list []Replication
}

// Add enters a star that has started.
func (l *Replications) Add(r Replication) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, r)
}

// Remove takes a star out that has ended.
func (l *Replications) Remove(r Replication) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = slices.DeleteFunc(l.list, func(x Replication) bool { return x == r })
}

// Counts returns the replicas of each star that has a chain.
func (l *Replications) Counts() map[string]ReplicaCount {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]ReplicaCount{}
	for _, r := range l.list {
		if star, count, hasChain := r.Replicas(); hasChain {
			all[star] = count
		}
	}
	return all
}
