package verify

import (
	"cmp"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/sizes"
)

const (
	// lookParts is how many parts there are for streams, and again for chains. Of five million
	// objects each then has ten thousand.
	lookParts = 512
)

// judgedTogether is how many bytes of findings are judged together. With footers, and what
// a judge makes of them, they need fifteen times as much memory.
func judgedTogether() int64 { return sizes.Limit[int64](4<<20, 1<<10) }

// partOfStream is the part of everything that belongs to a stream.
func partOfStream(id uint64) int { return keys.ShardOfStream(id, lookParts) }

// partOfChain is the part of everything that belongs to one epoch of a star's chain.
func partOfChain(star string, epoch uint64) int {
	return lookParts + keys.ShardOfChain(star, epoch, lookParts)
}

// partOfObject is the part of an object. One whose key is not Nova's belongs to the first part.
func partOfObject(key string) int {
	if strings.HasPrefix(key, "chain/") {
		if star, epoch, _, err := keys.ParseSlot(key); err == nil {
			return partOfChain(star, epoch)
		}
	} else if at, err := keys.ParseSettled(key); err == nil {
		return partOfStream(at.Stream)
	}
	return 0
}

// partOfRow is the part of a row. A row that belongs to no stream and no chain has none.
func partOfRow(r core.Row) (part int, ok bool) {
	key := r.Key
	head, _, _ := strings.Cut(key, "/")
	var id, epoch uint64
	var star string
	var err error
	switch head {
	case "stream":
		id, err = keys.ParseStream(key)
	case "trim":
		id, err = keys.ParseTrim(key)
	case "writer":
		id, err = keys.ParseWriter(key)
	case "producer":
		id, err = keys.ParseProducer(key)
	case "name": // it leads to the stream
		if _, _, err = keys.ParseName(key); err == nil {
			var name format.Name
			name, err = format.DecodeName(r.Val)
			id = name.ID
		}
	case "ref":
		id, _, err = keys.ParseRef(key)
	case "chain":
		star, epoch, _, err = keys.ParseChain(key)
		return partOfChain(star, epoch), err == nil
	case "park":
		if _, key, err = keys.ParsePark(key); err != nil {
			return 0, false
		}
		return partOfMarker(key)
	case "due", "sched":
		return partOfMarker(key)
	default:
		return 0, false
	}
	return partOfStream(id), err == nil
}

// partOfMarker is the part of what a marker leads to.
func partOfMarker(key string) (part int, ok bool) {
	d, err := keys.ParseDue(key)
	if err != nil {
		return 0, false
	}
	switch d.Queue {
	case keys.Settle, keys.TrimCheck, keys.Denorm:
		return partOfChain(d.Star, d.Epoch), true
	case keys.Teardown, keys.Retention:
		return partOfStream(d.Stream), true
	}
	at, err := keys.ParseSettled(d.Object)
	return partOfStream(at.Stream), err == nil
}

// judgeAll judges part after part, as many together as are small enough. A small cluster is
// judged as a whole.
func (l *look) judgeAll() error {
	if l.parts.bytes <= cmp.Or(l.c.Together, judgedTogether()) && !l.options.Position.anyPassed() {
		return l.judgeParts(0, 2*lookParts, law.Whole)
	}
	for _, scope := range []law.Scope{law.Streams, law.Chains} {
		from, end := 0, lookParts
		if scope == law.Chains {
			from, end = lookParts, 2*lookParts
		}
		for from < end {
			to, bytes := from+1, l.parts.parts[from].bytes
			for to < end && bytes+l.parts.parts[to].bytes <= cmp.Or(l.c.Together, judgedTogether()) {
				bytes += l.parts.parts[to].bytes
				to++
			}
			if bytes > 0 {
				if err := l.judgeParts(from, to, scope); err != nil {
					return err
				}
			}
			from = to
		}
	}
	return l.ctx.Err()
}

// judgeParts judges the parts [from, to) together, and forgets them.
func (l *look) judgeParts(from, to int, scope law.Scope) error {
	before := len(l.found.hashes)
	var s law.Snapshot
	var guests []core.Row
	seen := map[core.Obj]bool{}
	for p := from; p < to; p++ {
		err := l.parts.eachFinding(p, func(f *finding) {
			switch f.kind {
			case findingRow:
				s.Rows = append(s.Rows, f.row)
			case findingGuest:
				guests = append(guests, f.row)
			case findingUpload:
				s.Uploads = append(s.Uploads, f.upload)
			case findingObject:
				if o := (core.Obj{Store: f.object.Store, Key: f.object.Key}); !seen[o] {
					seen[o] = true
					s.Objects = append(s.Objects, f.object)
				}
			}
		})
		if err != nil {
			return err
		}
		l.parts.dropPart(p)
	}
	clear(seen)
	// In the order of their keys, the chunks of an object are one read.
	slices.SortFunc(s.Rows, func(a, b core.Row) int { return strings.Compare(a.Key, b.Key) })
	var err error
	if scope == law.Chains {
		err = l.judgeSpans(&s, guests)
	} else {
		err = l.c.readTails(l.ctx, &s)
	}
	if err != nil {
		return err
	}
	for i := range s.Objects {
		l.standing.Objects++
		l.standing.Bytes += s.Objects[i].Size
	}
	unwatched := l.addVerdict(l.judge(&s, scope, nil))
	switch {
	case l.ctx.Err() != nil:
		return l.ctx.Err()
	case l.checksums.failed != nil:
		return l.checksums.failed
	case len(l.found.hashes) == before:
		return l.options.Position.pass(from, to)
	case l.last && l.c.Unwatched != nil:
		return l.c.Unwatched(unwatched)
	}
	return nil
}

// judge judges a snapshot, and reads the bytes that its rows and its guests name.
func (l *look) judge(s *law.Snapshot, scope law.Scope, guests []core.Row) (*law.Judge, []law.Breach) {
	judge := func(check law.Checksum) (*law.Judge, []law.Breach) {
		j := law.NewJudge(&l.c.Dials, &l.c.Stores, check)
		j.SetScope(scope)
		for _, r := range l.shared {
			j.AddGuest(r)
		}
		j.AddSnapshot(s) // It has the slots in order, which the judge adds faster.
		for _, r := range guests {
			j.AddGuest(r)
		}
		return j, j.Check()
	}
	sums := chunkSums{}
	j, breaches := judge(sums.assume(footerSums(s)))
	if !l.options.Quick && !sums.read(l) {
		return judge(sums.or(l.checksums.checksumOf))
	}
	return j, breaches
}

// addVerdict adds what a judge has found to the look, and returns the objects without a watcher.
func (l *look) addVerdict(j *law.Judge, breaches []law.Breach) (unwatched []core.Obj) {
	for i, n := range j.Report().Evaluated {
		l.evaluated[i] += n
	}
	return l.found.add(breaches)
}
