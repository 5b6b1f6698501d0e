package host

import (
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// moment orders the events of a run.
type moment uint64

// window is the span of one request.
type window struct {
	call, ret moment
	// fresh is the moment from which the rows behind the answer must be. It is call, except while
	// processes of a lost metastore still run.
	fresh moment
}

// version is one value of a row.
type version struct {
	from   moment
	at     core.Ms
	exists bool
	val    string
	rev    int64 // that the change log must have before a client learns of the value
}

// catalog is the history of the rows that clients see: names, descriptors, basins, tokens and
// watermarks. The lock of the stores guards it.
type catalog struct {
	faults *faultLog
	now    moment
	stale  moment // since when processes of a lost metastore run; 0: none do
	rows   map[string][]version
	toldOf map[string]moment // the newest version of each row that an answer has shown
	logged int64             // the highest stamp that the change log of this generation has had
}

func isCatalogued(key string) bool {
	kind, _, _ := strings.Cut(key, "/")
	return kind == "name" || kind == "stream" || kind == "basin" || kind == "token" || kind == "trim"
}

func (c *catalog) tick() moment {
	c.now++
	return c.now
}

// begin returns the window of a request that is about to be sent.
func (c *catalog) begin() window {
	w := window{call: c.tick(), fresh: c.now}
	if c.stale != 0 {
		w.fresh = c.stale
	}
	return w
}

// end closes a window.
func (c *catalog) end(w window) window {
	w.ret = c.tick()
	return w
}

func (c *catalog) add(key string, v version) {
	v.from, v.at = c.tick(), now()
	c.rows[key] = append(c.versions(key), v)
}

func (c *catalog) versions(key string) []version {
	if c.rows[key] == nil {
		return []version{{}}
	}
	return c.rows[key]
}

// changed takes a change of the metastore.
func (c *catalog) changed(change *world.Change) {
	switch key := change.Key; {
	case !isCatalogued(key):
	case change.Kind == world.RowPut:
		c.add(key, version{exists: true, val: change.Val, rev: change.Rev})
	case strings.HasPrefix(key, "stream/"), strings.HasPrefix(key, "trim/"): // Clients do not see a teardown.
	case change.Kind == world.RowDel:
		c.add(key, version{rev: change.Rev})
	}
}

// follow takes the rows of another metastore, in which the old revisions mean nothing.
func (c *catalog) follow(meta *world.Meta) {
	for key, versions := range c.rows {
		for i := range versions {
			versions[i].rev = 0
		}
		if _, exists := meta.Lookup(key); !exists {
			c.add(key, version{})
		}
	}
	meta.Range("", "\xff", func(r core.Row) bool {
		if isCatalogued(r.Key) {
			c.add(r.Key, version{exists: true, val: r.Val})
		}
		return true
	})
}

// during returns the values that a row has had in a window.
func (c *catalog) during(key string, w window) (found []version) {
	all := c.versions(key)
	for i, v := range all {
		if v.from < w.ret && (i == len(all)-1 || all[i+1].from > w.fresh) {
			found = append(found, v)
		}
	}
	return found
}

// had reports whether a row has had a fitting value in a window that has just ended. The value must
// be in the change log by now: otherwise a restore would undo what a client was told.
func (c *catalog) had(key string, w window, fits func(version) bool) bool {
	for _, v := range c.during(key, w) {
		if v.rev <= c.logged && fits(v) && (w.fresh == w.call || c.faults.excuses(oldRows, since(time.Time{}), of(metastoreLost))) {
			if c.stale == 0 && w.fresh == w.call {
				c.toldOf[key] = max(c.toldOf[key], v.from)
			}
			return true
		}
	}
	return false
}

func absent(v version) bool  { return !v.exists }
func present(v version) bool { return v.exists }

// streamID is the id in a name's row, or 0.
func (v version) streamID() uint64 {
	name, _ := format.DecodeName(v.val) // An absent row names no stream.
	return name.ID
}

// watermarks returns the lowest watermark of a stream in a window, and the highest until its end.
func (c *catalog) watermarks(stream uint64, w window) (lowest, highest uint64) {
	lowest = 1<<64 - 1
	for _, v := range c.during(keys.Trim(stream), w) {
		n, _ := format.DecodeNumber(v.val) // Without a row nothing is trimmed.
		lowest = min(lowest, n)
	}
	for _, v := range c.during(keys.Trim(stream), window{ret: w.ret}) {
		n, _ := format.DecodeNumber(v.val)
		highest = max(highest, n)
	}
	return lowest, highest
}
