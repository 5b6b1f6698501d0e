package scrub

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/internal/fanout"
)

const (
	// windowObjects bounds a window, and so the memory of a part: about 12 MiB.
	windowObjects = 1 << 16
	// windowPages bounds the pages of rows for one window, and so the work that a restart repeats.
	windowPages = 1 << 12
	// listPage is the longest listing that takes one request. A store's adapter asks for one key more.
	listPage = 999
)

// window compares the objects that some rows need with listings. Rows and objects sort differently, so it first
// gathers a bounded number of objects. Each listing then begins at the first object that is not compared yet,
// and so skips the objects of other windows where it can.
type window struct {
	gathered core.Results[object]
	pages    int
	end      string // the position behind the gathered rows
	last     bool   // no rows follow

	closed  bool
	objects []object     // sorted by key; immutable
	stores  []core.Store // that are yet to be listed; immutable
	next    int          // the first object that is not compared in the first of them
	after   string       // the last key that it has listed
	differs core.Results[bool]
	calls   fanout.Calls
}

// gather adds the objects of a page of rows, and closes the window if it is full.
func (w *window) gather(d *core.Dials, objects []object, end string, last bool) {
	for _, o := range objects {
		w.gathered.Insert(w.gathered.Len(), o)
	}
	w.pages, w.end, w.last = w.pages+1, end, last
	if !last && w.gathered.Len() < d.Limit(windowObjects) && w.pages < d.Limit(windowPages) {
		return
	}
	w.objects = slices.SortedFunc(slices.Values(w.gathered.All()), func(a, b object) int { return strings.Compare(a.key, b.key) })
	w.closed, w.gathered = true, core.Results[object]{}
	w.differs.Make(len(w.objects))
	for _, o := range w.objects {
		for _, store := range o.stores {
			if !slices.Contains(w.stores, store) {
				w.stores = append(slices.Clip(w.stores), store)
			}
		}
	}
}

// compare sends one listing under a prefix. After the last one it returns a batch, and the window is empty again.
func (w *window) compare(t core.Turn, d *core.Dials, prefix string) (*batch, core.Verdict) {
	if w.findNext() {
		page, v := w.calls.One(t, func() core.Op {
			key := w.objects[w.next].key
			return core.List(w.stores[0], prefix, max(w.after, key[:len(key)-1]), d.Limit(listPage))
		})
		switch {
		case v == core.Working:
			return nil, v
		case page.Retired():
			w.next = len(w.objects)
		case v != core.Done:
			return nil, v
		default:
			w.takePage(page)
		}
	}
	if w.findNext() {
		return nil, core.Done
	}
	found := &batch{objects: int64(len(w.objects)), position: w.end, last: w.last}
	for i, differs := range w.differs.All() {
		if differs {
			found.suspects = append(found.suspects, w.objects[i])
		}
	}
	*w = window{}
	return found, core.Done
}

// findNext goes on to the next object and store that are to be compared, and reports whether there are any.
func (w *window) findNext() bool {
	for ; len(w.stores) > 0; w.stores, w.next, w.after = w.stores[1:], 0, "" {
		for ; w.next < len(w.objects); w.next++ {
			if slices.Contains(w.objects[w.next].stores, w.stores[0]) {
				return true
			}
		}
	}
	return false
}

// takePage compares the objects up to the end of a page.
func (w *window) takePage(page *core.Reply) {
	if n := len(page.Items); n > 0 {
		w.after = page.Items[n-1].Key
	}
	for ; w.next < len(w.objects) && (!page.More || w.objects[w.next].key <= w.after); w.next++ {
		o := &w.objects[w.next]
		i, listed := slices.BinarySearchFunc(page.Items, o.key, func(item core.Item, key string) int { return strings.Compare(item.Key, key) })
		if slices.Contains(o.stores, w.stores[0]) && (!listed || page.Items[i].Size != o.size) {
			w.differs.Set(w.next, true)
		}
	}
}
