package ingest

import "slices"

// Awaited returns the streams for whose next record somebody waits, in order.
func (r *Recent) Awaited() (streams []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, s := range r.streams {
		if s.waiters > 0 {
			streams = append(streams, id)
		}
	}
	slices.Sort(streams)
	return streams
}
