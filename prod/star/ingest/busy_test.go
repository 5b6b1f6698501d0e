package ingest

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyAFewStreamsAreBusyAndOnlyWhileTheyGetMuch(t *testing.T) {
	var s busyStreams
	limits, now := BusyLimits{Period: time.Minute, Bytes: 1000}, time.Unix(1, 0)
	// period gives each stream a chunk, and returns those that were busy.
	period := func(streams uint64, bytes map[uint64]int64) (busy []uint64) {
		now = now.Add(limits.Period)
		for id := range streams {
			if s.count(limits, id, 1+bytes[id], now) {
				busy = append(busy, id)
			}
		}
		return busy
	}
	much := map[uint64]int64{3: 998, 5: 999, 7: 5000, 9: 2000}
	for i, c := range []struct {
		streams uint64
		bytes   map[uint64]int64
		want    []uint64 // by the period before
	}{{640, much, nil}, {128, much, []uint64{5, 7, 9}}, {63, much, []uint64{7, 9}}, {640, nil, nil}, {640, nil, nil}} {
		if got := period(c.streams, c.bytes); !slices.Equal(got, c.want) {
			t.Errorf("in period %d the busy streams are %v, want %v", i, got, c.want)
		}
	}
}
