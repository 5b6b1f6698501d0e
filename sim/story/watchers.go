package story

import (
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// Watchers follows which markers watch some objects, by the judgement of package law.
type Watchers struct {
	judge   *law.Judge
	objects []*watched
}

// watched is an object with the existing markers of its key or chain, and whether each watches it.
type watched struct {
	Subject
	store   core.Store
	markers map[string]bool
}

// WatchChange says that a marker begins or ceases to watch an object.
type WatchChange struct {
	Object, Marker, Queue string
	Begins                bool
}

// NewWatchers prepares to follow the objects with some keys through the events of a run.
func NewWatchers(all []*sim.Event, objects []string) *Watchers {
	var w Watchers
	stores := map[string]core.Store{}
	for _, e := range all {
		if w.judge == nil && e.Env != nil {
			w.judge = law.NewJudge(&e.Env.Dials, &e.Env.Stores, nil)
		}
		if e.Op != nil && e.Op.IsStore() && stores[e.Op.Key] == "" {
			stores[e.Op.Key] = e.Op.Store
		}
	}
	for _, key := range objects {
		if store := stores[key]; store != "" && w.judge != nil {
			w.objects = append(w.objects, &watched{NewSubject(key), store, map[string]bool{}})
		}
	}
	return &w
}

// Follow takes the next event, and returns how the watchers have changed.
func (w *Watchers) Follow(e *sim.Event) (changes []WatchChange) {
	var rows []string
	for i := range e.Changes {
		c := &e.Changes[i]
		if (c.Kind == world.RowPut || c.Kind == world.RowDel) && !strings.HasPrefix(c.Key, keys.ChangePrefix) && w.objects != nil {
			w.judge.Apply(checks.LawChange(c))
			rows = append(rows, c.Key)
		}
	}
	for _, o := range w.objects {
		if !o.note(rows) {
			continue
		}
		for _, marker := range slices.Sorted(maps.Keys(o.markers)) {
			if watches := w.judge.Watches(marker, core.Obj{Store: o.store, Key: o.Key}); watches != o.markers[marker] {
				_, queue := o.RelationTo(marker, "")
				changes, o.markers[marker] = append(changes, WatchChange{o.Key, marker, queue, watches}), watches
			}
		}
		for i := range e.Changes {
			if e.Changes[i].Kind == world.RowDel {
				delete(o.markers, e.Changes[i].Key)
			}
		}
	}
	return changes
}

// note adds the object's markers among some changed rows, and reports whether any row concerns it.
func (o *watched) note(rows []string) (concerns bool) {
	for _, key := range rows {
		relation, _ := o.RelationTo(key, "")
		if _, known := o.markers[key]; relation == Watches && !known {
			o.markers[key] = false
		}
		concerns = concerns || relation != Unrelated
	}
	return concerns
}

// tellWatchers makes an event of the changes that one write has made to the subjects' watchers, or nil.
func tellWatchers(e *sim.Event, changes []WatchChange) *Event {
	if changes == nil {
		return nil
	}
	var begin, cease []string
	for _, c := range changes {
		if c.Begins {
			begin = append(begin, c.Queue)
		} else {
			cease = append(cease, c.Queue)
		}
	}
	begin, cease = slices.Compact(begin), slices.Compact(cease)
	// If the marker itself is unchanged, a cursor has moved.
	row := &e.Changes[max(0, slices.IndexFunc(e.Changes, func(c world.Change) bool { return c.Key == changes[0].Marker }))]
	t := &Event{Verb: changeVerbs[row.Kind], Object: changedName(row)}
	switch {
	case slices.Equal(begin, cease):
		t.Why, t.weight = strings.Join(begin, ", ")+" will come again", 30
	case cease == nil:
		t.Why, t.weight = "watched by "+strings.Join(begin, ", "), 60
	default:
		t.Why, t.weight = strings.Join(cease, ", ")+" watches it no longer"+when(begin != nil, ", but %s does", strings.Join(begin, ", ")), 70
	}
	return t
}
