package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/records"
)

// DamagedObject is a slot, or an object of a backup or the change log, whose copy is missing or
// damaged in some stores.
type DamagedObject struct {
	Object string       `json:"object"`
	Kind   string       `json:"kind"` // slot, backup, change log or generation
	Bad    []core.Store `json:"bad_in"`
	Stores []core.Store `json:"stores"` // that should have it
	Since  core.Ms      `json:"since_ms"`
}

func describeCopies(object string, d format.DamagedCopies) DamagedObject {
	kind := "slot"
	if strings.HasPrefix(object, keys.LogsPrefix) || strings.HasPrefix(object, keys.TermsPrefix) {
		kind = "change log"
	} else if strings.HasPrefix(object, keys.OwnPrefix) {
		kind = "backup"
	}
	return DamagedObject{Object: object, Kind: kind, Bad: d.Bad, Stores: d.Stores, Since: d.Since}
}

// String says in one line what is wrong.
func (d DamagedObject) String() string {
	return fmt.Sprintf("%s %s: no intact copy in %s, of %s", d.Noun(), d.Object, d.Bad, d.Stores)
}

// Noun is the kind in a text for people.
func (d DamagedObject) Noun() string {
	if d.Kind == "slot" {
		return "shared object"
	}
	return d.Kind
}

// DamagedObjects calls f for every object that is recorded as lacking a copy.
func DamagedObjects(ctx context.Context, c *cluster.Metadata, f func(DamagedObject) error) error {
	from, end := keys.DamagedCopiesRange()
	_, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
		object, badKey := keys.ParseDamagedCopies(r.Key)
		if d, badValue := format.DecodeDamagedCopies(r.Val); badKey == nil && badValue == nil { // nova verify reports others.
			return f(describeCopies(object, d))
		}
		return nil
	})
	return err
}

// CountDamage counts the spans and entries that have records without an intact copy, and the objects
// that lack a copy, as far as they are recorded.
func CountDamage(ctx context.Context, c *cluster.Metadata) (records, copies int64, err error) {
	from, end := keys.DamagedRecordsRange()
	if records, err = c.Count(ctx, from, end); err != nil {
		return 0, 0, err
	}
	from, end = keys.DamagedCopiesRange()
	copies, err = c.Count(ctx, from, end)
	return records, copies, err
}

// FirstDamage returns the first n recorded ranges that have no intact copy.
func FirstDamage(ctx context.Context, c *cluster.Metadata, n int) (first []MissingRange, err error) {
	from, end := keys.DamagedRecordsRange()
	page, err := c.Meta.Rows(ctx, 0, from, end, n)
	if err != nil || len(page.Rows) == 0 {
		return nil, err
	}
	err = damagedRanges(ctx, c, from, page.Rows[len(page.Rows)-1].Key+"\x00", func(m MissingRange) error {
		first = append(first, m)
		return nil
	})
	return first[:min(n, len(first))], err
}

// DamageIn calls f for the recorded ranges of a stream that have no intact copy.
func DamageIn(ctx context.Context, c *cluster.Metadata, stream uint64, f func(MissingRange) error) error {
	from, end := keys.StreamDamageRange(stream)
	return damagedRanges(ctx, c, from, end, f)
}

// damagedRanges calls f for the live records that rows of damage/records name.
func damagedRanges(ctx context.Context, c *cluster.Metadata, from, end string, f func(MissingRange) error) error {
	_, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
		id, first, badKey := keys.ParseDamagedRecords(r.Key)
		damage, badValue := format.DecodeDamagedRecords(r.Val)
		if badKey != nil || badValue != nil {
			return nil // nova verify reports such a row
		}
		page, err := PlacesAt(ctx, c, anyStore, id, first, 1)
		i := slices.IndexFunc(page.Places, func(p plan.Place) bool { return p.First == first && p.Replicas[0].Key == damage.Object })
		if err != nil || i < 0 { // An auditor deletes a row that has outlived its records.
			return err
		}
		for _, m := range rangesOf(id, page.stream, &page.Places[i], &damage) {
			m.Row, m.Held = r.Key, damage.Holds()
			if err := f(m); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// rangesOf describes the live records among the damaged ones of a place.
func rangesOf(id uint64, stream *format.Stream, place *plan.Place, damage *format.DamagedRecords) (all []MissingRange) {
	m := MissingRange{ID: id, Object: damage.Object, Damaged: !damage.Absent, Since: damage.Since, Accepted: damage.Accepted}
	m.setStream(stream.Bucket + "/" + stream.Name)
	if star, epoch, slot, err := keys.ParseSlot(damage.Object); err == nil {
		m.Slots = coreadmin.Loss{Star: star, Epoch: epoch, From: slot, To: slot + 1}
	}
	for _, r := range damage.Ranges {
		if m.First, m.Last = max(r.First, place.LiveFrom), r.End-1; m.First <= m.Last {
			all = append(all, m)
		}
	}
	return all
}

// anyStore is for whoever needs only the keys of the objects.
var anyStore = core.Stores{ByClass: [core.Classes][]core.Store{core.Standard: {""}}}

// placePage is where some consecutive records of a stream are.
type placePage struct {
	stream *format.Stream
	Places []plan.Place
	more   bool // further refs follow
}

// PlacesAt reads some refs of a stream, from the one that covers a record, and returns where their
// live records are. It returns none only if the stream has no more, or is deleted.
func PlacesAt(ctx context.Context, c *cluster.Metadata, stores core.Stores, id, record uint64, refs int) (found placePage, err error) {
	descriptor, err := c.Row(ctx, keys.Stream(id))
	if err != nil || descriptor.Rev == 0 {
		return placePage{}, err
	}
	stream, err := format.DecodeStream(descriptor.Val)
	if err != nil || stream.Deleted {
		return placePage{}, err
	}
	trim, err := c.Row(ctx, keys.Trim(id))
	watermark, _ := format.DecodeNumber(trim.Val) // Without one, every record counts as live.
	for record = max(record, watermark); err == nil && found.Places == nil; {
		from, end := keys.RefRange(id, record)
		page, err := c.Meta.Rows(ctx, 0, from, end, refs)
		if err != nil || len(page.Rows) == 0 {
			return placePage{}, err
		}
		found = placePage{stream: &stream, more: page.More}
		for _, r := range page.Rows {
			ref, err := plan.DecodeRefRow(r)
			if err != nil {
				return placePage{}, err
			}
			for _, p := range plan.Places(&stores, stream.Bucket, id, &ref.Ref, watermark) {
				if p.End > record { // The rest of a ref may be lost, and have no place.
					found.Places = append(found.Places, p)
				}
			}
			record = ref.End
		}
	}
	return found, err
}

// AcceptDamage is AcceptLost for the damaged or missing records of one settled object.
func AcceptDamage(ctx context.Context, s *star.Session, object keys.Settled) (ranges []AcceptedRange, err error) {
	if err := DamageIn(ctx, s.Cluster.Metadata, object.Stream, func(m MissingRange) error {
		if m.Object == object.Key() {
			ranges = append(ranges, AcceptedRange{MissingRange: m})
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return ranges, acceptRanges(ctx, s, ranges)
}

// acceptRanges accepts the loss of the ranges that rows of damage/records name, waits until an
// auditor has acted, and counts what is lost of each range.
func acceptRanges(ctx context.Context, s *star.Session, ranges []AcceptedRange) (err error) {
	listed := map[string][]format.Records{}
	for i := range ranges {
		if r := &ranges[i]; r.Row != "" {
			listed[r.Row] = append(listed[r.Row], format.Records{First: r.First, End: r.Last + 1})
		}
	}
	accepted := map[string]core.Ms{}
	for key, shown := range listed {
		if accepted[key], err = acceptRow(ctx, s, key, shown); err != nil {
			return err
		}
	}
	for key, since := range accepted {
		if err := awaitGiveUp(ctx, s.Cluster.Metadata, key, since); err != nil {
			return err
		}
	}
	if len(ranges) > 0 {
		backUpOrder(ctx, s.Cluster)
	}
	for i := range ranges {
		ranges[i].Lost, err = lostIn(ctx, s, &ranges[i].MissingRange)
		if err != nil {
			return err
		}
	}
	return nil
}

// acceptRow marks a row as accepted, unless it names live records beyond those that were shown. It
// returns since when the row stands.
func acceptRow(ctx context.Context, s *star.Session, key string, shown []format.Records) (since core.Ms, err error) {
	for range commandTries {
		row, err := s.Cluster.Row(ctx, key)
		damage, gone := format.DecodeDamagedRecords(row.Val)
		if err != nil || gone != nil {
			return 0, err
		}
		if err := damagedRanges(ctx, s.Cluster.Metadata, key, key+"\x00", func(m MissingRange) error {
			if !(&format.DamagedRecords{Ranges: shown}).Covers(m.First, m.Last+1) {
				return fmt.Errorf("accept a loss: more records of %s were found damaged just now: list again what is missing", m.Object)
			}
			return nil
		}); err != nil {
			return 0, err
		}
		if applied, err := s.Commit(ctx, duty.AcceptDamage(row.Version, damage).Txn...); applied || err != nil {
			return damage.Since, err
		}
	}
	return 0, fmt.Errorf("accept a loss: row %s keeps changing: %w", key, records.ErrUndecided)
}

// awaitGiveUp waits until an accepted row has gone, or says something else.
func awaitGiveUp(ctx context.Context, c *cluster.Metadata, key string, since core.Ms) error {
	for {
		row, err := c.Row(ctx, key)
		if damage, _ := format.DecodeDamagedRecords(row.Val); err == nil && (!damage.Accepted || damage.Since != since) {
			return nil
		}
		if retry.Sleep(ctx, time.Duration(c.Dials.PollEvery)*time.Millisecond/2) != nil {
			return fmt.Errorf("%w: the loss is accepted, and no auditor has given the records up yet: does one run? %w", records.ErrUndecided, errors.Join(err, ctx.Err()))
		}
	}
}
