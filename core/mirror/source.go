package mirror

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Listings are of a source in use, and are taken one after the other in the order of Prefixes. No
// listing is atomic: it may have one new object, and lack an older one. So slots and the log are
// listed twice. The first listing says where the copy ends, and the second has everything up to there.
type Listings [len(Prefixes)][]core.Item

const (
	firstManifests = iota
	settled        // before the slots, so that the copy has the slots of each object that the backup does not know
	logBefore
	firstSlots
	logAfter // has the creation of each chain and stream of firstSlots
	slots
	own
	lastManifests
)

// Prefixes are what Listings lists.
var Prefixes = [...]string{
	firstManifests: keys.ManifestsPrefix, settled: "data/", logBefore: keys.LogsPrefix, firstSlots: keys.SlotsPrefix,
	logAfter: keys.LogsPrefix, slots: keys.SlotsPrefix, own: keys.OwnPrefix, lastManifests: keys.ManifestsPrefix,
}

// Backups returns the backups in a listing, oldest first.
func Backups(listed []core.Item) (all []keys.Backup) {
	for _, item := range listed {
		if b, err := keys.ParseManifest(item.Key); err == nil {
			all = append(all, b)
		}
	}
	return all
}

// Select chooses objects that a crash could have left, sorted by key, and the newest backup among them.
// It fails if that backup was not retained throughout: only then has nothing been deleted that it needs.
// The choice is also void if one of Meanwhile cuts a chain, or if a chosen object goes before it is copied.
func (l *Listings) Select() (chosen []core.Item, newest keys.Backup, ok bool) {
	before, after := Backups(l[firstManifests]), Backups(l[lastManifests])
	if len(before) == 0 {
		return nil, newest, false
	}
	newest = before[len(before)-1]
	at := slices.Index(after, newest)
	if at < max(len(after)-backup.Retained, 0) {
		return nil, newest, false
	}
	if at < len(after)-1 { // The floor has passed the older ones.
		after = after[at : at+1]
	}
	chosen = slices.Clone(l[settled])
	for _, item := range l[slots] {
		// The chain had this slot or a later one at the first listing.
		if i, _ := find(l[firstSlots], item.Key); i < len(l[firstSlots]) && folder(l[firstSlots][i].Key) == folder(item.Key) {
			chosen = append(chosen, item)
		}
	}
	for _, item := range l[own] {
		b, noManifest := keys.ParseManifest(item.Key)
		if (noManifest != nil || slices.Contains(after, b)) && (!strings.HasPrefix(item.Key, keys.LogsPrefix) || item.Key <= lastLog(l[logAfter])) {
			chosen = append(chosen, item)
		}
	}
	return sorted(slices.DeleteFunc(chosen, func(item core.Item) bool { return !Copied(item.Key) })), newest, true
}

func folder(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

func lastLog(listed []core.Item) string {
	for _, item := range slices.Backward(listed) {
		if _, _, err := keys.ParseLog(item.Key); err == nil {
			return item.Key
		}
	}
	return ""
}

// Meanwhile returns those of the chosen log objects that may be younger than the last chosen slot of a chain.
func (l *Listings) Meanwhile(chosen []core.Item) (younger []core.Item) {
	from, _ := find(chosen, max(lastLog(l[logBefore])+"\x00", keys.LogsPrefix))
	end, _ := find(chosen, keys.PrefixEnd(keys.LogsPrefix))
	return chosen[from:end]
}

// GoneMeanwhile returns the slots of the first listing that the second lacks.
func (l *Listings) GoneMeanwhile() (gone []core.Item) {
	for _, item := range l[firstSlots] {
		if _, found := find(l[slots], item.Key); !found {
			gone = append(gone, item)
		}
	}
	return gone
}

// CutsChain reports whether the rows of a log object have a cut. A restore needs all slots below it.
func CutsChain(rows []core.Row) bool {
	return slices.ContainsFunc(rows, func(row core.Row) bool {
		change, _ := backup.ChangeOf(row)
		_, _, part, err := keys.ParseChain(change.Key)
		return err == nil && part == keys.PartHead
	})
}

// Intact reports whether an object has its checksums, if its kind has any.
func Intact(key, object string) bool {
	if hasAnyPrefix(key, keys.ManifestsPrefix, keys.PartsPrefix, keys.LogsPrefix) {
		_, err := format.Unseal(key, object)
		return err == nil
	}
	if strings.HasPrefix(key, keys.OwnPrefix) {
		return true
	}
	tail, err := format.ParseTail(object, int64(len(object)))
	if star, epoch, slot, noSlot := keys.ParseSlot(key); err == nil && noSlot == nil && tail.Kind == format.FenceObject {
		fence := format.EncodeFence(star, epoch, slot) // No checksum covers its body.
		return len(object) != len(fence) || object == fence
	}
	return err == nil && !slices.ContainsFunc(tail.Footer.Chunks(), func(c format.Chunk) bool {
		return format.CRC([]byte(object[c.Off:c.Off+c.Len])) != c.CRC
	})
}

// Losses finds the objects that a backup refers to, and that the source has lost. A copy without them
// must not replace one that may still have their records.
type Losses struct {
	settled map[keys.Settled]bool // without their basins, which refs do not name
	named   map[keys.Settled]bool // by a ref
	chosen  []core.Item
	lacking map[uint64]func(basin string) string // gives the key of one object of each stream

	Keys []string // one for each stream
}

// NewLosses takes the result of Select.
func NewLosses(chosen []core.Item) *Losses {
	l := &Losses{settled: map[keys.Settled]bool{}, chosen: chosen, lacking: map[uint64]func(string) string{}}
	l.named = map[keys.Settled]bool{}
	for _, item := range chosen {
		if object, err := keys.ParseSettled(item.Key); err == nil {
			object.Bucket = ""
			l.settled[object] = true
		}
	}
	return l
}

// Take takes the backup's rows in the order of their keys, in which refs come before streams.
func (l *Losses) Take(row core.Row) {
	if id, err := keys.ParseStream(row.Key); err == nil && l.lacking[id] != nil {
		if stream, err := format.DecodeStream(row.Val); err == nil && !stream.Deleted {
			l.Keys = append(l.Keys, l.lacking[id](stream.Bucket))
		}
	}
	id, _, err := keys.ParseRef(row.Key)
	if err != nil {
		return
	}
	ref, _ := format.DecodeRef(row.Val) // A damaged row names nothing.
	for _, span := range ref.Spans {
		key := keys.Slot(ref.Star, ref.Epoch, span.Slot)
		if _, found := find(l.chosen, key); !found {
			l.lacking[id] = func(string) string { return key }
		}
	}
	for _, entry := range ref.Entries {
		if entry.LiveFrom >= entry.End() { // Its object is garbage, and may be gone.
			continue
		}
		l.named[plan.ObjectOf("", id, &entry)] = true
		if !entry.Lost && !l.settled[plan.ObjectOf("", id, &entry)] {
			l.lacking[id] = func(basin string) string { return plan.ObjectOf(basin, id, &entry).Key() }
		}
	}
}

// IsSpare reports whether a key is that of a settled object which no ref names, once Take has had the whole backup.
// Its records are dead, or in other chosen objects.
func (l *Losses) IsSpare(key string) bool {
	object, err := keys.ParseSettled(key)
	object.Bucket = ""
	return err == nil && !l.named[object]
}
