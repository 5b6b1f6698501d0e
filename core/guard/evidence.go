package guard

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// evidence is what one job has been told.
type evidence struct {
	env *core.Env
	id  jobID
	now core.Ms // of the job's last effect

	rows    map[string]row // that were read by key, or written
	markers markerRows     // of a drain, its page; of any other job, its last scan
	page    *markerRows    // of the job's drain
	marker  string         // the key of the job's marker, in a queue with schedule rows
	streams map[uint64]*stream
	chain   chain
	era     era
	sources sources

	lateRows  int     // of late/, that the sweep has read so far
	floor     int64   // the highest revision that the backups cover
	foundDead core.Ms // when the job sent a confirmed reap-check for which the metastore had no space
	deadBy    int64   // a revision of the metastore that was read after that

	name    string     // set by the first objection
	failure string     // of the guard itself
	log     *exchanges // nil: none is kept
}

// row is a row of the metastore other than a ref.
type row struct {
	rev   int64 // 0: it is absent
	val   string
	other string // another value at the same revision: one of the two answers was damaged
	since int64  // rev, but for the job's own writes of a chain's cursors: old journals lack format.DeletionBegun
}

// markerRows is markers and schedule rows that were scanned.
type markerRows struct {
	rows  map[string]row
	reaps map[string][]string // the keys of the reap-checks, by object
}

func (m *markerRows) add(r *core.Row) {
	set(&m.rows, r.Key, row{rev: r.Rev, val: r.Val, since: r.Rev})
	if _, object, ok := strings.Cut(r.Key, "~"); ok && isMarkerOf(keys.Reap, r.Key) {
		set(&m.reaps, object, append(m.reaps[object], r.Key))
	}
}

// row returns the newest state of a row that the job has seen.
func (e *evidence) row(key string) (row, bool) {
	r, known := e.rows[key]
	if !known {
		r, known = e.markers.rows[key]
	}
	if !known && e.page != nil {
		r, known = e.page.rows[key]
	}
	return r, known
}

// decode decodes a row, and reports whether it exists and decodes.
func decode[T any](r row, as func(string) (T, error)) (v T, ok bool) {
	if r.rev == 0 {
		return v, false
	}
	v, err := as(r.val)
	if err != nil && r.other != "" {
		v, err = as(r.other)
	}
	return v, err == nil
}

// decoded decodes the row at a key.
func decoded[T any](e *evidence, key string, as func(string) (T, error)) (T, bool) {
	r, _ := e.row(key)
	return decode(r, as)
}

func (e *evidence) isAbsent(key string) bool {
	r, known := e.row(key)
	return known && r.rev == 0
}

func (e *evidence) isOf(q keys.Queue) bool { return e.id.branch == core.Branch(q) }

func (e *evidence) isBackedUp(rev int64) bool { return !e.env.Dials.KeepsBackups() || rev <= e.floor }

// learn takes the reply to an effect.
func (e *evidence) learn(s *sent, r *core.Reply) {
	op, ok := &s.Op, r.Outcome == core.OK
	e.noteReplied(s)
	switch op.Kind {
	case core.KFetch:
		e.sources.learnCheck(op, r)
	case core.KReadRange, core.KReadTail:
		e.sources.learnFooter(op, r)
	default:
	}
	switch {
	case op.Kind == core.KGet && (ok || r.Outcome == core.Absent):
		if q, isDrain := e.id.queue(); isDrain && e.id.lane != noLane && e.marker == "" && q.Scheduled() && isMarkerOf(q, op.Key) {
			e.marker = op.Key
		}
		e.learnRow(r.Row(op.Key), s.at)
	case op.Kind == core.KScan && e.isOf(keys.Denorm) && s.Path.Len() > 2 && isMarkerOf(keys.Denorm, op.Key):
		// A branch of an era sums the sizes of later batches. The era's own markers remain those of its last scan.
	case op.Kind == core.KScan && ok:
		e.learnScan(op, r)
	case op.Kind == core.KTxn && ok:
		e.learnWrites(s, r.Rev)
	case op.Kind == core.KTxn && r.Outcome == core.NoSpace && e.isOf(keys.Reap) && confirmsReap(op.Txn):
		e.foundDead = s.at
	case op.Kind == core.KTake && ok && op.Key == core.FloorQueue:
		floor, _ := core.DecodeFloor(r.Val)
		e.floor = max(e.floor, floor.Rev)
	case op.Kind == core.KWait && e.isOf(keys.Reap): // What was read before a wait is no second look.
		for _, x := range e.streams {
			x.forgetRefs()
		}
	case op.IsStore() && isSettled(op.Key):
		e.learnObject(op, r)
	case op.IsStore():
		e.learnSlot(op, r)
	}
}

func confirmsReap(writes []core.Write) bool {
	for i := range writes {
		if w := &writes[i]; w.Verb == core.VPut && isMarkerOf(keys.Reap, w.Version.Key) {
			m, err := format.DecodeReapMarker(w.Val)
			return err == nil && m.Confirmed
		}
	}
	return false
}

func (e *evidence) learnScan(op *core.Op, r *core.Reply) {
	if kindOf(op.Key) == "damage" && e.id.lane != noLane {
		e.sources.learnDamage(op, r)
		return
	}
	switch kindOf(op.Key) {
	case "source":
		e.learnSources(op, r)
	case "unchecked":
		e.sources.learnUncheckedPage(op, r)
	case "ref":
		e.learnRefs(op, r)
	case "counter":
		e.era.search.learnCounters(r)
	case "due", "sched", "late", "damage":
		if e.id.lane != noLane {
			e.markers = markerRows{}
		}
		for i := range r.Rows {
			if e.rows[r.Rows[i].Key].rev < r.Rows[i].Rev {
				delete(e.rows, r.Rows[i].Key)
			}
			e.markers.add(&r.Rows[i])
			e.noteAccepted(&r.Rows[i])
		}
		if kindOf(op.Key) == "late" {
			e.lateRows += len(r.Rows)
		}
		if e.isOf(keys.TrimCheck) {
			e.chain.learnBatches(&e.env.Dials, op, r)
		}
	}
}

// learnRow takes a row that was read or written by a request of some time.
func (e *evidence) learnRow(r core.Row, asked core.Ms) {
	kind := kindOf(r.Key)
	if kind == "lease" || kind == "auditor" || kind == "sched" {
		if kind == "lease" && strings.HasPrefix(r.Val, e.env.Process+"/") {
			e.chain.claimed = max(e.chain.claimed, asked)
		}
		return
	}
	was, known := e.rows[r.Key]
	switch {
	case r.Rev == 0 || r.Rev > was.rev:
		set(&e.rows, r.Key, row{rev: r.Rev, val: r.Val, since: r.Rev})
	case r.Rev == was.rev && r.Val != was.val:
		was.other = r.Val
		e.rows[r.Key] = was
	}
	if id := streamOf(r.Key); id != 0 {
		s := e.stream(id)
		if !known {
			s.details().rows = append(s.details().rows, r.Key)
		}
		e.learnRowOfStream(s, &r, asked)
	} else if kind == "chain" && strings.HasSuffix(r.Key, keys.PartHead) {
		e.learnHead(&r)
	} else if kind == "unchecked" && r.Rev != 0 {
		e.sources.learnUnchecked(&r)
	}
	e.noteAccepted(&r)
}

func (e *evidence) learnRowOfStream(s *stream, r *core.Row, asked core.Ms) {
	switch kindOf(r.Key) {
	case "stream":
		d, err := format.DecodeStream(r.Val)
		s.deleted = s.deleted || r.Rev == 0 || err == nil && d.Deleted
	case "trim":
		if watermark, err := format.DecodeNumber(r.Val); err == nil {
			s.watermark = max(s.watermark, watermark)
		}
	case "damage":
		if d, err := format.DecodeDamagedRecords(r.Val); err == nil && d.Accepted {
			for _, lost := range d.Ranges {
				s.details().accepted.add(lost.First, lost.End)
			}
		}
	case "due":
		e.learnIntent(r, asked)
	}
}

// learnWrites takes a transaction of the job that has been applied.
func (e *evidence) learnWrites(s *sent, rev int64) {
	if e.foundDead != 0 && e.deadBy == 0 {
		e.deadBy = rev
	}
	for i := range s.Op.Txn {
		w := &s.Op.Txn[i]
		r := core.Row{Version: core.Version{Key: w.Version.Key, Rev: rev}, Val: w.Val}
		switch kind := kindOf(r.Key); {
		case w.Verb == core.VIf:
		case kind == "ref":
			e.learnRefWrite(w, r)
		case w.Verb == core.VDel:
			if kind == "unchecked" {
				e.learnChecked(r.Key)
			}
			if _, known := e.row(r.Key); known {
				e.learnRow(core.Row{Version: core.Version{Key: r.Key}}, s.at)
			}
		case kind == "chain":
			since := e.rows[r.Key].since
			e.learnRow(r, s.at)
			e.rows[r.Key] = row{rev: rev, val: r.Val, since: since}
			e.chain.deleted, e.sources.holds = nil, holds{}
		case isMarkerOf(keys.Denorm, r.Key) && e.isOf(keys.Teardown): // It may ripen all of a chain, each once.
		case kind == "lease" || kind == "trim" || kind == "damage" || isMarkerOf(keys.Denorm, r.Key) || isMarkerOf(keys.Orphan, r.Key):
			e.learnRow(r, s.at)
		}
	}
	for i := range s.Op.Txn { // An absorb is through with each stream whose writer record it puts.
		if w := &s.Op.Txn[i]; w.Verb == core.VPut && kindOf(w.Version.Key) == "writer" {
			e.forgetStream(streamOf(w.Version.Key))
		}
	}
}

// streamOf returns the stream of a row or a settled object, or 0.
func streamOf(key string) (id uint64) {
	switch kindOf(key) {
	case "stream":
		id, _ = keys.ParseStream(key)
	case "trim":
		id, _ = keys.ParseTrim(key)
	case "writer":
		id, _ = keys.ParseWriter(key)
	case "producer":
		id, _ = keys.ParseProducer(key)
	case "ref":
		id, _, _ = keys.ParseRef(key)
	case "damage":
		id, _, _ = keys.ParseDamagedRecords(key)
	case "data":
		name, _ := keys.ParseSettled(key)
		id = name.Stream
	case "due":
		if isMarkerOf(keys.Orphan, key) {
			m, _ := keys.ParseDue(key)
			id = streamOf(m.Object)
		}
	}
	return id
}
