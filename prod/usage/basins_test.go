package usage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/s2"
)

// run samples for a time as a Monitor does, calls each before each sample, and returns the report.
func (m *Meter) run(d time.Duration, each func()) (r Report) {
	for range d / (15 * time.Second) {
		time.Sleep(15 * time.Second)
		each()
		m.sample()
	}
	m.report(&r)
	return r
}

func TestTrafficLeavesItsWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		r := m.run(10*time.Minute, func() {
			for i := range 150 {
				m.CountAppend("busy-basin", 10, time.Duration(i+1)*time.Millisecond)
			}
			m.Count("busy-basin", s2.Traffic{Reads: 15, ReadBytes: 45})
			for range 30 {
				m.CountFailure()
			}
		})
		rates, latency := Clients([]Report{r, r})
		if want := (Rates{Appends: 20, AppendedBytes: 200, Reads: 2, ReadBytes: 6, Failures: 4}); rates != want {
			t.Errorf("two such stars have %+v, want %+v", rates, want)
		}
		for percent, exact := range map[int64]float64{50: 75, 99: 149} {
			if got := latency.Percentile(percent); got < exact || got > 1.2*exact {
				t.Errorf("percentile %d is %v ms, want %v or a fifth more", percent, got, exact)
			}
		}

		r = m.run(45*time.Minute, func() {})
		want := s2.Traffic{Appends: 12_000, AppendedBytes: 120_000, Reads: 1200, ReadBytes: 3600}
		if got := LastHour([]Report{r, r})["busy-basin"]; got != want || r.Rates != (Rates{}) || r.Latency.Percentile(99) != 0 {
			t.Errorf("after 45 idle minutes two such stars have %+v, want %+v and no rates: %+v", got, want, r)
		}
		if r = m.run(17*time.Minute, func() {}); len(r.Basins) != 0 {
			t.Errorf("after an idle hour: %+v", r.Basins)
		}
	})
}

func TestManyBasinsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 10_000
		name := func(i int) string { return fmt.Sprintf("%048d", i) }
		b := &Basins{Storage: Storage{Life: t.Context(), Measure: func(context.Context) (Stored, error) {
			s := Stored{At: time.Now(), Bytes: map[string]int64{}}
			for i := range many {
				s.Bytes[name(i)] = int64(i)
			}
			return s, nil
		}}}
		for i := range many {
			b.CountAppend(name(i), math.MaxUint32, time.Hour)
		}
		r := b.run(time.Minute, func() {})
		row, err := json.Marshal(r)
		if err != nil || len(row) > 40<<10 || r.Basins[Other].Appends != many-maxBasins {
			t.Errorf("a report of %d bytes, with %+v for the other basins: %v", len(row), r.Basins[Other], err)
		}

		sizes := largest(b.Storage.Recent(t.Context()).Bytes)
		if rest := int64(many - maxBasins); sizes[name(many-1)] != many-1 || sizes[Other] != rest*(rest-1)/2 {
			t.Errorf("the largest basin has %d bytes, the others %d", sizes[name(many-1)], sizes[Other])
		}
		series := make(chan prometheus.Metric, 5*many)
		if b.collect(series, true); len(series) != 5*(maxBasins+1) {
			t.Errorf("%d series", len(series))
		}

		b.run(62*time.Minute, func() { b.Count(name(0), s2.Traffic{Reads: 1}) })
		r = b.run(time.Minute, func() { b.Count("late-basin", s2.Traffic{Reads: 1}) })
		if len(r.Basins) != 2 || r.Basins["late-basin"].Reads != 4 || b.basins[name(0)].total.Appends != 1 {
			t.Errorf("idle basins keep their places, or a busy one has lost its own: %+v", r.Basins)
		}
	})
}

func TestMeasureAddsUpTheRefsOfLiveStreams(t *testing.T) {
	var meta table
	put := func(key, value string) { meta.series = append(meta.series, oneRow(key, value)) }
	for id, s := range []format.Stream{{Bucket: "a"}, {Bucket: "b"}, {Bucket: "a", Deleted: true}, {Bucket: "c"}, {Bucket: "a"}} {
		put(keys.Stream(uint64(id)), s.Encode())
	}
	for _, id := range []uint64{0, 1, 2, 4, 5} { // Stream 5 was created after the streams were read.
		entry := format.Entry{Count: 1, Bytes: 1000 << id, Footer: format.FooterWindow{Off: 1000<<id - 100, Len: 100}}
		lost := entry
		lost.First, lost.LiveFrom, lost.Lost = 1, 1, true
		put(keys.Ref(id, 1), format.Ref{Kind: format.CatalogRow, End: 2, Entries: []format.Entry{entry, lost}}.Encode())
		put(keys.Ref(id, 2), "damaged")
	}
	s, err := Measure(t.Context(), &meta)
	if want := map[string]int64{"a": 16_800, "b": 1900, "c": 0}; err != nil || !maps.Equal(s.Bytes, want) || s.rows != len(meta.series) {
		t.Errorf("%+v, %v; want %v of %d rows", s, err, want, len(meta.series))
	}
}

func TestALargeClusterIsMeasuredRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		s := &Storage{Life: t.Context(), Measure: func(context.Context) (Stored, error) {
			stored := Stored{At: time.Now(), rows: 400_000}
			time.Sleep(5 * time.Second)
			if runs.Add(1) > 1 {
				return stored, errors.New("etcd has gone")
			}
			return stored, nil
		}}
		time.Sleep(time.Hour)
		began := time.Now()
		if got := s.Recent(t.Context()); !got.At.IsZero() || time.Since(began) != waitForMeasurement {
			t.Errorf("the first user gets %+v after %v", got, time.Since(began))
		}
		for time.Since(began) < 30*time.Minute {
			time.Sleep(4 * time.Second)
			if got := s.Recent(t.Context()); !got.At.Equal(began) {
				t.Fatalf("after %v a user gets %+v, and not the only whole measurement", time.Since(began), got)
			}
		}
		if runs.Load() != 5 {
			t.Errorf("%d measurements in half an hour, want one for each 400 s", runs.Load())
		}
	})
}
