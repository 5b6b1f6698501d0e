package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/prod/exec"
)

// ScrubOptions says what Scrub reads, and how.
type ScrubOptions struct {
	Basin, Stream  string  // only the streams of a basin, or only one of them; "": all, and the backups
	BytesPerSecond float64 // 0: no bound
	Report         bool    // record what is found in etcd
	// Progress is called after each few objects. An error ends the scrub.
	Progress func(*Scrubbed) error
}

// Scrubbed is how far a scrub has come, and what it has found. Scrub goes on from it.
type Scrubbed struct {
	Scope  string `json:"scope"`  // basin/stream as the options gave them
	Basin  string `json:"basin"`  // with Stream and Record: where the scrub goes on
	Stream string `json:"stream"` // streams are read in the order of their names
	Record uint64 `json:"record"`

	Streams int64 `json:"streams"` // that were begun
	Total   int64 `json:"streams_total"`
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"` // of the live chunks and settled objects that were checked

	Missing []MissingRange  `json:"missing"` // records without an intact copy
	Copies  []DamagedObject `json:"copies"`  // objects that lack an intact copy in some store
	// Unlisted counts the findings beyond the 10,000 that each list has. They are not recorded either.
	Unlisted int64 `json:"unlisted"`
	// Unrecorded counts the findings that Report could not record: that needs format 3.
	Unrecorded int64 `json:"unrecorded"`
	// Unchecked counts the objects of which nothing is known, because a store or etcd did not answer.
	Unchecked int64 `json:"unchecked"`
	// Unanswered counts the copies that a store did not show, while another store had the object.
	Unanswered int64 `json:"unanswered"`
}

// Intact reports whether every record, backup and object of the change log has an intact copy.
func (s *Scrubbed) Intact() bool {
	return len(s.Missing) == 0 && s.Unchecked == 0 && !slices.ContainsFunc(s.Copies, func(d DamagedObject) bool { return d.Kind != "slot" && len(d.Bad) == len(d.Stores) })
}

const (
	scrubPage    = 64       // rows that are read, and places that are checked, between two reports of progress
	scrubWidth   = 32       // objects that are read at the same time
	scrubRequest = 16 << 10 // a request counts as this many bytes, so a rate bounds requests too
	scrubBurst   = 8        // requests beyond the rate
	scrubSkips   = 1 << 13  // places in intact slots between two reports of progress
)

// scrub is one run of Scrub.
type scrub struct {
	*Scrubbed
	c       *Cluster
	host    *host
	options *ScrubOptions
	pending []scrubbedPlace
	checked slotSet  // each is read once, however many streams it holds
	intact  slotSet  // in some replica
	skipped int      // places in those, since the last report
	room    [2]int64 // for rows of damage/records and of damage/copies
}

type scrubbedPlace struct {
	plan.Place
	id     uint64
	stream *format.Stream
}

// Scrub reads the live records of streams in every store that should have them, and compares their
// checksums. It goes on from state, which is empty at first, and keeps it up to date.
func (c *Cluster) Scrub(ctx context.Context, o ScrubOptions, state *Scrubbed) error {
	scope := o.Basin + "/" + o.Stream
	if state.Scope != "" && state.Scope != scope {
		return fmt.Errorf("scrub: the unfinished scrub is of %q, not of %q: give the same basin and stream, or start a new scrub", state.Scope, scope)
	}
	state.Scope = scope
	h, err := c.newHost("scrub", nil, c.Log, func(x *exec.Options) {
		x.OnNote, x.Requests = nil, map[core.Store]*exec.Budget{}
		x.Bytes = exec.NewBudget(o.BytesPerSecond, int(min(o.BytesPerSecond, 1<<20)))
		for name := range x.Stores {
			x.Requests[name] = exec.NewBudget(max(o.BytesPerSecond/scrubRequest, min(o.BytesPerSecond, 16)), scrubBurst)
		}
	})
	if err != nil {
		return fmt.Errorf("scrub: %w", err)
	}
	defer h.endAsCrash() // It holds no lease.
	s := &scrub{Scrubbed: state, c: c, host: h, options: &o, checked: slotSet{}, intact: slotSet{}}
	records, copies, err := c.CountDamage(ctx)
	s.room = [2]int64{mostDamageRows - records, mostDamageRows - copies}
	if err == nil {
		err = s.readStreams(ctx)
	}
	if err == nil {
		err = s.addUnabsorbed(ctx)
	}
	if err == nil && o.Basin == "" {
		err = s.readBackups(ctx)
	}
	if err != nil {
		return fmt.Errorf("scrub: %w", err)
	}
	return nil
}

// addUnabsorbed adds the slots that a settlement has found missing or damaged. No ref leads to their
// records, which may be of any stream.
func (s *scrub) addUnabsorbed(ctx context.Context) error {
	s.Missing = slices.DeleteFunc(s.Missing, func(m MissingRange) bool { return m.Unabsorbed })
	return s.c.missingInSlots(ctx, map[slotID]*missingSlot{}, func(m MissingRange) error {
		if m.Unabsorbed && s.admit(len(s.Missing), true, new(int64)) {
			m.Object = keys.Slot(m.Slots.Star, m.Slots.Epoch, m.Slots.From)
			s.Missing = append(s.Missing, m)
		}
		return nil
	})
}

// readStreams goes through the names, each page at its own revision: a scrub outlasts any.
func (s *scrub) readStreams(ctx context.Context) (err error) {
	from, end := keys.NamesRange()
	if o := s.options; o.Stream != "" {
		from, end = keys.Name(o.Basin, o.Stream), keys.Name(o.Basin, o.Stream)+"\x00"
	} else if o.Basin != "" {
		from, end = keys.BucketNamesRange(o.Basin)
	}
	if s.Total, err = s.c.Count(ctx, from, end); err != nil {
		return err
	}
	if o := s.options; s.Total == 0 && o.Basin != "" {
		if basin, err := s.c.row(ctx, keys.Basin(o.Basin)); err != nil || basin.Rev == 0 || o.Stream != "" {
			return cmp.Or(err, fmt.Errorf("there is no basin or stream %q: nova basin ls and nova stream ls list them", s.Scope))
		}
	}
	if s.Stream != "" {
		from = max(from, keys.Name(s.Basin, s.Stream))
	}
	for more := true; more; {
		page, err := s.c.meta.Rows(ctx, 0, from, end, scrubPage)
		if err != nil {
			return err
		}
		for _, r := range page.Rows {
			if err := s.readStream(ctx, r); err != nil {
				return fmt.Errorf("row %s: %w", r.Key, err)
			}
			from = r.Key + "\x00"
		}
		more = len(page.Rows) == scrubPage
	}
	return s.flush(ctx)
}

func (s *scrub) readStream(ctx context.Context, nameRow core.Row) error {
	name, err := format.DecodeName(nameRow.Val)
	basin, streamName, badKey := keys.ParseName(nameRow.Key)
	if err = cmp.Or(err, badKey); err != nil {
		return err
	}
	if basin != s.Basin || streamName != s.Stream {
		s.Basin, s.Stream, s.Record, s.Streams = basin, streamName, 0, s.Streams+1
	}
	for {
		stream, places, err := s.c.placesAt(ctx, name.ID, s.Record, scrubPage)
		if err != nil || places == nil {
			return err
		}
		for _, p := range places {
			if p.End <= s.Record {
				continue
			}
			s.Record = p.End
			if s.intact.has(p.Replicas[0].Key) {
				s.Bytes, s.skipped = s.Bytes+p.Chunk.Len, s.skipped+1
			} else {
				s.pending = append(s.pending, scrubbedPlace{p, name.ID, &stream})
			}
			if s.mustFlush() {
				if err := s.flush(ctx); err != nil {
					return err
				}
			}
		}
	}
}

func (s *scrub) mustFlush() bool {
	rate := s.options.BytesPerSecond
	return len(s.pending) == scrubPage || s.skipped == scrubSkips || rate > 0 && s.pendingBytes() > max(int64(rate)*2, 1)
}

func (s *scrub) pendingBytes() (n int64) {
	for i := range s.pending {
		n += s.pending[i].Chunk.Len + s.pending[i].Footer.Off
	}
	return n
}

// flush checks the pending places: slots as a whole, and whatever is not intact once more by its
// present ref. Then it reports progress.
func (s *scrub) flush(ctx context.Context) error {
	s.skipped = 0
	var slots [][]core.Obj
	for i := range s.pending {
		p := &s.pending[i]
		if key := p.Replicas[0].Key; p.InSlot() && !s.checked.has(key) {
			s.checked.add(key)
			slots = append(slots, p.Replicas)
		}
	}
	if err := s.checkCopies(ctx, slots, nil); err != nil {
		return err
	}
	doubtful := make([]bool, len(s.pending))
	var inspects core.Group[protocol.Inspect]
	if err := s.c.runUnrecorded(ctx, s.host, func(t core.Turn) bool {
		return inspects.Run(t, len(s.pending), scrubWidth, func(i int, m *protocol.Inspect, t core.Turn) bool {
			p := &s.pending[i]
			if s.intact.has(p.Replicas[0].Key) {
				return true
			}
			v := m.Step(t, &p.Place, protocol.AllRecords())
			doubtful[i] = v != core.Done || m.Bad != nil
			return v != core.Working
		})
	}); err != nil {
		return err
	}
	for i := range s.pending {
		if !s.pending[i].InSlot() {
			s.Objects++
		}
		if doubtful[i] {
			if err := s.checkRecords(ctx, &s.pending[i]); err != nil {
				return err
			}
		}
	}
	s.Bytes, s.pending = s.Bytes+s.pendingBytes(), s.pending[:0]
	if s.options.Progress == nil {
		return nil
	}
	return s.options.Progress(s.Scrubbed)
}

// checkRecords checks a place by its present ref, and notes the finding.
func (s *scrub) checkRecords(ctx context.Context, p *scrubbedPlace) error {
	suspect := duty.Suspect{Stream: p.id, Record: p.End - 1, ReadOnly: !s.options.Report || s.room[0] <= 0}
	for range verbTries {
		var m duty.RecordCheck
		v := core.Working
		if err := s.c.runUnrecorded(ctx, s.host, func(t core.Turn) bool { v = m.Step(t, &s.host.env, suspect); return v != core.Working }); err != nil {
			return err
		}
		if v != core.Done {
			continue
		}
		found := rangesOf(p.id, p.stream, &m.Place, &m.Found)
		if len(found) > 0 && s.admit(len(s.Missing), m.Recorded, &s.room[0]) {
			s.Missing = append(s.Missing, found...)
		}
		return nil
	}
	s.Unchecked++
	return nil
}

// admit counts a finding, and reports whether a list has room for it.
func (s *scrub) admit(listed int, recorded bool, room *int64) bool {
	if recorded {
		*room--
	} else if s.options.Report {
		s.Unrecorded++
	}
	if listed >= mostDamageRows {
		s.Unlisted++
	}
	return listed < mostDamageRows
}

// checkCopies checks every replica of some objects, and then those that lack one once more, to record
// them. Needed says whether an object has not been deleted by right meanwhile; nil: the check knows.
func (s *scrub) checkCopies(ctx context.Context, objects [][]core.Obj, needed func(key string) bool) error {
	checks := make([]duty.CopyCheck, len(objects))
	var group core.Group[struct{}]
	if err := s.c.runUnrecorded(ctx, s.host, func(t core.Turn) bool {
		return group.Run(t, len(objects), scrubWidth, func(i int, _ *struct{}, t core.Turn) bool {
			return checks[i].Step(t, &s.host.env, objects[i][0].Key, s.c.storesOf(objects[i]), true) != core.Working
		})
	}); err != nil {
		return err
	}
	for i, m := range checks {
		key, stores := objects[i][0].Key, s.c.storesOf(objects[i])
		s.Objects, s.Unanswered = s.Objects+1, s.Unanswered+int64(len(m.Unknown))
		if m.Intact {
			s.intact.add(key)
		}
		if needed != nil && len(m.Unknown) == len(stores) {
			s.Unchecked++
		}
		if m.Bad == nil || needed != nil && !needed(key) || slices.ContainsFunc(s.Copies, func(d DamagedObject) bool { return d.Object == key }) {
			continue
		}
		for try, v := 0, core.Again; s.options.Report && s.room[1] > 0 && v == core.Again && try < verbTries; try++ {
			m = duty.CopyCheck{}
			if err := s.c.runUnrecorded(ctx, s.host, func(t core.Turn) bool { v = m.Step(t, &s.host.env, key, stores, false); return v != core.Working }); err != nil {
				return err
			}
		}
		if m.Bad != nil && s.admit(len(s.Copies), m.Recorded, &s.room[1]) {
			s.Copies = append(s.Copies, describeCopies(key, format.DamagedCopies{Stores: stores, Bad: m.Bad, Since: WallClock()}))
		}
	}
	return nil
}
