package law

import (
	"fmt"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// JudgeDrained judges the first part of law 8. Once faults have stopped and the duties have run
// until now, no marker is left that was ripe.
func JudgeDrained(s *Snapshot, now core.Ms, d *core.Dials) (bad []Breach) {
	for i := range s.Rows {
		r := &s.Rows[i]
		if !strings.HasPrefix(r.Key, "due/") && !strings.HasPrefix(r.Key, "sched/") {
			continue
		}
		due, err := keys.ParseDue(r.Key)
		if err != nil {
			continue
		}
		ripe := due.At <= now
		switch {
		case due.Queue.Scheduled() && !due.Sched:
			continue // the marker's schedule row says when it is ripe
		case due.Queue == keys.Orphan:
			ripe = due.At <= now-d.OrphanGrace
		case due.Queue == keys.GC:
			m, err := format.DecodeReapMarker(r.Val)
			ripe = err != nil || m.NotBefore <= now
		}
		if ripe {
			bad = append(bad, Breach{8, r.Key, fmt.Sprintf("it was due by %d, and still exists", now)})
		}
	}
	return sorted(bad)
}

// JudgeAtRest judges the second part of law 8. Once nothing is ripe any more, however far time
// moves on, nothing is left but what lives:
//
//   - no marker but the clocks: a retention marker for each live stream with an age
//     policy, a settle marker for each epoch that a live star writes to;
//   - no parked marker, no unfinished upload, no slot, no tombstone;
//   - no row that served a stream which no longer lives;
//   - no epoch that should be settled, and no settled object that no row names;
//   - no object of which so much is dead that a GC should have moved the rest out.
func JudgeAtRest(s *Snapshot, d *core.Dials) (bad []Breach) {
	r := readRest(s)
	refuse := func(key, what string) { bad = append(bad, Breach{8, key, what}) }
	clocks := map[string]bool{}
	for i := range s.Rows {
		row := &s.Rows[i]
		if what := r.leftOver(row); what != "" {
			refuse(row.Key, what)
		} else if clock := r.clock(row.Key); clock != "" {
			if clocks[clock] {
				refuse(row.Key, "another clock ticks for the same thing")
			}
			clocks[clock] = true
		}
	}
	for i := range s.Uploads {
		refuse(uploadName(s.Uploads[i]), "an unfinished upload is left")
	}
	for i := range s.Objects {
		o := &s.Objects[i]
		key, err := keys.ParseSettled(o.Key)
		name := objectName(core.Obj{Store: o.Store, Key: o.Key})
		if err != nil {
			refuse(name, "an object is left that is no settled one")
			continue
		}
		entry := r.named[refTarget{settled: true, stream: key.Stream, epoch: key.Epoch, number: key.First, rev: key.Revision, inc: key.Inc}]
		if entry == nil {
			refuse(name, "an object is left that no row names")
		} else if entry.LiveFrom > entry.First && entry.End() > r.watermarks[key.Stream] { // Otherwise nothing is left to move.
			if dead, all := deadShare(key.Stream, decodeContents(o.Size, o.Tail).chunks, entry); asksForGC(d, dead, all) {
				refuse(name, fmt.Sprintf("%d of its %d bytes are dead, and no GC has moved the rest out", dead, all))
			}
		}
	}
	return sorted(bad)
}

// leftOver says why a row should have gone, or changed, in a world at rest; "" if it may
// stand.
func (r *rest) leftOver(row *core.Row) string {
	switch head, _, _ := strings.Cut(row.Key, "/"); head {
	case "park":
		return "a parked marker is left"
	case "damage":
		return "damage is still recorded"
	case "source", "unchecked", "checked":
		return "a row about the sources of an object is left"
	case "restore":
		return "the sweep of a restore is not finished"
	case "empty":
		return "a hint of delete-on-empty is left"
	case "due", "sched":
		if r.clock(row.Key) == "" {
			return "a marker is left"
		}
	case "gone":
		if x, err := format.DecodeDecommission(row.Val); err == nil && x.Phase != format.DecommissionDone {
			return "a decommission is not finished"
		}
	case "mint":
		if star, _, err := keys.ParseMint(row.Key); err == nil && r.decommissioned[star] {
			return "the star is decommissioned, and a row of it exists"
		}
	case "star":
		if star, err := keys.ParseStar(row.Key); err == nil && r.decommissioned[star] {
			return "the star is decommissioned, and a row of it exists"
		}
	case "stream":
		if x, err := format.DecodeStream(row.Val); err == nil && x.Deleted {
			return "a tombstone is left"
		}
	case "trim", "writer", "producer", "name":
		if id, ok := servedStream(head, row); ok && !r.alive[id] {
			return "a row is left of a stream that does not live"
		}
	case "chain":
		star, epoch, part, err := keys.ParseChain(row.Key)
		if err != nil || part != keys.PartHead || r.newest[chainID{star, epoch}] {
			return ""
		}
		if h, err := format.DecodeChainHead(row.Val); err == nil && h.State != format.ChainSettled {
			return "nobody writes to the epoch, and it is not settled"
		}
	}
	return ""
}

// rest is what lives in a world at rest.
type rest struct {
	decommissioned map[string]bool             // stars
	alive          map[uint64]bool             // streams
	aged           map[uint64]bool             // live streams with an age policy
	watermarks     map[uint64]uint64           // of streams
	newest         map[chainID]bool            // the newest epochs of live stars
	named          map[refTarget]*format.Entry // settled objects that a ref names, with the entry that does
}

func readRest(s *Snapshot) rest {
	r := rest{decommissioned: map[string]bool{}, alive: map[uint64]bool{}, aged: map[uint64]bool{}, watermarks: map[uint64]uint64{}, newest: map[chainID]bool{}, named: map[refTarget]*format.Entry{}}
	alive := map[string]bool{}
	for i := range s.Rows { // "mint" comes before "star" in the order of keys
		if strings.HasPrefix(s.Rows[i].Key, "star/") {
			if star, err := keys.ParseStar(s.Rows[i].Key); err == nil {
				alive[star] = true
			}
		}
	}
	for i := range s.Rows {
		row := &s.Rows[i]
		switch head, _, _ := strings.Cut(row.Key, "/"); head {
		case "gone":
			if star, err := keys.ParseDecommission(row.Key); err == nil {
				x, err := format.DecodeDecommission(row.Val)
				r.decommissioned[star] = err == nil && x.Phase == format.DecommissionDone
			}
		case "stream":
			if id, err := keys.ParseStream(row.Key); err == nil {
				x, err := format.DecodeStream(row.Val)
				r.alive[id] = err == nil && !x.Deleted
				r.aged[id] = r.alive[id] && x.MaxAge > 0
			}
		case "trim":
			if id, err := keys.ParseTrim(row.Key); err == nil {
				r.watermarks[id], _ = format.DecodeNumber(row.Val)
			}
		case "mint":
			if star, _, err := keys.ParseMint(row.Key); err == nil && alive[star] {
				if epoch, err := format.DecodeNumber(row.Val); err == nil {
					r.newest[chainID{star, epoch}] = true
				}
			}
		case "ref":
			if id, _, err := keys.ParseRef(row.Key); err == nil {
				x, _ := format.DecodeRef(row.Val)
				for k := range x.Entries {
					if e := &x.Entries[k]; isRef(e) {
						r.named[entryTarget(id, e)] = e
					}
				}
			}
		}
	}
	return r
}

// servedStream is the stream that a trim, writer, producer or name row serves.
func servedStream(head string, row *core.Row) (id uint64, ok bool) {
	var err error
	switch head {
	case "trim":
		id, err = keys.ParseTrim(row.Key)
	case "writer":
		id, err = keys.ParseWriter(row.Key)
	case "producer":
		id, err = keys.ParseProducer(row.Key)
	default:
		var name format.Name
		name, err = format.DecodeName(row.Val)
		id = name.ID
	}
	return id, err == nil
}

// clock is the marker's key without its time if the marker is a clock: one that a live
// stream or epoch always has. Otherwise it is "".
func (r *rest) clock(key string) string {
	d, err := keys.ParseDue(key)
	if err != nil {
		return ""
	}
	d.At = 0
	switch {
	case d.Queue == keys.Retention && r.aged[d.Stream]:
		return d.Key()
	case d.Queue == keys.Settle && r.newest[chainID{d.Star, d.Epoch}]:
		return d.Key()
	}
	return ""
}

// JudgeUnchanged judges the last part of law 8 on two snapshots of a world at rest, many passes
// apart. Between them nothing was written, not even the same value again, but leases
// and clocks.
func JudgeUnchanged(prev, next *Snapshot) (bad []Breach) {
	r := readRest(next)
	was := map[string]core.Row{}
	for i := range prev.Rows {
		if k := r.steadyKey(prev.Rows[i].Key); k != "" {
			was[k] = prev.Rows[i]
		}
	}
	refuse := func(key, what string) { bad = append(bad, Breach{8, key, what}) }
	for i := range next.Rows {
		row := &next.Rows[i]
		k := r.steadyKey(row.Key)
		if k == "" {
			continue
		}
		switch old, ok := was[k]; {
		case !ok:
			refuse(row.Key, "it was written at rest")
		case k == row.Key && (old.Rev != row.Rev || old.Val != row.Val):
			refuse(row.Key, "it was written again at rest")
		}
		delete(was, k)
	}
	for _, old := range was {
		refuse(old.Key, "it was deleted at rest")
	}
	bad = append(bad, diff("an object", objectSet(prev), objectSet(next))...)
	bad = append(bad, diff("an upload", uploadSet(prev), uploadSet(next))...)
	return sorted(bad)
}

// steadyKey is the key by which Fixed compares a row, or "" if the row may change.
func (r *rest) steadyKey(key string) string {
	for _, p := range [...]string{"lease/", "star/", "auditor/", keys.TermKey, keys.StampKey, keys.ErasedKey} {
		if strings.HasPrefix(key, p) {
			return ""
		}
	}
	if c := r.clock(key); c != "" {
		return "clock of " + c
	}
	return key
}

func objectSet(s *Snapshot) map[string]Object {
	m := make(map[string]Object, len(s.Objects))
	for _, o := range s.Objects {
		m[objectName(core.Obj{Store: o.Store, Key: o.Key})] = o
	}
	return m
}

func uploadSet(s *Snapshot) map[string]Upload {
	m := make(map[string]Upload, len(s.Uploads))
	for _, u := range s.Uploads {
		m[uploadName(u)] = u
	}
	return m
}

func diff[T comparable](what string, was, is map[string]T) (bad []Breach) {
	for k, v := range is {
		if old, ok := was[k]; !ok || old != v {
			bad = append(bad, Breach{8, k, what + " was written at rest"})
		}
	}
	for k := range was {
		if _, ok := is[k]; !ok {
			bad = append(bad, Breach{8, k, what + " went at rest"})
		}
	}
	return bad
}
