package html

import (
	"bytes"
	"fmt"
	"html/template"
	"math"
	"os"
	"slices"
	"strings"

	"nova/core/keys"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/story"
)

// WritePicture runs a record again, and draws the life of some records in it as an SVG: first in
// a slot, and then in the settled object that replaces the slot. If the run has no such pair, the
// picture has one object, or says that there is none. If the run violates an invariant about an object,
// the picture has that object.
func WritePicture(path string, rec *record.Record, scene func(*sim.Sim)) error {
	d := &Data{Title: fmt.Sprintf("Seed %d", rec.Seed)}
	var all []*sim.Event
	x := record.Watched(rec, scene, nil, func(e *sim.Event) {
		all = append(all, e)
		d.Events = append(d.Events, Event{At: e.At})
	}, nil)
	var st *story.Story
	if b := x.Report.Breach; b != nil {
		st, d.Breach = story.Tell(all, b), &Breach{Law: story.Invariant(b.Law)}
	}
	d.addObjects(all, 0, len(all), st)
	if err := os.WriteFile(path, d.picture(d.choosePictured()), 0o666); err != nil {
		return fmt.Errorf("write the picture: %w", err)
	}
	return nil
}

// watchWords says what a row is to the object that it names or watches. Rows are drawn in this order.
var watchWords = []struct{ kind, text string }{
	{"settle", "a marker: settle it if its star dies"},
	{"orphan", "its intent: delete it if no ref comes"},
	{"denorm", "a marker: rewrite it"},
	{"ref", "refs name it: readers find it"},
	{"trimcheck", "a marker: delete it when it is rewritten"},
	{"reap", "a marker: delete it when it is dead"},
	{"gc", "a marker: move what is alive"},
}

// choosePictured returns the object that the violation names, or a slot and the settled object that got
// its ref, or else one object, or none.
func (d *Data) choosePictured() (chosen []*Object) {
	if i := slices.IndexFunc(d.Objects, func(o Object) bool { return o.Suspect }); i >= 0 {
		return []*Object{&d.Objects[i]}
	}
	var best []int
	consider := func(objects ...*Object) {
		if rank := d.rank(objects); slices.Compare(rank, best) > 0 {
			chosen, best = objects, rank
		}
	}
	for i := range d.Objects {
		before := &d.Objects[i]
		consider(before)
		for k := range d.Objects {
			if after := &d.Objects[k]; isSlot(before) && !isSlot(after) && handsOver(before, after) {
				consider(before, after)
			}
		}
	}
	return chosen
}

// rank says how good a picture some objects make. A pair comes first, then objects that are always
// watched, then those that are deleted in the run, and then those with most rows to see.
func (d *Data) rank(objects []*Object) []int {
	watched, deleted := 0, 0
	for _, o := range objects {
		if isAlwaysWatched(o) {
			watched++
		}
		if len(o.Lives) == 1 && o.Lives[0].To >= 0 {
			deleted++
		}
	}
	return []int{len(objects), watched, deleted, d.visible(objects...)}
}

func isSlot(o *Object) bool { return strings.HasPrefix(o.Key, keys.SlotsPrefix) }

// isAlwaysWatched reports whether a row names or watches an object throughout its first life.
func isAlwaysWatched(o *Object) bool {
	life := o.Lives[0]
	watchedTo := life.From
	for _, w := range o.Watchers { // They are in the order of their beginnings.
		if w.From <= watchedTo {
			if w.To < 0 {
				return true
			}
			watchedTo = max(watchedTo, w.To)
		}
	}
	return life.To >= 0 && watchedTo >= life.To
}

// handsOver reports whether a ref left one object in the same event in which a ref came to another.
func handsOver(before, after *Object) bool {
	for _, b := range before.Watchers {
		for _, a := range after.Watchers {
			if b.Kind == "ref" && a.Kind == "ref" && b.To == a.From {
				return true
			}
		}
	}
	return false
}

// visible counts the kinds of rows that stand for a fiftieth of the picture or more.
func (d *Data) visible(objects ...*Object) (n int) {
	from, to := d.times(objects...)
	for _, o := range objects {
		for _, w := range watchWords {
			longest := 0.0
			for _, r := range o.Watchers {
				if r.Kind == w.kind {
					longest = max(longest, d.at(r.To)-d.at(r.From))
				}
			}
			if longest*50 > to-from {
				n++
			}
		}
	}
	return n
}

// at is the time of an event, in seconds. An event below zero is the end of the run.
func (d *Data) at(event int) float64 {
	if event < 0 || event >= len(d.Events) {
		event = len(d.Events) - 1
	}
	return float64(d.Events[event].At) / 1000
}

// times is when the first of some objects was first watched, and when the last was deleted.
func (d *Data) times(objects ...*Object) (from, to float64) {
	from = d.at(-1)
	for _, o := range objects {
		from, to = min(from, d.at(o.Lives[0].From)), max(to, d.at(o.Lives[0].To))
		if o.Suspect {
			to = d.at(-1)
		}
	}
	margin := max(to-from, 0.001) / 40
	return from - margin, to + margin
}

const (
	pictureWidth, pictureLabels = 900, 290
	pictureRow                  = 22
	pictureStyle                = `text{font:13px system-ui,sans-serif;fill:#1d2126}.title{font-weight:600}.soft{fill:#626b76}.life{fill:#9db4c8}.ref{fill:#2c8f5a}.watch{fill:#d98a1f}line{stroke:#c62f2f;stroke-width:2}`
)

// caption says where a picture comes from, and what it shows.
func (d *Data) caption(objects []*Object) string {
	if len(objects) == 0 {
		return d.Title + " of the simulator stores no records."
	}
	from, to := d.times(objects...)
	text := fmt.Sprintf("%s of the simulator, %s of it.", d.Title, human.Count(int(math.Ceil(to-from)), "second"))
	if d.Breach != nil && objects[0].Suspect {
		return text + " It violates " + d.Breach.Law + " at the red line."
	} else if d.Breach != nil {
		return text + " It violates " + d.Breach.Law + ", and the violation names no object."
	}
	if len(objects) == 1 {
		return text + " No slot is replaced by a settled object in this run."
	}
	if isAlwaysWatched(objects[0]) && isAlwaysWatched(objects[1]) {
		text += " At every moment something names or watches each object."
	}
	return text
}

func (d *Data) picture(objects []*Object) []byte {
	from, to := d.times(objects...)
	x := func(at float64) float64 {
		at = min(max(at, from), to)
		return pictureLabels + (at-from)/(to-from)*(pictureWidth-pictureLabels-12)
	}
	var b bytes.Buffer
	y := 12
	row := func(class, text string, spans [][2]float64) {
		fmt.Fprintf(&b, "<text x=\"12\" y=\"%d\">%s</text>\n", y+14, text)
		for _, s := range spans {
			fmt.Fprintf(&b, "<rect class=\"%s\" x=\"%.1f\" y=\"%d\" width=\"%.1f\" height=\"12\" rx=\"2\"/>\n", class, x(s[0]), y+4, max(2, x(s[1])-x(s[0])))
		}
		y += pictureRow
	}
	for _, o := range objects {
		title := "The settled object: the records of one of these streams"
		if isSlot(o) {
			title = "A slot: records of many streams, as a star wrote them"
		} else if len(objects) == 1 {
			title = "A settled object: the records of one stream"
		}
		if o.Suspect {
			title += ". The violation names it: " + template.HTMLEscapeString(story.ShortKey(o.Key))
		}
		fmt.Fprintf(&b, "<text class=\"title\" x=\"12\" y=\"%d\">%s</text>\n", y+14, title)
		y += pictureRow
		span := func(begins, ends int) [2]float64 {
			if ends < 0 { // What has not ended goes on to the edge, and so beyond a violation.
				return [2]float64{d.at(begins), to}
			}
			return [2]float64{d.at(begins), d.at(ends)}
		}
		var lives [][2]float64
		for _, l := range o.Lives {
			if d.at(l.From) < to {
				lives = append(lives, span(l.From, l.To))
			}
		}
		row("life", "the object exists", lives)
		for _, w := range watchWords {
			var spans [][2]float64
			for _, r := range o.Watchers {
				if r.Kind == w.kind && d.at(r.From) < to {
					spans = append(spans, span(r.From, r.To))
				}
			}
			if spans = joined(spans); len(spans) > 0 {
				class := "watch"
				if w.kind == "ref" {
					class = "ref"
				}
				row(class, w.text, spans)
			}
		}
		if o.Suspect {
			fmt.Fprintf(&b, "<line x1=\"%.1f\" x2=\"%.1[1]f\" y1=\"%d\" y2=\"%d\"/>\n", x(d.at(-1)), 12+pictureRow, y)
		}
		y += 10
	}
	fmt.Fprintf(&b, "<text class=\"soft\" x=\"12\" y=\"%d\">%s</text>\n", y+12, d.caption(objects))
	y += 28
	return fmt.Appendf(nil, "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" role=\"img\" aria-label=\"The life of a slot and of the settled object that replaces it\">\n<style>%s</style>\n<rect width=\"100%%\" height=\"100%%\" rx=\"6\" fill=\"#fbfbfa\"/>\n%s</svg>\n", pictureWidth, y, pictureStyle, b.Bytes())
}

// joined returns spans in order, with those that touch made one.
func joined(spans [][2]float64) (all [][2]float64) {
	slices.SortFunc(spans, func(a, b [2]float64) int { return int(1000 * (a[0] - b[0])) })
	for _, s := range spans {
		if n := len(all); n > 0 && s[0] <= all[n-1][1] {
			all[n-1][1] = max(all[n-1][1], s[1])
			continue
		}
		all = append(all, s)
	}
	return all
}
