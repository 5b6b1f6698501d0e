package verify

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"

	"nova/core"
	"nova/core/law"
)

// mostListed bounds the breaches that are kept as text.
const mostListed = 10_000

// breaches is what a look has found, and every earlier look too. A slow look at a busy cluster can
// meet millions that are only concurrent work, so each is remembered by its hash.
type breaches struct {
	earlier   []uint64 // ascending; nil in the first look
	hashes    []uint64
	listed    []law.Breach
	unwatched int64
}

var hashSeed = maphash.MakeSeed()

// add keeps the breaches that the earlier looks have shown too, and returns their objects without a watcher.
func (f *breaches) add(found []law.Breach) (unwatched []core.Obj) {
	for _, b := range found {
		hash := maphash.Comparable(hashSeed, b)
		if _, shown := slices.BinarySearch(f.earlier, hash); !shown && f.earlier != nil {
			continue
		}
		f.hashes = append(f.hashes, hash)
		if len(f.listed) < mostListed {
			f.listed = append(f.listed, b)
		}
		if object, ok := unwatchedObject(b); ok {
			unwatched = append(unwatched, object)
			f.unwatched++
		}
	}
	return slices.Compact(unwatched) // An object and its uploads have one key.
}

// sort also removes repetitions: a row that several parts have may break a law in each.
func (f *breaches) sort() {
	slices.Sort(f.hashes)
	slices.SortFunc(f.listed, func(a, b law.Breach) int {
		return cmp.Or(cmp.Compare(a.Law, b.Law), cmp.Compare(a.Key, b.Key), cmp.Compare(a.What, b.What))
	})
	f.hashes, f.listed = slices.Compact(f.hashes), slices.Compact(f.listed)
}

// unwatchedObject returns the settled object, or the key of the upload, that a breach of law 1 is about.
func unwatchedObject(b law.Breach) (object core.Obj, ok bool) {
	name, _, _ := strings.Cut(b.Key, "?upload=")
	store, key, _ := strings.Cut(name, ":")
	return core.Obj{Store: core.Store(store), Key: key}, b.Law == law.Watched && strings.HasPrefix(key, "data/")
}
