package law

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func (j *Judge) enterStream(f *fact, head string, add bool) {
	var id uint64
	var err error
	switch head {
	case "stream":
		id, err = keys.ParseStream(f.row.Key)
	case "trim":
		id, err = keys.ParseTrim(f.row.Key)
	case "writer":
		id, err = keys.ParseWriter(f.row.Key)
	}
	if !f.check(err) {
		return
	}
	s := j.stream(id)
	switch head {
	case "stream":
		enterValue(f, add, &s.desc, format.DecodeStream)
	case "trim":
		enterValue(f, add, &s.watermark, format.DecodeNumber)
	case "writer":
		enterValue(f, add, &s.writer, format.DecodeWriter)
	}
	j.markStream(s)
}

// enterName reads a name row: the address of a stream.
func (j *Judge) enterName(f *fact, add bool) {
	_, _, err := keys.ParseName(f.row.Key)
	if !f.check(err) {
		return
	}
	name, err := format.DecodeName(f.row.Val)
	if f.check(err) {
		s := j.stream(name.ID)
		s.addresses = addOrRemove(s.addresses, f, add)
		j.markStream(s)
	}
}

// enterProducer reads a stream's producer handle. No law reads its value.
func (j *Judge) enterProducer(f *fact, add bool) {
	id, err := keys.ParseProducer(f.row.Key)
	if f.check(err) {
		s := j.stream(id)
		s.producer = add
		j.markStream(s)
	}
}

func (j *Judge) enterRef(f *fact, add bool) {
	id, last, err := keys.ParseRef(f.row.Key)
	if !f.check(err) {
		return
	}
	s := j.stream(id)
	j.markStream(s)
	if !add {
		j.removeRef(s, last)
		return
	}
	r := &ref{fact: f, stream: s, last: last}
	r.row, err = format.DecodeRef(f.row.Val)
	switch {
	case err != nil:
	case r.row.End != last+1:
		r.damaged = true
		f.refuse(0, "the row ends elsewhere than its key")
	case r.row.Kind == format.SpanRow && r.row.Spans[0].Chunk.Stream != id:
		r.damaged = true
		f.refuse(0, "the row is of another stream than its key")
	}
	r.damaged = r.damaged || !f.check(err)
	for i := range r.row.Entries {
		if r.row.Entries[i].Class != core.Standard {
			f.refuse(6, "it names an object that is not in standard storage: every output settles there")
		}
		if r.row.Entries[i].Lost {
			j.judgeLost(s, r, &r.row.Entries[i])
		}
	}
	s.hadRows = true
	i, _ := s.findRef(last)
	s.refs = slices.Insert(s.refs, i, r)
	if !r.damaged {
		j.judgeRowSize(f.row.Key, &r.row)
		j.judgeTimes(s, i)
	}
	j.linkRef(s, r, true)
	j.markRef(r)
	s.markAcksUnder(i)
}

func (j *Judge) removeRef(s *stream, last uint64) {
	if i, ok := s.findRef(last); ok {
		r := s.refs[i]
		s.hadRows = true
		j.rowRetired(s)
		j.linkRef(s, r, false)
		s.markAcksUnder(i)
		s.refs = slices.Delete(s.refs, i, i+1)
		s.dropped = append(s.dropped, r.targets...)
		j.redateDeaths(s, r)
		r.gone, j.replaced = true, r
		if len(r.bad) > 0 {
			s.badRefs--
		}
	}
}

// linkRef adds a ref row to the slots or groups that it names, or takes it back.
func (j *Judge) linkRef(s *stream, r *ref, add bool) {
	change := 1
	if !add {
		change = -1
	}
	switch {
	case r.damaged:
		// The row may have named any object of its stream.
		if s.damagedRefs += change; s.damagedRefs == 0 || s.damagedRefs == 1 {
			for _, g := range j.groups {
				if g.id.stream == s.id {
					j.markGroup(g)
				}
			}
		}
	case r.row.Kind == format.SpanRow && j.scope == Streams: // Another judge has the slots.
	case r.row.Kind == format.SpanRow:
		c := j.chain(r.row.Star, r.row.Epoch)
		if !add {
			c.untidy = true
			j.markChain(c)
		}
		for i := range r.row.Spans {
			c.slot(r.row.Spans[i].Slot).setRef(r, add)
		}
	default:
		for i := range r.row.Entries {
			e := &r.row.Entries[i]
			g := j.group(groupID{s.id, e.Epoch, e.First, e.Revision})
			j.markGroup(g)
			if add {
				g.entries = append(g.entries, entryRef{r, e})
			} else {
				g.entries = slices.DeleteFunc(g.entries, func(n entryRef) bool { return n.entry == e })
			}
		}
	}
}
