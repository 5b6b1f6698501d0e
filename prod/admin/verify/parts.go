package verify

import (
	"cmp"
	"math"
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

// judgedTogether is the weight of the findings that are judged together. With footers, and what
// a judge makes of them, they need up to fifteen times as many bytes of memory.
func (c *Cluster) judgedTogether() int64 {
	return cmp.Or(c.Together, sizes.Limit[int64](4<<20, 1<<10))
}

// owner is the stream or the chain to which a row or an object belongs.
type owner struct {
	isChain bool
	chain   chainID
	unit    uint64 // the stream; or the slot, if the thing is a slot or a span
}

// chainID is one epoch of a star's chain.
type chainID struct {
	star  string
	epoch uint64
}

func ownerInChain(star string, epoch, slot uint64) owner {
	return owner{isChain: true, chain: chainID{star, epoch}, unit: slot}
}

func (o owner) part() int {
	if o.isChain {
		return lookParts + keys.ShardOfChain(o.chain.star, o.chain.epoch, lookParts)
	}
	return keys.ShardOfStream(o.unit, lookParts)
}

// ownerOfObject is the owner of an object. One whose key is not Nova's belongs to stream 0.
func ownerOfObject(key string) owner {
	if strings.HasPrefix(key, "chain/") {
		if star, epoch, slot, err := keys.ParseSlot(key); err == nil {
			return ownerInChain(star, epoch, slot)
		}
	} else if at, err := keys.ParseSettled(key); err == nil {
		return owner{unit: at.Stream}
	}
	return owner{}
}

// ownerOfRow is the owner of a row. A row that belongs to no stream and no chain has none.
func ownerOfRow(r core.Row) (o owner, ok bool) {
	key := r.Key
	head, _, _ := strings.Cut(key, "/")
	var err error
	switch head {
	case "stream":
		o.unit, err = keys.ParseStream(key)
	case "trim":
		o.unit, err = keys.ParseTrim(key)
	case "writer":
		o.unit, err = keys.ParseWriter(key)
	case "producer":
		o.unit, err = keys.ParseProducer(key)
	case "name": // it leads to the stream
		if _, _, err = keys.ParseName(key); err == nil {
			var name format.Name
			name, err = format.DecodeName(r.Val)
			o.unit = name.ID
		}
	case "ref":
		o.unit, _, err = keys.ParseRef(key)
	case "chain":
		o.isChain = true
		o.chain.star, o.chain.epoch, _, err = keys.ParseChain(key)
	case "due", "sched", "park":
		return ownerOfMarker(key)
	default:
		return o, false
	}
	return o, err == nil
}

// parseMarker parses the key of a marker, of its schedule row, or of the row that parks it.
func parseMarker(key string) (d keys.Due, parked bool, err error) {
	if parked = strings.HasPrefix(key, "park/"); parked {
		if _, key, err = keys.ParsePark(key); err != nil {
			return d, parked, err
		}
	}
	d, err = keys.ParseDue(key)
	return d, parked, err
}

// ownerOfMarker is the owner of what a marker leads to.
func ownerOfMarker(key string) (o owner, ok bool) {
	d, _, err := parseMarker(key)
	if err != nil {
		return o, false
	}
	switch d.Queue {
	case keys.Settle, keys.TrimCheck, keys.Denorm:
		return ownerInChain(d.Star, d.Epoch, 0), true
	case keys.Teardown, keys.Retention:
		return owner{unit: d.Stream}, true
	default:
		at, err := keys.ParseSettled(d.Object)
		return owner{unit: at.Stream}, err == nil
	}
}

// judgeAll judges part after part, as many together as are small enough. A small cluster is
// judged as a whole.
func (l *look) judgeAll() error {
	var total int64
	for _, weight := range l.weights {
		total += weight
	}
	if total <= l.c.judgedTogether() && !l.options.Position.anyPassed() {
		return l.judgeParts(0, 2*lookParts, law.Whole)
	}
	for _, scope := range []law.Scope{law.Streams, law.Chains} {
		from, end := 0, lookParts
		if scope == law.Chains {
			from, end = lookParts, 2*lookParts
		}
		for from < end {
			to, weight := from+1, l.weights[from]
			for to < end && weight+l.weights[to] <= l.c.judgedTogether() {
				weight += l.weights[to]
				to++
			}
			if weight > 0 {
				if err := l.judgeParts(from, to, scope); err != nil {
					return err
				}
			}
			from = to
		}
	}
	return l.ctx.Err()
}

// judgeParts judges the parts [from, to), and forgets them.
func (l *look) judgeParts(from, to int, scope law.Scope) (err error) {
	before := len(l.found.hashes)
	var unwatched []core.Obj
	judgeGroup := func(group []*finding) error {
		s := snapshotOf(group)
		if err := l.readObjects(&s); err != nil {
			return err
		}
		unwatched = append(unwatched, l.addVerdict(l.judge(&s, scope, nil))...)
		return nil
	}
	var parts []int
	for part := from; part < to; part++ {
		parts = append(parts, part)
	}
	switch scope {
	case law.Whole:
		err = l.eachGroup(append(parts, l.slotParts(from, to)...), math.MaxInt64, judgeGroup)
	case law.Streams:
		err = l.eachGroup(parts, l.c.judgedTogether(), judgeGroup)
	case law.Chains:
		err = l.judgeChains(parts, l.slotParts(from, to))
	}
	switch {
	case err != nil:
		return err
	case len(l.found.hashes) == before:
		return l.options.Position.pass(from, to)
	case l.last && l.c.Unwatched != nil:
		return l.c.Unwatched(unwatched)
	}
	return nil
}

// eachGroup divides the findings of some parts of the spill into groups of about a weight, and has each
// judged. It splits no unit. The last group may be empty.
func (l *look) eachGroup(parts []int, most int64, judge func([]*finding) error) error {
	var group []*finding
	var weight int64
	endGroup := func() error {
		err := judge(group)
		group, weight = nil, 0
		return cmp.Or(err, l.ctx.Err(), l.checksums.failed)
	}
	for _, part := range parts {
		all, err := l.parts.take(part)
		if err != nil {
			return err
		}
		slices.SortFunc(all, func(a, b *finding) int { return cmp.Compare(a.unit, b.unit) })
		for i, f := range all {
			if beginsUnit := i == 0 || f.unit != all[i-1].unit; beginsUnit && weight >= most {
				if err := endGroup(); err != nil {
					return err
				}
			}
			group, weight = append(group, f), weight+f.weight()
		}
	}
	return endGroup()
}

// snapshotOf returns the rows, objects and uploads among some findings.
func snapshotOf(findings []*finding) (s law.Snapshot) {
	seen := map[core.Obj]bool{}
	for _, f := range findings {
		switch f.kind {
		case findingRow:
			s.Rows = append(s.Rows, f.row)
		case findingUpload:
			s.Uploads = append(s.Uploads, f.upload)
		case findingObject:
			if o := (core.Obj{Store: f.object.Store, Key: f.object.Key}); !seen[o] {
				seen[o] = true
				s.Objects = append(s.Objects, f.object)
			}
		}
	}
	// In the order of their keys, the chunks of an object are one read.
	slices.SortFunc(s.Rows, func(a, b core.Row) int { return strings.Compare(a.Key, b.Key) })
	return s
}

// readObjects reads the tails of a snapshot's objects, and counts those that still exist.
func (l *look) readObjects(s *law.Snapshot) error {
	err := l.c.readTails(l.ctx, s)
	for i := range s.Objects {
		l.standing.Objects++
		l.standing.Bytes += s.Objects[i].Size
	}
	return err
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
