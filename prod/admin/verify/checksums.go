package verify

import (
	"cmp"
	"slices"
	"sync"

	"nova/core"
	"nova/core/law"
)

// chunkSum is a range of an object whose checksum a judge has asked for.
type chunkSum struct {
	off, n int64
	crc    uint32
	ok     bool
}

func byRange(a, b chunkSum) int { return cmp.Or(cmp.Compare(a.off, b.off), cmp.Compare(a.n, b.n)) }

// chunkSums lets a verification cost one request an object, many at a time. A judge asks for one
// checksum after the other, so it first gets those of the footers. Then the bytes are read.
type chunkSums map[core.Obj][]chunkSum

// assume answers with the claimed checksums, and records the questions.
func (c chunkSums) assume(claimed law.Checksum) law.Checksum {
	return func(o core.Obj, off, n int64) (uint32, bool) {
		crc, ok := claimed(o, off, n)
		c[o] = append(c[o], chunkSum{off, n, crc, ok})
		return crc, ok
	}
}

// read replaces the assumed checksums by those of the bytes, and reports whether all were right.
func (c chunkSums) read(l *look) (right bool) {
	objects := make(chan core.Obj, len(c))
	for o, sums := range c {
		slices.SortFunc(sums, byRange)
		c[o] = slices.Compact(sums)
		objects <- o
	}
	close(objects)
	right = true
	var mu sync.Mutex
	var workers sync.WaitGroup
	for range min(tailWidth, len(c)) {
		workers.Go(func() {
			reader, same := checksummer{c: l.c, ctx: l.ctx}, true
			defer reader.close()
			for o := range objects {
				for i, assumed := range c[o] {
					sum := &c[o][i]
					sum.crc, sum.ok = reader.checksumOf(o, sum.off, sum.n)
					same = same && *sum == assumed
				}
			}
			mu.Lock()
			defer mu.Unlock()
			right = right && same
			l.checksums.total += reader.total
			l.checksums.failed = cmp.Or(l.checksums.failed, reader.failed)
		})
	}
	workers.Wait()
	return right
}

// or answers with the checksums that were read, and asks other for the rest.
func (c chunkSums) or(other law.Checksum) law.Checksum {
	return func(o core.Obj, off, n int64) (uint32, bool) {
		if i, found := slices.BinarySearchFunc(c[o], chunkSum{off: off, n: n}, byRange); found {
			return c[o][i].crc, c[o][i].ok
		}
		return other(o, off, n)
	}
}
