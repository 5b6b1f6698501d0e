package loads

import (
	"math/rand/v2"
	"slices"

	"nova/core"
)

// Limits says how much a test can afford. The counts are of a whole load.
type Limits struct {
	For   []core.Ms // to choose from
	Stars []int     // to choose from
	Quota int64     // of the metastore; some loads get less

	Streams, Slots, Records int
	Bytes, RecordBytes      int64
}

// recordSizes lie on both sides of Dials.TailFillFloor, of the slots that are fetched for their footer, of
// plan.LargeChunk and of Dials.PartMin.
var recordSizes = []int64{100, 100, 3000, 5000, 60_000, 70_000, 250_000, 270_000, 300_000, 1_000_000, 1_000_000, 5_000_000, 5_500_000}

// streamCounts lie on both sides of Dials.MemberWidth, of Dials.DenseStreams and of the width of a wide plan.
var streamCounts = []int{1, 2, 7, 9, 15, 17, 60, 70, 300}

const (
	// mostTogether bounds the bytes that a star gets at one time.
	mostTogether = 6 << 20
	// fullSlot leaves just room for some small chunks in a slot of the default size.
	fullSlot = 4_000_000
	// smallQuota is so small that some thousand waiting records cause a round.
	smallQuota = 16 << 20
)

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// Draw returns the load of a seed. Every fourth has bulk and quiet streams in the same slots.
func Draw(seed uint64, limits Limits) *Load {
	r := rand.New(rand.NewPCG(seed, 0))
	l := &Load{For: pick(r, limits.For...), Stars: pick(r, limits.Stars...)}
	l.AgeCap, l.Quota = pick(r, 10*Minute, Hour, 24*Hour, 24*Hour), pick(r, smallQuota, limits.Quota, limits.Quota)
	for range pick(r, 0, 0, 0, 1, 3) {
		l.Restarts = append(l.Restarts, Minute+core.Ms(r.Int64N(int64(l.For-2*Minute))))
	}
	if r.IntN(2) == 0 {
		l.PauseAt, l.PauseFor = pick(r, 0, 0, l.For/4), pick(r, 10*Minute, l.For/2, l.For/2)
	}
	if seed%4 == 2 {
		l.Mixed, l.NoStaging, l.Groups = true, r.IntN(3) == 0, drawMixed(r, &limits, l.Stars)
		l.AgeCap = min(l.AgeCap, Hour)
		return l
	}
	groups := pick(r, 1, 1, 2, 3)
	for i := range groups {
		g := drawGroup(r, &limits, l.For, groups*l.Stars)
		if i > 0 && r.IntN(2) == 0 { // A few quiet records can keep the slots of a busy group.
			g.Times = 1 + g.Times/500
		}
		l.Groups = append(l.Groups, g)
	}
	return l
}

// drawMixed draws quiet streams, and bulk streams that fill their slots, from the first or from a later one.
func drawMixed(r *rand.Rand, limits *Limits, stars int) []Group {
	bulk := Group{RecordBytes: pick[int64](r, 300_000, 1_000_000), From: Minute, Every: pick(r, Second/4, Second)}
	slot := pick[int64](r, 1_000_000, fullSlot)
	bulk.Together = int(slot / bulk.RecordBytes)
	bulk.Streams = bulk.Together * pick(r, 1, 3)
	bulk.Times = min(int(limits.Bytes/slot), limits.Records/2/bulk.Together, limits.Slots/4) / stars

	quiet := Group{Streams: min(pick(r, 3, 8, 70, 192), limits.Streams/stars), RecordBytes: 100, From: Minute, Every: bulk.Every}
	alone := pick(r, 0, 0, 40)
	quiet.Times, bulk.From = alone+bulk.Times, bulk.From+core.Ms(alone)*bulk.Every
	quiet.Together = max(1, min(quiet.Streams, limits.Records/stars/quiet.Times))
	return []Group{quiet, bulk}
}

// drawGroup draws a group within one of so many shares of the limits.
func drawGroup(r *rand.Rand, limits *Limits, long core.Ms, shares int) Group {
	sizes := slices.DeleteFunc(slices.Clone(recordSizes), func(n int64) bool { return n > limits.RecordBytes })
	g := Group{Streams: min(pick(r, streamCounts...), limits.Streams/shares), RecordBytes: pick(r, sizes...)}
	g.Together = min(pick(r, 1, 3, 10, g.Streams), g.Streams, int(mostTogether/g.RecordBytes))
	records := min(limits.Records, int(limits.Bytes/g.RecordBytes)) / shares
	g.Times = max(1, min(limits.Slots/shares, records/g.Together)/pick(r, 1, 1, 1, 4))

	// A group is active in a burst, for half of the time, or until the end.
	g.From = pick(r, 0, 0, long/8)
	spread := (long - g.From) / core.Ms(g.Times)
	g.Every = max(Second, min(spread, pick(r, Second, 6*Second, 6*Second, spread/2, spread)))

	g.MaxAge = pick(r, 0, 0, 0, 10*Minute, Hour, 168*Hour)
	g.Trims, g.Deletions = pick(r, 0, 0, 1, 50), pick(r, 0, 0, 0, 0, 1, 12)
	return g
}
