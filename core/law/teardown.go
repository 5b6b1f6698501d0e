package law

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// streamMarker is a teardown or retention marker of a stream, standing or parked.
type streamMarker struct {
	fact      *fact
	due       keys.Due
	parked    bool
	damaged   bool
	deletedAt core.Ms // of a teardown
	policy    uint32  // of a retention
	attempts  format.Attempts
}

// readMarker decodes a teardown or retention marker.
func (f *fact) readMarker(d *keys.Due, parked bool) streamMarker {
	m := streamMarker{fact: f, due: *d, parked: parked}
	val := f.row.Val
	var err error
	if parked {
		p, _ := format.DecodeParked(val)
		val = p.Value
	}
	if d.Queue == keys.Teardown {
		var v format.TeardownMarker
		v, err = format.DecodeTeardownMarker(val)
		m.deletedAt, m.attempts = v.DeletedAt, v.Attempts
	} else {
		var v format.RetentionMarker
		v, err = format.DecodeRetentionMarker(val)
		m.policy, m.attempts = v.Policy, v.Attempts
	}
	if m.damaged = err != nil; !parked {
		f.check(err)
	}
	return m
}

// teardownProgress is how far a stream's teardown has come, as far as the judge saw.
type teardownProgress struct {
	firstWalk core.Ms // when the first walk last deleted a row, or the tombstone was written; 0: not known
	final     bool    // the final walk is armed
}

// followTeardown notes when a tombstone is written. As the tombstone goes, it judges law
// 8: the final walk must have been armed, and come one quiesce after the first.
func (j *Judge) followTeardown(was, is core.Row) {
	id, err := keys.ParseStream(is.Key)
	if err != nil || was.Rev == 0 {
		return
	}
	a, err := format.DecodeStream(was.Val)
	s := j.stream(id)
	switch {
	case err != nil:
	case is.Rev != 0:
		if b, err := format.DecodeStream(is.Val); err == nil && !a.Deleted && b.Deleted {
			s.teardown = teardownProgress{firstWalk: j.now}
		}
	case a.Deleted && j.now != 0 && s.teardown.firstWalk != 0:
		j.evaluated(8)
		switch {
		case !s.teardown.final:
			j.transient = append(j.transient, Breach{8, is.Key, "the tombstone went, and no final walk was ever armed"})
		case j.now < s.teardown.firstWalk+j.dials.Quiesce-j.dials.Skew:
			j.transient = append(j.transient, Breach{8, is.Key, fmt.Sprintf("the tombstone went %d ms after the first walk, and the quiesce is %d ms", j.now-s.teardown.firstWalk, j.dials.Quiesce)})
		}
		s.teardown = teardownProgress{}
	}
}

// rowRetired notes that a row of a deleted stream goes, and judges law 8: the walk's gate is
// open.
func (j *Judge) rowRetired(s *stream) {
	if !s.desc.ok() || !s.desc.v.Deleted {
		return
	}
	if !s.teardown.final {
		s.teardown.firstWalk = j.now
	}
	if j.now != 0 {
		j.judgeGate(s)
	}
}

// judgeGate judges that no batch marker stands at or below the last slot of a chain that a
// deleted stream's rows name. A settle rewrite may still be at work on those rows.
func (j *Judge) judgeGate(s *stream) {
	j.evaluated(8)
	for _, r := range s.refs {
		if r.damaged || r.row.Kind != format.SpanRow {
			continue
		}
		last := r.row.Spans[len(r.row.Spans)-1].Slot
		for _, b := range j.chain(r.row.Star, r.row.Epoch).batches {
			if b.first <= last && len(b.markers) > 0 {
				j.transient = append(j.transient, Breach{8, r.fact.row.Key, fmt.Sprintf("a row of the deleted stream goes, and %s exists, at or below its last slot %d", b.markers[0].fact.row.Key, last)})
				return
			}
		}
	}
}

// markerWritten judges law 8 on a marker as it is written. A final walk must be due one
// quiesce after the first walk.
func (j *Judge) markerWritten(s *stream, m *streamMarker) {
	switch {
	case m.parked:
		s.lastRetention = nil // an operator decides when the marker comes back
	case m.damaged:
	case m.due.Queue == keys.Teardown && m.due.Final:
		if j.now != 0 && s.teardown.firstWalk != 0 && !s.teardown.final {
			j.evaluated(8)
			if m.due.At < s.teardown.firstWalk+j.dials.Quiesce-j.dials.Skew {
				j.transient = append(j.transient, Breach{8, m.fact.row.Key, fmt.Sprintf("the final walk is due %d ms after the first, and the quiesce is %d ms", m.due.At-s.teardown.firstWalk, j.dials.Quiesce)})
			}
		}
		s.teardown.final = true
	case m.due.Queue == keys.Retention:
		j.judgeRetentionPace(s, m)
	}
}

// judgeRetentionPace judges how soon a retention marker is due again after a pass: not
// before one whole policy, if the stream has had no rows since.
func (j *Judge) judgeRetentionPace(s *stream, m *streamMarker) {
	last := s.lastRetention
	s.lastRetention = m
	rowless := !s.hadRows && len(s.refs) == 0
	s.hadRows = len(s.refs) > 0
	if last == nil || m.attempts > 0 || last.policy != m.policy || !s.live() || j.now == 0 || last.due.At > j.now+j.dials.Skew {
		return
	}
	j.evaluated(8)
	if rowless && m.due.At < last.due.At+j.dials.RetentionWait(s.desc.v.MaxAge) {
		j.transient = append(j.transient, Breach{8, m.fact.row.Key, fmt.Sprintf("retention was due at %d, and is due again %d ms later; the stream has no rows, and its policy is %d ms", last.due.At, m.due.At-last.due.At, s.desc.v.MaxAge)})
	}
}

// judgeMarkers judges law 8 on a stream's markers: each teardown marker has the
// tombstone's time, and each age policy has one retention marker.
func (j *Judge) judgeMarkers(s *stream, bad []Breach) []Breach {
	for i := range s.markers {
		m := &s.markers[i]
		switch _, kind := m.due.Retention(); {
		case m.damaged, kind != keys.ByAge:
		case m.due.Queue == keys.Teardown:
			if !s.desc.ok() || !s.desc.v.Deleted {
				continue
			}
			j.evaluated(8)
			if m.deletedAt != s.desc.v.DeletedAt {
				bad = append(bad, Breach{8, m.fact.row.Key, fmt.Sprintf("the marker says that the stream was deleted at %d, and the tombstone says %d", m.deletedAt, s.desc.v.DeletedAt)})
			}
		default:
			j.evaluated(8)
			for k := range s.markers[:i] {
				if o := &s.markers[k]; !o.damaged && o.due.Queue == keys.Retention && o.policy == m.policy {
					bad = append(bad, Breach{8, max(o.fact.row.Key, m.fact.row.Key), "another retention marker exists for the same policy of the stream"})
				}
			}
		}
	}
	return bad
}

// judgeServingRows judges laws 5 and 8 on the rows that serve a live stream. Watermark,
// writer record and producer handle go with the teardown, the address already with the
// deletion.
func (j *Judge) judgeServingRows(s *stream, bad []Breach) []Breach {
	if s.desc.damaged {
		return bad
	}
	if !s.desc.present {
		for _, x := range [...]struct {
			here bool
			key  string
		}{{s.watermark.present, keys.Trim(s.id)}, {s.writer.present, keys.Writer(s.id)}, {s.producer, keys.Producer(s.id)}} {
			if x.here {
				j.evaluated(8)
				bad = append(bad, Breach{8, x.key, "the row served a stream, and neither descriptor nor tombstone exists"})
			}
		}
	}
	for _, n := range s.addresses {
		j.evaluated(8)
		switch {
		case !s.live():
			bad = append(bad, Breach{8, n.row.Key, fmt.Sprintf("the address leads to stream %d, which does not live", s.id)})
		case n.row.Key != keys.Name(s.desc.v.Bucket, s.desc.v.Name):
			bad = append(bad, Breach{8, n.row.Key, fmt.Sprintf("the address leads to stream %d, which has another", s.id)})
		}
	}
	if s.watermark.ok() && s.writer.ok() {
		j.evaluated(5)
		if s.watermark.v > s.writer.v.End {
			bad = append(bad, Breach{5, keys.Trim(s.id), fmt.Sprintf("the watermark %d is above the end %d of what is absorbed", s.watermark.v, s.writer.v.End)})
		}
	}
	return bad
}
