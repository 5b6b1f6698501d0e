package admin

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/cluster"
)

// Left is what the slots of a star, or a parked marker, still wait for.
type Left struct {
	Slots   int64   `json:"slots"`         // whose records owe their rewrite
	Bytes   int64   `json:"bytes"`         // of these slots, in one store
	By      core.Ms `json:"by_ms"`         // when the last of them is due
	Missing int64   `json:"missing_slots"` // that are in no store
	Parked  int64   `json:"parked"`        // batches whose rewrite failed for good
}

// Hindrance says what keeps the work from being done, or "".
func (l *Left) Hindrance(spell remedy.Speller) string {
	switch {
	case l.Missing > 0:
		return fmt.Sprintf("%s missing: %s", human.Count(l.Missing, "shared object"), spell.Command("nova lost ls"))
	case l.Parked > 0:
		return fmt.Sprintf("%s failed for good: %s", human.Count(l.Parked, "compaction task"), spell.Command("nova parked ls"))
	}
	return ""
}

// add counts a batch marker.
func (l *Left) add(m *format.BatchMarker) {
	for i := range m.Slots {
		l.Slots++
		l.Bytes += ObjectSize(m.Slots[i].Footer)
		if s := m.Slots[i].State; s == format.SlotMissing || s == format.SlotAccepted {
			l.Missing++
		}
	}
	if l.By = max(l.By, m.Ready); m.Parked {
		l.Parked++
	}
}

// ObjectSize is the size of an object whose footer lies in a window.
func ObjectSize(w format.FooterWindow) int64 { return w.Off + w.Len + format.TrailerSize }

// LeftOf adds up what the slots of each star wait for.
func LeftOf(ctx context.Context, c *cluster.Metadata) (stars map[string]*Left, err error) {
	stars = map[string]*Left{}
	err = batchMarks(ctx, c, func(k keys.Due, m format.BatchMarker) {
		if stars[k.Star] == nil {
			stars[k.Star] = &Left{}
		}
		stars[k.Star].add(&m)
	})
	if err != nil {
		return nil, fmt.Errorf("read what servers have left to compact: %w", err)
	}
	return stars, nil
}

// watchedBytes is the size of what a marker watches; 0: the marker does not say.
func watchedBytes(q keys.Queue, val string) int64 {
	switch q {
	case keys.Reap, keys.GC:
		if m, err := format.DecodeReapMarker(val); err == nil {
			return ObjectSize(m.Footer)
		}
	case keys.Denorm:
		if m, err := format.DecodeBatchMarker(val); err == nil {
			l := Left{}
			l.add(&m)
			return l.Bytes
		}
	}
	return 0
}

// LeftOfStar is what the slots of one star wait for.
func LeftOfStar(ctx context.Context, c *cluster.Metadata, star string) (Left, error) {
	all, err := LeftOf(ctx, c)
	if l := all[star]; l != nil {
		return *l, err
	}
	return Left{}, err
}
