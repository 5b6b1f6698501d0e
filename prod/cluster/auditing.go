package cluster

import (
	"slices"
	"sync"
	"sync/atomic"

	"nova/core"
	"nova/core/keys"
	"nova/prod/auditlog"
	"nova/prod/driver"
)

// Auditing is the auditors that run in this process.
type Auditing struct {
	mu        sync.Mutex
	processes []string
	oldest    map[string]*[keys.Queues]auditlog.Overdue // of each process
	diaries   map[string]*auditlog.Log

	BackupOvertaken atomic.Bool                  // by compaction, at the last attempt
	FetchCache      atomic.Pointer[driver.Cache] // of the newest auditor, while it runs
	// LocalCopy is its staging file, if the slots are behind a network. The process's stars write to it, and readers read it.
	LocalCopy atomic.Pointer[driver.Staging]
}

// Note hears what an auditor notes of a queue.
func (a *Auditing) Note(process string, n core.Note, while core.Ms) {
	q, ok := auditlog.QueueOf(n.Key)
	a.mu.Lock()
	defer a.mu.Unlock()
	if of := a.oldest[process]; ok && of != nil {
		of[q].Hear(n, WallClock(), while)
	}
}

// OldestOf is by how much the oldest marker of a queue is past due, as auditors found it.
func (a *Auditing) OldestOf(q keys.Queue) (oldest core.Ms) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, of := range a.oldest {
		oldest = max(oldest, of[q].Age)
	}
	return oldest
}

// GrownOf is by how much the backlog of a queue has grown, if it has done so for minutes.
func (a *Auditing) GrownOf(q keys.Queue) (grown int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, diary := range a.diaries {
		grown += diary.Grown(q)
	}
	return grown
}

func (a *Auditing) Begin(diary *auditlog.Log) {
	process := diary.Process
	a.mu.Lock()
	defer a.mu.Unlock()
	a.processes = append(a.processes, process)
	if a.oldest == nil {
		a.oldest = map[string]*[keys.Queues]auditlog.Overdue{}
		a.diaries = map[string]*auditlog.Log{}
	}
	a.diaries[process] = diary
	a.oldest[process] = &[keys.Queues]auditlog.Overdue{}
}

func (a *Auditing) End(process string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.oldest, process)
	delete(a.diaries, process)
	a.processes = slices.DeleteFunc(a.processes, func(p string) bool { return p == process })
}

func (a *Auditing) All() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.processes)
}

// Any reports whether an auditor runs.
func (a *Auditing) Any() bool { return len(a.All()) > 0 }

// FetchCacheBytes returns the memory that the fetch cache of the newest auditor uses, or 0 if that has ended.
func (a *Auditing) FetchCacheBytes() int64 {
	if cache := a.FetchCache.Load(); cache != nil {
		return cache.Used()
	}
	return 0
}
