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
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/records"
)

// MissingRange is a range of records that no store has intact. The records are not given up:
// auditors look for them again and again.
type MissingRange struct {
	Stream   string         `json:"stream"` // bucket/name; "": no stream that lives has records in these slots
	Basin    string         `json:"basin"`  // with Name: the two parts of Stream
	Name     string         `json:"name"`
	ID       uint64         `json:"id"`
	First    uint64         `json:"first"` // sequence numbers
	Last     uint64         `json:"last"`
	Slots    coreadmin.Loss `json:"slots,omitzero"` // as text: what a person accepts; zero: the records are in a settled object
	Since    core.Ms        `json:"since_ms"`
	Accepted bool           `json:"accepted"` // a person has accepted the loss, and no auditor has looked since
	// Unabsorbed means that the slots were lost or damaged before they had refs. Their streams and
	// records may be unknown, and no stream of their chain is served.
	Unabsorbed bool `json:"unabsorbed,omitempty"`

	Object  string `json:"object,omitempty"`  // the key of the slot or settled object; "": see Slots
	Damaged bool   `json:"damaged,omitempty"` // a store has the object, with other bytes
	// Held means that auditors keep the copies from which the settled object might be rebuilt.
	Held bool `json:"held,omitempty"`

	Row string `json:"-"` // the row of damage/records that says so; "": a batch marker does
}

func (m *MissingRange) setStream(address string) {
	m.Stream = address
	m.Basin, m.Name, _ = strings.Cut(address, "/")
}

// Handle is what nova lost accept takes for the range: its slots, or its settled object.
func (m *MissingRange) Handle() string {
	if m.Slots.Star == "" {
		return m.Object
	}
	return m.Slots.String()
}

// Problem says what is wrong with the range's object.
func (m *MissingRange) Problem() string {
	if m.Unabsorbed { // A batch marker has one state for both.
		return "missing or damaged"
	}
	if m.Damaged {
		return "damaged"
	}
	return "missing"
}

// slotID names one slot.
type slotID struct {
	star        string
	epoch, slot uint64
}

// missingSlot is what a batch marker says of a slot that is missing.
type missingSlot struct {
	since    core.Ms
	accepted bool
	named    bool // a stream that lives has records in it
}

// Missing calls f for every range of records that has no intact copy: first for those in slots that
// are gone, then for the others.
func Missing(ctx context.Context, c *cluster.Metadata, f func(MissingRange) error) error {
	slots := map[slotID]*missingSlot{}
	if err := missingInSlots(ctx, c, slots, f); err != nil {
		return err
	}
	from, end := keys.DamagedRecordsRange()
	return damagedRanges(ctx, c, from, end, func(m MissingRange) error {
		if slots[slotID{m.Slots.Star, m.Slots.Epoch, m.Slots.From}] != nil {
			return nil
		}
		return f(m)
	})
}

// missingInSlots calls f for the records in slots that batch markers call missing, stream by stream,
// and then for those slots in which no stream has records any more, or which are not absorbed. It adds
// the slots to a map. If there are any, it reads all refs of the cluster.
func missingInSlots(ctx context.Context, c *cluster.Metadata, slots map[slotID]*missingSlot, f func(MissingRange) error) error {
	var order []slotID
	if err := batchMarks(ctx, c, func(k keys.Due, m format.BatchMarker) {
		for _, s := range m.Slots {
			if s.State == format.SlotMissing || s.State == format.SlotAccepted {
				id := slotID{k.Star, k.Epoch, s.Slot}
				slots[id], order = &missingSlot{since: m.Missing, accepted: s.State == format.SlotAccepted}, append(order, id)
			}
		}
	}); err != nil || len(slots) == 0 {
		return err
	}
	at := MissingRange{}
	from, end := keys.RefsRange()
	_, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
		row, err := format.DecodeRef(r.Val)
		id, _, bad := keys.ParseRef(r.Key)
		if err != nil || bad != nil {
			return nil // nova verify reports such a row
		}
		for _, m := range missingOf(&row, slots) {
			if id != at.ID {
				address, err := addressOf(ctx, c, id)
				if err != nil {
					return err
				}
				at = MissingRange{ID: id, Stream: address}
			}
			if at.Stream == "" { // deleted: its rows are its teardown's
				continue
			}
			for slot := m.Slots.From; slot < m.Slots.To; slot++ {
				slots[slotID{row.Star, row.Epoch, slot}].named = true
			}
			m.ID = at.ID
			m.setStream(at.Stream)
			if err := f(m); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("list missing records: %w", err)
	}
	for _, id := range order {
		s := slots[id]
		m := MissingRange{Slots: coreadmin.Loss{Star: id.star, Epoch: id.epoch, From: id.slot, To: id.slot + 1}, Since: s.since, Accepted: s.accepted}
		m.Unabsorbed, err = isUnabsorbed(ctx, c, id)
		if err == nil && (!s.named || m.Unabsorbed) {
			err = f(m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isUnabsorbed reports whether a slot is at or above its chain's checkpoint.
func isUnabsorbed(ctx context.Context, c *cluster.Metadata, id slotID) (yes bool, err error) {
	key := keys.ChainHead(id.star, id.epoch)
	_, err = c.Rows(ctx, 0, key, key+"\x00", func(r core.Row) error {
		head, damaged := format.DecodeChainHead(r.Val) // nova verify reports such a row
		yes = damaged == nil && id.slot >= head.Checkpoint
		return nil
	})
	return yes, err
}

// missingOf finds the records of a ref that lie in missing slots. Records in neighbouring slots
// become one range.
func missingOf(row *format.Ref, slots map[slotID]*missingSlot) (runs []MissingRange) {
	for i := range row.Spans {
		sp := &row.Spans[i]
		s := slots[slotID{row.Star, row.Epoch, sp.Slot}]
		if s == nil {
			continue
		}
		if n := len(runs); n > 0 {
			if last := &runs[n-1]; last.Last+1 == sp.Chunk.First && last.Accepted == s.accepted && sp.Slot <= last.Slots.To {
				last.Last, last.Slots.To = sp.Chunk.End()-1, sp.Slot+1
				continue
			}
		}
		runs = append(runs, MissingRange{
			First: sp.Chunk.First, Last: sp.Chunk.End() - 1, Since: s.since, Accepted: s.accepted,
			Slots: coreadmin.Loss{Star: row.Star, Epoch: row.Epoch, From: sp.Slot, To: sp.Slot + 1},
		})
	}
	return runs
}

// batchMarks calls f for every batch marker that decodes.
func batchMarks(ctx context.Context, c *cluster.Metadata, f func(keys.Due, format.BatchMarker)) error {
	for shard := range c.Dials.Shards {
		from, end := keys.MarkersRange(keys.Denorm, shard)
		if _, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
			k, err := keys.ParseDue(r.Key)
			if m, bad := format.DecodeBatchMarker(r.Val); err == nil && bad == nil {
				f(k, m)
			}
			return nil
		}); err != nil {
			return fmt.Errorf("list missing shared objects: %w", err)
		}
	}
	return nil
}

// addressOf is bucket/name of a stream, "" where it is deleted.
func addressOf(ctx context.Context, c *cluster.Metadata, id uint64) (address string, err error) {
	key := keys.Stream(id)
	_, err = c.Rows(ctx, 0, key, key+"\x00", func(r core.Row) error {
		s, err := format.DecodeStream(r.Val)
		if err == nil && !s.Deleted {
			address = s.Bucket + "/" + s.Name
		}
		return err
	})
	return address, err
}

// AcceptedRange is what became of a missing range whose loss a person accepted.
type AcceptedRange struct {
	MissingRange
	Lost uint64 `json:"lost"` // records that are given up; the others were back, or had gone by a trim
}

// AcceptLost has auditors give up the records in missing or damaged slots: those that loss names,
// or all that are missing now, also in settled objects, if it names no star. An auditor looks for each slot once more before,
// and settles those that are back. AcceptLost waits until auditors have done so. If ctx ends
// before, the error is ErrUndecided, and the acceptance stands.
func AcceptLost(ctx context.Context, s *star.Session, loss coreadmin.Loss) (ranges []AcceptedRange, err error) {
	if err := Missing(ctx, s.Cluster.Metadata, func(m MissingRange) error {
		if loss.Star == "" || loss.Wants(m.Slots.Star, m.Slots.Epoch) && m.Slots.From < loss.End() && m.Slots.To > loss.From {
			ranges = append(ranges, AcceptedRange{MissingRange: m})
		}
		return nil
	}); err != nil || len(ranges) == 0 {
		return nil, err
	}
	losses := []coreadmin.Loss{loss}
	if loss.Star == "" { // all that was listed, and nothing that is found missing later
		losses = nil
		for i := range ranges {
			if ranges[i].Slots.Star != "" && !slices.Contains(losses, ranges[i].Slots) {
				losses = append(losses, ranges[i].Slots)
			}
		}
	}
	accepted := map[slotID]bool{}
	for i := range losses {
		if err := acceptLoss(ctx, s.Cluster, &losses[i], accepted); err != nil {
			return nil, err
		}
	}
	if len(accepted) == 0 && !slices.ContainsFunc(ranges, func(r AcceptedRange) bool { return r.Row != "" }) {
		return nil, fmt.Errorf("accept a loss: no task waits for these shared objects any more: "+
			"list again what is missing; %s names the tasks that are parked",
			s.Cluster.Spell.Command("nova parked ls"))
	}
	for waiting := true; waiting; {
		var err error
		if waiting, err = awaitsAuditor(ctx, s.Cluster.Metadata, accepted); err != nil {
			return nil, err
		}
		if waiting {
			select {
			case <-time.After(time.Duration(s.Cluster.Dials.PollEvery) * time.Millisecond):
			case <-ctx.Done():
				return nil, fmt.Errorf("%w: the loss is accepted, and no auditor has checked the shared objects yet: does one run? %w", records.ErrUndecided, ctx.Err())
			}
		}
	}
	if err := acceptRanges(ctx, s, ranges); err != nil {
		return nil, err
	}
	return ranges, nil
}

// awaitsAuditor reports whether one of the accepted slots has yet to be looked for. While a later slot
// of a chain is missing and not absorbed, nothing more happens to those before it.
func awaitsAuditor(ctx context.Context, c *cluster.Metadata, accepted map[slotID]bool) (bool, error) {
	var waiting, missing []slotID
	if err := batchMarks(ctx, c, func(k keys.Due, m format.BatchMarker) {
		for _, x := range m.Slots {
			switch id := (slotID{k.Star, k.Epoch, x.Slot}); {
			case x.State == format.SlotAccepted && accepted[id]:
				waiting = append(waiting, id)
			case x.State == format.SlotMissing:
				missing = append(missing, id)
			}
		}
	}); err != nil {
		return false, err
	}
	for _, id := range missing {
		blocks, err := isUnabsorbed(ctx, c, id)
		if err != nil {
			return false, err
		}
		waiting = slices.DeleteFunc(waiting, func(w slotID) bool { return blocks && w.star == id.star && w.epoch == id.epoch })
	}
	return len(waiting) > 0, nil
}

// lostIn counts the records of a range of which readers are told that they are lost.
func lostIn(ctx context.Context, s *star.Session, m *MissingRange) (n uint64, err error) {
	for next := m.First; m.Stream != "" && next <= m.Last; {
		p, err := s.PlanRead(ctx, m.ID, next, m.Last+1-next)
		var trimmed *star.Trimmed
		switch reason := records.Reason(err); {
		case errors.As(err, &trimmed):
			next = trimmed.First
			continue
		case (reason != serve.None && reason != serve.Undecided) || (err == nil && p.Next <= next): // Deleted, or not given up.
			return n, nil
		case err != nil:
			return n, err
		}
		for _, x := range p.Extents {
			if x.Lost {
				n += min(x.End(), m.Last+1) - max(x.First, next)
			}
		}
		next = p.Next
	}
	return n, nil
}

// acceptLoss writes down that a loss is accepted, and adds the slots that it covers.
func acceptLoss(ctx context.Context, c *cluster.Cluster, loss *coreadmin.Loss, accepted map[slotID]bool) error {
	// The markers get new dates. As for an auditor, the clock must agree with the stores'.
	h, err := c.OperatorHost("operator", nil, c.Log)
	if err != nil {
		return fmt.Errorf("accept a loss: %w", err)
	}
	var m coreadmin.AcceptLoss
	v := core.Working
	err = h.Run(ctx, func(t core.Turn) bool {
		v = m.Step(t, &h.Env, loss)
		return v != core.Working
	})
	if err != nil {
		h.EndAsCrash()
		return fmt.Errorf("accept a loss: %w: %w", records.ErrUndecided, err)
	}
	if err := h.ReleaseLeases(ctx); err != nil {
		return err
	}
	if v != core.Done {
		return fmt.Errorf("accept a loss: %w: check that the metastore answers, and run the command again", records.ErrUndecided)
	}
	for _, a := range m.Accepted {
		for _, slot := range a.Slots {
			accepted[slotID{a.Star, a.Epoch, slot}] = true
		}
	}
	return nil
}
