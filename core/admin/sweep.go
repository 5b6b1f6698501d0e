package admin

import (
	"nova/core"
	"nova/core/keys"
)

// sweep deletes what stands under a star's chain prefix, store by store, page by page. This
// prefix is finite, and nothing is written there any more.
// What is no slot of the star is foreign: it is counted, named, and left alone.
type sweep struct {
	call    core.Call
	begun   bool
	store   int // index of the store that is swept
	after   string
	read    bool     // the page is read
	more    bool     // another page follows
	page    []string // keys to delete; immutable
	deletes core.Group[core.Call]
	unsure  string // a store in which something may still stand
}

// step sweeps every store. Again: something may still stand, and Report says where.
func (w *sweep) step(t core.Turn, e *core.Env, star string, stores []core.Store, report *Report) core.Verdict {
	if !w.begun {
		w.begun, report.Foreign, report.Named = true, 0, nil
	}
	for w.store < len(stores) {
		store := stores[w.store]
		if !w.read {
			r, answered := w.call.AwaitFunc(t, func() core.Op {
				return core.List(store, keys.StarPrefix(star), w.after, e.Dials.DeleteBatch)
			})
			if !answered {
				return core.Working
			}
			if r.Outcome != core.OK { // The other stores do not wait for this one.
				if !r.Retired() {
					w.unsure = string(store)
				}
				w.nextStore()
				continue
			}
			w.takePage(star, store, r, report)
		}
		if !w.deletes.Run(t, len(w.page), e.Dials.DeleteBatch, func(i int, c *core.Call, t core.Turn) bool {
			return w.delete(t, c, core.Obj{Store: store, Key: w.page[i]}, report)
		}) {
			return core.Working
		}
		if w.deletes, w.page, w.read = (core.Group[core.Call]{}), nil, false; !w.more {
			w.nextStore()
		}
	}
	unsure := w.unsure
	if *w = (sweep{}); unsure != "" {
		return report.stop(Unanswered, unsure)
	}
	return core.Done
}

func (w *sweep) nextStore() { *w = sweep{begun: true, store: w.store + 1, unsure: w.unsure} }

func (w *sweep) takePage(star string, store core.Store, r *core.Reply, report *Report) {
	w.page, w.read, w.more = make([]string, 0, len(r.Items)), true, r.More && len(r.Items) > 0
	for i := range r.Items {
		key := r.Items[i].Key
		w.after = max(w.after, key)
		if of, _, _, err := keys.ParseSlot(key); err != nil || of != star {
			report.foreign(core.Obj{Store: store, Key: key})
			continue
		}
		w.page = append(w.page, key)
	}
}

func (w *sweep) delete(t core.Turn, c *core.Call, o core.Obj, report *Report) bool {
	r, answered := c.Await(t, core.Delete(o))
	switch {
	case !answered:
		return false
	case r.Outcome == core.OK || r.Outcome == core.Absent:
		report.Swept++
		t.Note(core.NotePrefixSwept, 1)
	default:
		w.unsure = string(o.Store)
	}
	return true
}
