package salvage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/steptest"
)

// chunkRecords is the number of records in each chunk of a seed's stream.
const chunkRecords = 2

func firstOf(chunk int) uint64 { return uint64(chunk * chunkRecords) }
func textOf(chunk int) string  { return fmt.Sprintf("<chunk %03d>", chunk) }

// encodeChunks returns an object with the chunks [from, end).
func encodeChunks(kind format.ObjectKind, from, end int, text func(int) string) (string, format.FooterWindow) {
	var body string
	var chunks []format.Chunk
	for n := from; n < end; n++ {
		chunks = append(chunks, format.Chunk{
			Stream: 1, First: firstOf(n), Count: chunkRecords, FirstTimestamp: firstOf(n), LastTimestamp: firstOf(n+1) - 1,
			Off: int64(len(body)), Len: int64(len(text(n))), CRC: format.CRC([]byte(text(n))),
		})
		body += text(n)
	}
	tail, window := format.EncodeTail(kind, int64(len(body)), chunks)
	return body + tail, window
}

// drawStream stores settled objects, some of the slots that they were written from, and a slot that was never acknowledged.
func (s *seed) drawStream() {
	var entries []format.Entry
	for range 1 + s.Below("objects", 3) {
		from, end := len(s.chunks), len(s.chunks)+steptest.Pick(s.Case, "chunks", 1, 3, 7)
		object, window := encodeChunks(format.SettledObject, from, end, textOf)
		e := format.Entry{
			Epoch: 1, First: firstOf(from), LiveFrom: firstOf(from), Count: firstOf(end - from),
			Generation: 1, CreatedRev: int64(1e6 + from),
			Footer: window, Bytes: int64(len(object)), FirstTimestamp: firstOf(from), LastTimestamp: firstOf(end) - 1,
		}
		entries, s.home()[keyOf(&e)], s.chunks = append(entries, e), object, append(s.chunks, make([]chunkState, end-from)...)
	}
	for n := range s.chunks {
		for _, store := range s.stores {
			if steptest.Pick(s.Case, "slot", true, false) {
				store.Objects[slotOf(n)], _ = encodeChunks(format.SlotObject, n, n+1, textOf)
			}
		}
	}
	end := len(s.chunks)
	s.home()[slotOf(end)], _ = encodeChunks(format.SlotObject, 0, end, func(int) string { return "never acknowledged" })
	head := format.ChainHead{State: format.ChainSettled, Checkpoint: uint64(end), Cut: uint64(end)}
	s.write(core.Put(keys.Stream(1), format.Stream{Bucket: "b", Name: "s"}.Encode()), core.Put(keys.ChainHead("s", 1), head.Encode()))
	for some := range slices.Chunk(entries, s.env.Dials.EntriesPerRow) {
		ref := format.Ref{Kind: format.CatalogRow, First: some[0].First, End: some[len(some)-1].End(), Entries: some}
		s.write(core.Put(keys.Ref(1, ref.End-1), ref.Encode()))
	}
}

func keyOf(e *format.Entry) string { return plan.ObjectOf("b", 1, e).Key() }
func slotOf(chunk int) string      { return keys.Slot("s", 1, uint64(chunk)) }

func (s *seed) home() map[string]string { return s.stores[0].Objects }
func (s *seed) rows(from, end string) []core.Row {
	return s.meta.Apply(core.Scan(from, end, 1<<20)).Rows
}

func (s *seed) write(writes ...core.Write) {
	if reply := s.meta.Apply(core.Txn(writes...)); reply.Outcome != core.OK {
		s.Fatalf("%v: %+v", writes, reply)
	}
}

// chunkState is what a reader finds.
type chunkState struct {
	entry            format.Entry
	object           string
	readable, absent bool
}

// readStream requires that the refs cover each chunk once, and lead to no wrong bytes.
func (s *seed) readStream() (chunks []chunkState) {
	for _, row := range s.rows(keys.RefsRange()) {
		ref, err := plan.DecodeRefRow(row)
		if err != nil || ref.First != firstOf(len(chunks)) || len(ref.Entries) > s.env.Dials.EntriesPerRow {
			s.Fatalf("after %d chunks comes %+v: %v", len(chunks), ref, err)
		}
		for _, e := range ref.Entries {
			key, from, end := keyOf(&e), len(chunks), int(e.End()/chunkRecords)
			object, exists := s.home()[key]
			if exists && !e.Lost && !s.checked[e] {
				s.checked[e] = true
				want, window := encodeChunks(format.SettledObject, from, end, textOf)
				if object != want || e.Footer != window || e.Bytes != int64(len(want)) || e.LiveFrom != firstOf(from) ||
					e.FirstTimestamp != e.First || e.LastTimestamp != e.End()-1 {
					s.Fatalf("%+v names %q, want %q", e, object, want)
				}
			}
			for n := from; n < end; n++ {
				chunks = append(chunks, chunkState{e, key, !e.Lost && strings.Contains(object, textOf(n)), !exists})
			}
		}
	}
	if len(chunks) != len(s.chunks) {
		s.Fatalf("the refs cover %d of %d chunks", len(chunks), len(s.chunks))
	}
	return chunks
}

func (s *seed) isLive(chunk int) bool { return firstOf(chunk+1) > s.watermark }

func (s *seed) isInSlot(chunk int) bool {
	return strings.Contains(s.stores[0].Objects[slotOf(chunk)]+s.stores[1].Objects[slotOf(chunk)], textOf(chunk))
}

func (s *seed) hasRef(object string) bool {
	return slices.ContainsFunc(s.chunks, func(c chunkState) bool { return c.object == object })
}

// scrub lists what cannot be read.
func (s *seed) scrub() {
	s.write(core.DelRange(keys.DamagedRecordsRange()))
	var row format.DamagedRecords
	for n, c := range s.chunks {
		if c.readable || c.entry.Lost {
			continue
		}
		if row.Object != c.object {
			row = format.DamagedRecords{Object: c.object, Absent: c.absent}
		}
		if last := len(row.Ranges) - 1; last < 0 || row.Ranges[last].End != firstOf(n) {
			row.Ranges = append(row.Ranges, format.Records{First: firstOf(n)})
		}
		row.Ranges[len(row.Ranges)-1].End = firstOf(n + 1)
		s.write(core.Put(keys.DamagedRecords(1, c.entry.First), row.Encode()))
	}
}

// watchers returns the keys of the markers that watch a settled object: its intent and its reap-checks.
func watchers(markers []core.Row, object keys.Settled) (found []string) {
	key, derived := object.Key(), object.Derived().Key()
	for _, row := range markers {
		intent, _ := format.DecodeIntent(row.Val) // A shared one says when it was created.
		if strings.HasSuffix(row.Key, key) || (strings.HasSuffix(row.Key, derived) && cmp.Or(intent.CreatedRev, row.Rev) == object.Inc.CreatedRev) {
			found = append(found, row.Key)
		}
	}
	return found
}

// audit resolves the markers of the objects that exist, and deletes those without a ref.
func (s *seed) audit() {
	markers := s.rows("due/", "due0")
	for key := range s.home() {
		object, err := keys.ParseSettled(key)
		if err != nil {
			continue
		}
		for _, marker := range watchers(markers, object) {
			s.write(core.Del(marker))
			if !s.hasRef(key) {
				delete(s.home(), key)
				s.unwatched[key] = true // A duty would have waited for repeated writes.
				s.Disturb()
			}
		}
	}
}
