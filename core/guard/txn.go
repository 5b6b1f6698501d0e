package guard

import (
	"slices"

	"nova/core"
	"nova/core/keys"
)

// txn is a transaction in its parts, beside the evidence of its job.
type txn struct {
	*evidence
	compares []core.Version
	writes   []core.Write
	armed    []marker // that it puts, and schedule rows
	dropped  []marker // that it deletes, as they were read
}

// marker is a marker or a schedule row.
type marker struct {
	keys.Due
	row
	key string
}

// judgeTxn applies the rules to a transaction.
func (e *evidence) judgeTxn(all []core.Write) *Objection {
	t := &txn{evidence: e, writes: make([]core.Write, 0, len(all))}
	for _, w := range all {
		if w.Verb == core.VIf {
			t.compares = append(t.compares, w.Version)
		} else {
			t.writes = append(t.writes, w)
		}
	}
	o := t.judgeWrites()
	if o != nil {
		o.Stale = slices.ContainsFunc(t.compares, e.hasChanged)
	}
	return o
}

// hasChanged reports whether the job has seen that a row has left a version.
func (e *evidence) hasChanged(v core.Version) bool {
	if v.Rev == 0 {
		return false
	}
	if id, last, err := keys.ParseRef(v.Key); err == nil {
		d := e.stream(id).details()
		x := d.refAt(last)
		return d.seen.has(last) && (x == nil || x.rev > v.Rev)
	}
	r, known := e.row(v.Key)
	return known && (r.rev == 0 || r.rev > v.Rev)
}

func (t *txn) judgeWrites() *Objection {
	if o := t.findMarkers(); o != nil {
		return o
	}
	var streams []uint64 // whose refs were judged
	for i := range t.writes {
		w := &t.writes[i]
		var o *Objection
		if kindOf(w.Version.Key) != "ref" {
			o = t.judgeRow(w)
		} else if id := streamOf(w.Version.Key); !slices.Contains(streams, id) {
			streams, o = append(streams, id), t.judgeRefs(id)
		}
		if o != nil {
			return o
		}
	}
	for i := range t.armed {
		if o := t.judgeArmed(&t.armed[i]); o != nil {
			return o
		}
	}
	for i := range t.dropped {
		if o := t.judgeDropped(&t.dropped[i]); o != nil {
			return o
		}
	}
	return nil
}

func (t *txn) findMarkers() *Objection {
	for i := range t.writes {
		w := &t.writes[i]
		key := w.Version.Key
		if kind := kindOf(key); kind != "due" && kind != "sched" {
			continue
		}
		due, err := keys.ParseDue(key)
		switch {
		case err == nil && w.Verb == core.VPut:
			t.armed = append(t.armed, marker{due, row{rev: 1, val: w.Val}, key})
		case err == nil && w.Verb == core.VDel:
			old, _ := t.row(key)
			t.dropped = append(t.dropped, marker{due, old, key})
		default:
			return object(Compared, "%s is no write of a marker", w)
		}
	}
	return nil
}

// judgeRow judges the write of a row other than a ref. Markers have rules of their own.
func (t *txn) judgeRow(w *core.Write) *Objection {
	kind := kindOf(w.Version.Key)
	switch {
	case w.Verb == core.VDelRange, w.Verb == core.VPutLeased && kind != "lease" && kind != "auditor":
	case kind == "chain":
		return t.judgeCursors(w)
	case kind == "stream":
		return t.judgeDescriptor(w)
	case w.Verb == core.VDel && (kind == "trim" || kind == "writer" || kind == "producer"):
		if !t.stream(streamOf(w.Version.Key)).deleted {
			return object(Conserved, "%s is deleted, and its stream is not", w.Version.Key)
		}
		return nil
	case kind == "trim":
		return t.judgeWatermark(w)
	case kind == "source" || kind == "unchecked" || kind == "checked":
		return t.judgeSourceRow(w)
	case kind == "late":
		return t.judgeLateRow(w)
	case kind == "writer" && t.isOf(keys.Settle), kind == "name" && w.Verb == core.VDel:
		if _, compared := t.old(w.Version.Key); !compared {
			return t.objectToBlindWrite(w.Version.Key)
		}
		return nil
	case kind == "park" && w.Verb == core.VDel: // Only an absorb ends a parking: it schedules the marker again.
		if _, marker, _ := keys.ParsePark(w.Version.Key); isMarkerOf(keys.Denorm, marker) && t.does(core.VPut, marker) {
			return nil
		}
	case slices.Contains([]string{"due", "sched", "park", "damage", "lease", "auditor", "empty", "notice", "revision"}, kind):
		return nil
	}
	return object(Compared, "%s is no write of an auditor", w)
}

// compared returns the revision at which the transaction compares a key.
func (t *txn) compared(key string) (rev int64, ok bool) {
	for _, v := range t.compares {
		if v.Key == key {
			return v.Rev, true
		}
	}
	return 0, false
}

// old returns a row as the transaction compares it. It reports false if the transaction does not, or
// if the job has not seen that revision.
func (t *txn) old(key string) (row, bool) {
	rev, compared := t.compared(key)
	if rev == 0 {
		return row{}, compared
	}
	if r, _ := t.row(key); r.rev == rev {
		return r, true
	}
	return row{}, false
}

// objectToBlindWrite says why the value that a write replaces is not known.
func (t *txn) objectToBlindWrite(key string) *Objection {
	if rev, compared := t.compared(key); compared {
		return object(Compared, "%s is compared with revision %d, at which the job has read no valid row", key, rev)
	}
	return object(Compared, "%s is replaced, and not compared", key)
}

// oldAs decodes a row that the transaction compares, and reports whether it exists.
func oldAs[T any](t *txn, key string, as func(string) (T, error)) (T, bool) {
	r, _ := t.old(key)
	return decode(r, as)
}

func (t *txn) does(verb core.Verb, key string) bool {
	return slices.ContainsFunc(t.writes, func(w core.Write) bool { return w.Verb == verb && w.Version.Key == key })
}
