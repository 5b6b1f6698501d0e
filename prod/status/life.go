package status

import (
	"nova/core"
	"nova/internal/drawing"
)

// Life is when an object stands, and what names or watches it meanwhile, in milliseconds. It
// reaches into the future, as far as the rows of now say what comes. Times that nobody has
// written down are about right.
type Life struct {
	drawing.Life
	Object string `json:"object"`
}

// life is the life of the object that is explained.
func (e *Explanation) life() *Life {
	if e.Life == nil {
		e.Life = &Life{Object: e.Name, Life: drawing.Life{Lives: []drawing.Span{{To: -1}}}}
	}
	return e.Life
}

// stands says when the object was written: the earliest time counts, of those that stores tell.
func (e *Explanation) stands(since core.Ms) {
	if l := &e.life().Lives[0]; since > 0 && (l.From == 0 || int(since) < l.From) {
		l.From = int(since)
	}
}

// goes says when the object goes.
func (e *Explanation) goes(at core.Ms) { e.life().Lives[0].To = int(at) }

// watched adds a row that names or watches the object. Since 0 is since it was written, and
// until 0 for as long as it stands.
func (e *Explanation) watched(kind, row string, since, until core.Ms) {
	w := drawing.Watch{Kind: kind, Row: row, From: int(since), To: int(until)}
	if until == 0 {
		w.To = -1
	}
	e.life().Watchers = append(e.life().Watchers, w)
}

// Known reports whether the object stands, and since when: only then there is something to draw.
func (l *Life) Known() bool { return l != nil && l.Lives[0].From > 0 }
