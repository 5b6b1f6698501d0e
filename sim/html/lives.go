package html

import (
	"fmt"
	"slices"
	"strings"

	"nova/core/keys"
	"nova/internal/drawing"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/story"
	"nova/sim/world"
)

// objectFollower follows one object through the changes of a run.
type objectFollower struct {
	Object
	subject  story.Subject
	replicas int
	open     map[string]int // index in Watchers of each row that stands
}

// follow takes a change of an event in.
func (f *objectFollower) follow(c *world.Change, event int) {
	switch c.Kind {
	case world.ObjectPut:
		if c.Key != f.Key {
			return
		}
		if f.replicas++; f.replicas == 1 {
			f.Lives = append(f.Lives, drawing.Span{From: event, To: -1})
		}
	case world.ObjectDel:
		if c.Key != f.Key {
			return
		}
		if f.replicas--; f.replicas == 0 {
			f.Lives[len(f.Lives)-1].To = event
		}
	case world.RowPut, world.RowDel:
		rel, kind := f.subject.RelationTo(c.Key, c.Val)
		if rel != story.Watches {
			f.setWatcher(c.Key, kind, c.Kind == world.RowPut && rel == story.Names, event)
		}
	}
}

// setWatcher says whether a row names or watches the object from an event on.
func (f *objectFollower) setWatcher(row, kind string, watches bool, event int) {
	w, isOpen := f.open[row]
	if watches && !isOpen {
		f.open[row] = len(f.Watchers)
		f.Watchers = append(f.Watchers, drawing.Watch{Kind: kind, Row: row, From: event, To: -1})
	} else if !watches && isOpen {
		f.Watchers[w].To = event
		delete(f.open, row)
	}
}

// addObjects adds the objects that are shown, with their lives and watchers. It must follow them
// from the beginning of the run.
func (d *Data) addObjects(all []*sim.Event, from, to int, st *story.Story) {
	named := map[string]bool{}
	if st != nil {
		for i := range st.Subjects {
			named[st.Subjects[i].Key] = true
		}
	}
	chosen := d.chooseObjects(all, from, to, named)
	lives := make([]*objectFollower, len(chosen))
	for i, k := range chosen {
		lives[i] = &objectFollower{Object: Object{Key: k, Named: named[k], Suspect: named[k] && !isBookkeeping(k)}, subject: story.NewSubject(k), open: map[string]int{}}
	}
	watchers := story.NewWatchers(all, chosen)
	for i, e := range all[:to] {
		k := max(0, i-from)
		for _, c := range watchers.Follow(e) {
			lives[slices.Index(chosen, c.Object)].setWatcher(c.Marker, c.Queue, c.Begins, k)
		}
		for c := range e.Changes {
			for _, l := range lives {
				l.follow(&e.Changes[c], k)
			}
		}
	}
	for _, l := range lives {
		if l.Lives == nil {
			continue
		}
		// Leave out what was over before the first event that is shown, except an object's
		// last life.
		over := slices.IndexFunc(l.Lives, func(s drawing.Span) bool { return from == 0 || s.To != 0 })
		if over < 0 {
			over = len(l.Lives) - 1
		}
		l.Lives = l.Lives[over:]
		l.Watchers = slices.DeleteFunc(l.Watchers, func(w drawing.Watch) bool { return w.To >= 0 && w.To <= 0 && from > 0 })
		d.Objects = append(d.Objects, l.Object)
	}
}

// isBookkeeping reports whether an object holds no records, as those of backups and of the change log.
// No row watches these.
func isBookkeeping(key string) bool { return strings.HasPrefix(key, keys.OwnPrefix) }

// chooseObjects returns the keys of the objects that are shown, and notes what it leaves out. First
// come those that the breach names. Then follow the objects with records that the events [from, to)
// write or delete, in the order of their first writes. If they are too many, the last are kept.
func (d *Data) chooseObjects(all []*sim.Event, from, to int, named map[string]bool) []string {
	var written []string
	lastEvent := map[string]int{}
	for i, e := range all[:to] {
		for k := range e.Changes {
			if c := &e.Changes[k]; c.Kind == world.ObjectPut || c.Kind == world.ObjectDel {
				if _, seen := lastEvent[c.Key]; !seen {
					written = append(written, c.Key)
				}
				lastEvent[c.Key] = i
			}
		}
	}
	var first, others []string
	bookkeeping := 0
	for _, key := range written {
		switch {
		case named[key]:
			first = append(first, key)
		case lastEvent[key] < from:
		case isBookkeeping(key):
			bookkeeping++
		default:
			others = append(others, key)
		}
	}
	if bookkeeping > 0 {
		d.Omitted = append(d.Omitted, fmt.Sprintf("the lives of %s without records, such as backups and the change log", human.Count(bookkeeping, "object")))
	}
	if excess := min(len(first)+len(others)-PageObjects, len(others)); excess > 0 {
		d.Omitted = append(d.Omitted, fmt.Sprintf("the lives of the oldest %s with records", human.Count(excess, "object")))
		others = others[excess:]
	}
	return append(first, others...)
}
