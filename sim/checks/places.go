package checks

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// Place is a span or a catalog entry with live records. Judges find it without package plan.
type Place struct {
	format.Records
	Stream uint64
	Ref    string // the key of its row
	Key    string // of the object
	Stores []core.Store
	Chunks []format.Chunk // that have records above the watermark, also those marked as lost
	Footer format.Chunk   // the offset, length and checksum of a settled object's footer
}

// InSlot reports whether the place is a span.
func (p *Place) InSlot() bool { return p.Footer.Len == 0 }

// Readable reports whether readers can find the place's chunks.
func (p *Place) Readable(w *world.World) bool { return p.InSlot() || p.served(w, &p.Footer) }

// Intact reports whether readers can get the bytes of one of the place's chunks.
func (p *Place) Intact(w *world.World, c *format.Chunk) bool { return p.Readable(w) && p.served(w, c) }

func (p *Place) served(w *world.World, c *format.Chunk) bool {
	return slices.ContainsFunc(p.Stores, func(s core.Store) bool {
		return !w.Bucket(s).Retired && HasChunk(w.Bucket(s).Served(p.Key), c)
	})
}

// HasChunk reports whether an object, which may be nil, has the bytes of a chunk.
func HasChunk(o *world.Object, c *format.Chunk) bool {
	return o != nil && c.Off+c.Len <= o.Size() && o.Body.CRC(c.Off, c.Len) == c.CRC
}

// Rows returns the rows of a range.
func Rows(m *world.Meta, from, end string) (rows []core.Row) {
	m.Range(from, end, func(r core.Row) bool { rows = append(rows, r); return true })
	return rows
}

// PlacesOf returns the places of a stream, in order.
func PlacesOf(w *world.World, stores *core.Stores, id uint64) (places []Place) {
	from, end := keys.RefRange(id, 0)
	for _, r := range Rows(&w.Meta, from, end) {
		places = append(places, PlacesIn(w, stores, r, func(string) bool { return true })...)
	}
	return places
}

// PlacesIn returns the places of a ref that are in wanted objects.
func PlacesIn(w *world.World, stores *core.Stores, r core.Row, wanted func(key string) bool) (places []Place) {
	id, _, _ := keys.ParseRef(r.Key)
	live, watermark := StreamState(&w.Meta, id)
	if !live {
		return nil
	}
	ref, _ := format.DecodeRef(r.Val) // Package law reports one that does not decode.
	for _, span := range ref.Spans {
		c, key := span.Chunk, keys.Slot(ref.Star, ref.Epoch, span.Slot)
		if c.End() > watermark && wanted(key) {
			records := format.Records{First: c.First, End: c.End()}
			places = append(places, Place{records, id, r.Key, key, ref.Stores, []format.Chunk{c}, format.Chunk{}})
		}
	}
	for _, e := range ref.Entries {
		at, from := EntryObject(stores, BucketOf(&w.Meta, id), id, &e), max(watermark, e.LiveFrom)
		o := w.Bucket(at.Store).Lookup(at.Key)
		if e.Lost || from >= e.End() || o == nil || !wanted(at.Key) {
			continue
		}
		footer := FooterOf(o)
		places = append(places, Place{
			Records: format.Records{First: e.First, End: e.End()},
			Stream:  id, Ref: r.Key, Key: at.Key, Stores: []core.Store{at.Store},
			Chunks: slices.DeleteFunc(footer.Chunks(), func(c format.Chunk) bool { return c.End() <= from }),
			Footer: format.Chunk{Off: e.Footer.Off, Len: e.Footer.Len, CRC: format.CRC([]byte(footer))},
		})
	}
	return places
}

// SealedKeys returns the keys of a store's objects of the change log, and of its parts of backups.
func SealedKeys(b *world.Bucket) (sealed []string) {
	for i := range b.Len() {
		key := b.Object(i).Key
		if HoldsRecords(key) {
			continue
		}
		_, _, noLog := keys.ParseLog(key)
		if _, _, noPart := keys.ParsePart(key); noLog == nil || noPart == nil {
			sealed = append(sealed, key)
		}
	}
	return sealed
}
