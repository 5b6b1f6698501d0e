package keys

import "nova/core"

// Queue is one duty's due queue.
type Queue uint8

const (
	Teardown Queue = iota
	Settle
	Retention
	Reap
	TrimCheck
	Denorm
	GC
	Orphan

	Queues = int(Orphan) + 1
)

var queueNames = [Queues]string{"teardown", "settle", "retention", "reap", "trimcheck", "denorm", "gc", "orphan"}

// String is the queue's name as keys have it.
func (q Queue) String() string {
	if int(q) < len(queueNames) {
		return queueNames[q]
	}
	return "queue?"
}

// Scheduled reports whether each marker of the queue has a schedule row beside it.
// The markers of denorm and orphan are not ordered by time; their schedule rows are.
func (q Queue) Scheduled() bool { return q == Denorm || q == Orphan }

// Due is the key of a marker, or of its schedule row, in its parts. Fields that the
// queue does not use are zero.
type Due struct {
	Queue  Queue
	Sched  bool // a schedule row, under sched/; else a marker, under due/
	Shard  int
	At     core.Ms // when the marker is ripe; 0 in GC, and in the markers of denorm and orphan
	Star   string  // settle, trim-check, denorm
	Epoch  uint64  // settle, trim-check, denorm
	Slot   uint64  // denorm: the first slot
	Stream uint64  // teardown, retention
	Final  bool    // teardown: the final walk
	Object string  // reap, GC, orphan
	Dead   int64   // GC: dead bytes; more sort first
}

const finalMark = "~final"

// Key is the inverse of ParseDue. A time or a byte count below zero counts as zero.
func (d Due) Key() string {
	star := ""
	if d.Queue == Settle || d.Queue == TrimCheck || d.Queue == Denorm {
		star = escape(d.Star)
	}
	b := make([]byte, 0, 64+len(star)+len(d.Object))
	b = d.prefix(b)
	if d.hasTime() {
		b = append(appendDecimal(b, int64(d.At), decimalWidth), '~')
	}
	switch d.Queue {
	case Settle, TrimCheck, Denorm:
		b = append(append(b, star...), '~')
		b = appendHex(b, d.Epoch, hexWidth64)
		if d.Queue == Denorm {
			b = appendHex(append(b, '~'), d.Slot, hexWidth64)
		}
	case Teardown, Retention:
		b = appendHex(b, d.Stream, hexWidth64)
		if d.Queue == Teardown && d.Final {
			b = append(b, finalMark...)
		}
	case GC:
		b = append(appendDecimal(b, maxDead-max(d.Dead, 0), decimalWidth), '~')
		b = append(b, d.Object...)
	case Reap, Orphan:
		b = append(b, d.Object...)
	default:
		panic("keys: no such queue")
	}
	return string(b)
}

const maxDead = 1<<63 - 1

func (d *Due) hasTime() bool { return d.Sched || d.Queue != GC && !d.Queue.Scheduled() }

func (d *Due) prefix(b []byte) []byte {
	if d.Sched {
		if !d.Queue.Scheduled() {
			panic("keys: the queue has no schedule")
		}
		b = append(b, "sched/"...)
	} else {
		b = append(b, "due/"...)
	}
	return appendShard(append(append(b, d.Queue.String()...), '/'), d.Shard)
}

// ParseDue parses a key of due/ or of sched/.
func ParseDue(key string) (Due, error) {
	var d Due
	c := keyReader{rest: key}
	if len(key) > 0 && key[0] == 's' {
		c.literal("sched/")
		d.Sched = true
	} else {
		c.literal("due/")
	}
	d.Queue = c.queue()
	c.bad = c.bad || d.Sched && !d.Queue.Scheduled()
	d.Shard = c.shard()
	if d.hasTime() {
		d.At = core.Ms(c.decimal(decimalWidth))
		c.literal("~")
	}
	switch d.Queue {
	case Settle, TrimCheck, Denorm:
		d.Star = c.name('~')
		d.Epoch = c.hex(hexWidth64)
		if d.Queue == Denorm {
			c.literal("~")
			d.Slot = c.hex(hexWidth64)
		}
	case Teardown, Retention:
		d.Stream = c.hex(hexWidth64)
		if d.Queue == Teardown && c.rest == finalMark {
			c.take(len(finalMark))
			d.Final = true
		}
	case GC:
		d.Dead = maxDead - c.decimal(decimalWidth)
		c.literal("~")
		d.Object = c.remainder()
	default:
		d.Object = c.remainder()
	}
	if err := c.finish("due", key); err != nil {
		return Due{}, err
	}
	return d, nil
}

func (c *keyReader) queue() Queue {
	for q, w := range queueNames {
		if n := len(w); len(c.rest) > n && c.rest[n] == '/' && c.rest[:n] == w {
			c.take(n + 1)
			return Queue(q)
		}
	}
	c.bad = true
	return 0
}

// DueSettle is the key of a chain's settle marker.
func DueSettle(shard int, at core.Ms, star string, epoch uint64) string {
	return Due{Queue: Settle, Shard: shard, At: at, Star: star, Epoch: epoch}.Key()
}

// DueTrimCheck is the key of a chain's trim-check marker.
func DueTrimCheck(shard int, at core.Ms, star string, epoch uint64) string {
	return Due{Queue: TrimCheck, Shard: shard, At: at, Star: star, Epoch: epoch}.Key()
}

// DueReap is the key of a settled object's reap-check marker.
func DueReap(shard int, at core.Ms, objectKey string) string {
	return Due{Queue: Reap, Shard: shard, At: at, Object: objectKey}.Key()
}

// DueTeardown is the key of a deleted stream's marker, for its first or final walk.
func DueTeardown(shard int, at core.Ms, stream uint64, final bool) string {
	return Due{Queue: Teardown, Shard: shard, At: at, Stream: stream, Final: final}.Key()
}

// DueRetention is the key of the marker of a stream with an age policy.
func DueRetention(shard int, at core.Ms, stream uint64) string {
	return Due{Queue: Retention, Shard: shard, At: at, Stream: stream}.Key()
}

// RetentionKind says what a retention marker is for. It is stored in the bits above the stream's id.
type RetentionKind uint64

// The kinds.
const (
	ByAge   RetentionKind = 0       // enforces the age policy
	ByTrim  RetentionKind = 1 << 63 // see TrimOf
	OnEmpty RetentionKind = 1 << 62 // see EmptyOf
	OnWake  RetentionKind = 1 << 61 // see WakeOf
	ForGC   RetentionKind = 1 << 60 // see GCOf
)

// Retention returns the stream and the kind of a retention marker.
func (d Due) Retention() (stream uint64, kind RetentionKind) {
	for _, kind := range [...]RetentionKind{OnEmpty, OnWake, ByTrim, ForGC} {
		if stream, ok := d.is(kind); ok {
			return stream, kind
		}
	}
	return d.Stream, ByAge
}

func (d Due) is(k RetentionKind) (uint64, bool) {
	return d.Stream &^ uint64(k), d.Stream&uint64(k) != 0
}

// TrimOf stands in place of a stream's id in the retention marker that a trim arms. So the marker
// never has the key of the age policy's, and a release that does not know it finds no such stream
// and resolves it.
func TrimOf(stream uint64) uint64 { return stream | uint64(ByTrim) }

// Trimmed returns the stream of a retention marker, and whether a trim armed the marker.
func (d Due) Trimmed() (stream uint64, byTrim bool) { return d.is(ByTrim) }

// GCOf stands in place of a stream's id in the retention marker that arms the GC rewrite of its trimmed chunks.
func GCOf(stream uint64) uint64 { return stream | uint64(ForGC) }

// DueGC is the key of a partly dead object's marker; more dead bytes sort first.
func DueGC(shard int, dead int64, objectKey string) string {
	return Due{Queue: GC, Shard: shard, Dead: dead, Object: objectKey}.Key()
}

// DueDenorm is the key of the batch marker of an absorbed batch whose first slot is
// first.
func DueDenorm(shard int, star string, epoch, first uint64) string {
	return Due{Queue: Denorm, Shard: shard, Star: star, Epoch: epoch, Slot: first}.Key()
}

// SchedDenorm is the key of a batch marker's schedule row.
func SchedDenorm(shard int, at core.Ms, star string, epoch, first uint64) string {
	return Due{Queue: Denorm, Sched: true, Shard: shard, At: at, Star: star, Epoch: epoch, Slot: first}.Key()
}

// DueOrphan is the key of an intent. objectKey is a derived key, or, once the intent
// is condemned, a key with its incarnation.
func DueOrphan(shard int, objectKey string) string {
	return Due{Queue: Orphan, Shard: shard, Object: objectKey}.Key()
}

// SchedOrphan is the key of an intent's schedule row. A time below zero counts as
// zero.
func SchedOrphan(shard int, at core.Ms, objectKey string) string {
	return Due{Queue: Orphan, Sched: true, Shard: shard, At: at, Object: objectKey}.Key()
}

// MarkersRange holds every marker of a queue's shard.
func MarkersRange(q Queue, shard int) (from, end string) {
	d := Due{Queue: q, Shard: shard}
	return prefixRange(string(d.prefix(nil)))
}

// RipeMarkersRange holds the markers of a queue's shard that are ripe at until, in the order
// of their times. Of GC, whose markers are always ripe, and of the scheduled queues,
// whose markers have no time in their keys, it holds all markers.
func RipeMarkersRange(q Queue, shard int, until core.Ms) (from, end string) {
	d := Due{Queue: q, Shard: shard}
	if !d.hasTime() {
		return MarkersRange(q, shard)
	}
	return d.ripeRange(until)
}

// RipeSchedulesRange holds the schedule rows of denorm or orphan that are ripe at until, in
// the order of their times.
func RipeSchedulesRange(q Queue, shard int, until core.Ms) (from, end string) {
	d := Due{Queue: q, Sched: true, Shard: shard}
	return d.ripeRange(until)
}

// SchedulesRange holds every schedule row of denorm's or orphan's shard.
func SchedulesRange(q Queue, shard int) (from, end string) {
	d := Due{Queue: q, Sched: true, Shard: shard}
	return prefixRange(string(d.prefix(nil)))
}

// DrainRange is the range that a queue's drain scans: schedule rows if the queue has
// them, markers otherwise.
func DrainRange(q Queue, shard int, until core.Ms) (from, end string) {
	if q.Scheduled() {
		return RipeSchedulesRange(q, shard, until)
	}
	return RipeMarkersRange(q, shard, until)
}

func (d *Due) ripeRange(until core.Ms) (from, end string) {
	b := d.prefix(nil)
	return string(b), PrefixEnd(string(append(appendDecimal(b, int64(until), decimalWidth), '~')))
}

// ChainBatchesRange holds the batch markers of one chain, by first slot.
func ChainBatchesRange(shard int, star string, epoch uint64) (from, end string) {
	d := Due{Queue: Denorm, Shard: shard}
	b := append(d.prefix(nil), escape(star)...)
	return prefixRange(string(append(appendHex(append(b, '~'), epoch, hexWidth64), '~')))
}

// StarBatchesRange holds the batch markers of every chain of a star in one shard, by
// epoch and first slot.
func StarBatchesRange(shard int, star string) (from, end string) {
	d := Due{Queue: Denorm, Shard: shard}
	return prefixRange(string(append(append(d.prefix(nil), escape(star)...), '~')))
}

// Park is the key of a parked marker. key is the marker's own.
func Park(q Queue, key string) string { return "park/" + q.String() + "/" + key }

// ParsePark is the inverse of Park.
func ParsePark(key string) (q Queue, marker string, err error) {
	c := keyReader{rest: key}
	c.literal("park/")
	q = c.queue()
	marker = c.remainder()
	if err = c.finish("park", key); err != nil {
		return 0, "", err
	}
	return q, marker, nil
}

// ParkedRange holds the parked markers of a queue's shard.
func ParkedRange(q Queue, shard int) (from, end string) {
	d := Due{Queue: q, Shard: shard}
	return prefixRange(Park(q, string(d.prefix(nil))))
}

// ParkRange holds every parked marker.
func ParkRange() (from, end string) { return prefixRange("park/") }
