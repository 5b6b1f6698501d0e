package scrub

import (
	"slices"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plan"
)

// refsPage is how many refs one scan reads.
const refsPage = 256

// catalogWalk goes through the catalog entries of all streams, by id. Its position is a key among the refs. An
// entry only moves to refs with higher keys, so the walk meets each that exists throughout.
//
// A stream may have catalog rows behind span rows, so the walk reads those too, and passes over them.
type catalogWalk struct {
	step  catalogStep
	calls fanout.Calls
	from  string // of the next page; "": the part's position
	// ids is how many streams the next scan covers; 0: all. etcd counts every row in the range of a scan.
	ids     uint64
	refs    []plan.RefRow // the catalog rows of the page; immutable
	streams []uint64      // of each of them; immutable
	end     string        // of the page
	last    bool          // it is the last page

	window window   // of the part that compares
	unread []placed // of the part that reads; immutable
}

// placed is a settled object, and the position behind it.
type placed struct {
	object
	position string
}

type catalogStep uint8

const (
	catalogReadRefs catalogStep = iota
	catalogReadStreams
)

// compare takes one step of the part that compares the entries with listings.
func (w *catalogWalk) compare(t core.Turn, e *core.Env, position string) (*batch, core.Verdict) {
	if w.window.closed {
		return w.window.compare(t, &e.Dials, admin.SettledPrefix)
	}
	page, v := w.readPage(t, e, position)
	if v == core.Done {
		objects := make([]object, len(page))
		for i := range page {
			objects[i] = page[i].object
		}
		w.window.gather(&e.Dials, objects, w.end, w.last)
	}
	return nil, v
}

// next takes one step of the part that reads the objects, one in each batch.
func (w *catalogWalk) next(t core.Turn, e *core.Env, position string) (*batch, core.Verdict) {
	if len(w.unread) == 0 {
		page, v := w.readPage(t, e, position)
		if v != core.Done {
			return nil, v
		}
		if len(page) == 0 {
			return &batch{position: w.end, last: w.last}, v
		}
		w.unread = page
	}
	first := w.unread[0]
	w.unread = w.unread[1:]
	last := w.last && len(w.unread) == 0
	return &batch{suspects: []object{first.object}, objects: 1, bytes: first.size, position: first.position, last: last}, core.Done
}

// readPage returns the objects with live records that the next refs name. It passes over rows that do not
// decode, which nova verify reports.
func (w *catalogWalk) readPage(t core.Turn, e *core.Env, position string) ([]placed, core.Verdict) {
	_, end := keys.RefsRange()
	from := max(keys.Ref(0, 0), position, w.from)
	for {
		switch core.AtStep(&t, w.step) {
		case catalogReadRefs:
			id, isRef := streamAt(from)
			bounded := isRef && id+w.ids > id
			if bounded {
				end = keys.Ref(id+w.ids, 0)
			}
			page, v := w.calls.One(t, func() core.Op { return core.Scan(from, end, e.Dials.Limit(refsPage)) })
			if v != core.Done {
				return nil, v
			}
			w.end, w.last, w.step = end, !bounded && !page.More, catalogReadStreams
			w.takeRefs(page, id)
		case catalogReadStreams:
			rows, v := w.calls.All(t, len(w.refs), func(i int) core.Op { return core.Get(keys.Stream(w.streams[i])) })
			if v != core.Done {
				return nil, v
			}
			objects := w.objectsFrom(e, from, rows)
			w.from, w.refs, w.streams, w.step = w.end, nil, nil, catalogReadRefs
			return objects, v
		}
	}
}

// streamAt returns the stream of a position.
func streamAt(position string) (id uint64, ok bool) {
	id, _, err := keys.ParseRef(position[:min(len(position), len(keys.Ref(0, 0)))])
	return id, err == nil
}

// takeRefs keeps the catalog rows of a page that begins at a stream. The next scan covers twice as many
// streams as these rows, or all streams after an empty page.
func (w *catalogWalk) takeRefs(page *core.Reply, from uint64) {
	var refs []plan.RefRow
	var streams []uint64
	w.ids = 0
	for _, row := range page.Rows {
		id, _, badKey := keys.ParseRef(row.Key)
		if badKey == nil {
			w.ids = 2 * (id - from + 1)
		}
		if ref, err := plan.DecodeRefRow(row); badKey == nil && err == nil && ref.Kind == format.CatalogRow {
			refs, streams = append(refs, ref), append(streams, id)
		}
	}
	w.refs, w.streams = refs, streams
	if n := len(page.Rows); page.More && n > 0 {
		w.end = page.Rows[n-1].Key + "\x00"
	}
}

// objectsFrom returns the objects of the page from a position on, given the descriptor of each ref's stream.
func (w *catalogWalk) objectsFrom(e *core.Env, from string, descriptors []core.Reply) (objects []placed) {
	for i, id := range w.streams {
		stream, err := format.DecodeStream(descriptors[i].Val)
		if err != nil || stream.Deleted {
			continue
		}
		for _, entry := range w.refs[i].Entries {
			if at := keys.Ref(id, entry.End()-1); isLive(&entry) && at >= from {
				home := slices.Clip(e.Stores.ByClass[entry.Class][:1])
				o := object{key: plan.ObjectOf(stream.Bucket, id, &entry).Key(), size: entry.Bytes, stores: home}
				objects = append(objects, placed{o, at + "\x00"})
			}
		}
	}
	return objects
}
