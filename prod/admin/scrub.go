package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/sizes"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/star"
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
	scrubWidth  = 32      // objects that are read, or streams that are looked up, at the same time
	scrubParts  = 8       // parts of backups that are read at the same time: each is held whole
	scrubPlaces = 1 << 13 // places between two reports of progress
)

// scrubPage is how many refs one read has, and how many objects lie between two reports of progress.
func scrubPage() int { return sizes.Limit(64, 2) }

// scrub is one run of Scrub.
type scrub struct {
	*Scrubbed
	c       *cluster.Cluster
	host    *cluster.Host
	options *ScrubOptions
	batch   scrubBatch
	checked slotSet  // each is read once, however many streams it holds
	intact  slotSet  // in some replica
	room    [2]int64 // for rows of damage/records and of damage/copies
}

// scrubBatch is the places since the last report of progress.
type scrubBatch struct {
	pending []scrubbedPlace
	bytes   int64        // of those
	slots   [][]core.Obj // the replicas of their slots that are not checked yet
	settled int          // their settled objects
	skipped int          // places in intact slots, which are not pending
}

type scrubbedPlace struct {
	plan.Place
	id     uint64
	stream *format.Stream
}

// Scrub reads the live records of streams in every store that should have them, and compares their
// checksums. It goes on from state, which is empty at first, and keeps it up to date.
func Scrub(ctx context.Context, c *cluster.Cluster, o ScrubOptions, state *Scrubbed) error {
	scope := o.Basin + "/" + o.Stream
	if state.Scope != "" && state.Scope != scope {
		return fmt.Errorf("scrub: the unfinished scrub is of %q, not of %q: give the same basin and stream, or start a new scrub", state.Scope, scope)
	}
	if err := c.CheckAllNamed(); err != nil {
		return err
	}
	state.Scope = scope
	budgets := verify.NewBudgets(o.BytesPerSecond, c.StoreNames())
	h, err := c.InspectorHost("scrub", c.UncachedStores(), budgets.Bytes, budgets.Requests)
	if err != nil {
		return fmt.Errorf("scrub: %w", err)
	}
	defer h.EndAsCrash() // It holds no lease.
	s := &scrub{Scrubbed: state, c: c, host: h, options: &o, checked: slotSet{}, intact: slotSet{}}
	records, copies, err := CountDamage(ctx, c.Metadata)
	s.room = [2]int64{star.MostDamageRows - records, star.MostDamageRows - copies}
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
	return missingInSlots(ctx, s.c.Metadata, map[slotID]*missingSlot{}, func(m MissingRange) error {
		if m.Unabsorbed && s.admit(len(s.Missing), true, new(int64)) {
			m.Object = keys.Slot(m.Slots.Star, m.Slots.Epoch, m.Slots.From)
			s.Missing = append(s.Missing, m)
		}
		return nil
	})
}

// readStreams checks the streams that the options select, from the position on.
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
		if basin, err := s.c.Row(ctx, keys.Basin(o.Basin)); err != nil || basin.Rev == 0 || o.Stream != "" {
			return cmp.Or(err, fmt.Errorf("there is no basin or stream %q: %s and %s list them",
				s.Scope, s.c.Spell.Command("nova basin ls"), s.c.Spell.Command("nova stream ls")))
		}
	}
	if s.Stream != "" {
		from = max(from, keys.Name(s.Basin, s.Stream))
	}
	if err := s.readNames(ctx, from, end); err != nil {
		return err
	}
	return s.flush(ctx)
}

// add takes the next place of the current stream, and checks the batch if that fills it.
func (s *scrub) add(ctx context.Context, p scrubbedPlace) error {
	b, key := &s.batch, p.Replicas[0].Key
	s.Record = p.End
	if s.intact.has(key) {
		s.Bytes += p.Chunk.Len
		b.skipped++
	} else {
		b.pending = append(b.pending, p)
		b.bytes += p.Chunk.Len + p.Footer.Off
	}
	if !p.InSlot() {
		b.settled++
	} else if !s.checked.has(key) {
		s.checked.add(key)
		b.slots = append(b.slots, p.Replicas)
	}
	if b.isFull(s.options.BytesPerSecond) {
		return s.flush(ctx)
	}
	return nil
}

func (b *scrubBatch) isFull(rate float64) bool {
	return len(b.slots)+b.settled == scrubPage() ||
		len(b.pending)+b.skipped == sizes.Limit(scrubPlaces, 8) ||
		rate > 0 && b.bytes > max(int64(rate)*2, 1)
}

// flush checks the pending places: slots as a whole, and whatever is not intact once more by its
// present ref. Then it reports progress.
func (s *scrub) flush(ctx context.Context) error {
	b := &s.batch
	if err := s.checkCopies(ctx, b.slots, nil); err != nil {
		return err
	}
	doubtful := make([]bool, len(b.pending))
	var checks core.Group[placeCheck]
	if err := s.host.Run(ctx, func(t core.Turn) bool {
		return checks.Run(t, len(b.pending), scrubWidth, func(i int, m *placeCheck, t core.Turn) bool {
			p := &b.pending[i]
			if s.intact.has(p.Replicas[0].Key) {
				return true
			}
			ended, intact := m.step(t, &p.Place)
			doubtful[i] = !intact
			return ended
		})
	}); err != nil {
		return err
	}
	for i := range b.pending {
		if doubtful[i] {
			if err := s.checkRecords(ctx, &b.pending[i]); err != nil {
				return err
			}
		}
	}
	s.Objects += int64(b.settled)
	s.Bytes += b.bytes
	s.batch = scrubBatch{pending: b.pending[:0]}
	if s.options.Progress == nil {
		return nil
	}
	return s.options.Progress(s.Scrubbed)
}

// checkRecords checks a place by its present ref, and notes the finding.
func (s *scrub) checkRecords(ctx context.Context, p *scrubbedPlace) error {
	suspect := duty.Suspect{Stream: p.id, Record: p.End - 1, ReadOnly: !s.options.Report || s.room[0] <= 0}
	for range commandTries {
		var m duty.RecordCheck
		v := core.Working
		if err := s.host.Run(ctx, func(t core.Turn) bool { v = m.Step(t, &s.host.Env, suspect); return v != core.Working }); err != nil {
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
	if listed >= star.MostDamageRows {
		s.Unlisted++
	}
	return listed < star.MostDamageRows
}

// checkCopies checks every replica of some objects, and then those that lack one once more, to record
// them. Needed says whether an object has not been deleted by right meanwhile; nil: the check knows.
func (s *scrub) checkCopies(ctx context.Context, objects [][]core.Obj, needed func(key string) bool) error {
	checks := make([]duty.CopyCheck, len(objects))
	var group core.Group[struct{}]
	width := scrubWidth
	if slices.ContainsFunc(objects, func(o []core.Obj) bool { return strings.HasPrefix(o[0].Key, keys.PartsPrefix) }) {
		width = scrubParts
	}
	if err := s.host.Run(ctx, func(t core.Turn) bool {
		return group.Run(t, len(objects), width, func(i int, _ *struct{}, t core.Turn) bool {
			return checks[i].Step(t, &s.host.Env, objects[i][0].Key, s.c.StoresOf(objects[i]), true) != core.Working
		})
	}); err != nil {
		return err
	}
	for i, m := range checks {
		key, stores := objects[i][0].Key, s.c.StoresOf(objects[i])
		s.Objects, s.Unanswered = s.Objects+1, s.Unanswered+int64(len(m.Unknown))
		if m.Intact {
			s.intact.add(key)
		}
		if needed != nil && m.Unknown != nil && !m.Intact && needed(key) {
			s.Unchecked++
		}
		if m.Bad == nil || needed != nil && !needed(key) || slices.ContainsFunc(s.Copies, func(d DamagedObject) bool { return d.Object == key }) {
			continue
		}
		for try, v := 0, core.Again; s.options.Report && s.room[1] > 0 && v == core.Again && try < commandTries; try++ {
			m = duty.CopyCheck{}
			if err := s.host.Run(ctx, func(t core.Turn) bool { v = m.Step(t, &s.host.Env, key, stores, false); return v != core.Working }); err != nil {
				return err
			}
		}
		if len(m.Unknown) > len(checks[i].Unknown) { // A lack of answers does not refute the first check.
			m.Bad = checks[i].Bad
		}
		if m.Bad != nil && s.admit(len(s.Copies), m.Recorded, &s.room[1]) {
			s.Copies = append(s.Copies, describeCopies(key, format.DamagedCopies{Stores: stores, Bad: m.Bad, Since: cluster.WallClock()}))
		}
	}
	return nil
}
