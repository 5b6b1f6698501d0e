package memstores

import (
	"fmt"

	"k8s.io/utils/third_party/forked/golang/btree"

	"nova/core"
)

// deletedKeys are kept as by a store with soft delete or versioning: no listing shows them, and each has to pass them.
type deletedKeys struct {
	perPage    int // 0: they are not kept
	byBucket   map[core.Store]*btree.BTree[deletedRun]
	emptyPages int
}

// deletedRun is some deleted keys that sort together.
type deletedRun struct {
	key string
	n   int
}

// ChargeDeleted keeps the keys that are deleted over S3 from now on. A page of a listing ends when it has passed so
// many of them, even if it is empty.
func (m *Model) ChargeDeleted(perPage int) { m.Locked(func() { m.deleted.perPage = perPage }) }

// AddDeleted adds so many deleted keys, which sort first in a folder. That begins with the cluster's id. Call ChargeDeleted first.
func (m *Model) AddDeleted(bucket core.Store, folder string, n int) {
	m.Locked(func() {
		for i := 0; i < n; i += m.deleted.perPage {
			m.deleted.add(bucket, fmt.Sprintf("%s-%012d", folder, i), min(n-i, m.deleted.perPage))
		}
	})
}

// EmptyPages counts the pages that deleted keys have left empty.
func (m *Model) EmptyPages() (n int) {
	m.Locked(func() { n = m.deleted.emptyPages })
	return n
}

func (d *deletedKeys) add(bucket core.Store, key string, n int) {
	if d.perPage == 0 {
		return
	}
	if d.byBucket == nil {
		d.byBucket = map[core.Store]*btree.BTree[deletedRun]{}
	}
	if d.byBucket[bucket] == nil {
		d.byBucket[bucket] = btree.New(32, func(a, b deletedRun) bool { return a.key < b.key })
	}
	d.byBucket[bucket].ReplaceOrInsert(deletedRun{key, n})
}

// pageEnd returns the deleted key at which a page ends that begins after a key, or "" if it reaches the end of its prefix.
func (m *Model) pageEnd(bucket core.Store, prefix, after string) (end string) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	runs, passed := m.deleted.byBucket[bucket], 0
	if runs == nil {
		return ""
	}
	runs.AscendRange(deletedRun{key: max(prefix, after+"\x00")}, deletedRun{key: prefix + afterAll}, func(run deletedRun) bool {
		passed += run.n
		if passed >= m.deleted.perPage {
			end = run.key
		}
		return end == ""
	})
	return end
}
