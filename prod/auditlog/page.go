package auditlog

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/prod/meta"
	"nova/prod/meta/leases"
)

// Work is the first page of an auditor's diary: how the duties fare.
type Work struct {
	Process string              `json:"process"` // as the auditor is registered
	At      core.Ms             `json:"at_ms"`
	Duties  map[string]DutyWork `json:"duties"`

	Failures   []Failure  `json:"failures,omitempty"`
	Objections Objections `json:"objections,omitzero"`

	Rewrites []RewritesOfHour `json:"rewrites,omitempty"` // of a day, also of the auditor's earlier processes
}

// DutyWork is how one duty of one auditor fares.
type DutyWork struct {
	Done         int64   `json:"done"`   // markers whose work was done, since the auditor started
	Failed       int64   `json:"failed"` // times that the work failed: the marker comes back, or is parked
	Parked       int64   `json:"parked"`
	LastDone     core.Ms `json:"last_done_ms"`
	Lately       int64   `json:"lately"` // done in the last LatelyMs
	LatelyFailed int64   `json:"lately_failed"`
	LatelyMs     core.Ms `json:"lately_for_ms"`
	Oldest       core.Ms `json:"oldest_ms"` // how far past due the oldest marker was in the last pass, however often it was put off
	Growth
}

// Deletions is what one duty of one auditor deleted in a few seconds.
type Deletions struct {
	Auditor string     `json:"auditor,omitempty"` // whose diary says so; no part of the page
	At      core.Ms    `json:"at_ms"`
	Duty    string     `json:"duty"`
	Objects int64      `json:"objects"`           // in all stores together, unfinished uploads included
	Keys    []KeyRange `json:"keys"`              // of most of them
	Streams []string   `json:"streams,omitempty"` // bucket/name of deleted streams of which nothing is left
	// ByClient has those of Streams that delete-on-empty cannot have deleted.
	ByClient []string `json:"deleted_by_client,omitempty"`
	// IDs has the number of each of Streams, by which their objects are known. Releases up to 0.8 wrote none.
	IDs []uint64 `json:"stream_ids,omitempty"`
	// DeletedAt has the time at which each of Streams was deleted. Releases up to 0.13 wrote none.
	DeletedAt []core.Ms `json:"streams_deleted_at_ms,omitempty"`
}

// DeletionOf returns a time by which one of Streams had been deleted.
func (d *Deletions) DeletionOf(stream int) core.Ms {
	if stream < len(d.DeletedAt) {
		return d.DeletedAt[stream]
	}
	return d.At
}

// KeyRange is an object's key, or those of neighbouring slots.
type KeyRange struct {
	First string `json:"first"`
	Last  string `json:"last,omitempty"` // "": the same
}

// Has reports whether a key is in the range.
func (r KeyRange) Has(key string) bool {
	return key == r.First || r.Last != "" && len(key) == len(r.First) && key > r.First && key <= r.Last
}

// add names one more object. Keys come in order, and once for each store.
func (d *Deletions) add(key string) {
	if n := len(d.Keys); n > 0 {
		last := &d.Keys[n-1]
		end := last.First
		if last.Last != "" {
			end = last.Last
		}
		if key == end {
			return
		}
		star, epoch, slot, err := keys.ParseSlot(key)
		if before, e, s, err2 := keys.ParseSlot(end); err == nil && err2 == nil && star == before && epoch == e && slot == s+1 {
			last.Last = key
			return
		}
	}
	if len(d.Keys) < mostDeleted {
		d.Keys = append(d.Keys, KeyRange{First: key})
	}
}

// pageSize is about how long entries are as text.
func pageSize(entries []Deletions) (n int) {
	for i := range entries {
		n += 100 + 10*len(entries[i].IDs) + 14*len(entries[i].DeletedAt)
		for _, name := range slices.Concat(entries[i].Streams, entries[i].ByClient) {
			n += len(name) + 3
		}
		for _, k := range entries[i].Keys {
			n += len(k.First) + len(k.Last) + 25
		}
	}
	return n
}

// encodePage is the value of a diary's row.
func encodePage(v any) string {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestSpeed) // the level is one that exists
	_ = json.NewEncoder(w).Encode(v)             // into memory, and plain values
	_ = w.Close()
	return b.String()
}

// Works reads the first page of every diary.
func Works(ctx context.Context, meta meta.Database) (all []Work, err error) {
	err = diaries(ctx, meta, func(_ string, page int, val string) {
		if page == 0 {
			if w, err := leases.DecodePage[Work](val); err == nil {
				all = append(all, w)
			}
		}
	})
	return all, err
}

// Deleted lists what auditors have deleted since a time, the newest first, as far as their
// diaries reach. Begins is when the oldest entry that still stands was written, whatever it is
// about; 0: there is none.
func Deleted(ctx context.Context, meta meta.Database, since core.Ms) (all []Deletions, begins core.Ms, err error) {
	err = diaries(ctx, meta, func(auditor string, page int, val string) {
		if page == 0 {
			return
		}
		entries, err := leases.DecodePage[[]Deletions](val)
		if err != nil {
			return // of another version: it goes by itself
		}
		for _, e := range entries {
			if begins == 0 || e.At < begins {
				begins = e.At
			}
			if e.At >= since {
				e.Auditor = auditor
				all = append(all, e)
			}
		}
	})
	slices.SortStableFunc(all, func(a, b Deletions) int { return int(b.At - a.At) })
	return all, begins, err
}

func diaries(ctx context.Context, db meta.Database, f func(auditor string, page int, val string)) error {
	from, end := keys.DiariesRange()
	_, err := meta.ScanRows(ctx, db, 0, from, end, func(r core.Row) error {
		if auditor, page, err := keys.ParseDiary(r.Key); err == nil {
			f(auditor, page, r.Val)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read the auditors' audit logs: %w", err)
	}
	return nil
}
